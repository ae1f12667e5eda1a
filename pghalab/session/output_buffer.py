"""A bounded buffer for a command's output, which keeps the first and the last lines."""

from __future__ import annotations

from collections import deque

from pghalab.text import clean, shorten

MAX_SHOWN_LINES = 2000
"""Lines kept for the screen; the log file has all of them."""
FIRST_LINES = 200
"""How many of them are kept from the beginning, which lessons often refer to."""
MAX_LINE_CHARACTERS = 8192
"""Characters kept of one line."""


class OutputBuffer:
    """The first and the last lines of a stream of text."""

    def __init__(self, limit: int = MAX_SHOWN_LINES) -> None:
        self.total = 0
        """Completed lines, including dropped ones."""
        self.pieces = 0
        """The number of chunks received. A caller can compare it to detect new output."""
        self._room = min(FIRST_LINES, limit // 10)
        self._first: list[str] = []
        self._last: deque[str] = deque(maxlen=limit - self._room)
        self._open = ""

    def feed(self, text: str) -> None:
        """Add a piece of text."""
        self.pieces += 1
        *done, rest = text.split("\n")
        if done:
            self._add(self._open + done[0])
            ahead = min(len(done), 1 + max(0, self._room - len(self._first)))
            for line in done[1:ahead]:
                self._add(line)
            # Skip lines that would be dropped anyway.
            skipped = max(0, len(done) - ahead - (self._last.maxlen or 0))
            self.total += skipped
            for line in done[ahead + skipped :]:
                self._add(line)
            self._open = ""
        if rest:
            # The next piece decides whether \r redraws the line or is part of \r\n.
            self._open = _redrawn(self._open + rest) + ("\r" if rest.endswith("\r") else "")

    def close(self) -> None:
        """End the stream; an unfinished line counts as a line."""
        if self._open:
            self._add(self._open)
            self._open = ""

    @property
    def lines(self) -> list[str]:
        """The kept lines, including an unfinished one, which may be a prompt."""
        lines = list(self._first)
        if self.dropped:
            lines.append(f"… {self.dropped} lines omitted, see the full log …")
        lines.extend(self._last)
        if self._open:
            lines.append(_shown(self._open))
        return lines

    @property
    def dropped(self) -> int:
        """The number of omitted lines between the first and the last ones."""
        return self.total - len(self._first) - len(self._last)

    def _add(self, line: str) -> None:
        if len(self._first) < self._room:
            self._first.append(_shown(line))
        else:
            self._last.append(_shown(line))
        self.total += 1


def _redrawn(line: str) -> str:
    """Return the last state of a line that is redrawn with carriage returns, such as a progress bar."""
    return line.rstrip("\r").rsplit("\r", 1)[-1][:MAX_LINE_CHARACTERS]


def _shown(line: str) -> str:
    return shorten(clean(_redrawn(line))).replace("\n", " ")
