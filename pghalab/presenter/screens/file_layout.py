"""Lay out a file in the rows that the projector has for it.

The first layout that fits is used: one column, two columns, and then the same with the unchanged lines folded. A
file that is still too long gets several pages. Columns and pages begin with a top-level section where they can.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import accumulate, groupby, zip_longest

from rich.cells import cell_len, chop_cells
from textual.content import Content

from pghalab.course.command_lines import split_commands
from pghalab.session.steps.step_command import StepCommand
from pghalab.text import clean, format_count
from pghalab.theme import OK, QUIET
from pghalab.widgets.lesson.command import WRAP_MARK, draw_commands
from pghalab.widgets.lesson.lesson_text import WrappedFence

MIN_COLUMN_WIDTH = 34
MAX_UNDIVIDED_LINES = 14
MIN_COLUMN_ROWS = 4
MAX_WRAPPED_SHARE = 1 / 3
"""If a larger share of its lines would wrap, a file is not divided into two columns."""
_MIN_FOLDED_LINES = 3
_GAP = " │ "
_NEW_MARK = "+ "
_NEW_STYLE = f"bold on {OK} 15%"
_PIECE = re.compile(r"\s*[^\s,]*,?\s*")
"""A word, or an item of a list with its comma."""
_COMMENT_GAP = re.compile(r"(?<=\S) +(?= # )")


@dataclass(frozen=True, slots=True)
class ShownFile:
    """A file, with the script that writes it."""

    lines: tuple[str, ...]
    language: str
    new_lines: frozenset[int] = frozenset()
    """The indexes of the marked lines."""
    who: str = ""
    """The user and the node of the script's prompt."""
    before: str = ""
    opening: str = ""
    delimiter: str = ""
    after: str = ""
    needs_commands: bool = True
    """False if the audience has already seen `before`, `delimiter` and `after`, so that they can make room."""


@dataclass(frozen=True, slots=True)
class _Line:
    text: Content
    is_new: bool = False

    @property
    def indent(self) -> int:
        return len(self.text.plain) - len(self.text.plain.lstrip())


Page = tuple[Content, ...]


@lru_cache(maxsize=32)
def lay_out_file(file: ShownFile, width: int, height: int) -> tuple[Page, ...]:
    """Return the rows of each page. Only if `height` is too small for a few lines are the pages higher."""
    lines = _highlight(file)
    bare = lines if file.needs_commands else lines[: len(file.lines)]
    layouts = [(lines, True), (bare, file.needs_commands), (_fold_unchanged(bare), file.needs_commands)]
    for shown, has_commands in layouts:
        pages = _paginate(file, shown, width, height, has_commands=has_commands)
        if len(pages) == 1:
            return pages
    return _paginate(file, bare, width, height, has_commands=file.needs_commands)


@lru_cache(maxsize=32)
def measure_file(file: ShownFile, width: int) -> tuple[int, int]:
    """Return the rows of the whole file with its commands: in one column, and in two if that is readable."""
    lines = _highlight(file)
    frame = sum(map(len, _draw_frame(file, width, has_commands=True)))
    heights = []
    for count, blocks in _list_wrappings(lines, width):
        sizes = [len(block) for block in blocks]
        height = max(MIN_COLUMN_ROWS, *sizes)
        while _count_columns(sizes, height) > count:
            height += 1
        heights.append(frame + min(height, sum(sizes)))
    return heights[0], min(heights)


def _highlight(file: ShownFile) -> list[_Line]:
    code = clean("\n".join(file.lines).expandtabs())
    texts = WrappedFence.highlight(code, file.language).split("\n", allow_blank=True)
    lines = [_Line(text, index in file.new_lines) for index, text in enumerate(texts)]
    if file.delimiter:
        lines.append(_Line(Content.styled(file.delimiter, QUIET)))
    return lines


def _fold_unchanged(lines: Sequence[_Line]) -> list[_Line]:
    if not any(line.is_new for line in lines):
        return list(lines)
    folded = []
    for is_new, group in groupby(lines, key=lambda line: line.is_new):
        run = list(group)
        if is_new or len(run) < _MIN_FOLDED_LINES:
            folded += run
        else:
            folded.append(_Line(Content.styled("⋮ unchanged lines", QUIET)))
    return folded


def _draw_frame(file: ShownFile, width: int, *, has_commands: bool) -> tuple[list[Content], list[Content]]:
    """Return the rows of the commands above the file, and below it."""
    before = split_commands(file.before) if has_commands else []
    after = split_commands(file.after) if has_commands else []
    above = [StepCommand(file.who, text) for text in (*before, file.opening) if text]
    below = [StepCommand(file.who, text) for text in after if text]
    return draw_commands(above, width), draw_commands(below, width)


