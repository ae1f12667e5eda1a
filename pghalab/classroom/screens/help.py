"""The help screen of a class participant's console, which has a button to ask the instructor for help."""

from __future__ import annotations

from typing import TYPE_CHECKING, cast

from textual import on
from textual.app import ComposeResult
from textual.containers import Horizontal
from textual.widgets import Button, Static

from pghalab.screens.dialogs import HelpScreen
from pghalab.widgets.keys import label
from pghalab.widgets.text import plain

if TYPE_CHECKING:
    from pghalab.classroom.screens.participant import ParticipantApp
    from pghalab.classroom.status.reporter import StatusReporter


class ParticipantHelpScreen(HelpScreen):
    """Puts the participant on the instructor's list of those who need help, or takes them off it."""

    DEFAULT_CSS = """
    ParticipantHelpScreen .ask { height: auto; margin: 0 0 1 0; }
    ParticipantHelpScreen .ask Button { margin: 0 2 0 0; }
    """

    def compose_introduction(self) -> ComposeResult:
        """Create the button that asks for help or withdraws the request, as the introduction of the help screen."""
        waits = bool(self._reporter.help_since)
        with Horizontal(classes="ask"):
            text = "I no longer need help" if waits else "Ask for help"
            yield Button(label(self, text, "help.ask"), compact=True, variant="default" if waits else "primary")
            yield Static(plain("You are on the instructor's list." if waits else "The instructor sees it at once."))

    @property
    def _reporter(self) -> StatusReporter:
        return cast("ParticipantApp", self.app).status_reporter

    @on(Button.Pressed)
    def action_ask_for_help(self) -> None:
        """Ask for help, or report that it is no longer needed."""
        if self._reporter.help_since:
            self._reporter.end_help()
            self.notify("You are no longer on the instructor's list.", markup=False)
        else:
            self._reporter.ask_for_help()
            self.notify("The instructor sees that you need help.", markup=False)
        self.dismiss(None)
