"""Replace a long or multi-line paste in the search field with a short label, and expand it again for the search.

Textual's input field would keep only the first line.
"""

from __future__ import annotations

import re
from typing import Final

from pghalab.text import format_count

MAX_INPUT_CHARACTERS: Final = 500
_LABEL: Final = re.compile(r"\[paste \d+: \d+ lines?\]")


class PastedLines:
    """The pasted texts, each with the label that stands for it in the input."""

    def __init__(self) -> None:
        self._texts_by_label: dict[str, str] = {}

    def shorten(self, text: str) -> str:
        """Return a short line as it is, and a label for any other text."""
        text = text.strip("\r\n")
        lines = len(text.splitlines())
        if lines <= 1 and len(text) <= MAX_INPUT_CHARACTERS:
            return text
        label = f"[paste {len(self._texts_by_label) + 1}: {format_count(lines, 'line')}]"
        self._texts_by_label[label] = f"\n{text}\n"
        return label

    def expand(self, query: str) -> str:
        """Return a query with the texts in place of their labels."""
        return _LABEL.sub(lambda label: self._texts_by_label.get(label[0], label[0]), query)
