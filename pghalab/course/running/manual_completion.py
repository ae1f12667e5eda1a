"""Find out whether the user did a step with other commands than its own, so that its output cannot be checked."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from pghalab.course.events import CheckResult
from pghalab.course.models import Step

Results = tuple[tuple[CheckResult, ...], ...]
"""The results of a step's checks, in the order of the checks."""


class ManualCompletion:
    """Follows the commands and the results of checks while a step is on the screen.

    A step needs no output if another command was typed, its other checks failed since then, and pass now. A command
    that only reads does not change a check, so it never counts.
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
        """Note that a command began that is not the step's own."""
        if step_id == self._step:
            self._typed = True

    def is_possible(self, step: Step) -> bool:
        """Return whether the step may still be done without its output."""
        return self._typed and step.id == self._step and not step.keeps

    def accept(self, step: Step, results: Results) -> Results:
        """Return the results of a step's checks, with the output accepted if it is not needed."""
        if step.id != self._step or not step.reads_output or step.keeps:
            return results
        checked = tuple(zip(step.checks, results, strict=True))
        effects = [result for spec, group in checked if spec.name != "output" for result in group]
        self._failed = any(result.verdict == "fails" for result in effects) or (self._typed and self._failed)
        if not (self._typed and self._failed and effects and all(result.ok for result in effects)):
            return results
        return tuple(_accept_output(group) if spec.name == "output" else group for spec, group in checked)


def _accept_output(results: Sequence[CheckResult]) -> tuple[CheckResult, ...]:
    return tuple(replace(result, ok=True, known=True, actual="not needed: done by hand") for result in results)
