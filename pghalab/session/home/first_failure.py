"""The lesson in which new users see a failure, and the lessons that build its cluster."""

from __future__ import annotations

from pghalab.course.models import Course, Lesson
from pghalab.session.state import SessionState

FIRST_BUILT = "deploy"
"""The first of the lessons in which users build a cluster."""
LAST_BUILT = "replication"


def has_ready_made_cluster(state: SessionState) -> bool:
    """Whether pghalab has built the cluster for the first failure, and the user has not begun to build one."""
    first = state.course.first_failure
    if first is None or state.read_only:
        return False
    steps = [step for lesson in find_building_lessons(state.course) for step in lesson.steps]
    return (
        any(state.is_done(step.id) for step in first.steps if step.kind.acts)
        and any(state.is_done(step.id) for step in steps if step.kind.acts)
        and not any(state.is_done(step.id) for step in steps if not step.kind.acts)
    )


def find_building_lessons(course: Course) -> tuple[Lesson, ...]:
    """Return the lessons in which users build the cluster; none if the course leaves out the first or the last."""
    ids = [lesson.id for lesson in course.lessons]
    if not {FIRST_BUILT, LAST_BUILT} <= set(ids):
        return ()
    return course.lessons[ids.index(FIRST_BUILT) : ids.index(LAST_BUILT) + 1]
