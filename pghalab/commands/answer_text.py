"""Render an answer of `pghalab ask` in colour for a terminal, keeping its commands copyable."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from rich.text import Text

from pghalab.course.answers.pages import Part, to_pattern
from pghalab.course.models import Answer
from pghalab.out import render_ansi, render_markdown
from pghalab.text import clean

_CODE_SPAN: Final = re.compile(r"`[^`]+`")
_JOINER: Final = "\ue000"
"""Stands for a space at which Rich must not break a line."""


def to_colours(answer: Answer, parts: Sequence[Part]) -> str:
    """Return parts of an article, such as headings, prose and code blocks, with ANSI colour codes.

    Placeholders are highlighted. They are words such as `LEADER`, which readers replace with their own values.
    """
    page = Text("\n\n").join(map(_format_part, parts))
    page.highlight_regex(to_pattern(answer.placeholders), "bold magenta")
    return render_ansi(page).replace(_JOINER, " ")


def _format_part(part: Part) -> Text:
    match part.kind:
        case "code":
            return Text(clean(part.text), "green")
        case "heading":
            return Text(clean(part.text).lstrip("# "), "bold underline")
        case "warning":
            return _format_markdown(part.text, "red")
        case "prose":
            return _format_markdown(part.text, "none")


def _format_markdown(markdown: str, style: str) -> Text:
    # A table would cut off a word that is wider than its column.
    if not re.search(r"(?m)^ *\|", markdown):
        markdown = _CODE_SPAN.sub(lambda span: _JOINER.join(span[0].split()), markdown)
    lines = render_markdown(markdown, style)
    filled = [number for number, line in enumerate(lines) if line]
    return Text("\n").join(lines[filled[0] : filled[-1] + 1] if filled else ())
