"""Fit the text and the command of a step into the few rows above a shell.

Paragraphs and diagrams can be left out, but never the command, or a paragraph with a value that the learner needs to
type it.

An exercise shows no command. A block is a top-level Markdown element, such as a paragraph or a table.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import lru_cache

from textual.content import Content

from pghalab.course.diagrams import remove_diagrams
from pghalab.markdown import Tree, parse_markdown
from pghalab.session.steps.step_command import StepCommand
from pghalab.theme import ACCENT
from pghalab.widgets.lesson.command import count_command_rows
from pghalab.widgets.lesson.lesson_text import draw_diagram, wrap_code
from pghalab.widgets.text import plain, wrap_after

MAX_PROSE_COLUMNS = 96
_STYLES = {"code": ACCENT, "strong": "bold", "h4": "bold", "th": "underline", "em": "italic", "s": "strike"}
_WORD = re.compile(r"[\w-]+")
_EMPTY_ROW = Content("")

Block = tuple[Content, ...]
"""The rows of a paragraph, a list, a table or a piece of code."""


class CompactText:
    """The text and the command of a step, wrapped for one width."""

    def __init__(self, intro: str, prose: str, command: StepCommand | None, width: int) -> None:
        """`intro` is the lesson's introduction and `prose` is the step's text, both in Markdown.

        An exercise has no `command`.
        """
        self.command = command
        self.command_rows = 0 if command is None else count_command_rows(command, width - 1)
        columns = max(2, min(width - 2, MAX_PROSE_COLUMNS))
        self._blocks = _draw_blocks(prose, columns)
        self._text_blocks = _draw_blocks(remove_diagrams(prose), columns)
        self._all_blocks = (*_draw_blocks(intro, columns), *self._blocks)
        self._required = _find_required(self._text_blocks, command)
        self.min_rows = sum(len(self._text_blocks[index]) for index in self._required) + self.command_rows
        """The rows of the command and of the paragraphs that cannot be left out."""
        self.whole_rows = sum(map(len, self._all_blocks)) + self.command_rows
        self.max_rows = self.whole_rows + len(self._all_blocks) + min(1, self.command_rows)
        """The rows with an empty one after each block and after the command."""

    def draw_prose(self, rows: int) -> list[Content]:
        """Return the text above the command, shortened so that both fit into `rows`, but never below `min_rows`.

        The empty rows are dropped first, then the lesson's introduction, then the diagrams, and then the step's other
        blocks from the last to the first.
        """
        if rows >= self.max_rows:
            return [row for block in self._all_blocks for row in (*block, _EMPTY_ROW)]
        if rows >= self.whole_rows:
            return [row for block in self._all_blocks for row in block]
        if rows >= sum(map(len, self._blocks)) + self.command_rows:
            return [row for block in self._blocks for row in block]
        blocks = list(self._text_blocks)
        for index in reversed(range(len(blocks))):
            if index not in self._required and sum(map(len, blocks)) + self.command_rows > rows:
                del blocks[index]
        return [row for block in blocks for row in block]


def _find_required(blocks: Sequence[Block], command: StepCommand | None) -> set[int]:
    """Return the indexes of the blocks that the learner needs in order to type the command.

    A visible command needs none, and an exercise (no `command`) needs all. A command that is typed from memory needs,
    for each of its words, the first block that contains it.
    """
    if command is None:
        return set(range(len(blocks)))
    missing = set(_WORD.findall(" ".join(command.asked).lower()))
    required = set()
    for index, block in enumerate(blocks):
        words = {word for row in block for word in _WORD.findall(row.plain.lower())}
        if words & missing:
            required.add(index)
            missing -= words
    return required


@lru_cache(maxsize=8)
def _draw_blocks(markdown: str, width: int) -> tuple[Block, ...]:
    blocks = (tuple(_draw_block(block, width)) for block in parse_markdown(markdown))
    return tuple(block for block in blocks if block)


def _draw_block(block: Tree, width: int) -> list[Content]:
    match block:
        case ["diagram", str(text)]:
            rows = draw_diagram(text).split("\n", allow_blank=True)
            return rows if all(row.cell_length <= width for row in rows) else []
        case ["pre", _, str(code)]:
            return [row for line in code.splitlines() for row in wrap_code(plain(line, ACCENT), width).split("\n")]
        case ["ul", *items]:
            return [row for item in items for row in _draw_item("• ", item, width)]
        case ["ol", str(first), *items]:
            numbered = enumerate(items, int(first))
            return [row for number, item in numbered for row in _draw_item(f"{number}. ", item, width)]
        case ["li" | "blockquote", *blocks]:
            return [row for inner in blocks for row in _draw_block(inner, width)]
        case ["table", *sections]:
            return _draw_table([list(map(_draw_words, row[1:])) for part in sections for row in part[1:]], width)
        case _:
            return wrap_after(_EMPTY_ROW, _draw_words(block), width)


def _draw_item(sign: str, item: Tree, width: int) -> list[Content]:
    rows = _draw_block(item, max(2, width - len(sign)))
    return [Content(" " * len(sign) if index else sign) + row for index, row in enumerate(rows)]


def _draw_table(cells_by_row: Sequence[Sequence[Content]], width: int) -> list[Content]:
    """Return a table in which only the last column wraps. If the others leave it no room, each row becomes a bullet."""
    widths = [max(cell.cell_length for cell in column) + 2 for column in zip(*cells_by_row, strict=True)]
    is_aligned = sum(widths) <= width or sum(widths[:-1]) <= width // 2
    rows = []
    for cells in cells_by_row:
        if is_aligned:
            padded = (cell + " " * (size - cell.cell_length) for cell, size in zip(cells[:-1], widths, strict=False))
            rows += wrap_after(Content.assemble(*padded), cells[-1], width)
        else:
            rows += wrap_after(Content("• "), Content(" · ").join(cells), width)
    return rows


def _draw_words(part: Tree) -> Content:
    if isinstance(part, str):
        return plain(part)
    tag, *children = part
    if tag == "br":
        return Content(" ")
    if tag == "a":
        # The first child is the URL.
        children = children[1:]
    return Content.assemble(*map(_draw_words, children)).stylize(_STYLES.get(str(tag), ""))
