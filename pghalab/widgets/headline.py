"""The top line of a screen, which summarizes the health of the cluster."""

from __future__ import annotations

from textual.content import Content

from pghalab import theme
from pghalab.cluster.tables import Line, fit_line, format_cell
from pghalab.widgets.common import StableStatic


class Headline(StableStatic):
    """Shows as many whole status items as fit. It is red while writes fail or go to two servers (split brain)."""

    DEFAULT_CSS = """
    Headline { height: 1; width: 1fr; padding: 0 1; background: $panel; text-wrap: nowrap; text-overflow: ellipsis; }
    Headline.-alarm { background: $error; color: $background; text-style: bold; }
    """

    _line: Line = ()

    def show(self, line: Line) -> None:
        """Show a health summary, as returned by `build_headline`."""
        self._line = line
        self._paint()

    def on_resize(self) -> None:
        """Fit the line to the new width."""
        self._paint()

    def _paint(self) -> None:
        width = self.content_size.width or self.app.size.width
        line = fit_line(self._line, width)
        is_alarm = any(cell.tone == "bad" and cell.bold for cell in line)
        self.set_class(is_alarm, "-alarm")
        if is_alarm:
            # The colours of the statements cannot be read on red.
            self.set_text(Content("".join(map(format_cell, line))))
        else:
            self.set_text(theme.line_content(line))
