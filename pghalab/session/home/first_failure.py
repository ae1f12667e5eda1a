"""Support the "first failure": the introductory lesson that shows a failover on a cluster that pghalab builds.

After it, the user is offered the routes.
"""

from __future__ import annotations

from pghalab.course.models import Step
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


def list_next_routes(state: SessionState, step: Step) -> list[str]:
    """Return the routes to offer after a step: none, unless it ends the first failure for a user without a route.

    Routes with that lesson come first, because they continue on its cluster. The whole course comes last.
    """
    course = state.course
    first = course.first_failure
    routes = course.definition.routes
    if first is None or step not in first.pages[-1:] or not routes or state.route in routes:
        return []
    return [*sorted(routes, key=lambda name: first not in course.find_route(name)), ""]
