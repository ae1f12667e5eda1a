"""Divide a text that is higher than the projector into pages, without splitting a diagram."""

from __future__ import annotations

from collections.abc import Sequence

REPEATED_ROWS = 2
"""The rows of one page that the next page repeats."""


def find_page_starts(last_start: int, height: int, diagrams: Sequence[range]) -> list[int]:
    """Return the first row of each page. `diagrams` has the rows of each diagram."""
    starts = [0]
    while (start := starts[-1]) < last_start:
        postponed = [rows.start for rows in diagrams if rows.start > start and is_split(rows, start, height)]
        starts.append(min(last_start, start + max(1, height - REPEATED_ROWS), *postponed))
    return starts


def is_split(diagram: range, start: int, height: int) -> bool:
    """Return whether a page has only a part of a diagram that would fit on one page."""
    visible_rows = min(diagram.stop, start + height) - max(diagram.start, start)
    return 0 < visible_rows < len(diagram) <= height
