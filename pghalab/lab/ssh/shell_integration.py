"""Parse the shell integration marks that bash on the nodes prints around each command.

The marks are OSC 7717 escape sequences, similar to OSC 133. The parser turns them into events, and does not change the
output. Any program in the terminal can forge a mark, so a mark may trigger a lesson's checks, but never proves that a
step is done.

Shells can be nested in one terminal, as after `su` or `ssh`. The innermost shell is the one that reads the input.
"""

from __future__ import annotations

import base64
import binascii
import codecs
import re
from collections.abc import Iterator
from dataclasses import dataclass

_INTRODUCER = b"\x1b]7717;"
MAX_MARK_BYTES = 8192
"""Longest mark, in bytes."""
MAX_COMMAND_BYTES = 4096
"""Longest command text in a mark, in bytes."""
MAX_NESTED_SHELLS = 32
"""Largest number of nested shells that are tracked."""
_END = re.compile(rb"\x07|\x1b\\|[\x00-\x1f\x7f-\xff]")
_SHELL = r"(?P<shell>[0-9a-f]{16})"
_WHO = rf"{_SHELL};(?P<user>[A-Za-z0-9_.-]{{1,32}});(?P<node>[A-Za-z0-9_.-]{{1,64}})"
_PATTERNS_BY_KIND = {
    "A": re.compile(_WHO),
    "B": re.compile(_SHELL),
    "C": re.compile(_WHO + r";(?P<size>\d{1,7});(?P<text>[A-Za-z0-9+/]*={0,2})"),
    "D": re.compile(_SHELL + r";(?P<status>\d{1,3})"),
}


@dataclass(frozen=True, slots=True)
class PromptMark:
    """A shell is at its prompt."""

    shell: str
    """The shell's ID, 16 hex digits."""
    user: str
    node: str


@dataclass(frozen=True, slots=True)
class StartMark:
    """A command was entered in a shell and starts."""

    shell: str
    user: str
    node: str
    text: str
    """The text as entered, truncated after `MAX_COMMAND_BYTES`; empty if the shell does not know it."""


@dataclass(frozen=True, slots=True)
class OutputMark:
    """Output of a shell's command, decoded, with control characters."""

    shell: str
    text: str


@dataclass(frozen=True, slots=True)
class EndMark:
    """A shell's command has ended; `status` is None if it is unknown."""

    shell: str
    status: int | None
    whole: bool
    """Whether the command's output was captured completely, and the command started no nested shell."""


Mark = PromptMark | StartMark | OutputMark | EndMark


@dataclass(slots=True)
class _Shell:
    """One of the nested shells in a terminal."""

    id: str
    user: str
    node: str
    runs: bool = False
    whole: bool = True


