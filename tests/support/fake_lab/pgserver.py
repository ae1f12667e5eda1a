"""A server that knows PostgreSQL's protocol as far as one query needs it (PostgreSQL docs: message formats)."""

from __future__ import annotations

import asyncio
import json
import struct
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager


class Server:
    """Accepts or refuses every login, and answers queries about recovery."""

    def __init__(self) -> None:
        self.in_recovery = False
        self.refusal = ""
        self.standby_names = ""
        self.full = False
        self.read_only = False
        self.source = ""
        self.receivers: list[tuple[str, bool, bool]] = []
        self.archive_failed: float | None = None
        """When archiving failed last (`time.time`). It succeeded last at 1000.0."""
        self.startups: list[dict[str, str]] = []
        """The parameters of each connection."""
        self.queries: list[str] = []
        self.may_answer = asyncio.Event()
        self.may_answer.set()
        self.port = 0
        self._writers: list[asyncio.StreamWriter] = []

    async def talk(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._writers.append(writer)
        try:
            (length,) = struct.unpack("!i", await reader.readexactly(4))
            words = (await reader.readexactly(length - 4))[4:].decode().split("\0")
            self.startups.append(dict(zip(words[::2], words[1::2], strict=False)))
            if self.refusal:
                writer.write(_message(b"E", b"SFATAL\0C28000\0M" + self.refusal.encode() + b"\0\0"))
                return
            writer.write(_message(b"R", struct.pack("!i", 0)) + _message(b"Z", b"I"))
            while True:
                kind, length = struct.unpack("!ci", await reader.readexactly(5))
                body = await reader.readexactly(length - 4)
                if kind != b"Q":
                    return
                self.queries.append(body.rstrip(b"\0").decode())
                await self.may_answer.wait()
                writer.write(self._answer(self.queries[-1]))
        except (asyncio.IncompleteReadError, ConnectionError):
            return
        finally:
            writer.close()

    def _answer(self, query: str) -> bytes:
        cells: list[tuple[str, int, bytes | None]] = [("pg_is_in_recovery", 16, b"t" if self.in_recovery else b"f")]
        if "pg_control_system" in query:
            cells += [
                ("system_identifier", 25, b"7512"),
                ("synchronous_standby_names", 25, self.standby_names.encode()),
                ("waits", 16, b"t"),
                ("sourcefile", 25, b"/pgdata/17/data/postgresql.auto.conf"),
                ("streaming", 20, b"0"),
                ("full", 16, b"t" if self.full else b"f"),
                ("writer", 16, b"f"),
                ("read_only", 16, b"t" if self.read_only else b"f"),
                ("source", 25, self.source.encode()),
                ("receivers", 114, json.dumps(self.receivers).encode()),
                ("position", 20, None),
                ("archives", 16, b"t"),
                ("has_command", 16, b"t"),
                ("archived", 701, b"1000"),
                ("failed", 701, None if self.archive_failed is None else str(self.archive_failed).encode()),
                ("rules", 114, None),
                ("loaded_at", 25, b"2026-01-01 00:00:00+00"),
                ("application_role", 25, b"bubba"),
                ("replay_hold", 25, b""),
            ]
        head = b"".join(name.encode() + b"\0" + struct.pack("!ihihih", 0, 0, oid, -1, -1, 0) for name, oid, _ in cells)
        row = b"".join(
            struct.pack("!i", -1) if value is None else struct.pack("!i", len(value)) + value for _, _, value in cells
        )
        count = struct.pack("!h", len(cells))
        return (
            _message(b"T", count + head)
            + _message(b"D", count + row)
            + _message(b"C", b"SELECT 1\0")
            + _message(b"Z", b"I")
        )

    def hang_up(self) -> None:
        """Close all connections, as a stopped server does."""
        for writer in self._writers:
            writer.close()


def _message(kind: bytes, body: bytes) -> bytes:
    return kind + struct.pack("!i", len(body) + 4) + body


@asynccontextmanager
async def pg_server() -> AsyncIterator[Server]:
    """Run a server on a free port."""
    server = Server()
    listener = await asyncio.start_server(server.talk, "127.0.0.1", 0)
    server.port = int(listener.sockets[0].getsockname()[1])
    try:
        yield server
    finally:
        server.hang_up()
        listener.close()
