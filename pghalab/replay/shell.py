"""A simulated shell for a recording of the course: it answers the steps' commands with their recorded output."""

from __future__ import annotations

import asyncio
import base64
import math
import re
import secrets
from collections.abc import AsyncGenerator, Iterable
from typing import TYPE_CHECKING, NamedTuple

from pghalab.course.run import Run
from pghalab.course.steps import AS_POSTGRES, EVERY_NODE
from pghalab.lab.types import Listener

if TYPE_CHECKING:
    from pghalab.replay.lab import PlaybackPosition

MAX_SECONDS = 4.0
"""Maximum seconds for playing a command."""
MAX_PIECES = 40
"""Maximum number of pieces in which a command's output appears."""
_NOT_THERE = "[this is a recording: only the commands of the steps work, on their own node and as their own user]\n"
_KEY = re.compile(
    rb"\x1b\[200~(?P<pasted>.*?)\x1b\[201~|\x1b(?:\[[0-?]*[ -/]*[@-~]|O.|.)?"
    rb"|(?P<key>[\x00-\x1f\x7f])|(?P<text>[^\x00-\x1f\x7f]+)",
    re.DOTALL,
)


async def play_output(position: PlaybackPosition, played: Run) -> AsyncGenerator[str, None]:
    """Yield a run's output in a few pieces of whole lines, with pauses, and move the position through the run."""
    lines = [f"{line}\n" for line in played.output.split("\n")] if played.output else []
    size = max(1, math.ceil(len(lines) / MAX_PIECES))
    pieces = ["".join(lines[at : at + size]) for at in range(0, len(lines), size)]
    pause = min(played.seconds, MAX_SECONDS) / (len(pieces) + 1)
    for number, piece in enumerate(pieces, 1):
        await asyncio.sleep(pause)
        position.move(played.at + played.seconds * number / (len(pieces) + 1))
        yield piece
    await asyncio.sleep(pause)


class _Shell(NamedTuple):
    id: str
    user: str
    node: str


