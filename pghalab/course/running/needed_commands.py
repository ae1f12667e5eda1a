"""Skip those commands of a step whose `only_if` check fails, so that lessons need no shell conditionals."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from pghalab.course.command_lines import NODE_LOOP, split_commands
from pghalab.course.events import CheckResult, explain
from pghalab.course.models import Step
from pghalab.course.running.evaluator import StepEvaluator
from pghalab.course.steps import CommandTarget
from pghalab.lab.types import LabError


async def keep_needed_commands(step: Step, target: CommandTarget, evaluator: StepEvaluator) -> CommandTarget:
    """Return `target`, the step's node and script, without the commands whose `only_if` check fails.

    The script may then be empty. Raises LabError if a check is inconclusive, because its command may delete data.
    """
    if not step.only_if:
        return target
    groups = await evaluator.wait_for_checks([condition.check for condition in step.only_if])
    commands = split_commands(target.command)
    for condition, results in zip(step.only_if, groups, strict=True):
        if unknown := [result for result in results if not result.known]:
            raise LabError(f"Cannot tell whether the command is needed: {explain(unknown[0])}.")
        words = evaluator.names.adapt_command(condition.words)
        failures = [result for result in results if not result.ok]
        commands = [_apply_failures(command, failures) if words in command else command for command in commands]
    return replace(target, command="\n".join(filter(None, commands)))


def _apply_failures(command: str, failures: Sequence[CheckResult]) -> str:
    """Return the command if there are no `failures`, else an empty string; a loop only loses the failing nodes."""
    if not failures:
        return command
    loop = NODE_LOOP.fullmatch(command)
    if loop is None:
        return ""
    failed_nodes = {result.node for result in failures}
    nodes = loop["nodes"].split()
    if not failed_nodes.issubset(nodes):
        return ""
    remaining = " ".join(node for node in nodes if node not in failed_nodes)
    if not remaining:
        return ""
    return command[: loop.start("nodes")] + remaining + command[loop.end("nodes") :]
