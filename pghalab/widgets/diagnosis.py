"""Show the evidence and the fix of a diagnosis."""

from __future__ import annotations

from textual.content import Content

from pghalab.theme import ACCENT, BAD, OK, WARN
from pghalab.widgets.text import paragraph, plain

PROBLEM_SIGN = Content.styled("✗ ", BAD)
NOTICE_SIGN = Content.styled("· ", WARN)
_STYLES_BY_START = {"- ": BAD, "+ ": OK, "  ": ACCENT}
"""A line of the user's file, one of the reference, and a command. They keep every character."""


def render_advice(advice: str, indent: str) -> Content:
    """Return `Diagnosis.advice`, or any other fix, with `indent` before each line."""
    lines = []
    for line in advice.splitlines():
        style = _STYLES_BY_START.get(line[:2])
        lines.append(Content.assemble(indent, plain(line, style) if style else paragraph(line)))
    return Content("\n").join(lines)
