"""Work out which goals of a step are reached.

A goal can label several checks, and is reached when they all pass.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from pghalab.course.events import CheckResult
from pghalab.course.models import Step
from pghalab.course.progress.step_status import StepStatus
from pghalab.text import join_words, start_sentence


@dataclass(frozen=True, slots=True)
class Goal:
    """A goal's sentence, whether it is reached, and the results of its checks that did not pass."""

    text: str
    """The sentence as written in the lesson, before the lab's names and captured values are filled in."""
    reached: bool
    failures: tuple[CheckResult, ...] = ()
    """The results that did not pass. A reached goal has some if the cluster has changed since its step was done."""


def list_goals(step: Step, status: StepStatus) -> tuple[Goal, ...]:
    """Return the goals of a step in the order of its checks; none if its author wrote none.

    All goals of a done step are reached, also if its results are missing.
    """
    checks_by_goal: dict[str, set[int]] = {}
    for number, spec in enumerate(step.checks, 1):
        if spec.goal:
            checks_by_goal.setdefault(spec.goal, set()).add(number)
    failures = _list_failures(status)
    passed = {result.number for result in status.results} - {result.number for result in failures}
    goals = []
    for text, check_numbers in checks_by_goal.items():
        reached = status.done or check_numbers <= passed
        own_failures = tuple(result for result in failures if result.number in check_numbers)
        goals.append(Goal(text, reached, own_failures))
    return tuple(goals)


def list_failures_without_goal(step: Step, status: StepStatus) -> tuple[CheckResult, ...]:
    """Return the results that did not pass, of the checks that belong to no goal."""
    of_goals = {number for number, spec in enumerate(step.checks, 1) if spec.goal}
    return tuple(result for result in _list_failures(status) if result.number not in of_goals)


def format_finding(finding: str, nodes: Sequence[str] = ()) -> str:
    """Return a check's finding as a sentence, with the nodes on which it was made.

    The expected state is left out: the goal describes it, and the finding of a wrong value includes the right one.
    """
    finding = f"On {join_words(nodes)}, {finding}" if nodes else start_sentence(finding)
    return finding if finding.endswith((".", "?", "!", "…")) else f"{finding}."


def _list_failures(status: StepStatus) -> list[CheckResult]:
    return [result for result in status.results if not result.ok]
