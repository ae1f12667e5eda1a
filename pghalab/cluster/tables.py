"""Format states, sizes and tables as styled text, independent of any screen.

The unit is a `Cell`: a text with a tone (a semantic colour, such as `warn`) and a mark (a status symbol, such as `●`).
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, Literal

from pghalab.text import one_line


def format_age(seconds: float) -> str:
    """Format an age: `4 s`, `3 min`, `2 h`."""
    if seconds < 90:
        return f"{max(0, int(seconds))} s"
    if seconds < 5400:
        return f"{int(seconds // 60)} min"
    return f"{int(seconds // 3600)} h"


def format_duration(seconds: float) -> str:
    """Format a duration: `2:05`, `1:02:05`."""
    minutes, rest = divmod(round(seconds), 60)
    hours, minutes = divmod(minutes, 60)
    return f"{hours}:{minutes:02}:{rest:02}" if hours else f"{minutes}:{rest:02}"


def format_lsn(position: int | None) -> str:
    """Format an LSN as PostgreSQL does: `0/4000060`."""
    return "" if position is None else f"{position >> 32:X}/{position & 0xFFFFFFFF:X}"


Tone = Literal["", "quiet", "ok", "warn", "bad", "accent"]


@dataclass(frozen=True, slots=True)
class Cell:
    """A text with a tone; `mark` is a key of MARKS, drawn before the text."""

    text: str
    tone: Tone = ""
    mark: str = ""
    bold: bool = False


@dataclass(frozen=True, slots=True)
class Column:
    """A column; if the table is too wide, the column with the highest `rank` is hidden first.

    A column of rank 9 is also hidden while it is empty.
    """

    title: str
    rank: int = 0
    right: bool = False
    """Align to the right, for numbers."""


Line = tuple[Cell, ...]
"""Cells that are joined without a separator."""


@dataclass(frozen=True, slots=True)
class TableView:
    """A table and the lines above it."""

    lines: tuple[Line, ...]
    columns: tuple[Column, ...]
    rows: tuple[tuple[Cell, ...], ...]
    """A row with a single cell is a heading above the next rows."""


MARKS: Final = {
    "on": "●",
    "off": "○",
    "half": "◐",
    "paused": "‖",
    "bad": "✗",
    "warn": "!",
    "ask": "?",
    "dot": "·",
    "other": "•",
    "star": "★",
    "past star": "☆",
    "sync": "◆",
}

_STATES: Final[dict[str, tuple[str, Tone]]] = {
    "running": ("on", "ok"),
    "up": ("on", "ok"),
    "streaming": ("on", "ok"),
    "read-write": ("on", "ok"),
    "read-only": ("on", "ok"),
    "writes wait": ("bad", "bad"),
    "full": ("bad", "bad"),
    "connecting": ("half", "warn"),
    "created": ("half", "warn"),
    "starting": ("half", "warn"),
    "waiting": ("half", "warn"),
    "restarting": ("half", "warn"),
    "starting after custom bootstrap": ("half", "warn"),
    "initializing new cluster": ("half", "warn"),
    "running custom bootstrap script": ("half", "warn"),
    "creating replica": ("half", "warn"),
    "in archive recovery": ("half", "warn"),
    "stopping": ("half", "warn"),
    "paused": ("paused", "warn"),
    "no answer": ("warn", "warn"),
    "stopped": ("off", "quiet"),
    "exited": ("off", "quiet"),
    "absent": ("dot", "quiet"),
    "unknown": ("ask", "quiet"),
    "down": ("bad", "bad"),
    "refused": ("bad", "bad"),
    "foreign": ("bad", "bad"),
    "crashed": ("bad", "bad"),
    "initdb failed": ("bad", "bad"),
    "custom bootstrap failed": ("bad", "bad"),
    "start failed": ("bad", "bad"),
    "restart failed": ("bad", "bad"),
    "stop failed": ("bad", "bad"),
}
"""Mark and tone of the states of containers, connections, services and Patroni members (Patroni: `PostgresqlState`)."""


def state_cell(name: str) -> Cell:
    """Return a state with its mark and tone."""
    mark, tone = _STATES.get(name, ("other", ""))
    return Cell(name, tone, mark)


_SEPARATOR = Cell(" · ")


def join_cells(parts: Sequence[Cell]) -> Line:
    """Join cells with a dot between them."""
    line: list[Cell] = []
    for part in parts:
        if line:
            line.append(_SEPARATOR)
        line.append(part)
    return tuple(line)


def split_cells(line: Line) -> list[Cell]:
    """Return the cells that `join_cells` has joined."""
    return [cell for cell in line if cell != _SEPARATOR]


def measure_line(line: Line) -> int:
    """Return the number of characters of a line."""
    return sum(len(format_cell(cell)) for cell in line)


def fit_line(line: Line, width: int) -> Line:
    """Drop whole cells from a line of `join_cells` until it fits. One cell always stays, even if it is too long.

    Good news is dropped first, then warnings, then problems, and bold cells last. Within each group, the rightmost cell
    goes first.
    """
    parts = split_cells(line)
    for cell in sorted(reversed(parts), key=_rank_importance):
        if len(parts) > 1 and measure_line(join_cells(parts)) > width:
            parts.remove(cell)
    return join_cells(parts)


def _rank_importance(cell: Cell) -> int:
    if cell.bold:
        return 3
    return {"warn": 1, "bad": 2}.get(cell.tone, 0)


def format_cell(cell: Cell) -> str:
    """Return a cell as plain text in one line."""
    return f"{MARKS[cell.mark]} {one_line(cell.text)}" if cell.mark else one_line(cell.text)


def format_table(table: TableView) -> list[str]:
    """Return a table as lines of plain text."""
    lines = ["".join(map(format_cell, cells)) for cells in table.lines]
    if not table.rows:
        return lines
    texts = [list(map(format_cell, row)) for row in table.rows]
    full = [row for row in texts if len(row) > 1]
    visible = [at for at, column in enumerate(table.columns) if column.rank < 9 or any(row[at] for row in full)]
    head = [column.title for column in table.columns]
    widths = {at: max(len(row[at]) for row in [head, *full]) for at in visible}
    for row in [head, *texts]:
        if len(row) == 1:
            lines += row
            continue
        cells = (row[at].rjust(widths[at]) if table.columns[at].right else row[at].ljust(widths[at]) for at in visible)
        lines.append("  ".join(cells).rstrip())
    return lines
