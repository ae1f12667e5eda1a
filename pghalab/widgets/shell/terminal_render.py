"""Render a terminal's rows as Textual strips."""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache

from rich.cells import cell_len
from rich.color import Color as RichColor
from rich.segment import Segment
from rich.style import Style as RichStyle
from textual.strip import Strip

from pghalab.terminal.screen import PLAIN, CellRun, Color, Screen, Style

UNKNOWN = "\ufffd"
"""Replaces a character whose width may differ between the engine and the user's terminal."""

_REVERSE = RichStyle(reverse=True)
_UNREVERSE = RichStyle(reverse=False)
_UNDERLINE = RichStyle(underline=True)


@lru_cache(maxsize=1024)
def rich_style(style: Style, base: RichStyle) -> RichStyle:
    """Return the Rich style for a style of the engine, based on the widget's colours."""
    if style == PLAIN:
        return base
    return base + RichStyle(
        color=_color(style.foreground),
        bgcolor=_color(style.background),
        bold=style.bold or None,
        dim=style.faint or None,
        italic=style.italic or None,
        underline=style.underline == 1 or style.underline > 2 or None,
        underline2=style.underline == 2 or None,
        blink=style.blink or None,
        reverse=style.inverse or None,
        strike=style.strike or None,
    )


def _color(color: Color) -> RichColor | None:
    if color is None:
        return None
    return RichColor.from_ansi(color) if isinstance(color, int) else RichColor.from_rgb(*color)


def render_row(screen: Screen, y: int, width: int, base: RichStyle, *, hollow: bool = False) -> list[Segment]:
    """Return one row of a screen as of its last update, `width` cells wide. `hollow` draws the cursor as unfocused."""
    if y >= len(screen.lines):
        return [Segment(" " * width, base)]
    row = screen.lines[y]
    selection = screen.selection[y]
    cursor = screen.cursor
    segments = [_segment(run, base) for run in row]
    used = sum(run.width for run in row)
    if used < width:
        segments.append(Segment(" " * (width - used), base))
    elif used > width:
        segments = list(Strip(segments, used).crop(0, width))
    if selection is not None:
        # Show the selection in reversed colours.
        segments = _restyle(segments, width, selection[0], selection[1] + 1, _toggle_reverse)
    if cursor is not None and cursor.y == y:
        segments = _restyle(segments, width, cursor.x, cursor.x + 1, _underline if hollow else _toggle_reverse)
    return segments


def _segment(run: CellRun, base: RichStyle) -> Segment:
    text = run.text
    if run.style.invisible:
        text = " " * run.width
    elif not text.isascii() and cell_len(text) != run.width:
        # Emit one cell at a time, since the engine and Textual use different tables of character widths.
        cells = list(text) if len(text) == run.width else [text]
        cell_width = run.width // len(cells)
        text = "".join(cell if cell_len(cell) == cell_width else UNKNOWN.ljust(cell_width) for cell in cells)
        if cell_len(text) != run.width:
            # Textual would join these neighbours into one character.
            text = "".join(cell if cell.isascii() else UNKNOWN.ljust(cell_width) for cell in cells)
    return Segment(text, rich_style(run.style, base))


def _restyle(
    segments: list[Segment], width: int, start: int, stop: int, change: Callable[[RichStyle], RichStyle]
) -> list[Segment]:
    """Return the segments of a line with another style between two columns."""
    start = max(0, start)
    stop = min(stop, width)
    if start >= stop:
        return segments
    before, middle, after = Segment.divide(segments, (start, stop, width))
    return [*before, *(Segment(text, change(style or RichStyle())) for text, style, _ in middle), *after]


def _toggle_reverse(style: RichStyle) -> RichStyle:
    return style + (_UNREVERSE if style.reverse else _REVERSE)


def _underline(style: RichStyle) -> RichStyle:
    return style + _UNDERLINE
