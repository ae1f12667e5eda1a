"""Follow a log on a node, also after the connection was lost or the program has moved to another file."""

from __future__ import annotations

import asyncio
import logging
from contextlib import aclosing
from typing import Final, Protocol

from pghalab.cluster.services import find_services, get_last_services
from pghalab.image.node_programs.discovery import NodeServices
from pghalab.lab.background import run_in_background
from pghalab.lab.polling import wait_for_event
from pghalab.lab.types import LabError, Node

log = logging.getLogger(__name__)

RETRY_SECONDS: Final = 3.0
TAIL: Final = "exec tail -F -s 0.2"
"""Follows a file by its name. The interval applies only where inotify is not available."""


class LogReader(Protocol):
    """Chooses a log, and receives its text."""

    def build_command(self, services: NodeServices) -> str:
        """Return the command that follows the log on a node with these services."""

    def restart(self) -> None:
        """Prepare for the output of a new command, which may repeat earlier lines."""

    def feed(self, text: str) -> None:
        """Receive the next piece of the output."""


class LogWatch:
    """Runs a reader's command on a node again and again. It does nothing until `follow` is called."""

    def __init__(self, node: Node, reader: LogReader) -> None:
        self._node = node
        self._reader = reader
        self._due = asyncio.Event()
        self._command = ""
        self._interrupted = asyncio.Event()

    def follow(self) -> None:
        """Follow the log, or connect again at once if the connection was lost or the program logs to another file."""
        self._due.set()
        if self._command != self._build_command():
            self._interrupted.set()

    async def run(self) -> None:
        """Watch until cancelled."""
        await self._due.wait()
        while True:
            if self._node.link == "up":
                await find_services(self._node, RETRY_SECONDS)
                self._command = self._build_command()
                self._interrupted.clear()
                async with run_in_background(self._read()):
                    await self._interrupted.wait()
            self._due.clear()
            await wait_for_event(self._due, RETRY_SECONDS)

    def _build_command(self) -> str:
        return self._reader.build_command(get_last_services(self._node))

    async def _read(self) -> None:
        self._reader.restart()
        try:
            async with aclosing(self._node.follow(self._command)) as pieces:
                async for piece in pieces:
                    self._reader.feed(piece)
        except LabError as error:
            log.debug("a log on %s is not followed: %s", self._node.name, error)
        finally:
            self._interrupted.set()
