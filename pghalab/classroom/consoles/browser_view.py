"""The WebSocket connection of a browser that shows a participant's console.

Besides the participant's own browser, the instructor's browsers can show the console. These watchers are read-only,
unless the participant allows one to type.
"""

from __future__ import annotations

import asyncio
import json
import logging
from collections.abc import Callable

from aiohttp import web

from pghalab.classroom.consoles.console_process import ConsoleProcess

log = logging.getLogger(__name__)

MAX_UNSENT_BYTES = 2_000_000
"""The most output that is buffered for a browser. Beyond that, the buffer is dropped and the screen is repainted."""
WRITE_TIMEOUT_SECONDS = 20.0
"""Seconds after which a browser that reads nothing is disconnected."""
MIN_SIZE = (20, 5)
"""The columns and rows of the smallest console."""
MAX_SIZE = (500, 200)
"""The columns and rows of the largest console."""


class BrowserView:
    """A browser that shows a console, with the output that it has not read yet."""

    def __init__(
        self,
        browser: web.WebSocketResponse,
        size: tuple[int, int],
        console: ConsoleProcess,
        tab: str,
        on_help: Callable[[bool], object],
    ) -> None:
        """`tab` is a random name that a tab keeps when it reconnects.

        `on_help` is called when the participant asks the instructor for help (true), or no longer needs it.
        """
        self._on_help = on_help
        self.size = size
        self.tab = tab
        self._browser = browser
        self._console = console
        self._output = bytearray()
        self._messages: list[str] = []
        self._closes_when_sent = False
        self._waiting = asyncio.Event()
        self._needs_repaint = False
        self._idle = asyncio.Event()
        """Set while no output or message is waiting to be sent."""
        self._idle.set()

    @property
    def is_replaced(self) -> bool:
        """Whether another tab has the console now."""
        current = self._console.typist
        return isinstance(current, BrowserView) and current.tab != self.tab

    def write(self, output: bytes) -> None:
        """Show output of the console."""
        if len(self._output) + len(output) > MAX_UNSENT_BYTES:
            self._output.clear()
            self._needs_repaint = True
        if not self._needs_repaint:
            self._output += output
        self._wake()

    def send(self, kind: str, value: object = None) -> None:
        """Queue a control message of this `kind` for the page's script.

        `closed` has the reason why the console is closed, `opened` follows when it runs, `ended` says that it ended
        by itself, and `moved` that another browser took over, which ends this connection. `copy` has a text for the
        clipboard, `size` the columns and rows for a read-only view. `asked` says that a watcher wants to type, and
        `shared` whether one may. `help` says whether the participant waits for the instructor. `handout` has their
        handout at the end of the class. `deliver_file_start` and `open_url` are as in `textual-serve`.
        """
        self._messages.append(json.dumps([kind, value]))
        if kind == "moved":
            self._closes_when_sent = True
        self._wake()

    def _wake(self) -> None:
        self._idle.clear()
        self._waiting.set()

    async def flush(self) -> None:
        """Wait until all buffered output and messages are sent, or the browser is disconnected."""
        await self._idle.wait()

    async def send_output(self) -> None:
        """Send everything as fast as the browser reads it, until cancelled."""
        try:
            while True:
                await self._waiting.wait()
                self._waiting.clear()
                messages = self._messages
                output = bytes(self._output)
                self._messages = []
                self._output = bytearray()
                async with asyncio.timeout(WRITE_TIMEOUT_SECONDS):
                    if output:
                        await self._browser.send_bytes(output)
                    for message in messages:
                        await self._browser.send_str(message)
                if self._closes_when_sent and not self._messages:
                    await self._browser.close()
                    return
                if self._needs_repaint:
                    self._needs_repaint = False
                    self._console.repaint(self)
                if not self._waiting.is_set():
                    self._idle.set()
        except (OSError, TimeoutError) as error:
            log.info("a browser has disconnected: %r", error)
            await self._browser.close()
        finally:
            self._idle.set()

    async def receive(self, text: str) -> bool:
        """Pass a message of the page on to the console; return False for an invalid one."""
        try:
            message = json.loads(text)
        except (ValueError, RecursionError):
            return False
        match message:
            case ["stdin", str(typed)]:
                self._console.type(self, typed)
            case ["resize", {"width": width, "height": height}] if size := read_size(width, height):
                self.size = size
                self._console.resize(self)
            case ["focus" | "blur" as kind]:
                self._console.focus(self, kind == "focus")
            case ["ping", _]:
                # Any queued message serves as the pong, too.
                if not self._messages:
                    self.send("pong")
            case ["open"]:
                await self._console.open()
            case ["ask"]:
                self._console.ask_to_type(self)
            case ["answer", bool(allowed)]:
                self._console.answer(self, allowed)
            case ["help", bool(needed)]:
                self._on_help(needed)
            case _:
                return False
        return True


def read_size(width: object, height: object) -> tuple[int, int] | None:
    """Return columns and rows, clamped to `MIN_SIZE` and `MAX_SIZE`; None if they are not integers."""
    try:
        given = int(str(width)), int(str(height))
    except ValueError:
        return None
    columns, rows = (max(low, min(high, count)) for count, low, high in zip(given, MIN_SIZE, MAX_SIZE, strict=True))
    return columns, rows
