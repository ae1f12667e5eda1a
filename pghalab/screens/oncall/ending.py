"""The last phase of a night, which the player only watches.

After the player's time, a script plays the rest of the night to test whether the cluster is safe. A chart shows the
shop's orders.

If the workload does not recover, the player is paged again and gets more time.
"""

from __future__ import annotations

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import BindingType
from textual.containers import Horizontal, VerticalScroll
from textual.content import Content
from textual.widgets import Static

from pghalab.screens.oncall.base import NightScreen
from pghalab.screens.oncall.debrief import DebriefScreen
from pghalab.screens.oncall.orders import OrdersChart
from pghalab.theme import ACCENT, QUIET
from pghalab.widgets.common import StableStatic
from pghalab.widgets.key_links import link_keys
from pghalab.widgets.keys import KeyLine, bindings
from pghalab.widgets.text import plain


class EndingScreen(NightScreen):
    """Shows the output of the ending's script as it arrives, and a large chart of the orders."""

    BINDINGS: ClassVar[list[BindingType]] = bindings("night-ending")

    _is_over = False
    _lines = ""

    def compose(self) -> ComposeResult:
        """Create the parts."""
        title = self.session.names.adapt_prose(self.attempt.night.ending.title)
        with Horizontal(classes="head"):
            yield Static(plain("Your time is over." if self.attempt.time_ran_out else "You fall asleep…"))
        yield Static(plain(title, "bold"), id="title")
        with VerticalScroll(id="story", can_focus=False):
            yield Static("", id="lines")
        yield OrdersChart()
        yield StableStatic("", id="next")
        yield KeyLine()

    def on_mount(self) -> None:
        """Hide the script's title and output if the player was paged again, because the script runs only once."""
        self.query("#title, #story").set(display=not self.attempt.rang_again)

    def show(self) -> None:
        """Show the lines and the orders so far."""
        attempt = self.attempt
        if attempt.ending != self._lines:
            self._lines = attempt.ending
            self.query_one("#lines", Static).update(_render_lines(attempt.ending))
            self.query_one("#story").scroll_end(animate=False)
        self.query_one(OrdersChart).show(attempt.shop)
        if attempt.phase == "over":
            line = link_keys(self, "It is over. Press {night-ending.debrief} for the debrief.", f"bold {ACCENT}")
        else:
            counting = "Checking the cluster and counting the orders. That can take a minute…"
            line = plain(counting if attempt.phase == "counting" else "You can only watch.", QUIET)
        self.query_one("#next", StableStatic).set_text(line)
        if attempt.phase == "over" and not self._is_over:
            self._is_over = True
            self.refresh_bindings()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Offer the debrief once the result has been computed."""
        return self._is_over if action == "open_debrief" else True

    def action_open_debrief(self) -> None:
        """Open the debrief."""
        if self.is_active:
            self.app.push_screen(DebriefScreen(self.session))


def _render_lines(text: str) -> Content:
    """Return the lines so far, the latest in bold."""
    # The nodes' programs must print the old wording, because the checks of the exercises match it.
    text = text.replace("The shop sells, on ", "The shop is taking orders on ")
    text = text.replace("The shop sells.", "The shop is taking orders.")
    earlier, newline, latest = text.rstrip().rpartition("\n")
    return plain(earlier + newline) + plain(latest, "bold")
