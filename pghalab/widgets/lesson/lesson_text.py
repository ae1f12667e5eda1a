"""The Markdown widget for a lesson's text, with balanced table columns and with code wrapped at separators."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import accumulate

from markdown_it.token import Token
from rich.cells import cell_len
from textual.app import ComposeResult
from textual.content import Content
from textual.widgets import Label, Markdown
from textual.widgets._markdown import MarkdownFence, MarkdownTable, MarkdownTableContent

from pghalab.course.diagrams import LINES
from pghalab.markdown import create_parser, is_diagram
from pghalab.theme import QUIET
from pghalab.widgets.lesson.output_layout import wrap_line

_PADDING = 2
"""Columns around the text of a cell."""
_DIFF_STYLES = {"-": "$text-error", "+": "$text-success"}
"""The style of a line in a diff, by its first character."""


class BalancedTableContent(MarkdownTableContent):
    """A table that narrows its widest columns first. Textual's table squeezes the other columns to one word a line."""

    def on_resize(self) -> None:
        """Choose the widths of the columns."""
        columns = list(zip(self.headers, *self.rows, strict=False))
        available = self.size.width - (_PADDING + 1) * len(columns) + 1
        texts = [[cell.plain for cell in column] for column in columns]
        cell_widths = [max(map(cell_len, column)) for column in texts]
        word_widths = [_measure_longest_word(column) for column in texts]
        widths = share_width(cell_widths, word_widths, available)
        self.styles.grid_columns = " ".join(str(width + _PADDING) for width in widths) if widths else "auto"


def _measure_longest_word(cells: Sequence[str]) -> int:
    return max((cell_len(word) for cell in cells for word in cell.split()), default=0)


class BalancedTable(MarkdownTable):
    """A table of a lesson."""

    def compose(self) -> ComposeResult:
        """Create the table."""
        yield BalancedTableContent(*self._get_headers_and_rows())


class WrappedFence(MarkdownFence):
    """A code block that wraps at separators, where Textual's would split an IP address or a URL.

    Diagrams never wrap.
    """

    DEFAULT_CSS = """
    WrappedFence.-diagram, WrappedFence.-diagram:light { color: $foreground; background: transparent; }
    WrappedFence.-diagram > #code-content { width: auto; padding: 0; text-wrap: nowrap; text-overflow: clip; }
    """

    def __init__(self, markdown: Markdown, token: Token, code: str) -> None:
        super().__init__(markdown, token, code)
        self.set_class(is_diagram(token.info), "-diagram")

    @classmethod
    def highlight(cls, code: str, language: str, ansi: bool = False, dark: bool = False) -> Content:
        """Return the code with syntax highlighting. Unlike Textual's, it also colours the lines of a diff."""
        if is_diagram(language):
            return draw_diagram(code)
        if language != "diff":
            return super().highlight(code, language, ansi, dark)
        return Content("\n").join(Content.styled(line, _DIFF_STYLES.get(line[:1], "")) for line in code.splitlines())

    def on_resize(self) -> None:
        """Wrap the lines for the new width."""
        self._wrap()

    def set_content(self, content: Content) -> None:
        """Show other code, or the same code in other colours."""
        self._content = content
        self._wrap()

    def _wrap(self) -> None:
        if is_diagram(self.lexer):
            return
        for code in self.query_children(Label):
            width = self.size.width - code.styles.padding.width
            code.update(Content("\n").join(wrap_code(line, width) for line in self._highlighted_code.split("\n")))


def draw_diagram(text: str) -> Content:
    """Return a text diagram with dimmed box-drawing lines, as in the cluster map."""
    return Content(text).highlight_regex(LINES, style=QUIET)


def wrap_code(line: Content, width: int) -> Content:
    """Return a line of code with line breaks at this width."""
    ends = accumulate(len(row) for row in wrap_line(line.plain, width))
    return Content("\n").join(line.divide(list(ends)[:-1]))


class LessonText(Markdown):
    """The text of a lesson."""

    BLOCKS = {**Markdown.BLOCKS, "table_open": BalancedTable, "fence": WrappedFence, "code_block": WrappedFence}  # noqa: RUF012

    def __init__(self, text: str = "", *, classes: str | None = None) -> None:
        super().__init__(text, classes=classes, parser_factory=create_parser)


def share_width(preferred: Sequence[int], least: Sequence[int], available: int) -> list[int]:
    """Return column widths that fit into `available`; empty if all columns can have their `preferred` width.

    Only the widest columns are reduced, all to the same width, but none below its entry in `least` (its longest word).
    """
    if sum(preferred) <= available:
        return []
    for limit in range(max(preferred), 0, -1):
        widths = [max(low, min(width, limit)) for width, low in zip(preferred, least, strict=True)]
        if sum(widths) <= available or widths == list(least):
            return widths
    return list(least)
