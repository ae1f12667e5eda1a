"""An app that contains only the terminal widget and an input."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from textual.app import App, ComposeResult
from textual.pilot import Pilot
from textual.widgets import Input

from pghalab.widgets.shell.terminal import TerminalView
from tests.support.ui.console import until

COLUMNS = 40
ROWS = 8


class TerminalApp(App[None]):
    """A terminal beside another widget. The terminal's messages are recorded."""

    CSS = "TerminalView { height: 1fr; } #other { dock: bottom; height: 1; border: none; }"

    def __init__(self) -> None:
        super().__init__()
        self.view = TerminalView(self.take_typed)
        self.said: list[Any] = []
        self.typed = b""

    def compose(self) -> ComposeResult:
        yield self.view
        yield Input(id="other")

    def take_typed(self, _: TerminalView, data: bytes) -> None:
        self.typed += data

    def on_terminal_view_resized(self, event: TerminalView.Resized) -> None:
        self.said.append(("size", event.columns, event.rows))

    def on_terminal_view_left(self) -> None:
        self.said.append("left")
        self.query_one("#other").focus()

    def on_terminal_view_copied(self, event: TerminalView.Copied) -> None:
        self.said.append(("copied", event.text))

    def on_terminal_view_moved(self, event: TerminalView.Moved) -> None:
        self.said.append(("below", event.below))

    def on_terminal_view_full_screen_requested(self) -> None:
        self.said.append("full screen")

    def took(self) -> bytes:
        """Return the input since the last call."""
        typed = self.typed
        self.typed = b""
        return typed


@asynccontextmanager
async def open_terminal(
    size: tuple[int, int] = (COLUMNS, ROWS + 1), *, bordered: bool = False
) -> AsyncIterator[tuple[TerminalApp, Pilot[None]]]:
    """Open a focused terminal that fills this size except for one row."""
    app = TerminalApp()
    if bordered:
        app.view.styles.border = ("round", "red")
        app.view.styles.padding = (0, 1)
    async with app.run_test(size=size) as pilot:
        app.view.focus()
        await until(pilot, lambda: app.view.terminal or app.view.engine_error)
        await pilot.pause()
        yield app, pilot


async def drawn(app: TerminalApp, pilot: Pilot[None], data: str | bytes) -> None:
    """Feed output, and wait until it is drawn."""
    app.view.feed(data if isinstance(data, bytes) else data.encode())
    await until(pilot, lambda: app.view.backlog == 0)
    await pilot.pause()


def shown(app: TerminalApp) -> list[str]:
    """Return the painted rows without trailing blanks."""
    return [app.view.render_line(y).text.rstrip() for y in range(app.view.content_size.height)]


def reversed_cells(app: TerminalApp, y: int) -> list[int]:
    """Return the reversed columns of a row."""
    columns: list[int] = []
    x = 0
    for segment in app.view.render_line(y):
        width = segment.cell_length
        if segment.style is not None and segment.style.reverse:
            columns += range(x, x + width)
        x += width
    return columns
