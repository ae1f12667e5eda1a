"""Pair a learner's estimates with the measured values.

A later step prints the real value, and a regular expression finds it in that step's output.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Callable
from dataclasses import dataclass
from functools import lru_cache

from pghalab.course.captured_values import search_output
from pghalab.course.models import Course, Lesson, Step
from pghalab.course.progress.progress import Progress
from pghalab.course.steps import EstimateStep, QuestionStep

_NUMBER = re.compile(r"(?=.)[0-9]{0,9}(?:[.,][0-9]{1,9})?")
_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class EstimateOutcome:
    """An estimate step with the number that the learner guessed and the value that was measured."""

    step: str
    """The id of the step that asked for the estimate."""
    question: EstimateStep
    estimate: float | None = None
    """The estimate; None if there is none."""
    measured: float | None = None
    """The measured value; None if there is none."""

    def describe(self) -> str:
        """Return the result: `You said 5 s. It was 30.5 s.`, and the lesson's explanation."""
        unit = self.question.unit
        answer = "" if self.estimate is None else f"You said {format_value(self.estimate, unit)}. "
        if self.measured is None:
            return f"{answer}It was not measured."
        return f"{answer}It was {format_value(self.measured, unit)}. {self.question.explain}"


def list_estimate_outcomes(
    lesson: Lesson, progress: Progress, get_output: Callable[[str], str | None]
) -> list[EstimateOutcome]:
    """Return a lesson's estimates with the measured values. `get_output` returns the output of a step's last run."""
    outcomes = []
    for step in lesson.steps:
        if isinstance(step.kind, EstimateStep):
            measured = find_measurement(lesson, step.kind, get_output)
            outcomes.append(EstimateOutcome(step.id, step.kind, progress.record(step.id).estimate, measured))
    return outcomes


def find_repeated_estimate(course: Course, step: Step) -> Step | None:
    """Return the estimate step that asks the same as the multiple-choice question `step`.

    The question has that step's id in its key `repeats`. Return None if it has no such key, or if the course leaves out
    the lesson of that estimate.
    """
    if not isinstance(step.kind, QuestionStep) or not step.kind.repeats:
        return None
    ids = (step.kind.repeats, course.get_full_id(step.kind.repeats))
    return next((other for other in course.steps if other.id in ids and isinstance(other.kind, EstimateStep)), None)


def find_measurement(lesson: Lesson, question: EstimateStep, get_output: Callable[[str], str | None]) -> float | None:
    """Return the measured value of an estimate; None if there is none.

    If the measuring step is marked as `added` (new in its lesson) and has no output, the user may have done the lesson
    in an earlier release. The value is then searched in the output of the step before it, which measured it in that
    release.
    """
    ids = [step.id for step in lesson.steps]
    end = ids.index(question.measured_by) + 1 if question.measured_by in ids else 0
    for step in reversed(lesson.steps[:end]):
        output = get_output(step.id)
        if output is not None or not step.added:
            return None if output is None else parse_measurement(question.pattern, output)
    return None


def read_estimate(text: str, unit: str) -> float | None:
    """Parse the number that a user typed; None if it is invalid. Seconds may have decimals after a point or a comma."""
    text = text.strip()
    if not _NUMBER.fullmatch(text) or (unit == "rows" and not text.isdecimal()):
        return None
    return float(text.replace(",", "."))


def format_value(value: float, unit: str) -> str:
    """Return a value with its unit: `30.5 s`, `703 rows`."""
    if unit == "rows":
        return f"{value:.0f} row{'' if value == 1 else 's'}"
    digits = f"{value:.{1 if value >= 1 else 3}f}"
    return f"{digits.rstrip('0').rstrip('.')} s"


@lru_cache(maxsize=16)
def parse_measurement(pattern: str, output: str) -> float | None:
    """Return the value that the pattern's group finds in an output; None if there is none.

    A duration such as `00:00:30.6` is converted to seconds.
    """
    text = search_output(pattern, output)
    try:
        return None if text is None else _parse_number(text)
    except ValueError as error:
        _log.warning("the pattern %r finds no number: %s", pattern, error)
        return None


def _parse_number(text: str) -> float:
    """Convert a number, or a duration with hours and minutes, to a number; raises ValueError."""
    value = 0.0
    for part in text.split(":"):
        value = 60 * value + float(part)
    return value
