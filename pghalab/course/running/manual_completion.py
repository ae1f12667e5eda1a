"""Detect that the user completed a step with other commands than the lesson's, and waive its `output` checks.

An `output` check tests the output of the lesson's command, so it cannot pass if the user has reached the same state in
another way.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from pghalab.course.events import CheckResult
from pghalab.course.models import Step

Results = tuple[tuple[CheckResult, ...], ...]
"""The results of a step's checks, in the order of the checks."""


class ManualCompletion:
    """Tracks the typed commands and the check results of the step on the screen.

    The step's `output` checks are waived if the user typed another command, and its other checks went from failing to
    passing. A read-only command changes no check, so it never counts.
    """

    def __init__(self) -> None:
        self._step = ""
        self._typed = False
        self._failed = False

    def open_step(self, step_id: str) -> None:
        """Follow the step that is on the screen now."""
        if step_id != self._step:
            self._step = step_id
            self._typed = False
            self._failed = False

    def command_typed(self, step_id: str) -> None:
        """Record that the user has started a command other than the step's command."""
        if step_id == self._step:
            self._typed = True

    def is_possible(self, step: Step) -> bool:
        """Return whether the step's `output` checks could be waived, because the user has typed another command in it.

        They never are if the step captures values from its output for later steps.
        """
        return self._typed and step.id == self._step and not step.keeps

    def accept(self, step: Step, results: Results) -> Results:
        """Return the results of a step's checks, with the `output` checks changed to passing if they are waived."""
        if step.id != self._step or not step.reads_output or step.keeps:
            return results
        checked = tuple(zip(step.checks, results, strict=True))
        effects = [result for spec, group in checked if not spec.reads_output for result in group]
        self._failed = any(result.verdict == "fails" for result in effects) or (self._typed and self._failed)
        if not (self._typed and self._failed and effects and all(result.ok for result in effects)):
            return results
        return tuple(_accept_output(group) if spec.reads_output else group for spec, group in checked)


def _accept_output(results: Sequence[CheckResult]) -> tuple[CheckResult, ...]:
    return tuple(replace(result, ok=True, known=True, actual="not needed: done by hand") for result in results)
