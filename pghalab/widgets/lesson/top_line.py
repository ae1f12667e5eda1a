"""The top line of the lesson screen."""

from __future__ import annotations

from textual.content import Content

from pghalab.cluster.map.summary import draw_summary
from pghalab.cluster.models import ClusterState
from pghalab.theme import QUIET, line_content
from pghalab.widgets.common import StableStatic
from pghalab.widgets.text import plain

MIN_TITLE_COLUMNS = 12
_GAP_COLUMNS = 2


class TopLine(StableStatic):
    """Shows the user's position in the course, and a summary of the cluster while the cluster map is out of view."""

    DEFAULT_CSS = """
    TopLine { height: 1; width: 1fr; padding: 0 1; background: $panel; text-wrap: nowrap; text-overflow: ellipsis; }
    """

    def show(self, title: str, place: str, step: str, *, lab: str, cluster: ClusterState | None) -> None:
        """Show the lesson's title, its position among the lessons (`place`) if that fits, and the step's number.

        The right end has a summary of `cluster`, or else the name of the lab.
        """
        width = self.app.size.width - self.styles.padding.width
        if cluster is not None and cluster.nodes.value is not None:
            right = line_content(draw_summary(cluster, width // 2))
        else:
            right = plain(f"lab {lab}" if lab else "", QUIET)
        room = width - right.cell_length - _GAP_COLUMNS
        name = plain(title, "bold")
        position = plain(f" · {place} · {step}")
        if not place or name.cell_length + position.cell_length > room:
            position = plain(f" · {step}")
        if name.cell_length + position.cell_length > room:
            name = plain(title.partition(":")[0], "bold")
        left = name.truncate(max(MIN_TITLE_COLUMNS, room - position.cell_length), ellipsis=True) + position
        gap = " " * max(_GAP_COLUMNS, width - left.cell_length - right.cell_length)
        self.set_text(Content.assemble(left, gap, right))
