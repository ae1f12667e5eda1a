"""Full-screen viewers for a command's log file and for its output."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO, ClassVar

from textual import work
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.content import Content
from textual.widgets import Static

from pghalab.screens.base import ConsoleScreen, on_session_event
from pghalab.session.events import OutputContinued, RunFinished, RunProgressed
from pghalab.session.output_buffer import OutputBuffer
from pghalab.text import format_size
from pghalab.theme import QUIET
from pghalab.widgets.keys import KeyLine, bindings
from pghalab.widgets.lesson.output import OutputView
from pghalab.widgets.text import plain

PAGE_BYTES = 512 * 1024
"""Bytes of a log that are loaded at a time."""
CHECK_EVERY = 1.0
"""Seconds between two checks whether the log has grown."""
_CONTINUATION_BYTES = bytes(range(0x80, 0xC0))
_MAX_CONTINUATION_BYTES = 3


class LogScreen(ConsoleScreen):
    """Shows a log of any size in pages, and follows it while it grows."""

    DEFAULT_CSS = """
    LogScreen #head { height: auto; max-height: 3; background: $panel; padding: 0 1; }
    LogScreen OutputView { height: 1fr; max-height: 100%; }
    """
    BINDINGS: ClassVar[list[BindingType]] = bindings("log")

    def __init__(self, path: Path) -> None:
        super().__init__()
        self._path = path
        self._page = 0
        self._page_count = 1
        self._total = -1
        """The size of the log when it was last read."""

    def compose(self) -> ComposeResult:
        """Create the path and the text."""
        yield Static(plain(str(self._path)), id="head")
        yield OutputView(id="text")
        yield KeyLine()

    def on_mount(self) -> None:
        """Show the end of the log, which has the result."""
        self.query_one(OutputView).focus()
        self._load(-1)
        self.set_interval(CHECK_EVERY, self._follow)

    def _follow(self) -> None:
        """Load new output, unless the user reads an earlier page."""
        try:
            grown = self._path.stat().st_size != self._total
        except OSError:
            return
        if grown and self._page == self._page_count - 1:
            self._load(-1 if self.query_one(OutputView).is_vertical_scroll_end else self._page)

    @work(exclusive=True, exit_on_error=False)
    async def _load(self, page: int, *, last: bool | None = None) -> None:
        """Load a page of the log; -1 is the final page.

        `last` scrolls to the page's last line if True, and to its first if False. None keeps the scroll position.
        """
        try:
            text, total, page_number = await asyncio.to_thread(_read_page, self._path, page)
        except OSError as error:
            self.query_one("#head", Static).update(plain(f"{self._path}: {error.strerror}", "$text-error"))
            return
        self._page_count = max(1, -(-total // PAGE_BYTES))
        self._page = page_number
        self._total = total
        buffer = OutputBuffer(limit=PAGE_BYTES)
        buffer.feed(text)
        buffer.close()
        view = self.query_one(OutputView)
        view.show(buffer.lines, follow=last is None)
        if last is not None:
            self.call_after_refresh(view.scroll_to, y=view.max_scroll_y if last else 0, animate=False)
        place = f"{format_size(total)} · piece {page_number + 1} of {self._page_count} · {self._path}"
        self.query_one("#head", Static).update(plain(place))

    def action_piece(self, by: int) -> None:
        """Go to another page."""
        if 0 <= self._page + by < self._page_count:
            self._load(self._page + by, last=False)

    def action_edge(self, last: int) -> None:
        """Go to the first or the last line."""
        self._load(-1 if last else 0, last=bool(last))

    def action_copy_path(self) -> None:
        """Copy the path of the log."""
        self.console.copy(str(self._path), "the path")

    def action_copy_text(self) -> None:
        """Copy the log, or the current page of a long one."""
        description = "the log" if self._page_count == 1 else f"piece {self._page + 1} of {self._page_count}"
        self.console.copy(self.query_one(OutputView).text, description)


def _read_page(path: Path, page: int) -> tuple[str, int, int]:
    total = path.stat().st_size
    last = max(0, -(-total // PAGE_BYTES) - 1)
    page_number = last if page < 0 else min(page, last)
    with path.open("rb") as file:
        start = _find_character_start(file, page_number * PAGE_BYTES)
        end = _find_character_start(file, (page_number + 1) * PAGE_BYTES)
        file.seek(start)
        return file.read(end - start).decode("utf-8", "replace"), total, page_number


def _find_character_start(file: BinaryIO, offset: int) -> int:
    """Return the first offset from this one on that is not inside a UTF-8 character."""
    file.seek(offset)
    following = file.read(_MAX_CONTINUATION_BYTES)
    return offset + len(following) - len(following.lstrip(_CONTINUATION_BYTES))


@dataclass(frozen=True, slots=True)
class TextPage:
    """One text of the `FullScreenTextViewer`, with its title. `lines` is a callback, because the text can change."""

    title: str
    lines: Callable[[int], Sequence[str]]
    """Returns the current lines, laid out for the given width in columns."""


class FullScreenTextViewer(ConsoleScreen):
    """Shows one text at a time, unwrapped and alone on the screen, so that a mouse selection includes nothing else."""

    DEFAULT_CSS = """
    FullScreenTextViewer #head {
        height: 1; width: 1fr; background: $panel; text-wrap: nowrap; text-overflow: ellipsis;
    }
    FullScreenTextViewer OutputView { height: 1fr; max-height: 100%; padding: 0; background: $background; }
    """
    BINDINGS: ClassVar[list[BindingType]] = bindings("wide")

    def __init__(self, title: str, pages: Sequence[TextPage]) -> None:
        super().__init__()
        self._title = title
        self._pages = pages
        self._page = 0
        self._width = 0

    def compose(self) -> ComposeResult:
        """Create the title and the text."""
        yield Static("", id="head")
        yield OutputView(wraps=False)
        yield KeyLine()

    def on_mount(self) -> None:
        """Start at the top of the text, because the lesson explains its first lines first."""
        self.query_one(OutputView).focus()
        self._show()
        self.call_after_refresh(self.action_edge, 0)

    def _show(self) -> None:
        page = self._pages[self._page]
        place = f"  {self._page + 1} of {len(self._pages)}" if len(self._pages) > 1 else ""
        head = Content.assemble((page.title, "bold"), (place, QUIET), "  ", plain(self._title, QUIET))
        self.query_one("#head", Static).update(head)
        self._width = self.app.size.width
        self.query_one(OutputView).show(page.lines(self._width - 1), follow=False)

    def on_resize(self) -> None:
        """Lay out the text for the new width."""
        if self.is_mounted and self.app.size.width != self._width:
            self._show()

    @on_session_event(RunProgressed, OutputContinued, RunFinished)
    def _progressed(self) -> None:
        self._show()

    def action_other(self) -> None:
        """Show the next text, or the first one after the last."""
        self._page = (self._page + 1) % len(self._pages)
        self._show()
        self.call_after_refresh(self.action_edge, 0)

    def action_sideways(self, by: int) -> None:
        """Scroll sideways by half the width."""
        self.query_one(OutputView).scroll_sideways(by)

    def action_edge(self, last: int) -> None:
        """Go to the first or the last line."""
        view = self.query_one(OutputView)
        view.scroll_to(x=0, y=view.max_scroll_y if last else 0, animate=False, immediate=True)

    def action_copy_all(self) -> None:
        """Copy the text."""
        self.console.copy(self.query_one(OutputView).text, self._pages[self._page].title.lower())
