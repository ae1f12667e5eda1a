"""Fit the table of `patronictl list` into a narrow terminal.

Only the display changes, so pipes and files get the original, and the node on which the command runs does not matter.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

_TITLE = rb"\+ (Cluster: \S+ \(\w+\)) [-+]*"
_ROW = rb"\|[^\r\n\x1b]*\|\r+\n"
_BORDER = rb"\+[-+]+\r+\n"
_TABLE = re.compile(rb"%s\r+\n(?:(?:%s)+%s){2,}" % (_TITLE, _ROW, _BORDER))
"""Matches a complete table. If a cell has several lines, each member has a border of its own."""
_UNFINISHED = re.compile(_TITLE + rb"(?:\r+\n[|+][^\r\n\x1b]{0,999}){0,99}\r*\n?\Z")
_LAST_COLUMN = "Lag"
"""The columns after it, such as the tags, are only there if a member has a value."""

Column = Sequence[str]
"""The heading and the cells, with their padding."""


@dataclass(frozen=True, slots=True)
class _Style:
    left: str
    between: str
    right: str


_STYLES = (_Style("| ", " | ", " |"), _Style("", " | ", ""), _Style("", "|", ""))
"""From the original to the narrowest."""


class MemberTableFilter:
    """Passes on the output of a terminal, and holds back a table until it is complete."""

    def __init__(self) -> None:
        self._held = b""

    def feed(self, data: bytes, width: int) -> bytes:
        """Return the output that can be drawn now."""
        data = self._held + data
        last = _UNFINISHED.match(data, max(0, data.rfind(b"+ Cluster: ")))
        end = last.start() if last and not _TABLE.fullmatch(last[0]) else len(data)
        self._held = data[end:]
        return _TABLE.sub(lambda table: _fit(table, width), data[:end])

    def flush(self) -> bytes:
        """Return the output that is held back, when the terminal has ended."""
        held = self._held
        self._held = b""
        return held


def _fit(table: re.Match[bytes], width: int) -> bytes:
    """Return the table in the first layout that fits. It stays as it is if it fits already, or if none does."""
    lines = table[0].decode(errors="replace").split("\n")
    rows = [line.rstrip()[2:-2].split(" | ") for line in lines if line.startswith("|")]
    if len(lines[1].rstrip()) <= width or any(len(row) != len(rows[0]) for row in rows):
        return table[0]
    for layout, notes in _list_layouts(table[1].decode(errors="replace"), list(zip(*rows, strict=True))):
        if max(map(len, layout)) <= width:
            return "".join(f"{line}\r\n" for line in (*layout, *notes)).encode()
    return table[0]


def _list_layouts(title: str, columns: Sequence[Column]) -> Iterator[tuple[list[str], list[str]]]:
    """Yield ever narrower tables, each with the lines for the values that have moved below it."""
    members = [cell.strip() for cell in columns[0][1:]]
    # In the lab, a member has the name of its host.
    columns = [columns[0], *(column for column in columns[1:] if [cell.strip() for cell in column[1:]] != members)]
    yield _draw(title, columns, _STYLES[0]), []
    ends = (number for number, column in enumerate(columns, 1) if column[0].strip() == _LAST_COLUMN)
    end = max(ends, default=len(columns))
    notes = list(_list_values(members, columns[end:]))
    for style in _STYLES:
        yield _draw(title, columns[:end], style), notes


def _draw(title: str, columns: Sequence[Column], style: _Style) -> list[str]:
    heading, *rows = (style.left + style.between.join(row) + style.right for row in zip(*columns, strict=True))
    border = re.sub(r"[^|]", "-", heading).replace("|", "+")
    top = f"{border[0]} {title} "
    return [top + border[len(top) :], heading, border, *rows, border]


def _list_values(members: Sequence[str], columns: Sequence[Column]) -> Iterator[str]:
    """Yield a line for each value. A row without a member continues the one above it."""
    member = ""
    for row, name in enumerate(members, 1):
        member = name or member
        for column in columns:
            if value := column[row].strip():
                yield f" {member}  {column[0].strip()}: {value}"