class ShellIntegrationParser:
    """Parse the marks in a terminal's output; it buffers at most `MAX_MARK_BYTES`."""

    def __init__(self) -> None:
        self._incomplete = b""
        self._shells: list[_Shell] = []
        """The nested shells, the innermost last."""
        self._decoder = codecs.getincrementaldecoder("utf-8")("replace")
        self.prompts = 0
        """The number of prompts shown. There is none between two lines that were pasted together."""
        self._expects_prompt = False
        """Whether a new prompt is about to be shown."""

    @property
    def at_prompt(self) -> bool:
        """Whether a shell with marks is at its prompt, so that the next command will be reported."""
        return bool(self._shells) and not self._shells[-1].runs

    @property
    def who(self) -> str:
        """The user and node of the innermost shell: `postgres@pgha2`; empty without marks."""
        return f"{self._shells[-1].user}@{self._shells[-1].node}" if self._shells else ""

    def feed(self, data: bytes) -> list[Mark]:
        """Parse the next chunk of output and return its events."""
        events: list[Mark] = []
        data = self._incomplete + data
        at = 0
        while (start := data.find(_INTRODUCER, at)) >= 0:
            end = _END.search(data, start + len(_INTRODUCER), start + MAX_MARK_BYTES)
            if end is None and len(data) - start < MAX_MARK_BYTES:
                break
            events += self._decode_output(data[at:start])
            at = start + len(_INTRODUCER)
            if end is None:
                continue
            if end[0] in (b"\x07", b"\x1b\\"):
                events += self._parse_mark(data[at : end.start()])
                at = end.end()
            elif end[0] == b"\x1b" and end.end() == len(data):
                at = start
                break
            else:
                at = end.start()
        keep = start if start >= 0 else _incomplete_start(data)
        events += self._decode_output(data[at:keep])
        self._incomplete = data[keep:]
        return events

    def close(self) -> list[Mark]:
        """Return the remaining events at the end of the output."""
        events = list(self._decode_output(self._incomplete))
        self._incomplete = b""
        while self._shells:
            events += self._leave_shell()
        return events

    def _decode_output(self, data: bytes) -> Iterator[Mark]:
        if not data or not self._shells or not self._shells[-1].runs:
            return
        if text := self._decoder.decode(data):
            yield OutputMark(self._shells[-1].id, text)

    def _parse_mark(self, mark: bytes) -> Iterator[Mark]:
        kind, _, fields = mark.decode("ascii").partition(";")
        pattern = _PATTERNS_BY_KIND.get(kind)
        match = pattern.fullmatch(fields) if pattern else None
        if match is None:
            return
        groups = match.groupdict()
        if kind == "A":
            yield from self._enter(groups["shell"], groups["user"], groups["node"])
            yield from self._end(None)
            self._expects_prompt = True
            yield PromptMark(groups["shell"], groups["user"], groups["node"])
        elif kind == "B":
            # A prompt that is only redrawn, for example after a resize, does not count.
            if self._expects_prompt or not self.at_prompt:
                self.prompts += 1
            self._expects_prompt = False
            # The end mark of the command is missing, so its end and status are unknown.
            if self._shells and self._shells[-1].id == groups["shell"]:
                self._shells[-1].whole = False
                yield from self._end(None)
        elif kind == "C":
            yield from self._enter(groups["shell"], groups["user"], groups["node"])
            yield from self._end(None)
            shell = self._shells[-1]
            shell.runs = True
            shell.whole = True
            self._decoder.reset()
            command = _decode_command(groups["text"]) if int(groups["size"]) else ""
            yield StartMark(shell.id, shell.user, shell.node, command)
        elif kind == "D" and groups["shell"] in [shell.id for shell in self._shells]:
            yield from self._back_to(groups["shell"])
            yield from self._end(int(groups["status"]))

    def _enter(self, shell: str, user: str, node: str) -> Iterator[Mark]:
        """Make `shell` the innermost shell, and yield an `EndMark` for each command that this ends."""
        if shell in [outer.id for outer in self._shells]:
            yield from self._back_to(shell)
            return
        if self._shells and not self._shells[-1].runs:
            # The previous shell was probably replaced with `exec`.
            yield from self._leave_shell()
        for outer in self._shells:
            outer.whole = False
        if len(self._shells) == MAX_NESTED_SHELLS:
            # Stop tracking the outermost shell.
            outermost = self._shells.pop(0)
            if outermost.runs:
                yield EndMark(outermost.id, None, False)
        self._shells.append(_Shell(shell, user, node))

    def _back_to(self, shell: str) -> Iterator[Mark]:
        while self._shells[-1].id != shell:
            yield from self._leave_shell()

    def _leave_shell(self) -> Iterator[Mark]:
        """Remove the innermost shell and end its command."""
        self._shells[-1].whole = False
        yield from self._end(None)
        self._shells.pop()

    def _end(self, status: int | None) -> Iterator[Mark]:
        shell = self._shells[-1]
        if shell.runs:
            if rest := self._decoder.decode(b"", final=True):
                yield OutputMark(shell.id, rest)
            shell.runs = False
            yield EndMark(shell.id, status, shell.whole)


def _incomplete_start(data: bytes) -> int:
    """Return the start of an incomplete mark at the end of the data, or the length of the data."""
    start = data.rfind(b"\x1b", max(0, len(data) - len(_INTRODUCER) + 1))
    return start if start >= 0 and _INTRODUCER.startswith(data[start:]) else len(data)


def _decode_command(encoded: str) -> str:
    try:
        return base64.b64decode(encoded, validate=True)[:MAX_COMMAND_BYTES].decode(errors="replace")
    except (binascii.Error, ValueError):
        return ""
