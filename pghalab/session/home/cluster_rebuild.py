"""Decide whether the lab must go back to a snapshot, or start empty, so that the user can build the cluster.

In the building lessons, the user sets up etcd, PostgreSQL and Patroni. If the user opens a later lesson first, pghalab
runs those steps automatically, and the building lessons then have nothing left to build.
"""

from __future__ import annotations

from pghalab.course.models import Course, Step
from pghalab.course.progress.lesson_progress import find_building_lessons
from pghalab.session.state import SessionState


def is_prebuilt_from(state: SessionState, step: Step) -> bool:
    """Return whether pghalab has already run any building step from `step` on, which the user has yet to do.

    The result is False for a step outside the building lessons.
    """
    if state.read_only or not (ahead := _list_building_steps_from(state.course, step)):
        return False
    lesson = state.course.lesson_of(step.id)
    own = state.steps
    is_left = any(
        other.kind.acts and own.get(other.id) != "done" and (lesson.optional or not other.optional)
        for other in lesson.steps[lesson.steps.index(step) :]
    )
    return is_left and any(state.statuses[other.id].prepared for other in ahead)


def _list_building_steps_from(course: Course, step: Step) -> list[Step]:
    """Return `step` and all later steps of the building lessons; none if `step` is not in a building lesson."""
    steps = [other for lesson in find_building_lessons(course) for other in lesson.steps]
    return steps[steps.index(step) :] if step in steps else []
