"""The base class of an app that runs on a scratch lab, and exits only when that lab's nodes have stopped.

The nights and “What if?” each have such an app.
"""

from __future__ import annotations

import asyncio
import signal
from typing import Any

from textual import work
from textual.app import ComposeResult
from textual.screen import Screen
from textual.widgets import Static

from pghalab.lab.host import desktop
from pghalab.lab.host.paths import lab_folder
from pghalab.screens import shutdown
from pghalab.screens.companion_app import CompanionApp
from pghalab.screens.dialogs import HelpScreen
from pghalab.widgets.text import plain


class StoppingScreen(Screen[None]):
    """The screen at the bottom of the stack, which is visible while the nodes are stopping."""

    DEFAULT_CSS = """
    StoppingScreen { align: center middle; }
    StoppingScreen > Static { width: 76; max-width: 100%; padding: 0 2; }
    """

    def compose(self) -> ComposeResult:
        """Create the text."""
        yield Static(plain("Stopping the nodes…", "bold"))


class ScratchLabApp(CompanionApp):
    """An app that stops its nodes on every exit: by a key, a signal, a closed terminal or an error."""

    def __init__(self, lab_name: str) -> None:
        super().__init__()
        self._lab_name = lab_name
        self.error: Exception | None = None
        """The error that has ended the app, for the caller to raise."""
        self._leaving: asyncio.Task[None] | None = None

    @property
    def is_leaving(self) -> bool:
        """Whether the app is only waiting for its nodes to stop."""
        return self._leaving is not None

    async def stop_nodes(self) -> None:
        """Stop the nodes, and wait until they have stopped. Must be idempotent, and work if they have never started."""
        raise NotImplementedError

    def get_default_screen(self) -> Screen[None]:
        """Return the screen that is left when all others are closed."""
        return StoppingScreen()

    def on_mount(self) -> None:
        """Handle SIGINT like SIGTERM and SIGHUP: stop the nodes, then exit."""
        if not self.is_headless:
            asyncio.get_running_loop().add_signal_handler(signal.SIGINT, self.leave, 128 + signal.SIGINT)

    def close_screens_above(self, screen: Screen[Any]) -> None:
        """Close screens until this one is on top."""
        while self.screen is not screen:
            self.pop_screen()

    def action_help(self) -> None:
        """Show the help of the current screen."""
        if not isinstance(self.screen, HelpScreen):
            self.push_screen(HelpScreen(self.screen))

    async def action_quit(self) -> None:
        """Stop the nodes and exit on Textual's built-in quit key."""
        self.leave(0)

    def action_help_quit(self) -> None:
        """Stop the nodes and exit on Ctrl+C. A focused shell receives that key instead."""
        self.leave(128 + signal.SIGINT)

    def leave(self, code: int) -> None:
        """Exit when the nodes have stopped. `code` is 0 unless a signal or Ctrl+C has ended the app."""

        async def stop_and_exit() -> None:
            await self.stop_nodes()
            if not self.is_headless:
                shutdown.exit_if_terminal_closed(self, code or 128 + signal.SIGHUP)
            self.exit(return_code=code)

        if self._leaving is None:
            self._leaving = asyncio.create_task(stop_and_exit(), name="leaving")
            self.call_later(lambda: self.close_screens_above(self.screen_stack[0]))

    async def run_async(self, *args: Any, **kwargs: Any) -> Any:
        """Run the app, and stop the nodes also if it fails."""
        try:
            return await super().run_async(*args, **kwargs)
        finally:
            await self.stop_nodes()

    def copy_to_clipboard(self, text: str) -> None:
        """Copy a selection, and report where it can be pasted."""
        self._copy(text)

    @work(group="copy", exclusive=True, exit_on_error=False)
    async def _copy(self, text: str) -> None:
        file = lab_folder(self._lab_name) / "copied.txt"
        try:
            self.notify(await desktop.copy_text(text, "", file, super().copy_to_clipboard), markup=False)
        except OSError as error:
            self.notify(f"Cannot copy to {file}: {error.strerror or error}.", severity="error", markup=False)
