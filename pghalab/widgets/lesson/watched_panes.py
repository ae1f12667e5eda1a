"""Copies of the live panes that a lesson's step asks the learner to watch.

The live panes normally have their own column beside the lesson. If that column is hidden, the copies appear below the
step.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from textual.content import Content

from pghalab.cluster.map.drawing import MIN_MAP_COLUMNS, draw_map
from pghalab.cluster.map.strip import draw_strip
from pghalab.theme import line_content
from pghalab.widgets.common import StableStatic
from pghalab.widgets.live_pane import EventsPane, LivePane, MapPane
from pghalab.widgets.pane_title import draw_title
from pghalab.widgets.table import draw_table

MAX_EVENTS = 4


class WatchedPanes(StableStatic):
    """Shows copies of live panes."""

    DEFAULT_CSS = "WatchedPanes { width: 1fr; display: none; text-wrap: nowrap; text-overflow: ellipsis; }"

    def show(self, rows: Sequence[Content]) -> None:
        """Show these rows; without any, the widget is hidden."""
        self.display = bool(rows)
        self.styles.height = len(rows)
        self.set_text(Content("\n").join(rows))


def draw_panes(
    panes: Sequence[LivePane], width: int, height: int, height_with_boxes: int
) -> dict[LivePane, list[Content]]:
    """Return the rows of each pane that fits completely into the shared `height`. Earlier panes have priority.

    The map is drawn as a strip, unless all these panes fit into `height_with_boxes` with the full map.
    """
    rows_by_pane = {}
    used = 0
    for pane in panes:
        rows = draw_pane(pane, width)
        if used + len(rows) <= height:
            rows_by_pane[pane] = rows
            used += len(rows)
    for pane, rows in rows_by_pane.items():
        if isinstance(pane, MapPane) and width - 2 >= MIN_MAP_COLUMNS:
            boxes = _add_title(pane, list(map(line_content, draw_map(pane.cluster, width - 2))), width)
            if used - len(rows) + len(boxes) <= height_with_boxes:
                rows_by_pane[pane] = boxes
    return rows_by_pane


def draw_pane(pane: LivePane, width: int) -> list[Content]:
    """Return the shortest form of a pane."""
    if isinstance(pane, MapPane):
        strip = draw_strip(pane.cluster, width - 2, has_line_per_writer=True)
        return _add_title(pane, list(map(line_content, strip)), width)
    table = pane.build_table(width - 2)
    if isinstance(pane, EventsPane):
        table = replace(table, rows=table.rows[:MAX_EVENTS])
    return _add_title(pane, [*map(line_content, table.lines), *draw_table(table, width - 2)], width)


def _add_title(pane: LivePane, rows: Sequence[Content], width: int) -> list[Content]:
    name = Content.styled(f"{pane.key_label}{pane.heading}", "bold $secondary")
    title = draw_title(name, Content.styled(*pane.describe_age()), width, has_focus=False)
    return [title, *(row.pad_left(1) for row in rows)]