def _paginate(
    file: ShownFile, lines: Sequence[_Line], width: int, height: int, *, has_commands: bool
) -> tuple[Page, ...]:
    """Return the fewest pages, with the fewest columns that allow that number."""
    above, below = _draw_frame(file, width, has_commands=has_commands)
    rows = height - len(above) - len(below)
    choices = []
    for count, blocks in _list_wrappings(lines, width):
        sizes = [len(block) for block in blocks]
        column_rows = max(MIN_COLUMN_ROWS, rows)
        if _count_columns(sizes, column_rows) > count:
            # A row says how many lines follow. On the last page, the last line can have that row.
            column_rows = max(MIN_COLUMN_ROWS, rows - 1)
            sizes[-1] -= 1
        page_count = math.ceil(_count_columns(sizes, column_rows) / count)
        # Wrapped lines in two columns are only worth it if the whole file can then be seen at once.
        if count == 1 or page_count == 1 or all(len(block) == 1 for block in blocks):
            choices.append((page_count, count, column_rows, sizes, blocks))
    page_count, count, column_rows, sizes, blocks = min(choices, key=lambda choice: choice[:2])
    columns = _divide(lines, sizes, column_rows, page_count * count)
    pages = []
    for start in range(0, len(columns), count):
        shown = columns[start : start + count]
        body = _join_columns([[row for index in column for row in blocks[index]] for column in shown])
        if remaining := len(lines) - shown[-1].stop:
            body.append(Content.styled(f"⋮ {format_count(remaining, 'more line')}", QUIET))
        pages.append((*above, *body, *below))
    return tuple(pages)


def _list_wrappings(lines: Sequence[_Line], width: int) -> Iterator[tuple[int, list[list[Content]]]]:
    """Yield each number of columns that is readable at this width, with the rows of each line in such a column."""
    has_marks = any(line.is_new for line in lines)
    yield 1, [_draw_line(line, width, has_marks=has_marks) for line in lines]
    half = (width - len(_GAP)) // 2
    if half >= MIN_COLUMN_WIDTH and len(lines) > MAX_UNDIVIDED_LINES:
        blocks = [_draw_line(line, half, has_marks=has_marks) for line in lines]
        if sum(len(block) > 1 for block in blocks) <= len(lines) * MAX_WRAPPED_SHARE:
            yield 2, blocks


def _draw_line(line: _Line, width: int, *, has_marks: bool) -> list[Content]:
    """Return the rows of a line. It wraps after a comma or a space, and continues below its own indent."""
    gutter = " " * len(_NEW_MARK) if has_marks else ""
    room = max(1, width - len(gutter))
    hanging = " " * min(line.indent, room // 3) + WRAP_MARK
    continued_room = max(2, room - len(hanging))
    text = _pull_in_comment(line.text, room)
    texts = [""]
    for word in _PIECE.findall(text.plain):
        for piece in chop_cells(word, continued_room) if cell_len(word.rstrip()) > continued_room else [word]:
            limit = continued_room if len(texts) > 1 else room
            if texts[-1] and cell_len((texts[-1] + piece).rstrip()) > limit:
                texts.append("")
            texts[-1] += piece
    first, *rest = text.divide(list(accumulate(map(len, texts)))[:-1])
    rows = [first.rstrip(), *(Content.assemble((hanging, QUIET), row.rstrip()) for row in rest)]
    if not line.is_new:
        return [Content.assemble(gutter, row) for row in rows]
    marks = [_NEW_MARK, *[gutter] * len(rest)]
    return [Content.assemble((mark, OK), row).stylize(_NEW_STYLE) for mark, row in zip(marks, rows, strict=True)]


def _pull_in_comment(text: Content, width: int) -> Content:
    """Return a line without as many of the spaces that align its comment as it is too long."""
    gap = _COMMENT_GAP.search(text.plain)
    if gap is None or text.cell_length <= width:
        return text
    end = min(gap.end(), gap.start() + text.cell_length - width)
    return text[: gap.start()] + text[end:]


def _count_columns(sizes: Sequence[int], height: int) -> int:
    """Return how many columns of a height are needed for lines with these numbers of rows."""
    count = 0
    used = height
    for size in sizes:
        if used + size > height:
            count += 1
            used = 0
        used += size
    return count


def _divide(lines: Sequence[_Line], sizes: Sequence[int], height: int, count: int) -> list[range]:
    """Return the lines of at most `count` columns. Each ends before the least indented line that it can."""
    columns = []
    start = 0
    while _count_columns(sizes[start:], height) > 1:
        count -= 1
        ends = [
            end
            for end in range(start + 1, len(lines))
            if _count_columns(sizes[start:end], height) == 1 and _count_columns(sizes[end:], height) <= count
        ]
        end = min(reversed(ends), key=lambda end: _rank_break(lines, end))
        columns.append(range(start, end))
        start = end
    return [*columns, range(start, len(lines))]


def _rank_break(lines: Sequence[_Line], index: int) -> tuple[bool, int]:
    """Return a key that is lowest for the best line to begin a column with.

    A comment and a section's key stay with the line below them, and the last line is not left alone.
    """
    is_empty = not lines[index].text.plain.strip()
    previous = lines[index - 1]
    follows_heading = previous.text.plain.lstrip().startswith("#") or previous.indent < lines[index].indent
    return is_empty or follows_heading or index == len(lines) - 1, lines[index].indent


def _join_columns(columns: Sequence[Sequence[Content]]) -> list[Content]:
    widths = [max(row.cell_length for row in column) for column in columns]
    gap = Content.styled(_GAP, QUIET)
    return [
        gap.join(cell + " " * (width - cell.cell_length) for cell, width in zip(cells, widths, strict=True))
        for cells in zip_longest(*columns, fillvalue=Content(""))
    ]
