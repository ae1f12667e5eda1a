"""The base class of the screens of a night."""

from __future__ import annotations

from typing import TYPE_CHECKING, cast

from textual.binding import ActiveBinding
from textual.screen import Screen

from pghalab.oncall.session import NightSession
from pghalab.widgets.keys import sort_bindings

if TYPE_CHECKING:
    from pghalab.screens.oncall.app import NightApp


class NightScreen(Screen[None]):
    """A screen that shows the player's current attempt: one try at the exercise, from its setup to its result."""

    def __init__(self, session: NightSession) -> None:
        super().__init__()
        self.session = session
        self.attempt = session.attempt

    @property
    def night_app(self) -> NightApp:
        """The app, typed as `NightApp`."""
        return cast("NightApp", self.app)

    @property
    def active_bindings(self) -> dict[str, ActiveBinding]:
        """The active key bindings, in the order in which `pghalab.actions` lists them."""
        return sort_bindings(super().active_bindings)

    def on_mount(self) -> None:
        """Show the attempt at once."""
        self.show()

    def show(self) -> None:
        """Show the current state of the attempt. The app calls this several times a second."""
