"""Parse a stream of Patroni's log incrementally, and convert its timestamps to the host's clock."""

from __future__ import annotations

import re
from collections import deque
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Final

MAX_LINE_CHARACTERS: Final = 4000
"""A longer message is left out. Truncating it could leave part of a secret, which the redaction would not recognise."""
MAX_DISORDER_SECONDS: Final = 2.0
"""How far Patroni's threads may write their lines out of order.

A line that precedes the newest one by more than this counts as a duplicate from an earlier connection.
"""
MAX_REMEMBERED_LINES: Final = 200
MIN_CLOCK_OFFSET_SECONDS: Final = 2.0
"""A smaller difference between the clocks is ignored: most nodes share the host's clock."""
CLOCK_COMMAND: Final = "date '+%F %T,%3N CLOCK: now'"
"""Prints the node's time as a log line, which must be the first of each connection."""
_ERROR_LEVELS: Final = ("ERROR", "CRITICAL")
_TOO_LONG: Final = "(too long to show; see Patroni's log)"
_LINE: Final = re.compile(r"(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}) ([A-Z]+): (.+)", re.ASCII)


@dataclass(frozen=True, slots=True)
class LogLine:
    """A raw message of Patroni, which may contain control characters and secrets; `at` is `time.time` on the host."""

    node: str
    at: float
    level: str
    message: str

    @property
    def is_error(self) -> bool:
        """Whether its level is ERROR or above."""
        return self.level in _ERROR_LEVELS


class LogParser:
    """Parses one node's log, and drops the duplicates that arise when a reconnect reads the end of the file again.

    Lines without a timestamp, such as those of a traceback, are left out.
    """

    def __init__(self, node: str, since: float) -> None:
        """Messages from before `since`, on the host's clock, are left out."""
        self._node = node
        self._since = since
        self._unfinished = ""
        self._clock_offset: float | None = None
        self._min_clock_offset = 0.0
        """The lower bound of the offset between the clocks; `_clock_offset` is the upper bound.

        The exact offset is unknown, because the node read its clock at some time between request and answer.
        """
        self._asked_at = since
        self._newest_at = since
        self._recent: deque[str] = deque(maxlen=MAX_REMEMBERED_LINES)

    def restart(self, now: float) -> None:
        """Prepare for the output of a connection that is about to be opened."""
        self._asked_at = now
        self._unfinished = ""
        self._clock_offset = None

    def feed(self, text: str, now: float) -> list[LogLine]:
        """Parse the next chunk of the stream, which arrived at `now`, and return the new messages that it completes."""
        *rows, unfinished = (self._unfinished + text).split("\n")
        self._unfinished = unfinished[: MAX_LINE_CHARACTERS + 1]
        lines = [self._parse(row[: MAX_LINE_CHARACTERS + 1], now) for row in rows]
        return [line for line in lines if line is not None]

    def _parse(self, row: str, now: float) -> LogLine | None:
        match = _LINE.fullmatch(row)
        written = _parse_time(match[1]) if match else None
        if match is None or written is None:
            return None
        if self._clock_offset is None:
            self._read_clock(written, now)
            return None
        is_too_long = len(row) > MAX_LINE_CHARACTERS
        if is_too_long and match[2] not in _ERROR_LEVELS:
            return None
        if self._min_clock_offset <= now - written < self._clock_offset:
            # This line arrived with less delay than the clock line, so it gives a tighter bound for the offset.
            self._newest_at -= self._clock_offset - (now - written)
            self._clock_offset = now - written
        at = min(now, written + self._clock_offset)
        may_be_old = written + self._min_clock_offset < self._since
        if may_be_old or at < self._newest_at - MAX_DISORDER_SECONDS or row in self._recent:
            return None
        self._recent.append(row)
        self._newest_at = max(self._newest_at, at)
        return LogLine(self._node, at, match[2], _TOO_LONG if is_too_long else match[3])

    def _read_clock(self, written: float, now: float) -> None:
        """Estimate the clock offset. It is 0 if the node's time `written` lies between the request and its answer."""
        if self._asked_at - MIN_CLOCK_OFFSET_SECONDS < written < now + MIN_CLOCK_OFFSET_SECONDS:
            self._min_clock_offset = 0.0
            self._clock_offset = 0.0
        else:
            self._min_clock_offset = self._asked_at - written
            self._clock_offset = now - written


def _parse_time(text: str) -> float | None:
    """Return a time of the log as if it were UTC. A node's time zone is a part of its clock's offset."""
    try:
        return datetime.fromisoformat(text).replace(tzinfo=UTC).timestamp()
    except ValueError:
        return None
