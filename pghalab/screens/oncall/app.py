"""The app of a night, which shows the screen for each phase of an attempt.

It exits only when the night's nodes have stopped.

The phases are the setup of the cluster (`preparing`), the incident (`awake`), the evaluation (`ending`, `counting`) and
the result (`over`).
"""

from __future__ import annotations

import asyncio
import signal
from pathlib import Path
from typing import Any, ClassVar

from textual.screen import Screen

from pghalab.oncall.attempt import NightAttempt
from pghalab.oncall.night import Night
from pghalab.oncall.session import NightSession, OpenLab
from pghalab.screens.dialogs import Confirm
from pghalab.screens.oncall.base import NightScreen
from pghalab.screens.oncall.ending import EndingScreen
from pghalab.screens.oncall.incident import IncidentScreen
from pghalab.screens.oncall.preparation import NightPreparationScreen
from pghalab.screens.scratch_lab_app import ScratchLabApp
from pghalab.suggested_commands import NIGHT_LAB

UPDATE_SECONDS = 0.2
"""Seconds between two updates of the screen."""


class NightApp(ScratchLabApp):
    """Runs one attempt at a night after another, until the player quits."""

    TITLE = "pghalab night"
    CSS_PATH: ClassVar = [Path(__file__).parents[2] / "app.tcss", Path(__file__).with_name("night.tcss")]

    def __init__(self, night: Night, open_lab: OpenLab) -> None:
        super().__init__(NIGHT_LAB)
        self._night = night
        self._open_lab = open_lab
        self.session: NightSession
        """The current attempt."""
        self.finished: NightSession | None = None
        """The last attempt that has a result."""
        self.has_seen_solution = False
        self._running_session: asyncio.Task[None] | None = None

    def on_mount(self) -> None:
        """Begin the first attempt."""
        self.begin()
        self.set_interval(UPDATE_SECONDS, self._update)

    def begin(self) -> None:
        """Begin an attempt, as soon as the nodes of the previous attempt have stopped."""
        self.session = NightSession(NightAttempt(self._night, after_solution=self.has_seen_solution), self._open_lab)
        self._running_session = asyncio.create_task(self._run_session(self.session, self._running_session))
        self.close_screens_above(self.screen_stack[0])
        self.push_screen(NightPreparationScreen(self.session))

    async def _run_session(self, session: NightSession, previous: asyncio.Task[None] | None) -> None:
        if previous is not None:
            await previous
        try:
            await session.run()
        except Exception as error:
            self.error = error
            # If the attempt has a result, keep showing it. The error is reported after the app has exited.
            if self.session.attempt.phase != "over":
                self.leave(0)
        finally:
            if session.attempt.phase == "over":
                self.finished = session

    def _update(self) -> None:
        """Show the screen of the current phase, and update it."""
        # An app that is closing has removed some widgets.
        if self.is_leaving or not self.is_running:
            return
        session = self.session
        phase = self.session.attempt.phase
        screens = [screen for screen in self.screen_stack if isinstance(screen, NightScreen)]
        if not screens or not screens[-1].is_mounted:
            return
        top = screens[-1]
        if phase == "awake" and isinstance(top, NightPreparationScreen) and session.shell is not None:
            self._open_above(top, IncidentScreen(session, session.shell))
        elif phase == "awake" and isinstance(top, EndingScreen):
            self.close_screens_above(screens[-2])
        elif phase not in ("preparing", "awake") and isinstance(top, (NightPreparationScreen, IncidentScreen)):
            self._open_above(top, EndingScreen(session))
        else:
            top.show()

    def _open_above(self, below: Screen[Any], screen: Screen[None]) -> None:
        self.close_screens_above(below)
        self.clear_notifications()
        self.push_screen(screen)

    def action_leave_night(self, status: int = 0) -> None:
        """Leave, after confirmation if an attempt would be lost."""

        def leave(is_confirmed: bool | None = True) -> None:
            if is_confirmed:
                self.leave(status)

        if self.is_leaving:
            return
        if self.session.attempt.phase in ("preparing", "over"):
            leave()
        elif not isinstance(self.screen, Confirm):
            self.push_screen(Confirm("Leave the night? It ends without a result.", "Leave", danger=True), leave)

    async def action_quit(self) -> None:
        """Leave on Textual's built-in quit key."""
        self.action_leave_night()

    def action_help_quit(self) -> None:
        """Leave on Ctrl+C. A focused shell receives that key instead."""
        self.action_leave_night(0 if self.session.attempt.phase == "over" else 128 + signal.SIGINT)

    async def stop_nodes(self) -> None:
        """End the current attempt, and wait until its nodes have stopped."""
        if self._running_session is not None:
            self.session.leave()
            await asyncio.wait([self._running_session])
