"""A terminal widget, which draws a program's output and sends it the user's input.

It does not know where the output comes from: pass it to `feed`, and give the widget a function that sends the input.
`Resized` reports the size.
"""

from __future__ import annotations

import asyncio
import logging
import re
import textwrap
import time
from collections import deque
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import ClassVar

from rich.cells import set_cell_size
from rich.segment import Segment
from textual import events
from textual.app import ComposeResult
from textual.geometry import Region
from textual.message import Message
from textual.strip import Strip
from textual.widget import Widget

from pghalab.terminal import TerminalEmulator, warm_up
from pghalab.terminal.engine import NoEngineError
from pghalab.terminal.screen import MIN_SIZE_CELLS
from pghalab.widgets.keys import keys
from pghalab.widgets.shell.terminal_input import MouseHandler, SearchLine, key_name
from pghalab.widgets.shell.terminal_render import render_row

_log = logging.getLogger(__name__)

MIN_FRAME_SECONDS = 1 / 60
"""Shortest time in seconds between two frames with little output."""

SMALL_OUTPUT_BYTES = 4 * 1024
"""The output of one frame that still counts as little, in bytes. This is about one screen of text."""

LONG_FRAME_SECONDS = 1 / 40
"""The pause in seconds after a frame with more than `SMALL_OUTPUT_BYTES`, which repaints the whole screen."""

SLICE_BYTES = 32 * 1024
"""The size of the chunks that are fed to the emulator. The frame's time budget is checked after each chunk."""

MAX_FEEDING_SECONDS = 0.008
"""The time budget of one frame for feeding the emulator. The rest waits, so that keys are handled between frames."""

MAX_BACKLOG_BYTES = 256 * 1024
"""The maximum backlog of undrawn output, above which `receive` applies backpressure."""

COMPRESS_AFTER_SECONDS = 2.0
"""Seconds without output after which the scrollback is compressed."""

MAX_REPLY_BYTES = 4096
"""The maximum bytes of replies, such as cursor reports, sent to the program in one frame. Further ones are dropped."""


class OutputThrottle:
    """Feeds output to a terminal emulator at a limited frame rate.

    After each frame, it calls `answer` with the terminal's replies to the program, if there are any, and then `paint`.
    """

    def __init__(self, paint: Callable[[], None], answer: Callable[[bytes], None]) -> None:
        self.terminal: TerminalEmulator | None = None
        self._paint = paint
        self._answer = answer
        self._waiting: deque[bytes] = deque()
        self._drawn = asyncio.Event()
        """Set while the backlog is within `MAX_BACKLOG_BYTES`, and once the throttle is closed."""
        self._replies = bytearray()
        self._next_frame = 0.0
        """The earliest time of the next frame."""
        self._frame: asyncio.TimerHandle | None = None
        self._compression: asyncio.TimerHandle | None = None

    @property
    def backlog(self) -> int:
        """The number of bytes that wait to be drawn."""
        return sum(map(len, self._waiting))

    def start(self, columns: int, rows: int) -> None:
        """Create the terminal, and feed it what was received so far; raises NoEngineError."""
        self.terminal = TerminalEmulator(columns, rows, self._reply)
        self._schedule()

    def feed(self, data: bytes) -> None:
        """Draw output: at once after a pause, so that a key is echoed immediately, else with the next frame."""
        self._waiting.extend(data[start : start + SLICE_BYTES] for start in range(0, len(data), SLICE_BYTES))
        if self._frame is None and self.terminal is not None and time.monotonic() >= self._next_frame:
            self._draw()
        else:
            self._schedule()

    def receive(self, data: bytes) -> Awaitable[object] | None:
        """Feed output, with backpressure.

        If the backlog is too large, return an awaitable that ends when it has shrunk.
        """
        self.feed(data)
        if self.terminal is None or self.backlog <= MAX_BACKLOG_BYTES:
            return None
        self._drawn.clear()
        return self._drawn.wait()

    def _schedule(self) -> None:
        if self._frame is None and self.terminal is not None:
            wait = max(0.0, self._next_frame - time.monotonic())
            self._frame = asyncio.get_running_loop().call_later(wait, self._draw)

    def _draw(self) -> None:
        """Draw one frame."""
        self._frame = None
        if self.terminal is None:
            return
        began = time.monotonic()
        size = 0
        while self._waiting and time.monotonic() < began + MAX_FEEDING_SECONDS:
            piece = self._waiting.popleft()
            size += len(piece)
            self.terminal.screen.feed(piece)
        if self._replies:
            self._answer(bytes(self._replies[:MAX_REPLY_BYTES]))
            self._replies.clear()
        self._paint()
        self._next_frame = (
            time.monotonic() + LONG_FRAME_SECONDS if size > SMALL_OUTPUT_BYTES else began + MIN_FRAME_SECONDS
        )
        if self._waiting:
            self._schedule()
        if self.backlog <= MAX_BACKLOG_BYTES:
            self._drawn.set()
        if self._compression is not None:
            self._compression.cancel()
        self._compression = asyncio.get_running_loop().call_later(COMPRESS_AFTER_SECONDS, self._compress)

    def _reply(self, data: bytes) -> None:
        if len(self._replies) < MAX_REPLY_BYTES:
            self._replies += data

    def _compress(self) -> None:
        self._compression = None
        if self.terminal is not None and self.terminal.screen.compress_scrollback():
            self._compression = asyncio.get_running_loop().call_later(LONG_FRAME_SECONDS, self._compress)

    def close(self) -> None:
        """Free the terminal's memory."""
        if self.terminal is not None:
            self.terminal.close()
            self.terminal = None
        for timer in (self._frame, self._compression):
            if timer is not None:
                timer.cancel()
        self._frame = self._compression = None
        self._drawn.set()


