"""A participant's console: a child process that outlives its browsers.

The console draws with Textual's web driver, and the server reads and writes that driver's protocol with classes from
`textual-serve`. The participant's browser is the typist; the instructor's browsers are read-only watchers.
"""

from __future__ import annotations

import asyncio
import base64
import binascii
import json
import logging
import os
import re
import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Literal

from textual_serve.app_service import AppService
from textual_serve.download_manager import DownloadManager

if TYPE_CHECKING:
    from pghalab.classroom.consoles.browser_view import BrowserView

log = logging.getLogger(__name__)

DRIVER = "pghalab.screens.browser_driver:BrowserDriver"
INHERITED = (
    "DOCKER_CERT_PATH", "DOCKER_CONFIG", "DOCKER_CONTEXT", "DOCKER_HOST", "DOCKER_TLS_VERIFY", "HOME", "PATH",
    "PGHALAB_COURSE", "PGHALAB_STATE_DIR", "PYTHONPATH", "TMPDIR", "TZ", "XDG_RUNTIME_DIR", "XDG_STATE_HOME",
)  # fmt: skip
"""The environment variables that a console inherits from the server, to find the engine and the lab's folder."""
CLOSE_SECONDS = 70.0
"""Seconds until a console that does not end is killed. It may have to stop a deployment first."""
MAX_WAITING_BYTES = 1_000_000
"""The most input that is buffered for the console. More is dropped, because the console is evidently hanging."""
_MODE = re.compile(rb"\x1b\[\?(\d+)([hl])")
_SYNCHRONIZED = b"2026"
"""The terminal mode for synchronized output. It is set and reset around each frame, so it is not replayed."""
_CLIPBOARD = re.compile(rb"\x1b\]52;c;([A-Za-z0-9+/=]*)(?:\x07|\x1b\\)")
_RESET = b"\x1bc"
_ESCAPE_KEY = "\x1b[27u"
"""The key Escape in the kitty keyboard protocol, which Textual reads from every terminal."""


