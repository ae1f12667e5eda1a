"""The result of comparing an output with the expected one.

A difference is *allowed* if the value may vary between labs, like a timestamp, or if the step's rules permit it. These
rules can also make a whole line *optional*. Each line gets a verdict, such as `same`, `allowed` or `differs`.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from typing import Literal

RowVerdict = Literal["same", "allowed", "differs", "missing", "extra"]
"""`allowed`: differs only as permitted; `missing`: expected, but not printed; `extra`: printed, but not expected."""
FITTING: tuple[RowVerdict, ...] = ("same", "allowed")


@dataclass(frozen=True, slots=True)
class OutputDifference:
    """An expected value, and the different one that was printed in its position."""

    type: str
    """Why the values may differ; empty if they must not.

    It is their common type, such as `time`; `free` if a rule of the lesson allows anything there; or `elected` if
    another node is the leader.
    """
    expected: str
    printed: str
    column: str = ""
    """The column, in a table."""


@dataclass(frozen=True, slots=True)
class DiffRow:
    """An expected line and the printed one next to it."""

    expected: str | None
    printed: str | None
    verdict: RowVerdict
    differences: tuple[OutputDifference, ...] = ()
    table: str = ""
    """The kind of table: `etcd`, `members` or `patroni`; empty for other tables, and for a line of text."""
    about: str = ""
    """The first cell of a table's row, or the heading of the section (`--- pgha4`)."""
    note: str = ""
    """Why it differs, if known."""


@dataclass(frozen=True, slots=True)
class OutputComparison:
    """All lines of an output and of the expected one, side by side."""

    rows: tuple[DiffRow, ...]
    uncompared_lines: int = 0
    """The number of lines that were not compared, because the output is too long."""

    @property
    def counts(self) -> Counter[RowVerdict]:
        """The number of lines with each verdict."""
        return Counter(row.verdict for row in self.rows)

    @property
    def fits(self) -> bool:
        """Whether the output is as expected."""
        return not self.uncompared_lines and all(row.verdict in FITTING for row in self.rows)

    @property
    def allowed_differences(self) -> int:
        """The number of differences that are allowed. An optional line counts as one."""
        return sum(max(1, len(row.differences)) for row in self.rows if row.verdict == "allowed")


def summarize(comparison: OutputComparison, where: str = "") -> str:
    """Return `as expected; 3 values differ, as allowed`, or how many lines differ; `where` names where to see them."""
    counts = comparison.counts
    parts = [
        _describe_count(counts["differs"], "line differs", "lines differ"),
        _describe_count(counts["missing"], "line is missing", "lines are missing"),
        _describe_count(counts["extra"], "extra line", "extra lines"),
        _describe_count(comparison.uncompared_lines, "line was not compared", "lines were not compared"),
    ]
    summary = ", ".join(part for part in parts if part)
    if summary:
        return f"{summary}: {where}" if where else summary
    values = _describe_count(comparison.allowed_differences, "value differs, as allowed", "values differ, as allowed")
    return f"as expected; {values}" if values else "as expected"


def _describe_count(number: int, singular: str, plural: str) -> str:
    if not number:
        return ""
    return f"{number} {singular if number == 1 else plural}"
