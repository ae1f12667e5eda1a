"""Decide which steps are pages, that is, steps that the learner sees."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pghalab.course.models import Step


def is_page(step: Step) -> bool:
    """Return whether the learner sees a step. Only a setup step without text or an output to show is hidden."""
    return not step.kind.is_setup or bool(step.prose or step.after or (step.expect and step.page))
