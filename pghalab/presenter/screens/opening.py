"""The screen that the audience sees while a presentation is connecting to its lab."""

from __future__ import annotations

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import BindingType
from textual.screen import ModalScreen
from textual.widgets import Static

from pghalab.lab.wait import Wait
from pghalab.screens.base import ConsoleScreen
from pghalab.theme import QUIET
from pghalab.widgets.keys import bindings, format_keys
from pghalab.widgets.text import plain


class OpeningScreen(ConsoleScreen, ModalScreen[None]):
    """Covers the learner's home screen in a console that was opened for a presentation."""

    DEFAULT_CSS = """
    OpeningScreen { align: center middle; background: $background; }
    OpeningScreen Static { width: 1fr; max-width: 76; text-align: center; }
    """
    BINDINGS: ClassVar[list[BindingType]] = bindings("demo-start")

    def __init__(self) -> None:
        super().__init__()
        self._wait = Wait("Opening the presentation")

    def compose(self) -> ComposeResult:
        """Create the status line, which shows that the presentation is opening, and any error."""
        yield Static("", id="opening")

    def on_mount(self) -> None:
        """Start the timer that shows the elapsed seconds."""
        self._timer = self.set_interval(1.0, self._show)
        self._show()

    def _show(self) -> None:
        if self.is_covered:
            self._timer.stop()
            return
        text = f"{self._wait.describe()} · {format_keys(self, '{demo-start.leave} leaves')}"
        if (error := self.console.state.lab_error) is not None:
            # The presentation has not begun, so no notes could show this.
            text += f"\n\n{error}"
        self.query_one("#opening", Static).update(plain(text, QUIET))
