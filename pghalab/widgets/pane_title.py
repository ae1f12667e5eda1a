"""The top border of a pane, with its title.

It is heavy while the pane has the focus, which shows without colours too.
"""

from __future__ import annotations

from textual.content import Content

from pghalab.widgets.common import StableStatic

_DECORATION_COLUMNS = 4
"""The columns around a title: one character of the border and one space on each side."""


def draw_title(title: Content, note: Content, width: int, *, has_focus: bool) -> Content:
    """Return an edge with a title, and with a note at its right end if there is room."""
    edge = "━" if has_focus else "─"
    style = "$primary" if has_focus else "not bold $secondary 60%"
    title = title.truncate(max(1, width - _DECORATION_COLUMNS), ellipsis=True)
    left = Content.assemble((edge, style), " ", title, " ")
    right = Content.assemble(" ", note, " ", (edge, style))
    if not note or left.cell_length + right.cell_length >= width:
        right = Content("")
    return Content.assemble(left, (edge * (width - left.cell_length - right.cell_length), style), right)


class PaneTitle(StableStatic):
    """Shows the top edge of a pane."""

    DEFAULT_CSS = "PaneTitle { height: 1; width: 1fr; text-wrap: nowrap; link-style: none; }"

    _title = Content("")
    _note = Content("")
    _is_heavy = False

    def show(self, title: Content, note: Content, *, has_focus: bool) -> None:
        """Show a title, and a note at the right end."""
        self._title = title
        self._note = note
        self._is_heavy = has_focus
        self.on_resize()

    def on_resize(self) -> None:
        """Draw the edge for the current width."""
        width = self.content_size.width or self.app.size.width
        self.set_text(draw_title(self._title, self._note, width, has_focus=self._is_heavy))
