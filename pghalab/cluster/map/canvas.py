"""A grid of styled characters for drawing boxes and connecting lines with box-drawing characters."""

from __future__ import annotations

from itertools import groupby
from operator import attrgetter
from typing import Final

from pghalab.cluster.tables import Cell, Line, Tone, format_cell

_BLANK: Final = Cell(" ")
_JOINTS: Final = {
    frozenset(directions): joint
    for directions, joint in {
        "ns": "│", "ew": "─", "ne": "╰", "nw": "╯", "se": "╭", "sw": "╮",
        "nse": "├", "nsw": "┤", "new": "┴", "sew": "┬", "nsew": "┼",
    }.items()
}  # fmt: skip
"""The character for each set of directions in which lines leave it: north, south, east and west."""
_DASHED: Final = {"│": "╎", "─": "╌"}
_HEAVY: Final = str.maketrans("╭╮╰╯─│╌╎", "┏┓┗┛━┃╍╏")


class Canvas:
    """A grid of characters, each with a tone (a semantic colour). Characters beyond the width are clipped."""

    def __init__(self, width: int) -> None:
        self._width = width
        self._cells: dict[tuple[int, int], Cell] = {}

    def write(self, x: int, y: int, *cells: Cell) -> None:
        """Write cells one after the other, over what is there."""
        for cell in cells:
            for character in format_cell(cell):
                self._cells[x, y] = Cell(character, cell.tone, bold=cell.bold)
                x += 1

    def frame(self, x: int, y: int, width: int, height: int, tone: Tone, *, dashed: bool = False) -> None:
        """Draw an empty box."""
        across = "╌" if dashed else "─"
        side = "╎" if dashed else "│"
        self.write(x, y, Cell(f"╭{across * (width - 2)}╮", tone))
        for row in range(y + 1, y + height - 1):
            self.write(x, row, Cell(side, tone))
            self.write(x + width - 1, row, Cell(side, tone))
        self.write(x, y + height - 1, Cell(f"╰{across * (width - 2)}╯", tone))

    def thicken(self, columns: range, rows: range) -> None:
        """Redraw the frame in an area with heavy lines. A dimmed frame gets the normal text colour, to stand out."""
        for (x, y), cell in self._cells.items():
            if x in columns and y in rows and ord(cell.text) in _HEAVY:
                tone = "" if cell.tone == "quiet" else cell.tone
                self._cells[x, y] = Cell(cell.text.translate(_HEAVY), tone, bold=True)

    def connect(self, lane: int, ends: dict[int, int], tone: Tone, *, dashed: bool = False) -> None:
        """Connect several end points through a horizontal line in the row `lane`.

        `ends` maps the column of each end point to its row. The end points themselves are not drawn. Where two
        connections cross, the vertical line stays unbroken.
        """
        left = min(ends)
        right = max(ends)
        for x in range(left, right + 1):
            directions = set()
            if x > left:
                directions.add("w")
            if x < right:
                directions.add("e")
            if x in ends:
                directions.add("n" if ends[x] < lane else "s")
                for y in range(min(ends[x], lane) + 1, max(ends[x], lane)):
                    self._join(x, y, "│", tone, dashed=dashed)
            if (x, lane) not in self._cells:
                self._join(x, lane, _JOINTS[frozenset(directions)], tone, dashed=dashed)

    def _join(self, x: int, y: int, joint: str, tone: Tone, *, dashed: bool) -> None:
        self._cells[x, y] = Cell(_DASHED.get(joint, joint) if dashed else joint, tone)

    @property
    def lines(self) -> tuple[Line, ...]:
        """The rows, down to the last one that is used."""
        height = max((y for _, y in self._cells), default=-1) + 1
        return tuple(self._build_line(y) for y in range(height))

    def _build_line(self, y: int) -> Line:
        cells = [self._cells.get((x, y), _BLANK) for x in range(self._width)]
        while cells and cells[-1].text == " ":
            cells.pop()
        runs = groupby(cells, key=attrgetter("tone", "mark", "bold"))
        return tuple(Cell("".join(cell.text for cell in run), *style) for style, run in runs)
