"""Draw the cluster map: a box for each machine, with arrows for replication and for the shop's writes.

The boxes keep their positions in a failover; only roles and arrows move.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from pghalab.cluster.map import legend
from pghalab.cluster.map.canvas import Canvas
from pghalab.cluster.map.machines import (
    MAX_FIRST_ROW_MACHINES,
    NO_MACHINE,
    POWER_OFF,
    SHORT_TEXTS,
    MapNode,
    ReplicationLink,
    list_links,
    list_machine_rows,
)
from pghalab.cluster.map.overlay import Area, Overlay
from pghalab.cluster.models import ClusterState, WriterStatus
from pghalab.cluster.tables import Cell, Line, Tone, format_cell, measure_line
from pghalab.cluster.write_status import is_down
from pghalab.text import one_line, shorten_name, truncate

MIN_MAP_COLUMNS: Final = 38
"""The minimum width of the map. In fewer columns, only the compact form of `strip.py` is readable."""
_ARROWS: Final[Mapping[str, tuple[str, str, Tone]]] = {
    "streaming": ("▲", "▼", "ok"),
    "copying": ("▲", "▼", "warn"),
    "doubtful": ("△", "▽", "quiet"),
    "stalled": ("✗", "✗", "bad"),
}
"""For each state of a replication link: its upward arrowhead, its downward arrowhead and its colour."""


@dataclass(frozen=True, slots=True)
class _Size:
    """The size of a box, with its frame, and the space between boxes."""

    width: int
    height: int
    gap: int

    @property
    def is_large(self) -> bool:
        return self.height > _SMALL.height

    @property
    def total(self) -> int:
        return MAX_FIRST_ROW_MACHINES * (self.width + self.gap) - self.gap


_SMALL: Final = _Size(18, 5, 1)
_LARGE: Final = (_Size(32, 10, 4), _Size(26, 7, 2))
"""The largest sizes. A narrower screen gets narrower boxes."""
_MIN_LARGE_BOX_COLUMNS: Final = 22
"""The minimum width of a large box, which must fit the name of the server's upstream."""


@dataclass(frozen=True, slots=True)
class MapLayout:
    """A rendered map. If it has an overlay, `areas` has the screen area of each node, for hit testing."""

    lines: tuple[Line, ...]
    width: int
    """The width of a full row of boxes, in columns."""
    areas: Sequence[Area]

    def find_node(self, x: int, y: int) -> str | None:
        """Return the node that is drawn at a position."""
        return next((area.node for area in self.areas if x in area.columns and y in area.rows), None)


def draw_map(cluster: ClusterState, width: int, height: int = 0) -> tuple[Line, ...]:
    """Return the map in at most `width` columns; with larger boxes if these fit into `height` rows."""
    return lay_out_map(cluster, width, height, None).lines


