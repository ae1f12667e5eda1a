"""Read Patroni's new log messages on a node."""

from __future__ import annotations

import shlex
import time
from collections.abc import Callable
from typing import Final

from pghalab.cluster.log_watch import TAIL
from pghalab.cluster.story.log_lines import CLOCK_COMMAND, LogLine, LogParser
from pghalab.image.node_programs.discovery import NodeServices

MAX_BACKLOG_LINES: Final = 2000
"""The lines that each connection reads from the end of the file, to catch up on those logged while disconnected.

The number is large because of tracebacks.
"""


class PatroniLogReader:
    """The `LogReader` that calls `receive` with each message that Patroni logs from now on."""

    def __init__(self, node: str, receive: Callable[[LogLine], None]) -> None:
        self._receive = receive
        self._parser = LogParser(node, time.time())

    def build_command(self, services: NodeServices) -> str:
        """Return the command that prints the node's time, and then follows Patroni's log."""
        # A Patroni in a terminal has no file.
        path = next(iter(services.patroni.logs), "/dev/null")
        return f"{CLOCK_COMMAND}; {TAIL} -n {MAX_BACKLOG_LINES} {shlex.quote(path)}"

    def restart(self) -> None:
        """Prepare for the output of a new command."""
        self._parser.restart(time.time())

    def feed(self, text: str) -> None:
        """Pass on the messages that a piece of the output completes."""
        for line in self._parser.feed(text, time.time()):
            self._receive(line)
