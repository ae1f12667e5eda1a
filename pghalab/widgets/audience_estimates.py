"""Format the audience's numeric guesses, such as for the length of an outage, for the projector of a presentation."""

from __future__ import annotations

from collections.abc import Sequence

from textual.content import Content

from pghalab.course.audience_answers import ValueCount
from pghalab.theme import OK, QUIET


def format_estimates(values: Sequence[ValueCount], label: str = "Your estimates: ") -> Content:
    """Return the estimates in one line, with the measured value highlighted between them."""
    parts = []
    for value in values:
        if not value.count:
            parts.append(Content.styled(f" {value.text} ", f"bold reverse {OK}"))
        elif value.count > 1:
            parts.append(Content(f"{value.text} ×{value.count}"))
        else:
            parts.append(Content(value.text))
    return Content.assemble((label, QUIET), Content("  ").join(parts))
