"""Hide the writers that earlier lessons have started, because their lost rows would contradict the open lesson.

A writer is the sample workload: a named process that inserts numbered rows and counts the lost ones.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import replace
from functools import cache

from pghalab.cluster.models import ClusterState
from pghalab.cluster.write_status import DEFAULT_WRITER
from pghalab.course.models import Course, Step
from pghalab.course.progress.progress import Progress

_START = re.compile(r"\bwriter start\b(?:[^\n;&|]*?--name[ =](?P<name>[\w-]+))?")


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


def _find_names(steps: Iterable[Step]) -> set[str]:
    """Return the names of the writers that some steps start."""
    return {name for step in steps for name in _parse_names(step.kind.target.command)}


@cache  # A running writer causes a search of the whole course each second.
def _parse_names(command: str) -> tuple[str, ...]:
    return tuple(match["name"] or DEFAULT_WRITER for match in _START.finditer(command))
