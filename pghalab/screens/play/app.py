"""The app of “What if?” (`pghalab play`)."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import BindingType
from textual.screen import Screen
from textual.theme import Theme

from pghalab.play.session import OpenLab, PlaySession
from pghalab.screens.play.dialogs import PlayHelp
from pghalab.screens.play.playground import PlaygroundScreen
from pghalab.screens.scratch_lab_app import ScratchLabApp
from pghalab.suggested_commands import PLAY_LAB
from pghalab.widgets.keys import KeyLine, bindings
from pghalab.widgets.preparation import PreparationView

UPDATE_SECONDS = 0.2
"""Seconds between two updates of the screen."""
_INTRODUCTION = """\
Break a real cluster while a shop is taking orders, and read why each server does what it does.
This cluster has nodes of its own, so your lab and your progress stay as they are."""
_FIRST_START = "This is the first start, so the cluster has to be built. That takes some minutes."


class StartScreen(Screen[None]):
    """Shows the progress while the cluster is starting."""

    BINDINGS: ClassVar[list[BindingType]] = bindings("play-start")

    def compose(self) -> ComposeResult:
        """Create the text and the bar."""
        yield PreparationView("What if?", _INTRODUCTION)
        yield KeyLine()

    def show(self, session: PlaySession) -> None:
        """Show the current stage of the startup, and the reason for any delay."""
        note = _FIRST_START if session.is_first else ""
        if session.obstacle:
            note = f"The lab is not ready. {session.obstacle}"
        self.query_one(PreparationView).show(session.progress, note)


class PlayApp(ScratchLabApp):
    """Starts the cluster, and shows it until the user leaves."""

    TITLE = "pghalab play"
    CSS_PATH: ClassVar = [Path(__file__).parents[2] / "app.tcss", Path(__file__).with_name("play.tcss")]

    def __init__(self, open_lab: OpenLab, *, theme: Theme | None = None, presenting: bool = False) -> None:
        super().__init__(PLAY_LAB)
        self.session = PlaySession(open_lab)
        self._is_presenting = presenting
        self._running_session: asyncio.Task[None] | None = None
        if theme is not None:
            self.register_theme(theme)
            self.theme = theme.name

    def on_mount(self) -> None:
        """Start the cluster."""
        self._running_session = asyncio.create_task(self._run_session())
        self.push_screen(StartScreen())
        self.set_interval(UPDATE_SECONDS, self._update)

    async def _run_session(self) -> None:
        try:
            await self.session.run()
        except Exception as error:
            # The CLI command raises this error again after the terminal has been restored.
            self.error = error
            self.leave(0)

    def _update(self) -> None:
        # An app that is closing has removed some widgets.
        if self.is_leaving or not self.is_running:
            return
        session = self.session
        # Dialogs can be above this screen.
        screen = self.screen_stack[1]
        if not screen.is_mounted:
            return
        if isinstance(screen, PlaygroundScreen):
            screen.show()
        elif session.phase == "ready":
            self.switch_screen(PlaygroundScreen(session.playground, session.jobs, is_presenting=self._is_presenting))
        elif isinstance(screen, StartScreen):
            screen.show(session)

    def action_help(self) -> None:
        """Show the help, which explains the Patroni settings that the user can change, and the keys."""
        if not isinstance(self.screen, PlayHelp):
            self.push_screen(PlayHelp(self.screen))

    async def stop_nodes(self) -> None:
        """End the session, which stops the nodes."""
        if self._running_session is not None:
            self.session.leave()
            await asyncio.wait([self._running_session])
