"""The lesson in which new users see a failure, and the lessons that build its cluster."""

from __future__ import annotations

from pghalab.course.progress.lesson_progress import find_building_lessons
from pghalab.session.state import SessionState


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
