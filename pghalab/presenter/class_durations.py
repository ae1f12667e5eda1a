"""Estimate how long each step of a lesson takes a participant of a class, who types and solves it.

The rates are assumptions, not measurements. `docs/class.md` states them.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping

from pghalab.course.models import Lesson
from pghalab.course.parsing.step_durations import plan_times
from pghalab.presenter.written_files import find_written_file

CHARACTERS_PER_SECOND = 2
EXERCISE_SECONDS = 120
"""The time to think about an exercise."""
FILE_LINE_SECONDS = 30
"""The time to work out and write one line of a file in an exercise."""


def plan_class_times(lesson: Lesson) -> Mapping[str, float]:
    """Return the planned seconds of each step, by its id: those of a talk, plus typing and exercises."""
    planned = dict(plan_times(lesson))
    written: Counter[str] = Counter()
    for step in lesson.steps:
        if step.kind.is_setup:
            continue
        typed = step.kind.target.command
        if step.kind.exercise:
            planned[step.id] += EXERCISE_SECONDS
        if step.kind.exercise and (file := find_written_file(typed)):
            lines = Counter(line for line in map(str.strip, file.lines) if line and not line.startswith("#"))
            # The solution of a later stage repeats the lines that the participant has already written.
            planned[step.id] += FILE_LINE_SECONDS * (lines - written).total()
            written |= lines
            typed = file.before + file.opening + file.after
        planned[step.id] += len(typed) / CHARACTERS_PER_SECOND
    return planned
