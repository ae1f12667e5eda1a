"""List the failures that a course lets the learner cause, with the outage and lost rows measured in their lab.

`writer report` prints both numbers; see `figures.py`.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from pghalab.course.definition import Failure
from pghalab.course.estimates import format_value, parse_measurement
from pghalab.course.figures import Figures
from pghalab.course.models import Course, Lesson
from pghalab.course.step_lookup import find_measuring_steps
from pghalab.text import format_count, join_words

HEADINGS: Final = ("Failure", "Lesson", "Outage", "Lost", "What changes it")
LIMITS: Final = (
    "Each figure is from one run in a lab, with a small database and a client that reconnects at once. "
    "Where a person has to act, it includes the time that you took."
)
# A recording has only these lines of `writer report`.
_OUTAGE: Final = re.compile(r"longest gap +(\d{1,9}\.\d) s")
_LOST: Final = re.compile(r"lost rows +(\d{1,9})\b")
# A lesson's own script prints this line, so it is not among the figures that `writer report` saves.
_RESCUED: Final = re.compile(r"rescued rows +(\d{1,9})\b")


@dataclass(frozen=True, slots=True)
class MeasuredFailure:
    """A failure with its measured outage and lost rows; None stands for a number that was not measured."""

    failure: Failure
    lesson: Lesson
    outage: float | None
    """Seconds in which no insert was confirmed to the client."""
    lost: float | None
    """The number of rows that were confirmed to the client, but are gone."""
    rescued: float | None = None
    """The number of confirmed rows that would be gone, if the learner had not copied them back."""

    @property
    def is_measured(self) -> bool:
        """Whether the outage or the lost rows were measured."""
        return self.outage is not None or self.lost is not None

    def format_cells(self) -> tuple[str, ...]:
        """Return the failure's row in the table, with one cell for each of `HEADINGS`."""
        figures = ((self.outage, "seconds"), (self.lost, "rows"))
        texts = ("not measured" if value is None else format_value(value, unit) for value, unit in figures)
        name = self.failure.name
        if self.rescued is not None:
            name += f" ({format_value(self.rescued, 'rows')} rescued)"
        return (name, str(self.lesson.number), *texts, self.failure.setting)


def list_failures(course: Course, get_result: Callable[[str], tuple[Figures, str | None]]) -> list[MeasuredFailure]:
    """Return a course's failures with their measurements. `get_result` returns a step's saved figures and output."""
    failures = []
    for failure, step in find_measuring_steps(course).items():
        saved, output = get_result(step.id)
        figures = read_figures(saved, output or "")
        rescued = _take_last(_RESCUED.findall(output or ""))
        outage = parse_measurement(failure.outage, output or "") if failure.outage else figures.outage
        failures.append(MeasuredFailure(failure, course.lesson_of(step.id), outage, figures.lost, rescued))
    return failures


def describe_unmeasured(failures: Iterable[MeasuredFailure]) -> str:
    """Return one line that names the lessons of the failures without a measurement; empty if there are none."""
    numbers = [failure.lesson.number for failure in failures if not failure.is_measured]
    if not numbers:
        return ""
    lessons = [str(number) for number in sorted(set(numbers))]
    noun = "lesson" if len(lessons) == 1 else "lessons"
    return f"Not measured yet: {format_count(len(numbers), 'failure')} in {noun} {join_words(lessons)}."


def read_figures(saved: Figures, output: str) -> Figures:
    """Return a step's outage and lost rows from `saved`. As a fallback, a missing number is parsed from `output`."""
    outage = _take_last(_OUTAGE.findall(output)) if saved.outage is None else saved.outage
    lost = _take_last(_LOST.findall(output)) if saved.lost is None else saved.lost
    return Figures(outage, None if lost is None else int(lost))


def _take_last(numbers: Sequence[str]) -> float | None:
    return float(numbers[-1]) if numbers else None