class RecordedTerminal:
    """A simulated terminal on a node. It emits the same shell integration marks (OSC 7717) as a real one."""

    def __init__(self, position: PlaybackPosition, node: str, user: str) -> None:
        self._position = position
        self._shells = [_Shell(secrets.token_hex(8), user, node)]
        """The nested shells that `su` or `ssh` has opened, innermost last."""
        self._line = ""
        self._output: asyncio.Queue[bytes | None] = asyncio.Queue()
        self._status: int | None = None
        self._running: asyncio.Task[None] | None = None
        self._prompt()

    @property
    def _shell(self) -> _Shell:
        return self._shells[-1]

    # The interface of a terminal

    def write(self, data: bytes) -> None:
        """Handle typed input; while a command is played, only Ctrl+C works."""
        for match in _KEY.finditer(data):
            if self._running is not None and not self._running.done():
                if match["key"] == b"\x03":
                    self._running.cancel()
                continue
            if (pasted := match["pasted"]) is not None:
                self._add(pasted.decode("utf-8", "replace").replace("\r\n", "\n").replace("\r", "\n"))
            elif match["text"] is not None:
                self._add(match["text"].decode("utf-8", "replace"))
            elif match["key"] is not None:
                self._press(match["key"])

    def resize(self, columns: int, rows: int) -> None:
        """Do nothing."""

    async def listen(self, listener: Listener) -> None:
        """Pass the output to a listener until the shell ends."""
        while (data := await self._output.get()) is not None:
            if (waiting := listener(data)) is not None:
                await waiting

    async def wait(self) -> int | None:
        """Return the exit status; None if the shell was closed."""
        return self._status

    async def close(self) -> None:
        """Close the shell."""
        if self._running is not None:
            self._running.cancel()
        self._output.put_nowait(None)

    # Input

    def _add(self, text: str) -> None:
        self._line += text
        self._print(text.replace("\n", "\r\n"))

    def _press(self, key: bytes) -> None:
        match key:
            case b"\r" | b"\n":
                self._enter()
            case b"\x7f" | b"\x08" if self._line:
                self._line = self._line[:-1]
                self._print("\b \b")
            case b"\x15" | b"\x03":
                self._line = ""
                self._print("^C\r\n" if key == b"\x03" else "\r\x1b[K")
                self._prompt()
            case b"\x04" if not self._line:
                self._leave()
            case _:
                pass

    def _enter(self) -> None:
        self._print("\r\n")
        words = self._line.split()
        played = find_recorded_step(self._position, words, self._shell.node, self._shell.user)
        if not words:
            self._prompt()
        elif words == ["exit"]:
            self._leave()
        elif (inner := self._parse_inner_shell(words)) is not None:
            self._mark_start(self._line)
            self._shells.append(_Shell(secrets.token_hex(8), *inner))
            self._prompt()
        elif played is None and self._is_incomplete(words):
            self._line += "\n"
            self._print("> ")
            return
        else:
            self._running = asyncio.ensure_future(self._run(self._line, played))
        self._line = ""

    def _parse_inner_shell(self, words: list[str]) -> tuple[str, str] | None:
        """Return the user and node of the shell that a command opens; None if it opens none."""
        _, user, node = self._shell
        if words in (AS_POSTGRES.split(), ["su", "-", "postgres"]):
            return "postgres", node
        match words:
            case ["ssh", other] if other in self._position.recorded.node_names:
                return user, other
        return None

    def _is_incomplete(self, words: list[str]) -> bool:
        """Return whether the typed words are the first lines of a longer command."""
        steps = self._position.recorded.steps.values()
        return any(
            _runs_at(step, self._shell.node, self._shell.user) and _begins(step.command, words) for step in steps
        )

    async def _run(self, line: str, played: Run | None) -> None:
        self._mark_start(line)
        status = 127
        try:
            if played is None:
                self._print(_NOT_THERE.replace("\n", "\r\n"))
            else:
                status = played.status or 0
                await self._play(played)
        except asyncio.CancelledError:
            status = 130
            self._print("^C\r\n")
        finally:
            self._mark("D", self._shell.id, status)
            self._prompt()

    def _mark_start(self, line: str) -> None:
        text = line.encode()
        self._mark("C", *self._shell, len(text), base64.b64encode(text[:4096]).decode())

    def _leave(self) -> None:
        """Leave the innermost shell; with the outermost one, the terminal ends."""
        if len(self._shells) == 1:
            self._status = 0
            self._print("\r\n")
            self._output.put_nowait(None)
            return
        self._shells.pop()
        self._print("\r\n")
        self._mark("D", self._shell.id, 0)
        self._prompt()

    async def _play(self, played: Run) -> None:
        async for piece in play_output(self._position, played):
            self._print(piece.replace("\n", "\r\n"))
        self._position.move(played.ended)

    # Output

    def _print(self, text: str) -> None:
        self._output.put_nowait(text.encode())

    def _mark(self, *parts: object) -> None:
        self._print(f"\x1b]7717;{';'.join(map(str, parts))}\x07")

    def _prompt(self) -> None:
        shell, user, node = self._shell
        self._mark("A", *self._shell)
        self._print(f"\x1b[?2004h{user}@{node}:~$ ")
        self._mark("B", shell)


def find_recorded_step(position: PlaybackPosition, words: Iterable[str], node: str, user: str) -> Run | None:
    """Return the recorded run of a command on this node: the next after the playback position, else the last."""
    typed = list(words)
    matching = [
        step
        for step in position.recorded.steps.values()
        if step.command and step.command.split() == typed and _runs_at(step, node, user)
    ]
    upcoming = [step for step in matching if step.ended > position.at]
    if upcoming:
        return upcoming[0]
    return matching[-1] if matching else None


def _runs_at(step: Run, node: str, user: str) -> bool:
    return step.user == user and step.node in (node, EVERY_NODE)


def _begins(command: str, words: list[str]) -> bool:
    """Return whether the words are the first lines of a longer command."""
    lines = command.split("\n")
    return any(" ".join(lines[:count]).split() == words for count in range(1, len(lines)))
