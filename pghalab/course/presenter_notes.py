"""The format of a step's `notes`: paragraphs that begin with a label, such as `Say:`."""

from __future__ import annotations

import re

_LABELS = "Say|Asked|Point at|Next|Aside"
LABEL = re.compile(rf"({_LABELS}): ")
_PARAGRAPH_END = re.compile(rf"\n\s*\n|\n(?=(?:{_LABELS}): )")


def split_notes(notes: str) -> list[str]:
    """Return the paragraphs of the notes. One ends at an empty line, or before a line with a label."""
    return [paragraph.strip() for paragraph in _PARAGRAPH_END.split(notes) if paragraph.strip()]
