"""Accept connections from the user's other pghalab programs, such as `pghalab shell`.

A shell sends `{"show": …}` for output and `{"enter": …}` for input, both in base64. Other programs first send
`{"iam": NAME}`, and the handler for that name takes over. Messages are untrusted, like any terminal output.

The server runs in the controlling console, which thus sees the commands that the user types in other terminals.
"""

from __future__ import annotations

import asyncio
import base64
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

from pghalab.lab.host.json_lines import Handler, JsonLines, keep_connected, serve_clients
from pghalab.session.shells.shell_commands import ShellCommandParser


class IpcServer:
    """Accepts connections at a lab's socket and passes them to their handlers."""

    def __init__(self, listen: Callable[[], ShellCommandParser]) -> None:
        self._listen = listen
        self._handlers: dict[str, Handler] = {}

    def add_handler(self, name: str, handler: Handler) -> None:
        """Register the handler for programs of this name.

        The connection is closed when the handler raises OSError or ValueError; the handler is cancelled when the
        console closes.
        """
        self._handlers[name] = handler

    async def serve(self, folder: Path) -> None:
        """Accept connections at the socket in this folder until cancelled; raises OSError."""
        await serve_clients(folder, self._greet)

    async def _greet(self, client: JsonLines) -> None:
        """Pass the client to the handler that its first message names."""
        match message := await anext(client, None):
            case {"iam": str(name)} if name in self._handlers:
                await self._handlers[name](client)
            case {"iam": str(name)}:
                raise ValueError(f"no handler for {name!r:.80}")
            case None:
                pass
            case _:
                await self._follow_shell(message, client)

    async def _follow_shell(self, first: Any, client: JsonLines) -> None:
        with closing(self._listen()) as parser:
            _parse_message(first, parser)
            async for message in client:
                _parse_message(message, parser)


def _parse_message(message: Any, parser: ShellCommandParser) -> None:
    """Feed a shell's `show` or `enter` message to `parser`, which finds the commands; raises ValueError for others."""
    match message:
        case {"show": str(output)}:
            parser.feed(base64.b64decode(output, validate=True))
        case {"enter": str(keys)}:
            parser.enter(base64.b64decode(keys, validate=True))
        case _:
            raise ValueError("not a message of a shell")


class ShellReporter:
    """Reports the input and output of a terminal to the controlling console, if there is one."""

    def __init__(self, folder: Path) -> None:
        self.console: JsonLines | None = None
        """The connection; None while there is no console."""
        self._task = asyncio.ensure_future(keep_connected(folder, self._stay_connected))

    async def _stay_connected(self, console: JsonLines) -> None:
        self.console = console
        try:
            # The console sends nothing, so this ends when it closes.
            async for _ in console:
                pass
        finally:
            self.console = None

    def feed(self, data: bytes) -> None:
        """Report output of the terminal."""
        self._send("show", data)

    def enter(self, data: bytes) -> None:
        """Report typed input."""
        self._send("enter", data)

    def _send(self, kind: str, data: bytes) -> None:
        if self.console is not None:
            self.console.send({kind: base64.b64encode(data).decode()})

    async def close(self) -> None:
        """Disconnect, once pending messages are sent or cannot be."""
        console = self.console
        self._task.cancel()
        if console is not None:
            console.close()
            await console.wait_closed()
