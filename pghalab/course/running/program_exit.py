"""Notice that a program for which a step is waiting has exited.

A step waits until its checks pass. That is futile if a program that they need, such as etcd or Patroni, has exited.
"""

from __future__ import annotations

import time
from contextlib import aclosing
from typing import Final

from pghalab.course.checks import CHECKS
from pghalab.course.checks.probe import LABELS
from pghalab.course.checks.program_logs import PROGRAMS, read_exit
from pghalab.course.diagnostics.base import UNKNOWN, result_or_unknown
from pghalab.course.models import CheckSpec, Step
from pghalab.course.running.evaluator import StepEvaluator
from pghalab.course.running.manual_completion import Results

CHECK_EXIT_EVERY: Final = 2.0
"""Seconds between two checks for an exit; long enough for a background program to appear in the process list."""


async def describe_awaited_exit(evaluator: StepEvaluator, step: Step, groups: Results, began: float) -> str:
    """Return the error of a program that a failing check needs, if it has exited since `began` (`time.monotonic`)."""
    nodes = evaluator.lab.nodes
    awaited = {(evaluator.names.adapt_text(name), "patroni") for name in step.kind.starts_patroni_on}
    for spec, group in zip(step.checks, groups, strict=True):
        program = _get_needed_program(spec)
        for result in group:
            if program and result.verdict == "fails":
                if result.node:
                    awaited.add((result.node, program))
                # A disruption may end a program on purpose, and then wait for the rest of the cluster.
                elif not step.disrupts:
                    awaited |= {(name, program) for name in nodes}
    async with aclosing(evaluator.new_probe()) as probe:
        for name, program in sorted(awaited):
            ended = await result_or_unknown(read_exit(probe, nodes[name], program)) if name in nodes else None
            if ended is not UNKNOWN and ended is not None and ended.age <= time.monotonic() - began + 1:
                return f"{LABELS[program]} on {name} {ended.describe()}"
    return ""


def _get_needed_program(spec: CheckSpec) -> str | None:
    """Return the program without which a check cannot pass, if there is one."""
    if spec.name == "service":
        return str(spec.params["name"])
    return CHECKS[spec.name].needs_program if spec.name in CHECKS else None


def list_starting(step: Step, groups: Results) -> set[tuple[str | None, str]]:
    """Return a (node, program) pair for each etcd or Patroni that the step's checks found to have just started."""
    pairs = zip(step.checks, groups, strict=True)
    services = [(spec.params["name"], group) for spec, group in pairs if spec.name == "service"]
    return {(result.node, name) for name, group in services for result in group if result.begins and name in PROGRAMS}
