"""The app of a night: it shows the screen of each phase, and exits only when the nodes have stopped."""

from __future__ import annotations

import asyncio
import signal
from pathlib import Path
from typing import Any, ClassVar

from textual import work
from textual.screen import Screen

from pghalab.advice import NIGHT_LAB
from pghalab.lab.host import desktop
from pghalab.lab.host.paths import lab_folder
from pghalab.night.attempt import Attempt
from pghalab.night.night import Night
from pghalab.night.session import NightSession, OpenLab
from pghalab.screens import shutdown
from pghalab.screens.companion_app import CompanionApp
from pghalab.screens.dialogs import Confirm, HelpScreen
from pghalab.screens.night.base import NightScreen
from pghalab.screens.night.desk import DeskScreen
from pghalab.screens.night.ending import EndingScreen
from pghalab.screens.night.waiting import EveningScreen, StoppingScreen

UPDATE_SECONDS = 0.2
"""Seconds between two updates of the screen."""


class NightApp(CompanionApp):
    """Plays a night, as often as the player wants."""

    TITLE = "pghalab night"
    CSS_PATH: ClassVar = [Path(__file__).parents[2] / "app.tcss", Path(__file__).with_name("night.tcss")]

    def __init__(self, night: Night, open_lab: OpenLab) -> None:
        super().__init__()
        self._night, self._open_lab = night, open_lab
        self.session: NightSession
        """The current attempt."""
        self.finished: NightSession | None = None
        """The last attempt that has a result."""
        self.has_seen_solution = False
        self.error: Exception | None = None
        """What has ended the night, for the caller to raise."""
        self._running_session: asyncio.Task[None] | None = None
        self._leaving: asyncio.Task[None] | None = None

    def get_default_screen(self) -> Screen[None]:
        """Return the screen that is left when all others are closed."""
        return StoppingScreen()

    def on_mount(self) -> None:
        """Begin the first attempt."""
        if not self.is_headless:
            asyncio.get_running_loop().add_signal_handler(signal.SIGINT, self._leave, 128 + signal.SIGINT)
        self.begin()
        self.set_interval(UPDATE_SECONDS, self._update)

    def begin(self) -> None:
        """Begin an attempt, as soon as the nodes of the last one have stopped."""
        self.session = NightSession(Attempt(self._night, after_solution=self.has_seen_solution), self._open_lab)
        self._running_session = asyncio.create_task(self._run_session(self.session, self._running_session))
        self._close_screens_above(self.screen_stack[0])
        self.push_screen(EveningScreen(self.session))

    async def _run_session(self, session: NightSession, previous: asyncio.Task[None] | None) -> None:
        if previous is not None:
            await previous
        try:
            await session.run()
        except Exception as error:
            self.error = error
            # A result stays on the screen, and the error follows it.
            if self.session.attempt.phase != "over":
                self._leave(0)
        finally:
            if session.attempt.phase == "over":
                self.finished = session

    def _update(self) -> None:
        """Show the screen of the current phase, and update it."""
        # An app that is closing has removed some widgets.
        if self._leaving is not None or not self.is_running:
            return
        session, phase = self.session, self.session.attempt.phase
        screens = [screen for screen in self.screen_stack if isinstance(screen, NightScreen)]
        if not screens or not screens[-1].is_mounted:
            return
        top = screens[-1]
        if phase == "awake" and isinstance(top, EveningScreen) and session.shell is not None:
            self._open_above(top, DeskScreen(session, session.shell))
        elif phase == "awake" and isinstance(top, EndingScreen):
            self._close_screens_above(screens[-2])
        elif phase not in ("evening", "awake") and isinstance(top, (EveningScreen, DeskScreen)):
            self._open_above(top, EndingScreen(session))
        else:
            top.show()

    def _open_above(self, below: Screen[Any], screen: Screen[None]) -> None:
        self._close_screens_above(below)
        self.clear_notifications()
        self.push_screen(screen)

    def _close_screens_above(self, screen: Screen[Any]) -> None:
        while self.screen is not screen:
            self.pop_screen()

    def action_help(self) -> None:
        """Show the help of the current screen."""
        if not isinstance(self.screen, HelpScreen):
            self.push_screen(HelpScreen(self.screen))

    def action_leave_night(self, status: int = 0) -> None:
        """Leave, after confirmation if an attempt would be lost."""

        def leave(is_confirmed: bool | None = True) -> None:
            if is_confirmed:
                self._leave(status)

        if self._leaving is not None:
            return
        if self.session.attempt.phase in ("evening", "over"):
            leave()
        elif not isinstance(self.screen, Confirm):
            self.push_screen(Confirm("Leave the night? It ends without a result.", "Leave", danger=True), leave)

    async def action_quit(self) -> None:
        """Leave on Textual's own key."""
        self.action_leave_night()

    def action_help_quit(self) -> None:
        """Leave on Ctrl+C, unless the shell has the key."""
        self.action_leave_night(0 if self.session.attempt.phase == "over" else 128 + signal.SIGINT)

    def _leave(self, code: int) -> None:
        """Exit when the nodes have stopped. `code` is 0 unless a signal or Ctrl+C has ended the night."""

        async def stop_and_exit() -> None:
            await self._stop_nodes()
            if not self.is_headless:
                shutdown.end_without_terminal(self, code or 128 + signal.SIGHUP)
            self.exit(return_code=code)

        if self._leaving is None:
            self._leaving = asyncio.create_task(stop_and_exit(), name="leaving the night")
            self.call_later(lambda: self._close_screens_above(self.screen_stack[0]))

    async def _stop_nodes(self) -> None:
        if self._running_session is not None:
            self.session.leave()
            await asyncio.wait([self._running_session])

    async def run_async(self, *args: Any, **kwargs: Any) -> Any:
        """Run the app, and stop the nodes also if it fails."""
        try:
            return await super().run_async(*args, **kwargs)
        finally:
            await self._stop_nodes()

    def copy_to_clipboard(self, text: str) -> None:
        """Copy a selection, and report where it can be pasted."""
        self._copy(text)

    @work(group="copy", exclusive=True, exit_on_error=False)
    async def _copy(self, text: str) -> None:
        file = lab_folder(NIGHT_LAB) / "copied.txt"
        try:
            self.notify(await desktop.copy_text(text, "", file, super().copy_to_clipboard), markup=False)
        except OSError as error:
            self.notify(f"Cannot copy to {file}: {error.strerror or error}.", severity="error", markup=False)
