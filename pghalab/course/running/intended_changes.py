"""Identify the faults and file changes that a lesson makes on purpose, so that diagnoses do not report them.

Differences that would give away the solution of an exercise are hidden too.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from itertools import takewhile
from typing import Any, Final

from pghalab.course.captured_values import fill_params
from pghalab.course.checks.base import GROUPS
from pghalab.course.config_files.comparison import ConfigDifference
from pghalab.course.config_files.reference import ConfigFile
from pghalab.course.diagnostics.config_drift import DifferenceFilter
from pghalab.course.models import Lesson, Step
from pghalab.course.progress.concealment import Concealment
from pghalab.course.progress.lesson_progress import has_ended
from pghalab.course.running.evaluator import StepEvaluator

OUTAGES: Final = ("node-stopped", "etcd-ended", "patroni-ended", "packets-blocked", "server-hangs", "service-frozen")
"""The mistakes expected after a step breaks the cluster on purpose, unless its lesson lists them under `causes`."""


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
    evaluator: StepEvaluator, lessons: Sequence[Lesson], exercises: Sequence[tuple[Step, Concealment]]
) -> DifferenceFilter:
    """Return a filter that hides the file differences which `lessons` ask for, or which give away `exercises`."""
    names = evaluator.names
    # The lessons without an end build the files that the set-up scripts write.
    changing = [lesson for lesson in lessons if lesson.end and not has_ended(evaluator.progress, lesson)]
    checks = [spec for lesson in changing for step in lesson.steps for spec in step.checks if spec.name == "yaml"]
    asked = [names.adapt_value(fill_params(spec.params, evaluator.values)) for spec in checks]
    building = [lesson for lesson in lessons if not lesson.end]

    def shows(file: ConfigFile, difference: ConfigDifference) -> bool:
        for exercise, concealment in exercises:
            is_here = names.adapt_text(exercise.kind.target.node) == file.node.name
            if concealment.cause or (is_here and checks_file(exercise, file.path)):
                return False
        if difference.is_invalid:
            return True
        if any(_is_hand_written(evaluator, lesson, file) for lesson in building):
            return False
        return not any(_asks_for(params, file, difference) for params in asked)

    return shows


def _is_hand_written(evaluator: StepEvaluator, lesson: Lesson, file: ConfigFile) -> bool:
    """Return whether a lesson lets the user write a file in exercises, and has not yet replaced it with a script's."""
    steps = [
        step
        for step in lesson.steps
        if evaluator.names.adapt_text(step.kind.target.node) == file.node.name and checks_file(step, file.path)
    ]
    return any(step.kind.exercise for step in steps[:-1]) and not evaluator.progress.record(steps[-1].id).done


def _asks_for(params: Mapping[str, Any], file: ConfigFile, difference: ConfigDifference) -> bool:
    """Return whether a `yaml` check with these parameters expects a change of that key, on that node."""
    on = params.get("on", "all")
    targets = [on] if isinstance(on, str) else on
    if params["path"] != file.path or not difference.key or {file.node.name, *GROUPS}.isdisjoint(targets):
        return False
    keys = [tuple(str(key).split(".")) for key in params.get("values", ())]
    return any(key[: len(difference.key)] == difference.key for key in keys)


def checks_file(step: Step, path: str) -> bool:
    """Return whether one of a step's checks reads a file."""
    return any(spec.params.get("path") == path for spec in step.checks)
