"""Text helpers: safe display of untrusted text, and the formatting of paragraphs and node names."""

from __future__ import annotations

import re

from rich.segment import Segment
from textual.color import Color
from textual.content import Content
from textual.filter import LineFilter

from pghalab.text import clean, remove_control_characters

_EMPHASIS = re.compile(r"(`[^`]*`)|(?<![\w*])(\*\*?)(\w(?:[^*]{0,200}[^*\s])?)\2(?![\w*])")
"""Matches a Markdown code span, which is left as it is, or emphasised words."""


def plain(text: str, style: str = "") -> Content:
    """Return text without control characters, and not interpreted as markup."""
    content = Content(clean(text))
    return content.stylize(style) if style else content


class ControlCharacterFilter(LineFilter):
    """Removes control characters from everything that is painted, as a safety net in case `plain` was forgotten."""

    def apply(self, segments: list[Segment], background: Color) -> list[Segment]:
        """Remove control and invisible characters. Textual's own control segments contain no text."""
        if all(segment.text.isprintable() for segment in segments):
            return segments
        return [
            segment if segment.control else Segment(remove_control_characters(segment.text), segment.style)
            for segment in segments
        ]


CONTROL_CHARACTER_FILTER = ControlCharacterFilter()


def join_wrapped_lines(text: str) -> str:
    """Join lines that were only wrapped in the source."""
    return "\n\n".join(" ".join(part.split()) for part in text.split("\n\n"))


def paragraph(text: str) -> Content:
    """Return a paragraph of a lesson as flowing text, with code between backticks highlighted."""
    pieces = clean(join_wrapped_lines(text)).split("`")
    return Content.assemble(*((piece, "$text-accent" if index % 2 else "") for index, piece in enumerate(pieces)))


def wrap_after(sign: Content, text: Content, width: int) -> list[Content]:
    """Wrap `text` after the prefix `sign`, such as a bullet. Further rows are indented by the width of the prefix."""
    room = width - sign.cell_length
    wrapped = text.wrap(room) if room > 0 else []
    first, *others = wrapped or [text]
    indent = Content(" " * sign.cell_length)
    return [sign + first.rstrip(), *(indent + row.rstrip() for row in others)]


def remove_emphasis(markdown: str) -> str:
    """Return Markdown without the asterisks around emphasised words."""
    return _EMPHASIS.sub(r"\1\3", markdown)


def format_node_names(names: list[str]) -> str:
    """Return a short list of names: `pgha1-5` for a sequence, else `pgha1, pgha3`."""
    names = list(dict.fromkeys(names))
    parts = [re.fullmatch(r"(.*?)(\d+)", name) for name in names]
    if len(names) > 2 and all(parts):
        prefixes = {part[1] for part in parts if part}
        numbers = [int(part[2]) for part in parts if part]
        if len(prefixes) == 1 and numbers == list(range(numbers[0], numbers[0] + len(numbers))):
            return f"{names[0]}-{numbers[-1]}"
    return ", ".join(names)
