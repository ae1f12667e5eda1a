"""The screen on which the player waits for the lab before a night."""

from __future__ import annotations

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import BindingType

from pghalab.night.lab import FIRST_START
from pghalab.screens.night.base import NightScreen
from pghalab.text import format_count
from pghalab.widgets.keys import KeyLine, bindings
from pghalab.widgets.preparation import PreparationView

_RULES = """\
You are on call. When the phone rings, you have {minutes} and a shell.
Make the cluster safe, then go back to bed. The rest of the night shows whether it was."""


class EveningScreen(NightScreen):
    """Shows the rules and the progress of the preparation."""

    BINDINGS: ClassVar[list[BindingType]] = bindings("night-start")

    def compose(self) -> ComposeResult:
        """Create the texts and the bar."""
        minutes = self.attempt.night.lesson.minutes
        yield PreparationView("It is getting dark…", _RULES.format(minutes=format_count(minutes, "minute")))
        yield KeyLine()

    def show(self) -> None:
        """Show the current part of the preparation, the time so far, and what holds it up."""
        usual = FIRST_START if self.session.is_first else ""
        obstacle = self.session.obstacle and f"The lab is not ready. {self.session.obstacle}"
        self.query_one(PreparationView).show(self.session.progress, obstacle or usual)
