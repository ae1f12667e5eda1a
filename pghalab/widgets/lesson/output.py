"""The output of a command, and its comparison with the expected output.

A long output can be folded: lines that the step's text and checks do not refer to are replaced by a count.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import ClassVar

from rich.cells import cell_len, set_cell_size
from rich.segment import Segment
from textual.binding import BindingType
from textual.css.scalar import Unit
from textual.geometry import Size
from textual.scroll_view import ScrollView
from textual.selection import Selection
from textual.strip import Strip

from pghalab.course.output_diff.models import DiffRow, OutputComparison, RowVerdict, summarize
from pghalab.widgets.common import RemeasureMixin, ScrollKeys
from pghalab.widgets.keys import bindings, key
from pghalab.widgets.lesson.output_layout import Mention, OutputRow, OutputSearchTerms, lay_out

MIN_SIDE_BY_SIDE_COLUMNS = 120
"""The width from which expected and actual output are shown side by side."""
MARKS: Mapping[RowVerdict, str] = {"same": " ", "allowed": "≈", "differs": "≠", "missing": "-", "extra": "+"}
LEGEND = "≈ may differ · ≠ differs · - is missing · + was not expected"
_BETWEEN = " │ "


def format_comparison(comparison: OutputComparison, width: int) -> list[str]:
    """Return the comparison as lines: a summary, a legend, and both outputs."""
    head = [f"The output is {summarize(comparison)}." if comparison.fits else f"{summarize(comparison)}.", LEGEND, ""]
    cut = [f"… {comparison.uncompared_lines} more lines were not compared …"] if comparison.uncompared_lines else []
    if width < MIN_SIDE_BY_SIDE_COLUMNS:
        return [*head, *(line for row in comparison.rows for line in _stack(row)), *cut]
    half = (width - len(_BETWEEN) - 2) // 2
    left = min(half, max((cell_len(row.expected or "") for row in comparison.rows), default=0))
    left = max(left, len("expected"))
    border = f"{'─' * left}─┼─{'─' * min(half, left)}"
    titles = [f"  {set_cell_size('expected', left)}{_BETWEEN}printed", f"  {border}"]
    rows = (line for row in comparison.rows for line in _side_by_side(row, left, width - left - len(_BETWEEN) - 2))
    return [*head, *titles, *rows, *cut]


def _side_by_side(row: DiffRow, left: int, right: int) -> Iterator[str]:
    """Return a row in two columns, or one below the other if they are too wide."""
    expected = row.expected or ""
    real = row.printed or ""
    if cell_len(expected) > left or cell_len(real) > right:
        yield from _stack(row)
        return
    yield f"{MARKS[row.verdict]} {set_cell_size(expected, left)}{_BETWEEN}{real}".rstrip()
    if row.note:
        yield f"  {' ' * left}{_BETWEEN}↳ {row.note}"


def _stack(row: DiffRow) -> Iterator[str]:
    """Return expected and actual line below each other, or one line if they are equal."""
    mark = MARKS[row.verdict]
    if row.verdict == "same":
        yield f"{mark}           {row.printed if row.printed is not None else row.expected}"
        return
    if row.expected is not None:
        yield f"{mark} expected: {row.expected}"
    if row.printed is not None:
        yield f"{mark} printed:  {row.printed}"
    if row.note:
        yield f"            ↳ {row.note}"


MAX_ROWS = 16
"""The maximum height of a view that scrolls; see `DEFAULT_CSS`."""
UNLIMITED_ROWS = 10_000
"""A height limit that a folded output never reaches. Its view does not scroll, because the lesson around it does."""
END = -1


class OutputView(ScrollView, ScrollKeys, RemeasureMixin, can_focus=True):
    """Shows the lines of an OutputBuffer, and scrolls with new output while the user is at the end."""

    DEFAULT_CSS = """
    OutputView { height: auto; max-height: 16; overflow: auto auto; scrollbar-size-vertical: 1;
        scrollbar-size-horizontal: 1; background: $boost; color: $foreground; padding: 0 1; }
    OutputView:focus { background-tint: $foreground 4%; }
    OutputView > .output--marked { background: $foreground 12%; color: $text-accent; text-style: bold; }
    """
    COMPONENT_CLASSES: ClassVar[set[str]] = {"output--marked"}
    ALLOW_SELECT = True
    BINDINGS: ClassVar[list[BindingType]] = bindings("output")

    def __init__(
        self,
        *,
        wraps: bool = True,
        search_terms: OutputSearchTerms | None = None,
        id: str | None = None,  # noqa: A002
    ) -> None:
        """`search_terms` select the lines and columns that the step refers to, which are never folded."""
        super().__init__(id=id)
        self._wraps = wraps
        """Whether long lines are wrapped. Otherwise the view scrolls sideways."""
        self._search_terms = search_terms or OutputSearchTerms()
        self._lines: Sequence[str] = ()
        self._mentions: Sequence[Mention] = ()
        self._rows: Sequence[OutputRow] = ()
        self._wrap_width = 0
        self._whole = True
        self._follow = True
        self._offers_key = True
        self._place: int | None = None
        """The top line to restore after the lines are wrapped for a new width, or `END`; None if nothing is pending."""

    def show(self, lines: Sequence[str], *, whole: bool = True, follow: bool = True) -> None:
        """Show these lines; `follow` keeps showing the end if the user was there.

        Unless `whole` is set, a long output is folded to its first and last lines and those that the step names.
        """
        self._follow = follow
        at_end = follow and (not self._lines or self._top_line == END)
        before = min(len(self._rows), MAX_ROWS)
        self._lines = tuple(lines)
        if whole != self._whole:
            # Setting a style lays out the whole screen, which delays the keys while a command prints.
            self._whole = whole
            self.styles.max_height = None if whole else UNLIMITED_ROWS
        self._mentions = () if whole else self._search_terms.find(self._lines)
        self._wrap(self._text_width)
        grows = before != min(len(self._rows), MAX_ROWS)
        self.refresh(layout=grows)
        if at_end:
            self.scroll_end(animate=False, immediate=True, x_axis=False)
            if grows or not self.size.height:
                # The position of the end is known only after the layout.
                self.call_after_refresh(self.scroll_end, animate=False, x_axis=False)

    def show_typing(self, is_typing: bool) -> None:
        """Hide or show the hint that names the key for unfolding the output.

        `is_typing` means that a shell has the focus. The hint is hidden then, because the key would go to the shell.
        """
        self._offers_key = not is_typing
        self._wrap(self._wrap_width)
        self.refresh()

    def on_resize(self) -> None:
        """Wrap the lines for the new width."""
        if self._text_width != self._wrap_width:
            self._rewrap(self._text_width)
            self.refresh(layout=True)

    def _rewrap(self, width: int) -> None:
        """Wrap the lines for another width, and keep the same line at the top."""
        if self._place is None and self._rows:
            self._place = self._top_line
            self.call_after_refresh(self._restore_top_line)
        self._wrap(width)

    @property
    def _top_line(self) -> int:
        """The index of the topmost visible line, or `END` if the view is following new output."""
        if self._place is not None:
            return self._place
        if self._follow and self.is_vertical_scroll_end:
            return END
        return sum(not row.continues for row in self._rows[: self.scroll_offset.y + 1]) - 1

    def _restore_top_line(self) -> None:
        line = self._place
        self._place = None
        if line == END:
            self.scroll_end(animate=False, immediate=True, x_axis=False)
        elif line is not None:
            begins = [at for at, row in enumerate(self._rows) if not row.continues] or [0]
            self.scroll_to(y=begins[min(line, len(begins) - 1)], animate=False, immediate=True)

    @property
    def first_mentioned_row(self) -> int:
        """The index of the first row that the step refers to; 0 if it refers to none."""
        named = {mention.line for mention in self._mentions}
        return next((at for at, row in enumerate(self._rows) if row.line in named), 0)

    @property
    def too_wide(self) -> bool:
        """Whether some lines are cut off at the right."""
        return self.virtual_size.width > self._text_width > 0

    def scroll_sideways(self, by: int) -> bool:
        """Scroll by half the width, `by` times. Return False if no line is too wide."""
        if not self.too_wide:
            return False
        self.scroll_to(x=self.scroll_x + by * max(8, self._text_width // 2), animate=False, immediate=True)
        return True

    def action_sideways(self, by: int) -> None:
        """Scroll by half the width."""
        self.scroll_sideways(by)

    @property
    def _text_width(self) -> int:
        """The number of columns beside the vertical scrollbar."""
        return self.content_region.width - 1

    @property
    def _folded_height(self) -> int:
        """The number of rows to which a long output is folded: 1.5 times this view's maximum height."""
        max_height = self.styles.base.max_height
        rows = int(max_height.value) if max_height is not None and max_height.unit is Unit.CELLS else MAX_ROWS
        return rows * 3 // 2

    def _wrap(self, width: int) -> None:
        self._wrap_width = width
        if self._wraps:
            height = 0 if self._whole else self._folded_height
            shows_all = f": {key(self, 'lesson.wide')} shows all" if self._offers_key else ""
            self._rows = lay_out(self._lines, width, height=height, mentions=self._mentions, key=shows_all)
        else:
            self._rows = [OutputRow(line, line=number) for number, line in enumerate(self._lines)]
        self.virtual_size = Size(max((cell_len(row.text) for row in self._rows), default=0), len(self._rows))

    @property
    def text(self) -> str:
        """All lines, for copying."""
        return "\n".join(self._lines)

    def get_content_height(self, container: Size, viewport: Size, width: int) -> int:
        """Return the number of rows. Textual adds one for a horizontal scrollbar."""
        if width - 1 != self._wrap_width:
            self._rewrap(width - 1)
        return len(self._rows)

    def render_line(self, y: int) -> Strip:
        """Return one row, cropped to the visible columns."""
        scroll_x, scroll_y = self.scroll_offset
        style = self.rich_style
        width = self.size.width
        line = scroll_y + y
        if line >= len(self._rows):
            return Strip.blank(width, style)
        text = self._rows[line].text
        if self._rows[line].is_marked:
            style = self.get_component_rich_style("output--marked")
        segments = [Segment(text, style)]
        selection = self.text_selection
        span = selection.get_span(line) if selection is not None else None
        if span is not None:
            start, end = span
            end = len(text) if end == -1 else end
            highlight = self.screen.get_component_rich_style("screen--selection")
            segments = [
                Segment(text[:start], style),
                Segment(text[start:end], style + highlight),
                Segment(text[end:], style),
            ]
        return Strip(segments).crop_extend(scroll_x, scroll_x + width, style).apply_offsets(scroll_x, line)

    def get_selection(self, selection: Selection) -> tuple[str, str] | None:
        """Return the selected text with the original line breaks."""
        selected = ""
        for number, row in enumerate(self._rows):
            if (span := selection.get_span(number)) is None:
                continue
            start, end = span
            if end == -1:
                end = len(row.text)
            if selected and not row.continues:
                selected += "\n"
            selected += row.text[start:end]
        return selected, "\n"

    def selection_updated(self, selection: Selection | None) -> None:
        """Highlight the selection."""
        self.refresh()
