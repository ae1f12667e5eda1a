"""Exchange newline-delimited JSON messages between pghalab processes over a console's Unix socket (`ipc.py`)."""

from __future__ import annotations

import asyncio
import json
import logging
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

from pghalab.lab.host import ipc

MAX_UNSENT_BYTES = 1_000_000
"""The limit of the write buffer. A peer that lets it grow beyond this is disconnected."""
RECONNECT_SECONDS = 1.0
"""Seconds between two attempts to connect."""
CLOSE_SECONDS = 2.0
"""Timeout in seconds for flushing the last messages when a connection is closed."""
_log = logging.getLogger(__name__)


class JsonLines:
    """One end of a connection. Iterate over it to receive messages; a line that is not JSON raises ValueError."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer

    def __aiter__(self) -> JsonLines:
        return self

    async def __anext__(self) -> Any:
        if not (line := await self._reader.readline()):
            raise StopAsyncIteration
        try:
            return json.loads(line)
        except RecursionError as error:
            raise ValueError("a message is nested too deeply") from error

    def send(self, message: object) -> bool:
        """Send a message; return False if the other end is disconnected."""
        if self._writer.is_closing():
            return False
        if self._writer.transport.get_write_buffer_size() > MAX_UNSENT_BYTES:
            _log.warning("a program that reads nothing from the control socket is disconnected")
            self._writer.transport.abort()
            return False
        self._writer.write(encode(message))
        return True

    async def drain(self) -> None:
        """Wait until there is room for more messages; raises OSError."""
        await self._writer.drain()

    async def run(self, handler: Handler) -> None:
        """Run `handler` on this connection, then close it. Exceptions of the handler are logged, not raised."""
        try:
            await handler(self)
        except (OSError, ValueError) as error:
            _log.info("connection closed: %r", error)
        except Exception:
            _log.exception("connection failed")
        finally:
            self.close()

    def close(self) -> None:
        """Close the connection, once all messages are sent."""
        self._writer.close()

    async def wait_closed(self) -> None:
        """Wait until the last messages are flushed, the connection fails or `CLOSE_SECONDS` have passed."""
        with suppress(OSError, TimeoutError):
            async with asyncio.timeout(CLOSE_SECONDS):
                await self._writer.wait_closed()


Handler = Callable[[JsonLines], Awaitable[None]]


def encode(message: object) -> bytes:
    """Return the line for a message."""
    return json.dumps(message, ensure_ascii=False).encode(errors="backslashreplace") + b"\n"


async def serve_clients(folder: Path, handler: Handler) -> None:
    """Serve the socket of the lab in `folder` until cancelled, and run `handler` for each client; raises OSError."""
    connections: set[asyncio.Task[None]] = set()

    async def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        # A task of its own: asyncio would report the cancellation of its task as an error.
        task = asyncio.ensure_future(JsonLines(reader, writer).run(handler))
        connections.add(task)
        task.add_done_callback(connections.discard)

    async with ipc.serve(folder, accept):
        try:
            await asyncio.Event().wait()
        finally:
            for task in connections:
                task.cancel()


async def keep_connected(
    lab_folder: Path,
    handler: Handler,
    on_disconnected: Callable[[], object] = lambda: None,
    *,
    max_line_bytes: int = ipc.MAX_LINE_BYTES,
) -> None:
    """Connect to the console that holds the lab's lock and run `handler`; reconnect until cancelled.

    `on_disconnected` is called whenever a connection has ended or an attempt to connect has failed.
    """
    while True:
        if streams := await ipc.connect(lab_folder, max_line_bytes):
            await JsonLines(*streams).run(handler)
        on_disconnected()
        # A console may start later.
        await asyncio.sleep(RECONNECT_SECONDS)
