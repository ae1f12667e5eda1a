"""Draw the map with a box for each machine. The boxes keep their places; roles and arrows move."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from pghalab.cluster.map import legend
from pghalab.cluster.map.canvas import Canvas
from pghalab.cluster.map.machines import FIRST_ROW, NO_MACHINE, SHORT_TEXTS, Link, Machine, list_links, list_rows
from pghalab.cluster.models import ClusterState, WriterStatus
from pghalab.cluster.tables import Cell, Line, Tone, format_cell
from pghalab.cluster.write_status import is_down
from pghalab.text import one_line, truncate

LEAST_WIDTH: Final = 38
"""In fewer columns, only the strip can be read."""
_ARROWS: Final[Mapping[str, tuple[str, str, Tone]]] = {
    "streaming": ("▲", "▼", "ok"),
    "copying": ("▲", "▼", "warn"),
    "doubtful": ("△", "▽", "quiet"),
    "stalled": ("✗", "✗", "bad"),
}
"""The head of a link's arrow, upwards and downwards, and its tone."""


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
        return FIRST_ROW * (self.width + self.gap) - self.gap


_SMALL: Final = _Size(18, 5, 1)
_LARGE: Final = (_Size(32, 10, 4), _Size(26, 7, 2))
"""The largest sizes. A narrower screen gets narrower boxes."""
_LEAST_LARGE: Final = 22
"""The width of a box that has room for its source."""


def draw_map(cluster: ClusterState, width: int, height: int = 0) -> tuple[Line, ...]:
    """Return the map in at most `width` columns; with larger boxes if these fit into `height` rows."""
    for size in (*_LARGE, _SMALL):
        size = replace(size, width=min(size.width, (width + size.gap) // FIRST_ROW - size.gap))
        if size.is_large and (size.width < _LEAST_LARGE or not height):
            continue
        lines = _Drawing(cluster, size, width).draw()
        if len(lines) <= height:
            break
    return lines


def describe_missing(cluster: ClusterState) -> Cell | None:
    """Return why there is nothing to draw; None once the nodes were read."""
    if cluster.nodes.value is None:
        return Cell(cluster.nodes.error.splitlines()[0], "bad") if cluster.nodes.error else Cell("reading…", "quiet")
    return None


def shorten_name(name: str, width: int) -> str:
    """Return a node's name in at most `width` columns. The number at its end stays."""
    return name if len(name) <= width else f"{name[: max(0, width - 2)]}…{name[-1]}"


class _Drawing:
    """Draws one map, from top to bottom."""

    def __init__(self, cluster: ClusterState, size: _Size, width: int) -> None:
        self._cluster = cluster
        self._size = size
        self._canvas = Canvas(width)
        self._rows = list_rows(cluster)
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
        if (missing := describe_missing(self._cluster)) is not None:
            return ((missing,),)
        writers = legend.list_writers(self._cluster)
        below = [writer for writer in writers if writer.server in self._lower]
        above = [writer for writer in writers if writer not in below]
        shop = legend.draw_shop(self._cluster, above, self._size.total) if above or not below else []
        top = self._write_lines(0, shop) + 1 if shop else 0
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
        keys = legend.draw_keys(self._cluster, self._size.total)
        lines = [legend.draw_etcd(self._cluster), *keys, *legend.list_notes(self._cluster)]
        self._write_lines(y + 1 if self._size.is_large else y, lines)
        return self._canvas.lines

    def _write_lines(self, y: int, lines: Sequence[Line]) -> int:
        """Write lines, and return the row below them."""
        for row, line in enumerate(lines, y):
            self._canvas.write(0, row, *line)
        return y + len(lines)

    def _draw_box(self, machine: Machine, top: int) -> None:
        size, left = self._size, self._left[machine.name]
        self._canvas.frame(
            left, top, size.width, size.height, machine.tone, dashed=machine.is_cut_off or machine.role == NO_MACHINE
        )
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
            text = truncate(SHORT_TEXTS.get(text, text) if len(text) > room else text, room + 2)
            self._canvas.write(left + (1 if len(text) > room + 1 else 2), y, Cell(text, cell.tone, bold=cell.bold))
        self._canvas.write(left + size.width - 3, first, machine.star)

    def _describe_details(self, machine: Machine) -> list[Cell]:
        source = next((link.source for link in self._links if link.target == machine.name), "")
        return [
            Cell(f"copies from {shorten_name(source, self._size.width - 16)}" if source else "", "quiet"),
            Cell(f"timeline {machine.timeline}" if machine.timeline else "", "quiet"),
        ]

    def _draw_scopes(self, top: int, *, has_writers: bool) -> None:
        """Name the other clusters to the left of their row, or else in the lower frames of their boxes."""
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
        """Draw an arrow into each server that confirms rows, and a cross before one that has stopped doing so."""
        running = {row.name for row in self._cluster.nodes.value or () if row.postgres == "running"}
        for writer in sorted(writers, key=is_down, reverse=True):
            if writer.runs and writer.server in self._left:
                x = self._left[writer.server] + self._size.width // 2
                if is_down(writer) or writer.server not in running:
                    self._canvas.write(x, y, Cell("✗", "bad", bold=True))
                else:
                    self._canvas.write(x, y, Cell("│", "ok"))
                    self._canvas.write(x, frame, Cell(head, "ok"))

    def _find_port(self, name: str, *, sends: bool) -> int:
        """Return the column in which a link meets a box.

        A server in a chain has a port for each direction. Its shortest link in its own row gets the nearer one, so
        that the lines seldom cross.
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
        ports = [self._find_port(link.target, sends=False) for link in self._links if link.source == source]
        ports.append(self._find_port(source, sends=True))
        return range(min(ports), max(ports) + 1)

    def _assign_lanes(self) -> dict[str, int]:
        """Return the row of each source's horizontal line, counted from the first row of boxes."""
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
        tone, start = _ARROWS[best.state][2], self._find_port(source, sends=True)
        ends = {start: lower if source in self._lower else upper}
        self._canvas.write(start, ends[start], Cell("┴" if source in self._lower else "┬", tone))
        for link in links:
            x = self._find_port(link.target, sends=False)
            ends[x] = lower if link.target in self._lower else upper
            self._canvas.write(x, ends[x], _draw_head(link, downwards=link.target in self._lower))
        self._canvas.connect(lane, ends, tone, dashed=best.state in ("doubtful", "stalled"))


def _draw_head(link: Link, *, downwards: bool) -> Cell:
    up, down, tone = _ARROWS[link.state]
    return Cell(down if downwards else up, tone)
