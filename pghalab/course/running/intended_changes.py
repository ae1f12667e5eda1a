"""What a lesson does on purpose, and what it hides. Neither is reported as a mistake."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from itertools import takewhile
from typing import Final

from pghalab.course.config_files.comparison import Difference
from pghalab.course.config_files.reference import ConfigFile
from pghalab.course.diagnostics.leads import DifferenceFilter
from pghalab.course.models import Lesson, Step
from pghalab.course.progress.lesson_progress import has_ended
from pghalab.course.progress.progress import Progress
from pghalab.course.templating import LabNames

OUTAGES: Final = ("node-stopped", "etcd-ended", "patroni-ended", "packets-blocked", "server-hangs")
"""What a disruption is taken to cause, if its lesson has no `causes`."""


def list_intended_mistakes(lesson: Lesson, step: Step) -> Collection[str]:
    """Return the names of the mistakes that a lesson may have made on purpose when it has reached a step."""
    if step.id == lesson.end:
        return ()
    earlier = takewhile(lambda other: other.id != step.id, lesson.steps)
    is_disrupted = step.disrupts or any(other.disrupts for other in earlier)
    if lesson.causes is None:
        return OUTAGES if is_disrupted else ()
    return [name for name in lesson.causes if is_disrupted or name not in OUTAGES]


def create_difference_filter(
    progress: Progress, lessons: Sequence[Lesson], names: LabNames, *, reveals: bool = False
) -> DifferenceFilter:
    """Return a filter for the differences that the open lessons ask for, and those that solve an open exercise.

    With `reveals`, an exercise hides nothing.
    """
    # The lessons without an end build the files that the set-up scripts write.
    changing = [lesson for lesson in lessons if lesson.end and not has_ended(progress, lesson)]
    checks = [spec for lesson in changing for step in lesson.steps for spec in step.checks if spec.name == "yaml"]
    asked = [(spec.params["path"], str(key).split(".")) for spec in checks for key in spec.params.get("values", ())]
    exercises = [] if reveals else [pair for lesson in lessons for pair in _list_open_exercises(progress, lesson)]

    def shows(file: ConfigFile, difference: Difference) -> bool:
        for before, exercise in exercises:
            has_hidden_fault = before.disrupts or before.kind.stage_work
            is_here = names.adapt_text(exercise.kind.target.node) == file.node.name
            if has_hidden_fault or (is_here and checks_file(exercise, file.path)):
                return False
        is_asked = any(path == file.path and tuple(key[: len(difference.key)]) == difference.key for path, key in asked)
        return difference.is_invalid or not is_asked

    return shows


def checks_file(step: Step, path: str) -> bool:
    """Return whether one of a step's checks reads a file."""
    return any(spec.params.get("path") == path for spec in step.checks)


def _list_open_exercises(progress: Progress, lesson: Lesson) -> Iterator[tuple[Step, Step]]:
    """Yield each exercise that the user has reached and whose hints are not used up, after the command before it."""
    if has_ended(progress, lesson):
        return
    commands = [step for step in lesson.steps if step.kind.acts]
    for before, step in zip([*commands[:1], *commands], commands, strict=False):
        record = progress.record(step.id)
        earlier = progress.record(before.id)
        is_reached = earlier.done or earlier.ran or step.id == (progress.shown or progress.last)
        is_over = record.done or record.skipped or record.ran or record.solved == "solution"
        if step.kind.exercise and is_reached and not is_over and record.hints < len(step.hints):
            yield before, step
