"""The failures of a course, with the outage and the loss that the learner has measured."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final

from pghalab.course.definition import Failure
from pghalab.course.estimates import format_value
from pghalab.course.figures import Figures
from pghalab.course.models import Course, Lesson
from pghalab.course.step_lookup import find_measuring_steps

HEADINGS: Final = ("Failure", "Lesson", "Outage", "Lost", "What changes it")
LIMITS: Final = (
    "Each figure is from one run in a lab, with a small database and a client that reconnects at once. "
    "Where a person has to act, it includes the time that you took."
)
# Recordings, and the journals and progress of earlier releases, have only these lines of `writer report`.
_OUTAGE: Final = re.compile(r"longest gap +(\d{1,9}\.\d) s")
_LOST: Final = re.compile(r"lost rows +(\d{1,9})\b")


@dataclass(frozen=True, slots=True)
class MeasuredFailure:
    """A failure with its figures; None stands for one that was not measured."""

    failure: Failure
    lesson: Lesson
    outage: float | None
    """Seconds without a confirmed row."""
    lost: float | None
    """Confirmed rows that are gone."""

    @property
    def is_measured(self) -> bool:
        """Whether it has a figure."""
        return self.outage is not None or self.lost is not None

    def format_cells(self) -> tuple[str, ...]:
        """Return the texts below `HEADINGS`."""
        figures = ((self.outage, "seconds"), (self.lost, "rows"))
        texts = ("not measured" if value is None else format_value(value, unit) for value, unit in figures)
        return (self.failure.name, str(self.lesson.number), *texts, self.failure.setting)


def list_failures(course: Course, get_result: Callable[[str], tuple[Figures, str]]) -> list[MeasuredFailure]:
    """Return the failures of a course with their figures. `get_result` returns the figures and output of a step."""
    failures = []
    for failure, step in find_measuring_steps(course).items():
        figures = read_figures(*get_result(step.id))
        failures.append(MeasuredFailure(failure, course.lesson_of(step.id), figures.outage, figures.lost))
    return failures


def read_figures(saved: Figures, output: str) -> Figures:
    """Return the saved figures of a step, and in place of a missing one the figure in its output."""
    outage = _take_last(_OUTAGE.findall(output)) if saved.outage is None else saved.outage
    lost = _take_last(_LOST.findall(output)) if saved.lost is None else saved.lost
    return Figures(outage, None if lost is None else int(lost))


def _take_last(numbers: Sequence[str]) -> float | None:
    return float(numbers[-1]) if numbers else None
