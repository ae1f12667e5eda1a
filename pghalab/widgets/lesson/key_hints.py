"""The key bar at the bottom of the lesson screen."""

from __future__ import annotations

from collections.abc import Sequence

from textual.content import Content

from pghalab.widgets.common import StableStatic
from pghalab.widgets.key_links import build_key_button, link_keys

_GAP = Content("  ")


class KeyHints(StableStatic):
    """Shows keys with their present effect, as many as fit in full. A click on one does the same as pressing it."""

    ALLOW_SELECT = False
    DEFAULT_CSS = """
    KeyHints { height: 1; width: 1fr; padding: 0 1 0 0; background: $footer-background; text-wrap: nowrap; }
    """

    _shown: object = None

    def on_mount(self) -> None:
        """Turn off Textual's link style, which would override the colours of the clickable keys."""
        self.auto_links = False

    def show(self, hints: Sequence[str], last: Sequence[str] = (), *, has_button: bool = True) -> None:
        """Show hints such as `{lesson.hint}: hint`, the first one as a button.

        The part in braces is the id of an action, and is replaced by the key that is bound to it. The hints in `last`
        are right-aligned.
        """
        width = self.app.size.width - self.styles.padding.width
        if self._shown == (hints, last, has_button, width):
            return
        self._shown = (hints, last, has_button, width)
        first, *others = hints
        line = build_key_button(self, first) if has_button else Content(" ") + self._format(first)
        right = _GAP.join(map(self._format, last))
        for hint in others:
            longer = line + _GAP + self._format(hint)
            if longer.cell_length + _GAP.cell_length + right.cell_length > width:
                break
            line = longer
        self.set_text(Content.assemble(line, " " * max(1, width - line.cell_length - right.cell_length), right))

    def _format(self, hint: str) -> Content:
        text = link_keys(self, hint)
        return text.stylize("bold $footer-key-foreground", 0, text.plain.rfind(": "))
