"""The end of the log of etcd, Patroni or PostgreSQL on a node, for the user to read while it grows."""

from __future__ import annotations

import asyncio
import shlex

from pghalab.cluster.log_watch import RETRY_SECONDS, TAIL, LogWatch
from pghalab.cluster.polling import ServiceName
from pghalab.cluster.services import find_services
from pghalab.course.checks.server_log import SERVER_LOGS
from pghalab.image.node_programs.discovery import NodeServices
from pghalab.lab.background import run_in_background
from pghalab.lab.types import Node
from pghalab.redact import Secrets, StreamRedactor
from pghalab.session.output_buffer import OutputBuffer

MAX_BACKLOG_LINES = 500


class LiveLog:
    """The `LogReader` that keeps the last lines of a service's log, without secrets."""

    def __init__(self, node: Node, service: ServiceName, secrets: Secrets) -> None:
        self.node = node
        self.service = service
        self.path: str | None = None
        """The file that is followed; empty if the service has none, and None until the node has answered."""
        self.buffer = OutputBuffer()
        self._secrets = secrets
        self._redactor = StreamRedactor(secrets)
        self._expects_path = True

    async def run(self) -> None:
        """Follow the log until cancelled."""
        watch = LogWatch(self.node, self)
        async with run_in_background(watch.run()):
            while True:
                # A service does not announce its start, or the rotation of its log.
                await find_services(self.node, RETRY_SECONDS)
                watch.follow()
                await asyncio.sleep(RETRY_SECONDS)

    def build_command(self, services: NodeServices) -> str:
        """Return the command that prints the log's path in a line of its own, and then follows that file."""
        service = {"etcd": services.etcd, "patroni": services.patroni, "postgres": services.postgres}[self.service]
        if service.is_running and not service.logs:
            return "echo"
        # The reason why a service has stopped is in the file that it wrote last.
        paths = service.logs[:1] if service.is_running else service.logs
        # Only a stopped PostgreSQL has no paths.
        candidates = shlex.join(paths) or SERVER_LOGS
        newest = f"$(ls -dt {candidates} 2> /dev/null | head -n 1)"
        return f'log={newest}; echo "$log"; [ -z "$log" ] || {TAIL} -n {MAX_BACKLOG_LINES} "$log"'

    def restart(self) -> None:
        """Prepare for the output of a new command. The old lines stay until it arrives."""
        self._redactor = StreamRedactor(self._secrets)
        self._expects_path = True

    def feed(self, text: str) -> None:
        """Add a piece of the output."""
        lines = self._redactor.feed(text)
        if lines and self._expects_path:
            self._expects_path = False
            self.path, _, lines = lines.partition("\n")
            self.buffer = OutputBuffer()
        self.buffer.feed(lines)