_EMPTY_PROMPT = re.compile(r"(?:^|\n)\S+@\S+[$#]\Z")

WIDGET_ACTIONS = ("shell.page-up", "shell.page-down", "shell.search", "shell.copy")
"""Actions whose keys the widget handles itself, besides those that leave the shell."""


class TerminalView(Widget, can_focus=True):
    """Draws a terminal. While it has the focus, the program gets every key that is not bound to a `shell.*` action."""

    DEFAULT_CSS = """
    TerminalView { height: 1fr; background: $background; color: $foreground; }
    """
    ALLOW_SELECT: ClassVar[bool] = False
    takes_every_key: ClassVar[bool] = True
    """Makes the app send even its global keys to the program."""

    @dataclass
    class Resized(Message):
        """The terminal has a new size; also sent for the first one."""

        view: TerminalView
        columns: int
        rows: int

    @dataclass
    class Left(Message):
        """The user pressed a key that leaves the shell."""

        to: str = "lesson"
        """The area to focus: `lesson`, or `live` for the cluster's panes."""

    class Typed(Message):
        """The user has sent a key or a paste to the program."""

    @dataclass
    class Copied(Message):
        """The user copied a selection."""

        text: str

    @dataclass
    class Moved(Message):
        """The terminal was scrolled; `below` is the number of lines below the visible part."""

        view: TerminalView
        below: int

    class FullScreenRequested(Message):
        """There is no terminal engine, and the user pressed Enter for a shell on the whole screen."""

    def __init__(self, send: Callable[[TerminalView, bytes], object]) -> None:
        """`send` is called with the bytes for the program: keys, mouse, pastes, and the terminal's own replies."""
        super().__init__()
        self._send = send
        self.watched = False
        """Whether an audience is watching a presentation type here. Then the cursor is drawn as if it had the focus."""
        self.engine_error = ""
        """Why this machine has no terminal engine; empty if it has one."""
        self._throttle = OutputThrottle(self.show, self.send_input)
        self._mouse = MouseHandler(self)
        self._waiting_input: list[events.Key | events.Paste] = []
        """Keys and pastes that arrived before the engine was loaded."""
        self._below = 0
        self._reported_size = (0, 0)
        """Columns and rows as last reported to the program."""

    @property
    def terminal(self) -> TerminalEmulator | None:
        """The terminal; None until the engine is loaded."""
        return self._throttle.terminal

    def compose(self) -> ComposeResult:
        """Create the search line, which is hidden at first."""
        yield SearchLine(self)

    def on_mount(self) -> None:
        """Load the engine in the background."""
        self.run_worker(self._open())

    async def _open(self) -> None:
        try:
            await asyncio.to_thread(warm_up)
            self._throttle.start(*self.available_size)
        except NoEngineError as error:
            _log.warning("shells open on the whole screen: %s", error)
            self.engine_error = "Shells beside the lesson do not work on this machine."
            self.refresh()
            return
        for event in self._waiting_input:
            self._handle_input(event)
        self._waiting_input.clear()
        self.refresh()

    def on_unmount(self) -> None:
        """Free the engine's memory."""
        self._throttle.close()

    @property
    def backlog(self) -> int:
        """The number of bytes that wait to be drawn."""
        return self._throttle.backlog

    @property
    def accepts_pastes(self) -> bool:
        """Whether the program has enabled bracketed paste. A shell does so while it reads a line."""
        return self.terminal is not None and self.terminal.screen.modes.paste

    @property
    def shows_empty_prompt(self) -> bool:
        """Whether the last line on the screen is a bash prompt of the form `user@host…$` or `…#`, without any input."""
        return self.terminal is not None and _EMPTY_PROMPT.search(self.terminal.screen.text.rstrip()) is not None

    def paste(self, text: str) -> None:
        """Send text as a paste."""
        if self.terminal is not None:
            self.scroll_to_end()
            self.send_input(self.terminal.encoder.paste(text))

    def feed(self, data: bytes) -> None:
        """Draw output of the program, in pieces of any size."""
        self._throttle.feed(data)

    def receive(self, data: bytes) -> Awaitable[object] | None:
        """Draw output, with backpressure.

        If the backlog is too large, return an awaitable that ends when it has shrunk. Awaiting it slows the remote
        program down, so that Ctrl+C takes effect soon.
        """
        return self._throttle.receive(data)

    def show(self) -> None:
        """Repaint the rows that changed, and the cursor."""
        if self.terminal is None:
            return
        screen = self.terminal.screen
        before = screen.cursor
        rows = set(screen.update())
        if screen.cursor != before:
            rows |= {cursor.y for cursor in (before, screen.cursor) if cursor}
        if rows:
            self.refresh(*(Region(0, row, self.content_size.width, 1) for row in rows))
        if (below := screen.scroll_position.below) != self._below:
            self._below = below
            self.post_message(self.Moved(self, below))

    def render_line(self, y: int) -> Strip:
        """Return one row."""
        if self._reported_size != self.available_size:
            # Textual sends no Resize for a size that it computed when a widget's position was requested.
            self.call_next(self.on_resize)
        width = self.content_size.width
        return Strip(self._line(y, width), width)

    def _line(self, y: int, width: int) -> list[Segment]:
        base = self.visual_style.rich_style
        if self.terminal is not None:
            return render_row(self.terminal.screen, y, width, base, hollow=not (self.has_focus or self.watched))
        # Without a terminal, show the reason.
        reason = f"{self.engine_error} Press Enter for a shell on the whole screen." if self.engine_error else ""
        lines = textwrap.wrap(reason, max(1, width))
        line = lines[y] if y < len(lines) else ""
        return [Segment(set_cell_size(line, width), base)]

    @property
    def available_size(self) -> tuple[int, int]:
        """The columns and rows that are available to the program."""
        width, height = self.content_size
        return max(MIN_SIZE_CELLS, width), max(MIN_SIZE_CELLS, height)

    def on_resize(self) -> None:
        """Wrap the lines for the new width."""
        if not self.content_size:
            return  # not shown: the program keeps the size that it had
        self._reported_size = self.available_size
        columns, rows = self._reported_size
        if self.terminal is not None:
            self.terminal.screen.resize(columns, rows)
            self.show()
            self.refresh()
        self.post_message(self.Resized(self, columns, rows))

    def watch_has_focus(self, has_focus: bool) -> None:
        """Change the cursor, and report the focus to a program that asked for it."""
        super().watch_has_focus(has_focus)
        if self.terminal is not None:
            self.refresh()
            self.send_input(self.terminal.encoder.focus(has_focus))

    def send_input(self, data: bytes) -> None:
        """Send bytes to the program."""
        if data:
            self._send(self, data)

    def _find_exit(self, key: str) -> str:
        """Return the part of the screen to which a key moves the focus; empty if the key does not leave the shell.

        The result is `lesson` for the lesson's text, or `live` for the panes that show the cluster.
        """
        if key in keys(self, "shell.cluster"):
            return "live"
        return "lesson" if key in keys(self, "shell.leave") else ""

    def on_key(self, event: events.Key) -> None:
        """Send the key to the program, unless it leaves the shell, scrolls or searches."""
        if not self.has_focus:
            return  # the search line's
        name, _ = key_name(event)
        if not name:
            return
        event.stop()
        event.prevent_default()
        if to := self._find_exit(event.key):
            # The next key belongs to the console, even if `Left` is not handled yet.
            self.screen.set_focus(None)
            self.post_message(self.Left(to))
        elif self.engine_error:
            if event.key == "enter":
                self.post_message(self.FullScreenRequested())
        elif self.terminal is None:
            self._waiting_input.append(event)
        else:
            self._handle_input(event)

    def on_paste(self, event: events.Paste) -> None:
        """Send a paste to the program, bracketed if it asked for that."""
        if not self.has_focus:
            return
        event.stop()
        event.prevent_default()
        if self.terminal is not None:
            self._handle_input(event)
        elif not self.engine_error:
            self._waiting_input.append(event)

    def _handle_input(self, event: events.Key | events.Paste) -> None:
        if self.terminal is None:
            return
        if isinstance(event, events.Paste):
            self.paste(event.text)
            self.post_message(self.Typed())
            return
        page = self.terminal.screen.rows - 1
        match next((name for name in WIDGET_ACTIONS if event.key in keys(self, name)), ""):
            case "shell.page-up":
                self.scroll(-page)
            case "shell.page-down":
                self.scroll(page)
            case "shell.search":
                self.query_one(SearchLine).open()
            case "shell.copy":
                self.copy()
            case _:
                self.send_input(self.terminal.encoder.key(*key_name(event)))
                self.scroll_to_end()
                self.post_message(self.Typed())

    def on_mouse_down(self, event: events.MouseDown) -> None:
        """Handle a pressed button."""
        if self.terminal is not None:
            event.stop()
            self._mouse.down(event, self.terminal)

    def on_mouse_move(self, event: events.MouseMove) -> None:
        """Handle a mouse movement."""
        if self.terminal is not None:
            self._mouse.move(event, self.terminal)

    def on_mouse_up(self, event: events.MouseUp) -> None:
        """Handle a released button."""
        if self.terminal is not None:
            self._mouse.up(event, self.terminal)

    def on_mouse_scroll_up(self, event: events.MouseScrollUp) -> None:
        """Scroll up."""
        self._wheel(event, up=True)

    def on_mouse_scroll_down(self, event: events.MouseScrollDown) -> None:
        """Scroll down."""
        self._wheel(event, up=False)

    def _wheel(self, event: events.MouseEvent, *, up: bool) -> None:
        if self.terminal is not None:
            event.stop()
            event.prevent_default()
            self._mouse.wheel(event, up, self.terminal)

    def scroll(self, lines: int) -> None:
        """Scroll down by some lines, or up if negative."""
        if self.terminal is not None:
            self.terminal.screen.scroll(lines)
            self.show()

    def scroll_to_end(self) -> None:
        """Scroll to the end and clear the selection."""
        if self.terminal is None:
            return
        cleared = self.terminal.selection.clear()
        if self._below:
            self.terminal.screen.scroll_to_end()
        if cleared or self._below:
            self.show()

    def copy(self) -> None:
        """Copy the selection, if there is one."""
        if self.terminal is not None and (text := self.terminal.selection.text):
            self.post_message(self.Copied(text))

    def find(self, needle: str, *, back: bool = False) -> tuple[int, int]:
        """Select the next match, from the end upwards. Return its number and the number of matches."""
        if self.terminal is None:
            return 0, 0
        match = self.terminal.selection.find(needle, back=back)
        self.show()
        return match
