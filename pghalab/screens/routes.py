"""Let the user choose a route.

The console's Continue command, which opens the next lesson, then picks it from that route.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from pghalab.session.home.home_menu import describe_route

if TYPE_CHECKING:
    from pghalab.screens.base_app import BaseApp


def ask_for_route(console: BaseApp, names: Sequence[str], then: Callable[[], object]) -> None:
    """Offer the routes in `names`, select the chosen one, and call `then`. The empty name is the whole course."""
    from pghalab.screens.dialogs import Choose

    def follow(name: str | None) -> None:
        if name is not None:
            follow_route(console, name)
            then()

    choices = [(name, describe_route(console.state.course, name)) for name in names]
    console.push_screen(Choose("Choose your route through the course", choices), follow)


def follow_route(console: BaseApp, name: str) -> None:
    """Select a route, and save the choice for the next start of the console."""
    console.session.progress_actions.follow_route(name)
    console.pane_layout.choose_route(name)
