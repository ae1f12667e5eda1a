"""Colours and symbols of the console.

Besides the light and dark themes that this module defines, the command palette offers Textual's built-in ones.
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


DARK = Theme(
    name="pghalab-dark",
    dark=True,
    primary="#5aa2d8",
    secondary="#7f9bb3",
    accent="#e0b35a",
    warning="#e5a853",
    error="#e57373",
    success="#74c08a",
    foreground="#dbe2e9",
    background="#11161b",
    surface="#171d24",
    panel="#222b35",
)
LIGHT = Theme(
    name="pghalab-light",
    dark=False,
    primary="#1f6299",
    secondary="#4f6b83",
    accent="#8a5a00",
    warning="#9a5b00",
    error="#b3261e",
    success="#1e7a3c",
    foreground="#1b232b",
    background="#fbfcfd",
    surface="#f2f5f8",
    panel="#dfe6ec",
)
PRESENTATION_THEMES = {
    "dark": Theme(
        name="pghalab-room-dark",
        dark=True,
        primary="#6cb8ff",
        secondary="#b9d6ee",
        accent="#ffd166",
        warning="#ffb347",
        error="#ff7b7b",
        success="#7cf29a",
        foreground="#ffffff",
        background="#000000",
        surface="#0c0c0c",
        panel="#262626",
    ),
    "light": Theme(
        name="pghalab-room-light",
        dark=False,
        primary="#003f7d",
        secondary="#26445f",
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
            "text-accent": "#0b4fc4",
            "text-warning": "#8a5c00",
            "text-error": "#c40000",
            "text-success": "#006b2b",
        },
    ),
}
"""The themes for presentations, by the background that the user chose."""
