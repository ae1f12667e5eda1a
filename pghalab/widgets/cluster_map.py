"""The widget that draws the map of the cluster: a text diagram with a box for each node."""

from __future__ import annotations

from dataclasses import dataclass

from textual import events
from textual.content import Content
from textual.geometry import Offset
from textual.message import Message

from pghalab import theme
from pghalab.cluster.map.drawing import MIN_MAP_COLUMNS, MapLayout, draw_map, lay_out_map
from pghalab.cluster.map.overlay import Overlay
from pghalab.cluster.map.strip import draw_strip
from pghalab.cluster.models import ClusterState
from pghalab.cluster.tables import Cell, Line, measure_line
from pghalab.widgets.common import StableStatic

MAX_HEIGHT_SHARE = 0.4
"""The share of the screen's height that a map with `height: auto` may use for large boxes."""


class MapView(StableStatic):
    """Shows the map. With a fixed height, the map is centred, and falls back to the strip if its boxes do not fit."""

    DEFAULT_CSS = "MapView { height: auto; width: 1fr; text-wrap: nowrap; text-overflow: clip; }"

    def __init__(self, *, id: str | None = None) -> None:  # noqa: A002
        super().__init__("", id=id)
        self._cluster = ClusterState()
        self._lines: tuple[Line, ...] = ()

    def show(self, cluster: ClusterState) -> None:
        """Show the state of the cluster. Nothing is repainted unless the drawing changes."""
        earlier = self._cluster
        self._cluster = cluster
        if not cluster.confirms(earlier):
            self._paint()

    def on_resize(self) -> None:
        """Draw the map for the new size."""
        self._paint()

    def _paint(self) -> None:
        width, height = self.content_size
        if not width:
            return
        lines = self.draw(self._cluster, width, height)
        if lines != self._lines:
            self._lines = lines
            self.set_text(Content("\n").join(map(theme.line_content, lines)))

    def draw(self, cluster: ClusterState, width: int, height: int) -> tuple[Line, ...]:
        """Return the lines for this size."""
        if width < MIN_MAP_COLUMNS:
            return draw_strip(cluster, width)
        if self.styles.height is None or self.styles.height.is_auto:
            return draw_map(cluster, width, int(self.screen.size.height * MAX_HEIGHT_SHARE))
        lines = draw_map(cluster, width, height)
        if len(lines) > height:
            return draw_strip(cluster, width)
        margin = Cell(" " * ((width - max(map(measure_line, lines))) // 2))
        blank_lines = ((),) * ((height - len(lines)) // 3)
        return blank_lines + tuple((margin, *line) for line in lines)


class SelectableMap(MapView):
    """Shows the map with an overlay (the selected node and failure labels), and reports clicks on its nodes.

    It needs 10 rows, or 13 or 16 for large boxes.
    """

    ALLOW_SELECT = False

    @dataclass
    class Clicked(Message):
        """The user has clicked a node's box, or its member of etcd."""

        node: str

    def __init__(self) -> None:
        super().__init__()
        self._overlay = Overlay()
        self._map = MapLayout((), 0, ())
        self._origin = Offset()

    def set_overlay(self, overlay: Overlay) -> None:
        """Show the overlay's selected node and failure labels."""
        if overlay != self._overlay:
            self._overlay = overlay
            self._paint()

    def draw(self, cluster: ClusterState, width: int, height: int) -> tuple[Line, ...]:
        """Return the centred map. It is never a strip, which could not show the selection."""
        self._map = lay_out_map(cluster, max(width, MIN_MAP_COLUMNS), height, self._overlay)
        self._origin = Offset((width - self._map.width) // 2, (height - len(self._map.lines)) // 3).clamped
        margin = Cell(" " * self._origin.x)
        blank_lines = ((),) * self._origin.y
        return blank_lines + tuple((margin, *line) for line in self._map.lines)

    def on_click(self, event: events.Click) -> None:
        """Report the node below the pointer."""
        position = event.get_content_offset(self)
        if position is not None and (node := self._map.find_node(*(position - self._origin))):
            self.post_message(self.Clicked(node))
