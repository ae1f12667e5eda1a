"""How the user has solved each exercise: alone, with hints, or with its solution."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final, Literal

from pghalab.course.models import Course, Lesson, Step
from pghalab.course.progress.progress import Progress
from pghalab.text import format_count

Solved = Literal["alone", "hints", "solution"]
LABELS: Final[dict[Solved, str]] = {"alone": "alone", "hints": "with hints", "solution": "with the solution"}
"""The ways to solve an exercise, the one with the least help first."""


def get_solved(progress: Progress, step: Step) -> Solved | None:
    """Return how an exercise was solved; None if it is not done, or if the progress does not say how."""
    record = progress.record(step.id)
    return next((solved for solved in LABELS if record.done and solved == record.solved), None)


def list_solved(progress: Progress, lessons: Iterable[Lesson]) -> list[tuple[Lesson, Step, Solved]]:
    """Return the exercises of some lessons of which it is known how they were solved."""
    places = ((lesson, step) for lesson in lessons for step in lesson.steps if step.kind.exercise)
    return [(lesson, step, solved) for lesson, step in places if (solved := get_solved(progress, step))]


def count_solved(progress: Progress, lessons: Iterable[Lesson]) -> dict[Solved, int]:
    """Return how many exercises of some lessons were solved in each way."""
    ways = [solved for _, _, solved in list_solved(progress, lessons)]
    return {solved: ways.count(solved) for solved in LABELS}


def note_solution(progress: Progress, step: Step) -> None:
    """Record that the user has seen the solution of an exercise, unless the exercise is already done."""
    record = progress.record(step.id)
    if step.kind.exercise and not record.done:
        record.solved = "solution"


@dataclass(frozen=True, slots=True)
class Effort:
    """The help and the time that the user needed for an exercise."""

    solved: Solved
    hints: int
    seconds: float | None
    """The seconds since the step before the exercise was done; None if that is unknown."""


def find_effort(progress: Progress, course: Course, step: Step) -> Effort | None:
    """Return the help and time that an exercise took; None if it is not done, or if that was not recorded."""
    if (solved := get_solved(progress, step)) is None:
        return None
    record = progress.record(step.id)
    steps = course.lesson_of(step.id).steps
    before = progress.record(steps[max(0, steps.index(step) - 1)].id)
    return Effort(solved, record.hints, record.at - before.at if 0 < before.at < record.at else None)


def describe_effort(effort: Effort) -> str:
    """Return a text such as `done with 1 hint in 4 min 10 s`. The time is left out if the solution was shown."""
    how = f"with {format_count(effort.hints, 'hint')}" if effort.solved == "hints" else LABELS[effort.solved]
    if effort.seconds is None or effort.solved == "solution":
        return f"done {how}"
    minutes, rest = divmod(round(effort.seconds), 60)
    duration = f"{minutes} min {rest} s" if minutes else f"{rest} s"
    return f"done {how} in {duration}"
