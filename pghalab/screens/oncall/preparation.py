"""The screen on which the player waits while the cluster for a night is set up."""

from __future__ import annotations

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import BindingType

from pghalab.oncall.lab import FIRST_START
from pghalab.screens.oncall.base import NightScreen
from pghalab.text import format_count
from pghalab.widgets.keys import KeyLine, bindings, format_keys
from pghalab.widgets.preparation import PreparationView

_RULES = """\
You are on call. When the phone rings, you have {minutes} and a shell.
Make the cluster safe, then go back to bed. The rest of the night shows whether it was."""


class NightPreparationScreen(NightScreen):
    """Shows how the exercise works, and the progress of its setup."""

    BINDINGS: ClassVar[list[BindingType]] = bindings("night-start")

    _was_waiting = False

    def compose(self) -> ComposeResult:
        """Create the texts and the bar."""
        minutes = self.attempt.night.lesson.minutes
        yield PreparationView("It is getting dark…", _RULES.format(minutes=format_count(minutes, "minute")))
        yield KeyLine()

    def show(self) -> None:
        """Show the current stage of the setup, the elapsed time, and the reason for any delay."""
        session = self.session
        if session.is_waiting != self._was_waiting:
            self._was_waiting = session.is_waiting
            self.refresh_bindings()
            if session.is_waiting:
                self.app.bell()
        self.query_one(PreparationView).show(session.progress, self._describe_wait())

    def _describe_wait(self) -> str:
        session = self.session
        if session.is_waiting:
            return format_keys(self, "Press {night-start.begin} when you are ready. The clock starts with the alert.")
        if session.obstacle:
            return f"The lab is not ready. {session.obstacle}"
        return FIRST_START if session.is_first else ""

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Offer to begin only once the cluster is ready."""
        return self.session.is_waiting if action == "begin" else True

    def action_begin(self) -> None:
        """Begin the night."""
        self.session.begin()
