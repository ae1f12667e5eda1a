"""Which steps are pages, and which are mere stage work on the way to the next page."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pghalab.course.models import Step


def is_page(step: Step) -> bool:
    """Return whether a step has something to read or do. Stage work without a text or a result has not."""
    return not step.kind.is_setup or bool(step.prose or step.after or (step.expect and step.page))
