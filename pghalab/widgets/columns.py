"""Lay out short lines side by side."""

from __future__ import annotations

from collections.abc import Sequence

from textual.content import Content

GAP = 3


def arrange_in_columns(lines: Sequence[Content], width: int) -> list[Content]:
    """Return the lines in two columns if both columns fit `width`; else unchanged."""
    half = (len(lines) + 1) // 2
    left = lines[:half]
    right = lines[half:]
    if len(lines) < 2:
        return list(lines)
    left_width = max(line.cell_length for line in left)
    right_width = max(line.cell_length for line in right)
    if left_width + GAP + right_width > width:
        return list(lines)
    return [
        line.truncate(left_width + GAP, pad=True) + other
        for line, other in zip(left, [*right, Content()], strict=False)
    ]
