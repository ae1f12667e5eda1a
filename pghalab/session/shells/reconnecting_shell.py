"""A shell that is opened again when its node comes back."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import closing
from dataclasses import dataclass

from pghalab.lab.types import LabError, Listener, Node, Terminal
from pghalab.session.shells.member_table import MemberTableFilter
from pghalab.session.shells.open_shells import MAX_UNSENT_BYTES, RESET_TERMINAL_MODES
from pghalab.session.shells.shell_commands import ShellCommandParser
from pghalab.text import one_line

RETRY_SECONDS = 1.0
"""Seconds between two attempts to open a shell that was lost."""


@dataclass(frozen=True, slots=True)
class ShellDisplay:
    """The screen that shows the shell."""

    draw: Listener
    exited: Callable[[], object]
    """Called when the user has ended the shell. `ReconnectingShell.reopen` opens the next one."""


class ReconnectingShell:
    """A shell as postgres, which is opened again when it is lost."""

    def __init__(self, node: Node, parser: ShellCommandParser | None = None) -> None:
        self.node = node
        self.parser = parser or ShellCommandParser(began=lambda _: None, ended=lambda _: None)
        self._display: ShellDisplay
        self._size = (80, 24)
        self._terminal: Terminal | None = None
        self._unsent = b""
        self._tables = MemberTableFilter()
        self._open_requested = asyncio.Event()
        """Set while the display expects a shell."""

    def connect(self, display: ShellDisplay) -> None:
        """Let `run` open the shell, on this display."""
        self._display = display
        self._open_requested.set()

    def reopen(self) -> None:
        """Open a new shell if the user has ended the last one."""
        self._open_requested.set()

    def write(self, data: bytes) -> None:
        """Send typed input. It is buffered while the shell is being opened."""
        if self._terminal is not None:
            self._terminal.write(data)
            self.parser.enter(data)
        elif self._open_requested.is_set() and len(self._unsent) + len(data) <= MAX_UNSENT_BYTES:
            self._unsent += data

    def resize(self, columns: int, rows: int) -> None:
        """Set the size of the terminal."""
        self._size = (columns, rows)
        if self._terminal is not None:
            self._terminal.resize(columns, rows)

    async def run(self) -> None:
        """Keep a shell open until cancelled."""
        reported = ""
        while True:
            await self._open_requested.wait()
            try:
                status = await self._run_once()
            except LabError as error:
                problem = one_line(error.what)
            else:
                problem = "the shell was lost." if status is None else ""
                reported = ""
            if not problem:
                self._open_requested.clear()
                self._display.exited()
                continue
            if problem != reported:
                reported = problem
                self._display.draw(f"\r\n[pghalab: {self.node.name}: {problem} Trying again.]\r\n".encode())
            await asyncio.sleep(RETRY_SECONDS)
            # What was typed meanwhile was meant for the old shell, which may have been on another node.
            self._unsent = b""

    async def _run_once(self) -> int | None:
        """Open a shell, and return its exit status, or None if it was lost; raises LabError."""
        terminal = await self.node.shell("postgres", self._size)
        self._terminal = terminal
        try:
            with closing(self.parser):
                terminal.resize(*self._size)
                unsent = self._unsent
                self._unsent = b""
                self.write(unsent)
                await terminal.listen(self._forward)
                return await terminal.wait()
        finally:
            self._terminal = None
            self._display.draw(self._tables.flush() + RESET_TERMINAL_MODES + b"\r\n")
            await terminal.close()

    def _forward(self, data: bytes) -> Awaitable[object] | None:
        self.parser.feed(data)
        return self._display.draw(self._tables.feed(data, self._size[0]))
