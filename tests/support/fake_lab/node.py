"""A node in memory: its processes, the output of its commands, and its ports."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Mapping, Sequence
from contextlib import aclosing
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime

from pghalab.course.checks.probe import build_file_command
from pghalab.image.node_programs import discovery
from pghalab.lab.speed import SpeedMeter
from pghalab.lab.ssh.tunnel import Connection, SshTunnel, Tunnels
from pghalab.lab.types import CommandOutput, CommandResult, CommandStream, LabError, LinkState, Output, User
from tests.support.fake_lab.recording import SERVICES, Line, recording
from tests.support.fake_lab.services import format_services
from tests.support.fake_lab.shell import FakeTerminal

MOMENT = recording("three")
PS_HEAD = "    PID ELAPSED USER                             COMMAND\n"
HOUR = 3600
FOLDERS = ("/pgha/config", "/pgha/data/etcd", "/var/log/etcd", "/var/log/patroni")
IMAGE_FOLDERS = frozenset(map(build_file_command, FOLDERS))
"""The commands that read the folders which every new node has."""
Piece = Output | CommandResult
Script = Callable[["FakeNode", str], Sequence[Piece] | AsyncGenerator[Piece, None]]
"""Returns the output and the result of a command that a step runs."""


def format_log_line(message: str, level: str = "INFO", at: float | None = None) -> str:
    """Return a line of Patroni's log, by default of this moment."""
    moment = datetime.now(UTC) if at is None else datetime.fromtimestamp(at, UTC)
    return f"{moment:%F %T},{moment.microsecond // 1000:03} {level}: {message}\n"


