"""The compact step view, which replaces a step's full page above the shell while the user is typing.

The result is the part below the command: the goals with their state, the problems that were found, and the last hint.
"""

from __future__ import annotations

from collections.abc import Sequence

from textual.app import ComposeResult
from textual.containers import Vertical, VerticalScroll
from textual.content import Content

from pghalab.widgets.common import StableStatic
from pghalab.widgets.lesson.command import CommandView
from pghalab.widgets.lesson.compact_text import CompactText


class CompactStepView(Vertical):
    """Shows the step's text and command, and below them its goals. The goals stay visible while a long text scrolls."""

    DEFAULT_CSS = """
    CompactStepView { height: 1fr; width: 1fr; display: none; }
    CompactStepView > VerticalScroll { scrollbar-size-vertical: 1; }
    CompactStepView StableStatic { height: auto; width: 1fr; padding: 0 0 0 1; text-wrap: nowrap; }
    CompactStepView CommandView { padding: 0; border-left: outer $primary; background: $surface; text-style: bold; }
    """

    def compose(self) -> ComposeResult:
        """Create the text, the command and the result."""
        with VerticalScroll(can_focus=False):
            yield StableStatic("", classes="prose")
            yield CommandView()
        yield StableStatic("", classes="result")

    def show(self, text: CompactText, max_rows: int, result: Sequence[Content]) -> int:
        """Show the text in at most `max_rows`, and then the result. Return the number of rows in use."""
        prose = text.draw_prose(max_rows)
        self._show_lines(".prose", prose)
        self._show_lines(".result", result)
        command = self.query_one(CommandView)
        command.show(text.command)
        command.display = text.command_rows > 0
        # At its full height, the text ends with an empty row.
        rows = text.max_rows if max_rows >= text.max_rows else len(prose) + text.command_rows
        scroll = self.query_one(VerticalScroll)
        scroll.styles.height = min(rows, max_rows)
        scroll.styles.overflow_y = "scroll" if rows > max_rows else "hidden"
        return min(rows, max_rows) + len(result)

    def _show_lines(self, selector: str, lines: Sequence[Content]) -> None:
        view = self.query_one(selector, StableStatic)
        view.styles.height = len(lines)
        view.set_text(Content("\n").join(lines))

    @property
    def has_rows_below(self) -> bool:
        """Whether the text or the command continues below the visible part."""
        scroll = self.query_one(VerticalScroll)
        return (
            self.display
            and scroll.size.height > 0
            and scroll.allow_vertical_scroll
            and scroll.scroll_y < scroll.max_scroll_y
        )

    def show_next_rows(self) -> None:
        """Scroll down by a page."""
        scroll = self.query_one(VerticalScroll)
        scroll.scroll_relative(y=scroll.size.height, animate=False, immediate=True)

    def show_first_rows(self) -> None:
        """Scroll to the beginning."""
        self.query_one(VerticalScroll).scroll_to(y=0, animate=False, immediate=True, force=True)
