"""Read a writer's record of acknowledged inserts, and compute the outages and the lost rows from it."""

from __future__ import annotations

import json
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import Any, NamedTuple

from .servers import Connection

FOLDER = Path("/var/lib/postgresql/writer")
SHOP = Path("/var/lib/shop")
"""The shop's directory. It is outside the home directory of postgres, so that this user cannot replace it."""
FIGURES = Path.home() / ".figures.json"
"""The file from which pghalab reads the measured numbers of the last report."""
LONG_GAP_SECONDS = 2
"""Seconds without a confirmed row that the report always lists."""
FINGERPRINT = "md5(extract(epoch from at)::text)"
"""SQL for a hash of an order's timestamp, so that a forged row with the same number does not pass for a lost order."""

Figures = dict[str, Any]


class Row(NamedTuple):
    """A row that a server has confirmed."""

    number: int
    at: float
    server: str
    fingerprint: str = ""
    """The value of `FINGERPRINT`; empty unless the writer is the shop."""


@dataclass
class Gap:
    """The interval between two consecutive confirmed rows."""

    seconds: float = 0.0
    begin: float = 0.0
    end: float = 0.0
    old_server: str = ""
    new_server: str = ""
    is_measured: bool = True
    """False if it contains the time between a snapshot and its restore."""

    @property
    def is_outage(self) -> bool:
        """Whether it is a long pause or a change of server."""
        return self.is_measured and (self.seconds >= LONG_GAP_SECONDS or self.old_server != self.new_server)


def is_shop(name: str) -> bool:
    """Return whether the writer of this name is the shop of a running on-call exercise."""
    return name == "shop" and (SHOP / "alert").exists()


def find_file(name: str, suffix: str) -> Path:
    folder = SHOP if is_shop(name) else FOLDER
    return folder / f"{name}.{suffix}"


def read_rows(name: str, since: float = 0.0) -> list[Row]:
    """Return the rows that were confirmed to the writer `name` at or after the time `since`."""
    try:
        lines = find_file(name, "rows").read_text().splitlines()
    except FileNotFoundError:
        raise SystemExit("writer: nothing was written yet; run: writer start") from None
    rows = (Row(int(number), float(at), *rest) for number, at, *rest in map(str.split, lines))
    return [row for row in rows if row.at >= since]


def read_resumes(name: str) -> list[float]:
    """Return the times at which the writer `name` was resumed because a snapshot of the lab was restored."""
    path = find_file(name, "resumed")
    return [float(line) for line in path.read_text().split()] if path.exists() else []


def find_gaps(rows: Sequence[Row], resumes: Sequence[float] = ()) -> list[Gap]:
    """Return the interval from each row to the next. All programs measure outages with this function.

    `resumes` has the times of snapshot restores. An interval that contains one is marked as not measured.
    """
    gaps = []
    for old, new in pairwise(rows):
        has_restore = any(old.at < at <= new.at for at in resumes)
        gaps.append(Gap(new.at - old.at, old.at, new.at, old.server, new.server, is_measured=not has_restore))
    return gaps


def find_longest(gaps: Sequence[Gap]) -> Gap | None:
    return max((gap for gap in gaps if gap.is_measured), key=lambda gap: gap.seconds, default=None)


def find_lost(connection: Connection, name: str, rows: Sequence[Row]) -> list[int]:
    """Return the numbers of those confirmed rows of a writer that a server does not have."""
    fingerprint = FINGERPRINT if is_shop(name) else "''"
    stored = set(connection.execute(f"select id, {fingerprint} from writes where writer = %s", (name,)).fetchall())
    return [row.number for row in rows if (row.number, row.fingerprint) not in stored]


def save_figures(figures: Mapping[str, Figures]) -> None:
    """Save the outages and lost rows as JSON, keyed by the line that prints them, so that pghalab need not parse it."""
    try:
        FIGURES.write_text(json.dumps(figures))
    except OSError as error:
        # A full disk must not cost the report itself.
        print(f"Cannot save the figures in {FIGURES}: {error.strerror}", file=sys.stderr)
