"""Format the evidence and the fix of a diagnosis."""

from __future__ import annotations

from textual.content import Content

from pghalab.theme import ACCENT, BAD, OK, WARN
from pghalab.widgets.text import paragraph, plain

PROBLEM_SIGN = Content.styled("✗ ", BAD)
NOTICE_SIGN = Content.styled("· ", WARN)
_STYLES_BY_START = {"- ": BAD, "+ ": OK, "  ": ACCENT}
"""The style of a verbatim line by its prefix: from the user's file, from the last known-good copy, or a command."""


def render_advice(advice: str, indent: str) -> Content:
    """Return the evidence and fix of a diagnosis, or any other fix, as styled text with `indent` before each line."""
    lines = []
    for line in advice.splitlines():
        style = _STYLES_BY_START.get(line[:2])
        lines.append(Content.assemble(indent, plain(line, style) if style else paragraph(line)))
    return Content("\n").join(lines)
