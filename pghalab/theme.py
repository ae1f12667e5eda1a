"""Colours and symbols of the console.

Besides the light and dark themes that this module defines, the command palette offers Textual's built-in ones.

A terminal with 256 colours has many greys, but no dark or pale tints. Rich picks a grey only for a colour with less
than 15% saturation, and turns a bluish grey into navy or teal. So backgrounds, lines and scrollbars are nearly neutral.
"""

from __future__ import annotations

from textual.content import Content
from textual.theme import Theme

from pghalab.cluster.tables import Cell, Line, Tone, format_cell

OK = "$text-success"
BAD = "$text-error"
WARN = "$text-warning"
ACCENT = "$text-accent"
QUIET = "dim"

_STATES: dict[str, tuple[str, str]] = {
    "done": ("✓", OK),
    "todo": ("○", QUIET),
    "unseen": ("·", QUIET),
    "skipped": ("-", QUIET),
    "begun": ("◐", WARN),
}
_STYLES: dict[Tone, str] = {"": "", "quiet": QUIET, "ok": OK, "warn": WARN, "bad": BAD, "accent": ACCENT}


def state_symbol(word: str) -> tuple[str, str]:
    """Return the symbol and the style for the status of a lesson step, such as `done` or `skipped`."""
    return _STATES.get(word, ("•", ""))


def cell_content(cell: Cell) -> Content:
    """Return a cell of a cluster table as one line of styled text."""
    return Content.styled(format_cell(cell), f"{'bold ' if cell.bold else ''}{_STYLES[cell.tone]}".strip())


def line_content(cells: Line) -> Content:
    """Return a sequence of `Cell`s, each a text with a semantic colour, as one line of styled text."""
    return Content.assemble(*map(cell_content, cells))


_NEUTRAL_SHADES = {
    "scrollbar": "#808080 60%",
    "scrollbar-hover": "#808080",
    "block-cursor-blurred-background": "#808080 30%",
    "input-selection-background": "#808080 50%",
    "screen-selection-background": "#808080 50%",
}
"""Replaces the shades that Textual would mix from the primary colour and the background."""

DARK = Theme(
    name="pghalab-dark",
    dark=True,
    primary="#5aa2d8",
    secondary="#909aa4",
    accent="#e0b35a",
    warning="#e5a853",
    error="#e57373",
    success="#74c08a",
    foreground="#dfe2e5",
    background="#131518",
    surface="#1b1e22",
    panel="#282c32",
    variables=_NEUTRAL_SHADES,
)
LIGHT = Theme(
    name="pghalab-light",
    dark=False,
    primary="#1f6299",
    secondary="#5d6771",
    accent="#8a5a00",
    warning="#9a5b00",
    error="#b3261e",
    success="#1e7a3c",
    foreground="#202327",
    background="#fcfcfc",
    surface="#f4f4f4",
    panel="#e2e4e6",
    # Textual would darken these until 256 colours have only olive and teal for them.
    variables={
        **_NEUTRAL_SHADES,
        "text-primary": "#005a8c",
        "text-accent": "#825800",
        "text-warning": "#9c4f00",
        "text-error": "#9c0f0f",
        "text-success": "#00620f",
    },
)
PRESENTATION_THEMES = {
    "dark": Theme(
        name="pghalab-room-dark",
        dark=True,
        primary="#6cb8ff",
        secondary="#ced2d6",
        accent="#ffd166",
        warning="#ffb347",
        error="#ff7b7b",
        success="#7cf29a",
        foreground="#ffffff",
        background="#000000",
        surface="#0c0c0c",
        panel="#262626",
        variables=_NEUTRAL_SHADES,
    ),
    "light": Theme(
        name="pghalab-room-light",
        dark=False,
        primary="#00528a",
        secondary="#3c434a",
        accent="#0b4fc4",
        warning="#8a4300",
        error="#9b0000",
        success="#005c24",
        foreground="#000000",
        background="#ffffff",
        surface="#f4f4f4",
        panel="#e6e6e6",
        # Textual would darken these until the leader, a warning and a failure all look brown.
        variables={
            **_NEUTRAL_SHADES,
            "text-primary": "#00528a",
            "text-accent": "#0b4fc4",
            "text-warning": "#8a5c00",
            "text-error": "#c40000",
            "text-success": "#006b2b",
        },
    ),
}
"""The themes for presentations, by the background that the user chose."""
