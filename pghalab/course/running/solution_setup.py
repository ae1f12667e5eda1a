"""Clear the user's attempt at an exercise, so that its solution needs only the commands for an untouched lab."""

from __future__ import annotations

import asyncio

from pghalab.course.models import Step
from pghalab.course.running.evaluator import StepEvaluator
from pghalab.course.steps import EVERY_NODE, CommandTarget, RepairStep
from pghalab.lab.types import LabError, Node


async def clear_attempt(step: Step, target: CommandTarget, evaluator: StepEvaluator) -> str:
    """Run an exercise's `setup` where its solution is about to run; raises LabError if that fails.

    The script may delete the user's work, so the step's guard must have passed. Returns the `export` commands that it
    has printed, with which the solution has to begin.
    """
    if not isinstance(step.kind, RepairStep) or not step.kind.setup:
        return ""
    script = evaluator.names.adapt_command(step.kind.setup)

    async def clear(node: Node) -> str:
        result = await node.run(script, user=target.user, timeout=step.kind.timeout)
        if result.exit_status:
            error = result.stderr.strip().rpartition("\n")[2] or f"exit status {result.exit_status}"
            raise LabError(f"the earlier attempt cannot be cleared: {error}", node=node.name)
        return result.stdout

    nodes = [node for name, node in evaluator.lab.nodes.items() if target.node in (EVERY_NODE, name)]
    lines: list[str] = []
    # An error must not leave the script running on the other nodes.
    for outcome in await asyncio.gather(*map(clear, nodes), return_exceptions=True):
        if isinstance(outcome, BaseException):
            raise outcome
        lines += outcome.splitlines()
    return "".join(f"{line}\n" for line in lines if line.startswith("export "))
