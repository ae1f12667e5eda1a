"""An interactive shell on a node over SSH, and a function that attaches it to the local terminal."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import os
import signal
import sys
import termios
import tty
from collections.abc import Awaitable, Callable
from typing import Protocol

import asyncssh

from pghalab.lab.ssh.flow_control import FlowControl
from pghalab.lab.ssh.node import SshNode
from pghalab.lab.types import LabError, Listener, User
from pghalab.out import get_stdout_fd, is_plain_terminal, say

LEAVE_KEY = b"\x1d"
LEAVE_NAME = "Ctrl-]"
CHUNK_BYTES = 32 * 1024
"""Bytes of input that are read at once."""


class ShellObserver(Protocol):
    """Observes the output and input of an interactive shell."""

    def feed(self, data: bytes) -> None:
        """Receive output of the shell."""

    def enter(self, data: bytes) -> None:
        """Receive input of the user."""


async def run_shell(node: SshNode, user: User = "root", observer: ShellObserver | None = None) -> int:
    """Run a shell on the node in the local terminal and return its exit status; raises LabError.

    The terminal is put in raw mode, and always restored. Ctrl-] leaves the shell even if the node hangs. `observer`
    gets a copy of the output and the input.
    """
    source = sys.stdin.fileno()
    sink = get_stdout_fd()
    if not os.isatty(source) or not os.isatty(sink):
        raise LabError(
            "a shell needs a terminal.", node=node.name, fix="Run the command in a terminal, without a pipe."
        )
    size = os.get_terminal_size(sink)
    shell = await node.shell(user, (size.columns, size.lines), "dumb" if is_plain_terminal() else "xterm-256color")
    loop = asyncio.get_running_loop()
    left = asyncio.Event()
    status_when_left = 0

    def on_input() -> None:
        try:
            data = os.read(source, CHUNK_BYTES)
        except BlockingIOError:  # Another process made the terminal non-blocking.
            return
        except OSError:
            data = b""
        before, key, _ = data.partition(LEAVE_KEY)
        if before:
            if observer is not None:
                observer.enter(before)
            shell.write(before)
        if key or not data:
            loop.remove_reader(source)
            left.set()

    def on_signal(number: int) -> None:
        nonlocal status_when_left
        status_when_left = 128 + number
        left.set()

    def on_resize() -> None:
        new_size = os.get_terminal_size(sink)
        shell.resize(new_size.columns, new_size.lines)

    def show(data: bytes) -> Awaitable[object]:
        if observer is not None:
            observer.feed(data)
        # In a thread, because Ctrl-S blocks the write, and the event loop must keep the connection alive.
        return asyncio.to_thread(_write_all, sink, data)

    # Signals that the caller handles are left alone; the caller then cancels this coroutine.
    fatal = [sign for sign in (signal.SIGTERM, signal.SIGHUP) if signal.getsignal(sign) is signal.SIG_DFL]
    saved_mode = termios.tcgetattr(source)
    tasks = [asyncio.ensure_future(shell.listen(show)), asyncio.ensure_future(left.wait())]
    try:
        tty.setraw(source, termios.TCSADRAIN)
        say(f"{user}@{node.name}: press {LEAVE_NAME} or type `exit` to leave.", end="\r\n")
        loop.add_reader(source, on_input)
        loop.add_signal_handler(signal.SIGWINCH, on_resize)
        for number in fatal:
            loop.add_signal_handler(number, on_signal, number)
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        if left.is_set():
            return status_when_left
        status = await shell.wait()
        if status is None:
            raise LabError("the connection to the shell was lost.", node=node.name, kind="unreachable")
        return status
    finally:
        loop.remove_reader(source)
        for number in (signal.SIGWINCH, *fatal):
            loop.remove_signal_handler(number)
        for task in tasks:
            task.cancel()
        # TCSAFLUSH discards unread input, which must not reach the host's shell.
        termios.tcsetattr(source, termios.TCSAFLUSH, saved_mode)
        say()
        await shell.close()


def _write_all(sink: int, data: bytes) -> None:
    while data:
        data = data[os.write(sink, data) :]


MAX_EARLY_BYTES = 64 * 1024
"""Bytes of output that are buffered while no listener can take them; beyond that, reading from the channel pauses."""


class ShellSession(asyncssh.SSHClientSession[bytes]):
    """A login shell on the node; it counts as open until `close` is called.

    Output is passed to the listener directly from the network callback, to show typed characters without delay.
    """

    def __init__(self, release: Callable[[], None]) -> None:
        """`release` is called once, when the shell is closed."""
        self._release = release
        self._channel: asyncssh.SSHClientChannel[bytes]
        self._flow: FlowControl
        self._listener: Listener | None = None
        self._context = contextvars.copy_context()
        self._waiting = b""
        """Output for which there is no listener yet, or that arrived while the listener was busy."""
        self._processing: asyncio.Future[object] | None = None
        """Set while the listener processes the last output."""
        self._ended: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        """Done at the end of the output, or with the listener's exception."""
        self._closed = False

    def write(self, data: bytes) -> None:
        """Send input to the shell; ignored after the shell has ended."""
        with contextlib.suppress(OSError):
            self._channel.write(data)

    def resize(self, columns: int, rows: int) -> None:
        """Set the size of the terminal; ignored after the shell has ended."""
        with contextlib.suppress(OSError):
            self._channel.change_terminal_size(columns, rows)

    async def listen(self, listener: Listener) -> None:
        """Pass the output to `listener` until the shell ends or the connection is lost; raises its exceptions."""
        self._listener = listener
        self._context = contextvars.copy_context()
        try:
            self._continue()
            await asyncio.shield(self._ended)
            while self._processing is not None:
                await self._processing
                # Awaiting a finished future does not yield, so its callback could never clear `_processing`.
                await asyncio.sleep(0)
        finally:
            self._listener = None

    async def wait(self) -> int | None:
        """Wait for the end of the shell and return its exit status, or None if it was closed or the connection lost."""
        await self._channel.wait_closed()
        status = self._channel.get_exit_status()
        return status if status is not None and status >= 0 else None

    async def close(self) -> None:
        """Close the terminal; the shell gets SIGHUP."""
        if not self._closed:
            self._closed = True
            self._channel.abort()
            self._release()

    # Callbacks of asyncssh

    def connection_made(self, chan: asyncssh.SSHClientChannel[bytes]) -> None:
        """Store the channel."""
        self._channel = chan
        self._flow = FlowControl(chan)

    def data_received(self, data: bytes, datatype: asyncssh.DataType) -> None:
        """Pass output to the listener, or buffer it."""
        if self._listener is not None and self._processing is None:
            self._deliver(data)
            return
        self._waiting += data
        if len(self._waiting) >= MAX_EARLY_BYTES:
            self._flow.pause()

    def eof_received(self) -> bool:
        """Note the end of the output; the shell still accepts input."""
        self._end()
        return True

    def connection_lost(self, exc: Exception | None) -> None:
        """Note that the channel is closed."""
        self._end()

    def _continue(self) -> None:
        """Deliver the buffered output, and resume reading from the channel unless the listener is busy."""
        if self._waiting and self._listener is not None:
            waiting = self._waiting
            self._waiting = b""
            self._deliver(waiting)
        if self._processing is None:
            self._flow.resume()

    def _deliver(self, data: bytes) -> None:
        assert self._listener is not None
        try:
            processing = self._context.run(self._listener, data)
        except Exception as error:
            # An exception here would close the whole SSH connection.
            self._end(error)
            return
        if processing is not None:
            self._flow.pause()
            self._processing = asyncio.ensure_future(processing)
            self._processing.add_done_callback(self._on_processed)

    def _on_processed(self, processing: asyncio.Future[object]) -> None:
        self._processing = None
        if not processing.cancelled() and (error := processing.exception()) is not None:
            self._end(error)
        self._continue()

    def _end(self, error: BaseException | None = None) -> None:
        if self._ended.done():
            return
        if error is None:
            self._ended.set_result(None)
        else:
            self._ended.set_exception(error)
