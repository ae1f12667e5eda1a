"""Remove the echo of keys that were typed ahead from a command's output.

A terminal mixes the echo and the output into one stream, so the filter is a heuristic. Text counts as an echo only if
it arrives after the same text was typed. It must also be a whole chunk (one read from the terminal), a whole line, or
the very next output.
"""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Iterable
from itertools import accumulate, groupby
from typing import NamedTuple

from pghalab.text import HeadTailBuffer

MAX_PENDING_ECHOES = 128
"""The most inputs whose echo is still expected. A program can turn the echo off, so it may never come."""
MAX_SEARCHED_CHARACTERS = 32_768
"""Characters of output after which an echo is no longer expected."""
_CONTROL_ECHOES = str.maketrans({"\x7f": "\b \b", "\x1b": "^["})


class _Echo(NamedTuple):
    """Typed text whose echo is expected in the output."""

    text: str
    start: int
    """The length of the recent output when the keys were typed."""


class EchoFilter:
    """The output of one command without the echo of its input."""

    def __init__(self) -> None:
        self._filtered = HeadTailBuffer()
        self._pending: deque[_Echo] = deque(maxlen=MAX_PENDING_ECHOES)
        self._recent = ""
        """The output that may contain the pending echoes."""

    def add_input(self, text: str) -> None:
        """Expect the echo of this text."""
        if text:
            self._pending.append(_Echo(text.translate(_CONTROL_ECHOES), len(self._recent)))

    def add_output(self, chunk: str) -> None:
        """Append output, in the chunks in which it arrived."""
        pending = list(self._pending)
        if echoed := _find_echoed(chunk, pending):
            self._flush(pending[: echoed.start])
            self._pending.extend(_Echo(echo.text, 0) for echo in pending[echoed.stop :])
            return
        self._recent += chunk
        if not pending or len(self._recent) > MAX_SEARCHED_CHARACTERS:
            self._flush(pending)

    def read(self) -> str:
        """Return the output so far."""
        return self._filtered.text() + _remove_echoes(self._recent, self._pending)

    def _flush(self, echoes: Iterable[_Echo]) -> None:
        self._filtered.add(_remove_echoes(self._recent, echoes))
        self._recent = ""
        self._pending.clear()


def _find_echoed(chunk: str, echoes: list[_Echo]) -> range:
    """Return the indexes of the successive echoes that make up a whole chunk; empty if there are none."""
    for first, echo in enumerate(echoes):
        if chunk.startswith(echo.text):
            texts = list(accumulate(later.text for later in echoes[first:]))
            if chunk in texts:
                return range(first, first + texts.index(chunk) + 1)
    return range(0)


def _remove_echoes(output: str, echoes: Iterable[_Echo]) -> str:
    parts = []
    position = 0
    for start, group in groupby(echoes, key=lambda echo: echo.start):
        for line in "".join(echo.text for echo in group).splitlines(keepends=True):
            index = _find_line(output, line, max(start, position))
            if index is not None:
                parts.append(output[position:index])
                position = index + len(line)
    return "".join(parts) + output[position:]


def _find_line(output: str, line: str, start: int) -> int | None:
    """Return where a typed line, which may be unfinished, was echoed."""
    end = "" if line.endswith("\n") else r"\Z"
    own_line = re.compile(f"^{re.escape(line)}{end}", re.MULTILINE).search(output, start)
    if own_line and not line.isspace():
        return own_line.start()
    return start if output.startswith(line, start) else None
