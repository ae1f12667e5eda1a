"""Divide a text that is higher than its view into pages, without splitting a diagram."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import takewhile

from textual.widget import Widget

REPEATED_ROWS = 2
"""The rows of one page that the next page repeats."""


def find_row(view: Widget, part: Widget) -> int:
    """Return the row of a view's content in which a widget begins."""
    parents = takewhile(lambda node: node is not view, part.ancestors_with_self)
    return sum(node.virtual_region.y for node in parents if isinstance(node, Widget))


def locate_diagrams(view: Widget) -> dict[Widget, range]:
    """Return the range of rows that each diagram occupies in a view.

    The boxed summary at the end of a lesson and a question on the projector count as diagrams, so that they are not
    split either.
    """
    rows_by_diagram = {}
    for diagram in view.query(".-diagram, .conclusion, .audience-question"):
        top = find_row(view, diagram)
        rows_by_diagram[diagram] = range(top, top + diagram.virtual_region.height)
    return rows_by_diagram


def find_page_starts(last_start: int, height: int, diagrams: Sequence[range]) -> list[int]:
    """Return the first row of each page.

    `last_start` is the maximum scroll offset; `diagrams` has each diagram's rows.
    """
    starts = [0]
    while (start := starts[-1]) < last_start:
        usual = min(last_start, start + max(1, height - REPEATED_ROWS))
        starts.append(stop_at_diagram(start, usual, height, diagrams))
    return starts


def stop_at_diagram(start: int, next_start: int, height: int, diagrams: Iterable[range]) -> int:
    """Return the first row of the next page: `next_start`, or the top of a diagram that this page has cut off."""
    tops = [rows.start for rows in diagrams if rows.start > start and is_split(rows, start, height)]
    return min([next_start, *tops])


def is_split(diagram: range, start: int, height: int) -> bool:
    """Return whether a page has only a part of a diagram that would fit on one page."""
    visible_rows = min(diagram.stop, start + height) - max(diagram.start, start)
    return 0 < visible_rows < len(diagram) <= height
