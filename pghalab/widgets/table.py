"""A table that shows the columns that fit, and the others on further pages.

The lower a column's `rank`, the more useful it is, and the earlier the page on which it appears.
"""

from __future__ import annotations

from collections.abc import Sequence

from textual import events
from textual.content import Content

from pghalab import theme
from pghalab.cluster.tables import Column, TableView
from pghalab.widgets.common import StableStatic

MIN_FREE_CELLS = 10
"""A table shows only its first column unless more than this many character cells are free beside it."""


class Table(StableStatic):
    """A table of cells with a header row; its text can be selected and copied."""

    DEFAULT_CSS = """
    Table { height: auto; width: 1fr; text-wrap: nowrap; text-overflow: ellipsis; }
    """

    def __init__(self) -> None:
        super().__init__("")
        self._columns: tuple[Column, ...] = ()
        self._rows: tuple[Sequence[Content], ...] = ()
        self._page = 0
        """The page of columns that is visible."""
        self.too_wide = False
        """Whether some columns are on another page."""

    def show(self, table: TableView) -> None:
        """Replace the columns and rows."""
        self._columns = table.columns
        self._rows = tuple(list(map(theme.cell_content, row)) for row in table.rows)
        self.display = bool(self._rows)
        self._paint()

    def on_resize(self, event: events.Resize) -> None:
        """Choose the columns that fit."""
        self._paint()

    def turn_page(self, by: int) -> None:
        """Show the next columns, or the previous ones."""
        self._page = min(max(0, self._page + by), len(self._pages()) - 1)
        self._paint()

    def _pages(self) -> list[list[tuple[int, int]]]:
        return _list_pages(self._columns, self._rows, self.content_size.width)

    def _paint(self) -> None:
        pages = self._pages() if self._rows else []
        self.too_wide = len(pages) > 1
        if not pages:
            self.set_text(Content(""))
            return
        self._page = min(self._page, len(pages) - 1)
        self.set_text(Content("\n").join(_draw_page(self._columns, self._rows, pages[self._page])))


def draw_table(table: TableView, width: int) -> list[Content]:
    """Return the header and the rows of a table, with the most useful columns that fit."""
    if not table.rows:
        return []
    rows = [list(map(theme.cell_content, row)) for row in table.rows]
    return _draw_page(table.columns, rows, _list_pages(table.columns, rows, width)[0])


def _list_pages(
    columns: Sequence[Column], cells_by_row: Sequence[Sequence[Content]], room: int
) -> list[list[tuple[int, int]]]:
    """Split the columns into pages that fit the width `room`. Return each page as pairs of column index and width.

    Every page begins with the first column. The first page has the most useful columns.
    """
    rows = [row for row in cells_by_row if len(row) > 1]
    first, *others = [
        (at, max([len(column.title), *(row[at].cell_length for row in rows)]))
        for at, column in enumerate(columns)
        if column.rank < 9 or any(row[at].plain.strip() for row in rows)
    ]
    if not room:
        return [[first, *others]]
    first = (first[0], min(first[1], room))
    pages = [[first]]
    space = room - first[1]
    if space <= MIN_FREE_CELLS:
        return pages
    left = space
    others.sort(key=lambda pair: columns[pair[0]].rank)
    for at, width in others:
        width = min(width + 2, space)
        if width > left:
            pages.append([first])
            left = space
        pages[-1].append((at, width - 2))
        left -= width
    return [sorted(page) for page in pages]


def _draw_page(
    columns: Sequence[Column], rows: Sequence[Sequence[Content]], page: Sequence[tuple[int, int]]
) -> list[Content]:
    def join_cells(row: Sequence[Content]) -> Content:
        return Content("  ").join(_cell(row[index], width, columns[index].right) for index, width in page)

    titles = [Content.styled(column.title, "dim") for column in columns]
    return [join_cells(titles), *(join_cells(row) if len(row) > 1 else row[0] for row in rows)]


def _cell(content: Content, width: int, right: bool) -> Content:
    if content.cell_length > width:
        # Cut names in the middle, since similar names differ at the end.
        keep = max(1, (width - 1) // 2)
        content = Content.assemble(content[: width - 1 - keep], "…", content[len(content) - keep :])
    space = max(0, width - content.cell_length)
    return content.pad_left(space) if right else content.pad_right(space)
