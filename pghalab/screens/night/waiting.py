"""The screens on which the player waits for the lab: before a night, and while its nodes stop."""

from __future__ import annotations

import time
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import BindingType
from textual.containers import Vertical
from textual.screen import Screen
from textual.widgets import ProgressBar, Static

from pghalab.cluster.tables import format_duration
from pghalab.night.lab import FIRST_START
from pghalab.night.session import NightSession
from pghalab.screens.night.base import NightScreen
from pghalab.text import format_count
from pghalab.theme import QUIET
from pghalab.widgets.common import StableStatic
from pghalab.widgets.keys import KeyLine, bindings
from pghalab.widgets.text import plain

_RULES = """\
You are on call. When the phone rings, you have {minutes} and a shell.
Make the cluster safe, then go back to bed. The rest of the night shows whether it was."""


class EveningScreen(NightScreen):
    """Shows the rules and the progress of the preparation."""

    BINDINGS: ClassVar[list[BindingType]] = bindings("night-start")

    def __init__(self, session: NightSession) -> None:
        super().__init__(session)
        self._began = time.monotonic()

    def compose(self) -> ComposeResult:
        """Create the texts and the bar."""
        minutes = self.attempt.night.lesson.minutes
        with Vertical(classes="waiting"):
            yield Static(plain("It is getting dark…", "bold"))
            yield Static(plain(_RULES.format(minutes=format_count(minutes, "minute"))), id="rules")
            yield ProgressBar(show_percentage=False, show_eta=False)
            yield StableStatic("", id="activity")
            yield StableStatic("", id="first")
        yield KeyLine()

    def show(self) -> None:
        """Show the current part of the preparation, the time so far, and what holds it up."""
        part = self.session.progress
        total, number, words = (None, 0, "") if part is None else (part.of or None, part.number, part.words)
        self.query_one(ProgressBar).update(total=total, progress=number)
        activity = f"{format_duration(time.monotonic() - self._began)}  {words}"
        self.query_one("#activity", StableStatic).set_text(plain(activity, QUIET))
        usual = FIRST_START if self.session.is_first else ""
        obstacle = self.session.obstacle and f"The lab is not ready. {self.session.obstacle}"
        self.query_one("#first", StableStatic).set_text(plain(obstacle or usual))


class StoppingScreen(Screen[None]):
    """The lowest screen, which is seen while the nodes stop."""

    def compose(self) -> ComposeResult:
        """Create the text."""
        with Vertical(classes="waiting"):
            yield Static(plain("Stopping the nodes…", "bold"))