@dataclass(eq=False)
class FakeNode:
    """A node with answers from the test or, by default, from a recording."""

    name: str
    address: str = "192.168.50.10"
    ports: dict[int, int] = field(default_factory=dict)
    """The open ports of the node, each with a port of this machine."""
    link: LinkState = "up"
    link_reason: str = ""
    processes: dict[str, str] = field(default_factory=dict)
    """The running programs, each with its user."""
    lines: dict[str, str] = field(default_factory=dict)
    """Command lines that differ from the recorded ones, by program."""
    ages: dict[str, int] = field(default_factory=dict)
    """Seconds since the start of each program, by default an hour."""
    answers: dict[str, CommandOutput | str] = field(default_factory=dict)
    """The answers to commands, by a part of the command."""
    recorded: Mapping[str, CommandOutput] = field(default_factory=dict)
    """The recorded answers, by the whole command."""
    traces: tuple[str, ...] = ()
    """The paths that show which services were once started."""
    script: Script | None = None
    hangs: bool = False
    slow: int = 0
    """The number of commands, from the first on, that time out."""
    failures: dict[int, str] = field(default_factory=dict)
    """The errors of connections, by port."""
    connected: list[tuple[str, int]] = field(default_factory=list)
    """The host and port of each connection."""
    ran: list[str] = field(default_factory=list)
    closed: int = 0
    opens: type[FakeTerminal] = FakeTerminal
    """The class of its shells."""
    shells: list[FakeTerminal] = field(default_factory=list)
    """The shells that were opened."""
    patroni_log: asyncio.Queue[str | None] = field(default_factory=asyncio.Queue)
    """The unread pieces of Patroni's log. None ends the connection."""
    followers: int = 0
    speed: SpeedMeter = field(default_factory=SpeedMeter)

    def __post_init__(self) -> None:
        self._tunnels = Tunnels(self._connect, self.address)

    async def run(
        self, command: str, *, user: User = "root", timeout: float = 30.0, stdin: str | None = None
    ) -> CommandOutput:
        """Return the answer to a command."""
        self.ran.append(command)
        if self.hangs:
            await asyncio.Event().wait()
        if len(self.ran) <= self.slow:
            raise LabError("it gave no answer", node=self.name, kind="no-answer")
        if command.startswith("ps "):
            return CommandOutput(0, self._listing(), "", 0.0)
        for part, answer in self.answers.items():
            if part in command:
                return CommandOutput(0, answer, "", 0.0) if isinstance(answer, str) else answer
        if command == discovery.COMMAND and command not in self.recorded:
            return CommandOutput(0, format_services(), "", 0.0)
        if command.startswith("ls -d ") and self.traces:
            return CommandOutput(0, "".join(f"{path}\n" for path in self.traces if path in command), "", 0.0)
        if command.endswith("echo ready"):
            return CommandOutput(0, "ready\n", "", 0.0)
        if command in IMAGE_FOLDERS and not self.recorded:
            return MOMENT.commands["pgha1"][command]
        return self.recorded.get(command, CommandOutput(0, "", "", 0.0))

    def _listing(self) -> str:
        """Return the output of `ps`, with the command lines of a real node."""
        lines = [line for line in MOMENT.lines["pgha5"] if line.program not in SERVICES]
        for name, user in self.processes.items():
            said = (Line(name, user, self.lines[name]),) if name in self.lines else ()
            real = said or MOMENT.lines_of(name) or (Line(name, user, f"/usr/bin/{name} --flag"),)
            lines += [replace(line, user=user) for line in real]
        return PS_HEAD + "".join(
            f"{pid:7} {self.ages.get(line.program, HOUR):7} {line.user:32} {line.args}\n"
            for pid, line in enumerate(lines, 1)
        )

    async def stream(
        self, command: str, *, user: User = "root", timeout: float | None = None, stdin: str | None = None
    ) -> CommandStream:
        """Run the test's script; without one, the command succeeds and prints nothing."""
        self.ran.append(command)
        try:
            pieces = self.script(self, command) if self.script else [CommandResult("exited", 0, 0.0)]
            async with aclosing(_one_by_one(pieces)) as each:
                async for piece in each:
                    yield piece
        finally:
            self.closed += 1

    async def follow(self, command: str) -> AsyncGenerator[str, None]:
        """Yield the node's time, and then what the test adds to Patroni's log."""
        self.followers += 1
        try:
            yield format_log_line("now", "CLOCK")
            while (text := await self.patroni_log.get()) is not None:
                yield text
        finally:
            self.followers -= 1

    def log(self, message: str, level: str = "INFO") -> None:
        """Add a line to Patroni's log."""
        self.patroni_log.put_nowait(format_log_line(message, level))

    async def shell(self, user: User, size: tuple[int, int], term: str = "xterm-256color") -> FakeTerminal:
        """Open a shell."""
        if self.link != "up":
            raise LabError(self.link_reason, node=self.name)
        self.shells.append(self.opens(user, self.name, size, len(self.shells) + 1))
        return self.shells[-1]

    async def tunnel(self, port: int, host: str = "", *, tls: bool = False) -> SshTunnel:
        """Open a tunnel to a port of the node."""
        if self.link != "up":
            raise LabError(self.link_reason, node=self.name)
        return await self._tunnels.open(host, port, tls=tls)

    async def close(self) -> None:
        """Close the tunnels."""
        await self._tunnels.close()

    async def _connect(self, host: str, port: int) -> Connection:
        self.connected.append((host, port))
        if port in self.failures:
            raise OSError(0, self.failures[port])
        if port not in self.ports:
            raise ConnectionRefusedError
        reader, writer = await asyncio.open_connection("127.0.0.1", self.ports[port])
        return FakeReader(self, reader), writer


class FakeReader:
    """Reads from a service of a node, and gets no more data while the node hangs."""

    def __init__(self, node: FakeNode, reader: asyncio.StreamReader) -> None:
        self._node = node
        self._reader = reader

    async def read(self, n: int = -1) -> bytes:
        """Return the next data."""
        data = await self._reader.read(n)
        if self._node.hangs:
            await asyncio.Event().wait()
        return data


async def _one_by_one(pieces: Sequence[Piece] | AsyncIterator[Piece]) -> AsyncGenerator[Piece, None]:
    if isinstance(pieces, Sequence):
        for piece in pieces:
            yield piece
    else:
        async for piece in pieces:
            yield piece