class ConsoleProcess:
    """The console of a lab. One browser types, and any number watch."""

    def __init__(self, lab: str, command: Sequence[str] = ()) -> None:
        """`command` replaces the command that starts the lab's console."""
        self.lab = lab
        self.reason = ""
        """Why the console is closed; empty if it may run."""
        self.downloads = DownloadManager()
        self._command = tuple(command) or (sys.executable, "-m", "pghalab.classroom.participant", lab)
        self._process: asyncio.subprocess.Process | None = None
        self._reader: asyncio.Task[None] | None = None
        self._changing = asyncio.Lock()
        self.modes: dict[bytes, bytes] = {}
        """The DEC private modes that the console has set (`h`) or reset (`l`), by number, to replay for a new browser.
        """
        self._size = 120, 40
        self.typist: BrowserView | None = None
        """The participant's browser."""
        self._watchers: list[BrowserView] = []
        self._helper: BrowserView | None = None
        """The watcher who has asked for permission to type, or has got it."""
        self._shared = False
        """Whether the helper may type."""

    @property
    def running(self) -> bool:
        """Whether the process runs."""
        return self._process is not None and self._process.returncode is None

    @property
    def attended(self) -> bool:
        """Whether the participant's browser is connected."""
        return self.typist is not None

    async def open(self) -> None:
        """Start the console unless it runs or is closed; raises OSError."""
        async with self._changing:
            if not self.reason:
                await self._start()

    async def reopen(self) -> None:
        """Let a closed console run again. It starts at once if a browser waits for it; raises OSError."""
        async with self._changing:
            self.reason = ""
            if self._views:
                await self._start()

    async def _start(self) -> None:
        if self.running:
            return
        self.modes.clear()
        self._process = await asyncio.create_subprocess_exec(
            *self._command,
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
            cwd="/",
            env=build_environment(os.environ, self._size),
            # Signals of the server's terminal are not meant for it.
            start_new_session=True,
        )
        self._reader = asyncio.create_task(self._read(self._process), name=f"console of {self.lab}")
        self._send_all("opened")
        for view in self._views:
            self._reset_terminal(view)

    async def close(self, reason: str) -> None:
        """End the console, and let its browsers show the reason until it is opened again."""
        async with self._changing:
            self.reason = reason
            self._send_all("closed", reason)
            process = self._process
            if process is None or self._reader is None:
                return
            if process.returncode is None:
                process.terminate()
            done, _ = await asyncio.wait({self._reader}, timeout=CLOSE_SECONDS)
            if not done:
                log.warning("the console of %s did not end and is killed", self.lab)
                process.kill()
                await asyncio.wait({self._reader})

    # Browsers

    def attach(self, view: BrowserView, *, read_only: bool) -> None:
        """Show the console in another browser. Without `read_only`, it replaces the browser that typed before."""
        if read_only:
            self._watchers.append(view)
        else:
            if self.typist is not None:
                self.typist.send("moved")
            self.typist = view
            if self._shared:
                # The participant can end the access after a reload, too.
                view.send("shared", True)
            elif self._helper is not None:
                view.send("asked")
        self._reset_terminal(view)
        if self.reason:
            view.send("closed", self.reason)
        if not read_only:
            self.resize(view)
        self._send("repaint")

    def detach(self, view: BrowserView) -> None:
        """Forget a browser that is gone. The console continues."""
        if view is self.typist:
            self.typist = None
        elif view in self._watchers:
            self._watchers.remove(view)
            if view is self._helper:
                self._share(False)
                self._helper = None

    def ask_to_type(self, view: BrowserView) -> None:
        """Ask the participant whether a watcher may type too. If their browser is away, it asks when it reconnects."""
        if view in self._watchers:
            self._helper = view
            self._shared = False
            if self.typist is not None:
                self.typist.send("asked")

    def answer(self, view: BrowserView, allowed: bool) -> None:
        """Allow the watcher who asked to type, or refuse or revoke that. Only the participant decides."""
        if view is self.typist and self._helper is not None:
            self._share(allowed)
            if not allowed:
                self._helper = None

    def _share(self, allowed: bool) -> None:
        self._shared = allowed
        for view in (self.typist, self._helper):
            if view is not None:
                view.send("shared", allowed)

    def type(self, view: BrowserView, text: str) -> None:
        """Pass on what a browser's terminal sent, if that browser may type."""
        if view is self.typist or (self._shared and view is self._helper):
            # Two keys can arrive together. An Escape before another key would count as Alt and that key.
            self._write(b"D", (_ESCAPE_KEY if text == "\x1b" else text).encode(errors="ignore"))

    def focus(self, view: BrowserView, focused: bool) -> None:
        """Pass on whether the browser's terminal has the focus."""
        if view is self.typist:
            self._send("focus" if focused else "blur")

    def resize(self, view: BrowserView) -> None:
        """Use the size of the browser that types."""
        if view is self.typist and view.size != self._size:
            self._size = view.size
            self._send("resize", width=view.size[0], height=view.size[1])
            for watcher in self._watchers:
                watcher.send("size", self._size)

    def repaint(self, view: BrowserView) -> None:
        """Draw the whole screen again, for a browser that has missed output."""
        self._reset_terminal(view)
        self._send("repaint")

    @property
    def _views(self) -> list[BrowserView]:
        if self.typist is None:
            return list(self._watchers)
        return [self.typist, *self._watchers]

    def _reset_terminal(self, view: BrowserView) -> None:
        """Reset a browser's terminal, and replay the modes that the console has set so far."""
        if view is not self.typist:
            view.send("size", self._size)
        view.write(_RESET + b"".join(b"\x1b[?%s%s" % mode for mode in self.modes.items()))

    def _send_all(self, kind: str, value: object = None) -> None:
        for view in self._views:
            view.send(kind, value)

    # The process

    def _send(self, kind: str, **values: int) -> None:
        self._write(b"M", json.dumps({"type": kind, **values}).encode())

    def _write(self, kind: Literal[b"D", b"M"], data: bytes) -> None:
        pipe = self._process.stdin if self._process is not None else None
        if pipe is None or pipe.is_closing():
            return
        if pipe.transport.get_write_buffer_size() > MAX_WAITING_BYTES:
            log.warning("the console of %s does not read its input", self.lab)
            return
        pipe.write(AppService.encode_packet(kind, data))

    async def _read(self, process: asyncio.subprocess.Process) -> None:
        """Read all output until the process ends, also without a browser: a full pipe would block the console."""
        assert process.stdout is not None and process.stderr is not None
        errors = asyncio.create_task(_read_tail(process.stderr))
        service = _Service(process, self)
        try:
            await service.run()
        except Exception:
            log.exception("the output of the console of %s cannot be read", self.lab)
            process.kill()
        status = await process.wait()
        if text := await errors:
            log.warning("the console of %s ended with %d: %s", self.lab, status, text)
        if not self.reason:
            self._send_all("ended")

    async def show(self, output: bytes) -> None:
        """Pass output on to all browsers."""
        for mode, state in _MODE.findall(output):
            if mode != _SYNCHRONIZED:
                self.modes[mode] = state
        if copied := _CLIPBOARD.fullmatch(output):
            # Only the browser that copied gets the text.
            if self.typist is not None:
                with suppress(binascii.Error):
                    self.typist.send("copy", base64.b64decode(copied[1]).decode(errors="replace"))
            return
        for view in self._views:
            view.write(output)

    async def forward_message(self, message: str) -> None:
        """Pass a message of `textual-serve` on to the browser that types."""
        if self.typist is not None:
            kind, value = json.loads(message)
            self.typist.send(kind, value)

    async def end(self) -> None:
        """Do nothing: the end of the process is noticed in any case."""


