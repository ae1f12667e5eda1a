"""Support the "first failure": the introductory lesson that shows a failover on a cluster that pghalab builds.

After it, the user is offered the routes.
"""

from __future__ import annotations

from pghalab.course.models import Step
from pghalab.session.state import SessionState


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
