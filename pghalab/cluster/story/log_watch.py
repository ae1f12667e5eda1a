"""Follow Patroni's log on a node."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable
from contextlib import aclosing
from typing import Final

from pghalab.cluster.story.log_lines import CLOCK_COMMAND, LogLine, LogParser
from pghalab.lab.types import LabError, Node

log = logging.getLogger(__name__)

LOG_PATH: Final = "/var/log/patroni/patroni.log"
MAX_BACKLOG_LINES: Final = 2000
"""The lines that each connection reads from the end of the file, to catch up on those logged while disconnected.

The number is large because of tracebacks.
"""
RETRY_SECONDS: Final = 3.0
# The interval applies only where inotify is not available.
_FOLLOW: Final = f"{CLOCK_COMMAND}; exec tail -F -s 0.2 -n {MAX_BACKLOG_LINES} {LOG_PATH}"


class LogWatch:
    """Calls `receive` with each message that Patroni logs from now on. It does nothing until `follow` is called."""

    def __init__(self, node: Node, receive: Callable[[LogLine], None]) -> None:
        self._node = node
        self._receive = receive
        self._parser = LogParser(node.name, time.time())
        self._due = asyncio.Event()

    def follow(self) -> None:
        """Follow the log, or connect again at once if the connection was lost."""
        self._due.set()

    async def run(self) -> None:
        """Watch until cancelled."""
        await self._due.wait()
        while True:
            if self._node.link == "up":
                await self._read()
            self._due.clear()
            try:
                async with asyncio.timeout(RETRY_SECONDS):
                    await self._due.wait()
            except TimeoutError:
                continue

    async def _read(self) -> None:
        self._parser.restart(time.time())
        try:
            async with aclosing(self._node.follow(_FOLLOW)) as pieces:
                async for piece in pieces:
                    for line in self._parser.feed(piece, time.time()):
                        self._receive(line)
        except LabError as error:
            log.debug("Patroni's log on %s is not followed: %s", self._node.name, error)