class _Service(AppService):
    """The protocol of Textual's web driver, for a process that was started without a shell."""

    def __init__(self, process: asyncio.subprocess.Process, console: ConsoleProcess) -> None:
        super().__init__(
            "",
            write_bytes=console.show,
            write_str=console.forward_message,
            close=console.end,
            download_manager=console.downloads,
        )
        self._child = process

    @property
    def stdin(self) -> asyncio.StreamWriter:
        """The console's input."""
        assert self._child.stdin is not None
        return self._child.stdin

    async def run(self) -> None:
        """Read packets until the process ends."""
        output = self._child.stdout
        assert output is not None
        while await output.readline() not in (b"__GANGLION__\n", b""):
            pass
        handlers = {b"D": self.on_data, b"M": self.on_meta, b"P": self.on_packed}
        with suppress(asyncio.IncompleteReadError, ConnectionResetError):
            while True:
                kind = await output.readexactly(1)
                size = int.from_bytes(await output.readexactly(4), "big")
                handle = handlers[kind]
                await handle(await output.readexactly(size))


async def _read_tail(stream: asyncio.StreamReader, max_bytes: int = 4000) -> str:
    """Read everything, and return the end of it."""
    tail = b""
    while data := await stream.read(65536):
        tail = (tail + data)[-max_bytes:]
    return tail.decode(errors="replace").strip()


def build_environment(environment: Mapping[str, str], size: tuple[int, int]) -> dict[str, str]:
    """Return the environment of a console: the `INHERITED` variables, and the settings for Textual's web driver."""
    return {
        **{name: environment[name] for name in INHERITED if name in environment},
        "LC_ALL": "C.UTF-8",
        "TERM": "xterm-256color",
        "TEXTUAL_DRIVER": DRIVER,
        "TEXTUAL_COLOR_SYSTEM": "truecolor",
        "COLUMNS": str(size[0]),
        "ROWS": str(size[1]),
    }