def lay_out_map(cluster: ClusterState, width: int, height: int, overlay: Overlay | None) -> MapLayout:
    """Return the lines of `draw_map`, and where the nodes are."""
    for size in (*_LARGE, _SMALL):
        size = replace(size, width=min(size.width, (width + size.gap) // MAX_FIRST_ROW_MACHINES - size.gap))
        if size.is_large and (size.width < _MIN_LARGE_BOX_COLUMNS or not height):
            continue
        if overlay is None:
            drawing = _Drawing(cluster, list_machine_rows(cluster), size, width)
        else:
            drawing = _OverlaidDrawing(cluster, overlay, size, width)
        lines = drawing.draw()
        if len(lines) <= height:
            break
    return MapLayout(lines, size.total, drawing.areas)


def get_placeholder(cluster: ClusterState) -> Cell | None:
    """Return the placeholder (an error, or "reading…") to show instead of the map; None once the nodes were polled."""
    if cluster.nodes.value is not None:
        return None
    if cluster.nodes.error:
        return Cell(cluster.nodes.error.splitlines()[0], "bad")
    return Cell("reading…", "quiet")


class _Drawing:
    """Draws one map, from top to bottom."""

    def __init__(self, cluster: ClusterState, rows: list[list[MapNode]], size: _Size, width: int) -> None:
        self.areas: list[Area] = []
        self._cluster = cluster
        self._size = size
        self._canvas = Canvas(width)
        self._rows = rows
        # The second row is between the boxes of the first, so that their lines need no detour.
        pitch = size.width + size.gap
        self._left = {
            machine.name: column * pitch + number * (pitch // 2)
            for number, row in enumerate(self._rows)
            for column, machine in enumerate(row)
        }
        self._lower = {machine.name for row in self._rows[1:] for machine in row}
        self._links = [link for link in list_links(cluster) if {link.source, link.target} <= self._left.keys()]

    def draw(self) -> tuple[Line, ...]:
        if (missing := get_placeholder(self._cluster)) is not None:
            return ((missing,),)
        writers = legend.list_writers(self._cluster)
        below = [writer for writer in writers if writer.server in self._lower]
        above = [writer for writer in writers if writer not in below]
        shop = legend.draw_shop(self._cluster, above, self._size.total) if above or not below else []
        self._write_lines(0, shop)
        top = len(shop) + 1 if shop else 0
        lanes = self._assign_lanes()
        first_lane = top + self._size.height
        y = second = first_lane + max(lanes.values(), default=0) + 1
        for row, row_top in zip(self._rows, (top, second), strict=False):
            for machine in row:
                self._draw_box(machine, row_top)
        for source, lane in lanes.items():
            self._draw_links(source, first_lane + lane, first_lane - 1, second)
        self._draw_writes(above, top - 1, top, "▼")
        if self._lower:
            self._draw_scopes(second, has_writers=bool(below))
            y += self._size.height
        if below:
            self._draw_writes(below, y, y - 1, "▲")
            y = self._write_lines(y + 1, legend.draw_shop(self._cluster, below, self._size.total))
        keys = legend.draw_leader_keys(self._cluster, self._size.total)
        lines = [legend.draw_etcd(self._cluster), *keys, *legend.list_notes(self._cluster)]
        self._write_lines(y + 1 if self._size.is_large else y, lines)
        return self._canvas.lines

    def _write_lines(self, y: int, lines: Sequence[Line]) -> int:
        """Write lines, and return the row below them."""
        for row, line in enumerate(lines, y):
            self._canvas.write(0, row, *line)
        return y + len(lines)

    def _draw_box(self, machine: MapNode, top: int) -> None:
        size = self._size
        left = self._left[machine.name]
        is_dashed = machine.is_cut_off or machine.role == NO_MACHINE
        self._canvas.frame(left, top, size.width, size.height, machine.tone, dashed=is_dashed)
        room = size.width - 4
        texts = [Cell(shorten_name(machine.name, room - 2), bold=True), machine.role, machine.database]
        if size.is_large:
            texts += self._describe_details(machine)
        is_roomy = size.height - 2 > len(texts)
        if is_roomy:
            texts.insert(1, Cell(""))
        first = top + 2 if is_roomy else top + 1
        for y, cell in enumerate(texts, first):
            # A long word takes the space before the right edge, and then that after the left one.
            text = format_cell(cell)
            if len(text) > room:
                text = SHORT_TEXTS.get(text, text)
            text = truncate(text, room + 2)
            indent = 1 if len(text) > room + 1 else 2
            self._canvas.write(left + indent, y, Cell(text, cell.tone, bold=cell.bold))
        self._canvas.write(left + size.width - 3, first, machine.star)

    def _describe_details(self, machine: MapNode) -> list[Cell]:
        source = next((link.source for link in self._links if link.target == machine.name), "")
        return [
            Cell(f"copies from {shorten_name(source, self._size.width - 16)}" if source else "", "quiet"),
            Cell(f"timeline {machine.timeline}" if machine.timeline else "", "quiet"),
        ]

    def _draw_scopes(self, top: int, *, has_writers: bool) -> None:
        """Label the boxes in the second row that belong to other Patroni clusters with their scopes (cluster names).

        The labels are on the left of that row, or in the bottom borders of the boxes.
        """
        scopes = {machine.name: one_line(machine.scope) for machine in self._rows[1] if machine.scope}
        room = min(self._left[name] for name in self._lower) - 1
        # A writer's arrow ends in the lower frame.
        if has_writers or all(len(scope) <= room for scope in scopes.values()):
            for y, scope in enumerate(dict.fromkeys(scopes.values()), top + 1):
                self._canvas.write(0, y, Cell(truncate(scope, room), "quiet"))
            return
        for name, scope in scopes.items():
            label = Cell(f" {truncate(scope, self._size.width - 4)} ", "quiet")
            self._canvas.write(self._left[name] + 1, top + self._size.height - 1, label)

    def _draw_writes(self, writers: Sequence[WriterStatus], y: int, frame: int, head: str) -> None:
        """Draw an arrow into each server that is confirming a writer's rows, and a cross if it has stopped doing so.

        The arrow's shaft or the cross is in the row `y`. The arrowhead `head` is in the box's border, in the row
        `frame`.
        """
        running = {row.name for row in self._cluster.nodes.value or () if row.postgres == "running"}
        for writer in sorted(writers, key=is_down, reverse=True):
            if writer.runs and writer.server in self._left:
                x = self._find_write_arrow_column(writer.server)
                if is_down(writer) or writer.server not in running:
                    self._canvas.write(x, y, Cell("✗", "bad", bold=True))
                else:
                    self._canvas.write(x, y, Cell("│", "ok"))
                    self._canvas.write(x, frame, Cell(head, "ok"))

    def _find_write_arrow_column(self, name: str) -> int:
        """Return the column in which a writer's arrow meets a box."""
        return self._left[name] + self._size.width // 2

    def _find_link_column(self, name: str, *, sends: bool) -> int:
        """Return the column in which a server's outgoing (`sends`) or incoming replication link meets its box.

        A cascading replica has one column for each direction. Its shortest link within its row of boxes gets the nearer
        column, so that the lines seldom cross.
        """
        middle = self._left[name] + self._size.width // 2
        partners = [(link.target, True) for link in self._links if link.source == name]
        partners += [(link.source, False) for link in self._links if link.target == name]
        if len({is_target for _, is_target in partners}) < 2:
            return middle

        def measure(partner: tuple[str, bool]) -> tuple[bool, int]:
            return self._changes_row(name, partner[0]), abs(self._left[partner[0]] - self._left[name])

        nearest, is_target = min(partners, key=measure)
        is_right = (self._left[nearest] > self._left[name]) == (sends == is_target)
        return middle + 2 if is_right else middle - 2

    def _changes_row(self, source: str, target: str) -> bool:
        return (source in self._lower) != (target in self._lower)

    def _find_span(self, source: str) -> range:
        ports = [self._find_link_column(link.target, sends=False) for link in self._links if link.source == source]
        ports.append(self._find_link_column(source, sends=True))
        return range(min(ports), max(ports) + 1)

    def _assign_lanes(self) -> dict[str, int]:
        """Return the row (lane) of each upstream server's horizontal line, counted from below the upper boxes."""
        spans = {link.source: self._find_span(link.source) for link in self._links}
        lanes: dict[str, int] = {}
        crossing = {link.source for link in self._links if self._changes_row(link.source, link.target)}
        for source in sorted(spans, key=lambda name: (name in self._lower, name in crossing, len(spans[name]))):
            used = [lane for other, lane in lanes.items() if set(spans[other]) & set(spans[source])]
            lanes[source] = max(used, default=-1) + 1
        return lanes

    def _draw_links(self, source: str, lane: int, upper: int, lower: int) -> None:
        """Draw the links from one server. `upper` and `lower` are the rows of the frames that they meet."""
        links = [link for link in self._links if link.source == source]
        best = min(links, key=lambda link: list(_ARROWS).index(link.state))
        _, _, tone = _ARROWS[best.state]
        start = self._find_link_column(source, sends=True)
        ends = {start: lower if source in self._lower else upper}
        self._canvas.write(start, ends[start], Cell("┴" if source in self._lower else "┬", tone))
        for link in links:
            x = self._find_link_column(link.target, sends=False)
            ends[x] = lower if link.target in self._lower else upper
            self._canvas.write(x, ends[x], _draw_head(link, downwards=link.target in self._lower))
        self._canvas.connect(lane, ends, tone, dashed=best.state in ("doubtful", "stalled"))


class _OverlaidDrawing(_Drawing):
    """Draws a map with an overlay. Only the database servers have boxes; the other nodes are named in the etcd line."""

    def __init__(self, cluster: ClusterState, overlay: Overlay, size: _Size, width: int) -> None:
        super().__init__(cluster, list_machine_rows(cluster)[:1], size, width)
        self._overlay = overlay

    def draw(self) -> tuple[Line, ...]:
        # Above etcd are the shop, its arrow, the boxes and a lane. Large boxes have a spare lane.
        etcd_row = self._size.height + (4 if self._size.is_large else 3)
        if (missing := get_placeholder(self._cluster)) is not None:
            self._canvas.write(0, 0, missing)
        else:
            self._draw_servers(etcd_row)
            self._draw_members(etcd_row)
            self._draw_key(etcd_row + 1)
        lines = self._canvas.lines
        empty_line: Line = ()
        missing_rows = etcd_row + 2 - len(lines)
        return lines + (empty_line,) * missing_rows

    def _draw_servers(self, etcd_row: int) -> None:
        writers = legend.list_writers(self._cluster)
        self._write_lines(0, legend.draw_shop(self._cluster, writers[:1], self._size.total))
        lanes = self._assign_lanes()
        # Between small boxes, the second lane of a chain takes the row of the shop's arrow.
        top = 1 if any(lanes.values()) and not self._size.is_large else 2
        first_lane = top + self._size.height
        for row in self._rows:
            for machine in row:
                if machine.name in self._overlay.powered_off:
                    machine = MapNode(machine.name, POWER_OFF, star=machine.star)
                self._draw_box(machine, top)
                self._mark_box(machine.name, top)
        for source, lane in lanes.items():
            self._draw_links(source, min(first_lane + lane, etcd_row - 1), first_lane - 1, etcd_row)
        self._draw_writes(writers, 1, top, "▼")

    def _mark_box(self, name: str, top: int) -> None:
        left = self._left[name]
        area = Area(name, range(left, left + self._size.width), range(top, top + self._size.height))
        self.areas.append(area)
        if name == self._overlay.selected:
            self._canvas.thicken(area.columns, area.rows)
        self._canvas.write(left + 1, top, Cell(self._fit_label(name), "bad", bold=True))

    def _fit_label(self, name: str) -> str:
        """Return the failure label for a box's top border. It leaves room for the corners and the writer's arrow."""
        label = self._overlay.labels.get(name)
        return f" {truncate(label, self._size.width - 5)} " if label else ""

    def _find_write_arrow_column(self, name: str) -> int:
        return max(super()._find_write_arrow_column(name), self._left[name] + 1 + len(self._fit_label(name)))

    def _draw_members(self, y: int) -> None:
        names = [row.name for row in self._cluster.nodes.value or ()]
        # If the line is too narrow, the failure labels are dropped first, because the quorum is an observed fact.
        for has_labels, brief in ((True, False), (False, False), (False, True)):
            members = {name: self._describe_member(name, has_label=has_labels) for name in names}
            state = (Cell(" "), legend.describe_etcd(self._cluster, brief=brief))
            if legend.LABEL_COLUMNS + sum(map(measure_line, (*members.values(), state))) <= self._size.total:
                break
        self._canvas.write(0, y, legend.ETCD_LABEL)
        x = legend.LABEL_COLUMNS
        for name, member in members.items():
            self._canvas.write(x, y, *member)
            end = x + measure_line(member)
            self.areas.append(Area(name, range(x, end), range(y, y + 1)))
            x = end
        self._canvas.write(x, y, *state)

    def _describe_member(self, name: str, *, has_label: bool) -> Line:
        mark = legend.get_etcd_member_mark(self._cluster, name)
        if name in self._left:
            return (mark, Cell(" "))
        is_selected = name == self._overlay.selected
        edge = Cell("┃" if is_selected else " ", bold=is_selected)
        cells = [mark, Cell(f" {shorten_name(name, legend.MAX_NAME_CHARACTERS)}", bold=is_selected)]
        if has_label and (label := self._overlay.labels.get(name)):
            cells.append(Cell(f" {label}", "bad", bold=True))
        return (edge, *cells, edge)

    def _draw_key(self, y: int) -> None:
        view = self._cluster.patroni.value
        note = Cell("  maintenance mode" if view is not None and view.paused else "", "warn")
        self._canvas.write(0, y, *legend.draw_leader_key(self._cluster, self._size.total - len(note.text)), note)


def _draw_head(link: ReplicationLink, *, downwards: bool) -> Cell:
    up, down, tone = _ARROWS[link.state]
    return Cell(down if downwards else up, tone)
