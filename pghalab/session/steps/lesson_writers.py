"""Adjust the writers to the open lesson: hide those of earlier lessons, and mark those that it has stopped.

The lost rows of an earlier lesson's writer would contradict the open lesson.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import replace
from functools import cache

from pghalab.cluster.models import ClusterState
from pghalab.cluster.write_status import DEFAULT_WRITER
from pghalab.course.models import Course, Lesson, Step
from pghalab.course.progress.progress import Progress
from pghalab.course.progress.step_status import StepStatuses

_START = re.compile(r"\bwriter start\b(?:[^\n;&|]*?--name[ =](?P<name>[\w-]+))?")
_JOB = re.compile(r"\bwriter run(?: --name (?P<name>[\w-]+))?$")


def hide_other_writers(cluster: ClusterState, course: Course, progress: Progress, shown: Step) -> ClusterState:
    """Return the state without the writers that a lesson before the open one has started.

    A writer stays if it started after the open lesson began, belongs to a prerequisite lesson (`needs`), or has a name
    that no step uses.
    """
    lesson = course.lesson_of(shown.id)
    done = [step for step in lesson.steps if step.kind.acts and progress.record(step.id).done]
    if not done or not cluster.writes.value:
        return cluster
    began = min(progress.record(step.id).at for step in done)
    needed = [step for other in course.lessons if other.id in lesson.needs for step in other.steps]
    own = [*needed, *done, *lesson.steps[: lesson.steps.index(shown)]]
    others = _find_names(course.steps) - _find_names(own)
    writers = tuple(writer for writer in cluster.writes.value if writer.name not in others or writer.started >= began)
    return replace(cluster, writes=replace(cluster.writes, value=writers))


def mark_stopped_writers(cluster: ClusterState, lesson: Lesson, statuses: StepStatuses) -> ClusterState:
    """Return the state in which a writer is not running if a check of the lesson has found its process gone.

    The monitor learns that only seconds later, from the age of the writer's status. Until then, a writer that was
    stopped during an outage would look as if it were still trying.
    """
    if not cluster.writes.value:
        return cluster
    stopped_at: dict[str, float] = {}
    for step in lesson.steps:
        status = statuses[step.id]
        if status.done:
            for name in _parse_names(step.kind.target.command):
                stopped_at.pop(name, None)
            stopped_at |= dict.fromkeys(_list_stopped_names(step), status.at)
    writers = tuple(
        replace(writer, runs=False) if writer.started < stopped_at.get(writer.name, 0.0) else writer
        for writer in cluster.writes.value
    )
    return replace(cluster, writes=replace(cluster.writes, value=writers))


def _list_stopped_names(step: Step) -> list[str]:
    """Return the names of the writers that must have ended for a step to be done."""
    jobs = (spec.params for spec in step.checks if spec.name == "job")
    matches = (_JOB.search(str(job["command"])) for job in jobs if job.get("running") is False)
    return [match["name"] or DEFAULT_WRITER for match in matches if match]


def _find_names(steps: Iterable[Step]) -> set[str]:
    """Return the names of the writers that some steps start."""
    return {name for step in steps for name in _parse_names(step.kind.target.command)}


@cache  # A running writer causes a search of the whole course each second.
def _parse_names(command: str) -> tuple[str, ...]:
    return tuple(match["name"] or DEFAULT_WRITER for match in _START.finditer(command))
