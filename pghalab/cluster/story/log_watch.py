"""Follow Patroni's log on a node."""

from __future__ import annotations

import asyncio
import logging
import shlex
import time
from collections.abc import Callable
from contextlib import aclosing
from typing import Final

from pghalab.cluster.services import find_services, get_last_services
from pghalab.cluster.story.log_lines import CLOCK_COMMAND, LogLine, LogParser
from pghalab.lab.background import run_in_background
from pghalab.lab.types import LabError, Node

log = logging.getLogger(__name__)

MAX_BACKLOG_LINES: Final = 2000
"""The lines that each connection reads from the end of the file, to catch up on those logged while disconnected.

The number is large because of tracebacks.
"""
RETRY_SECONDS: Final = 3.0
# The interval applies only where inotify is not available.
_FOLLOW: Final = f"{CLOCK_COMMAND}; exec tail -F -s 0.2 -n {MAX_BACKLOG_LINES}"


class LogWatch:
    """Calls `receive` with each message that Patroni logs from now on. It does nothing until `follow` is called."""

    def __init__(self, node: Node, receive: Callable[[LogLine], None]) -> None:
        self._node = node
        self._receive = receive
        self._parser = LogParser(node.name, time.time())
        self._due = asyncio.Event()
        self._path = ""
        self._interrupted = asyncio.Event()

    def follow(self) -> None:
        """Follow the log, or connect again at once if the connection was lost or Patroni logs to another file."""
        self._due.set()
        if self._path != self._get_path():
            self._interrupted.set()

    async def run(self) -> None:
        """Watch until cancelled."""
        await self._due.wait()
        while True:
            if self._node.link == "up":
                await find_services(self._node, RETRY_SECONDS)
                self._path = self._get_path()
                self._interrupted.clear()
                async with run_in_background(self._read()):
                    await self._interrupted.wait()
            self._due.clear()
            try:
                async with asyncio.timeout(RETRY_SECONDS):
                    await self._due.wait()
            except TimeoutError:
                continue

    def _get_path(self) -> str:
        # A Patroni in a terminal has no file.
        return next(iter(get_last_services(self._node).patroni.logs), "/dev/null")

    async def _read(self) -> None:
        self._parser.restart(time.time())
        try:
            async with aclosing(self._node.follow(f"{_FOLLOW} {shlex.quote(self._path)}")) as pieces:
                async for piece in pieces:
                    for line in self._parser.feed(piece, time.time()):
                        self._receive(line)
        except LabError as error:
            log.debug("Patroni's log on %s is not followed: %s", self._node.name, error)
        finally:
            self._interrupted.set()
