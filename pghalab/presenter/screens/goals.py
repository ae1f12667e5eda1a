"""The goals of a step, as the projector and the notes show them."""

from __future__ import annotations

from collections.abc import Iterable

from textual.content import Content

from pghalab.presenter.status import GoalStatus
from pghalab.theme import OK
from pghalab.widgets.text import paragraph


def render_goals(goals: Iterable[GoalStatus]) -> Content:
    """Return a line for each goal, without the reasons why it is not reached: the audience sees no failures."""
    return Content("\n").join(
        Content.assemble(("✓ ", f"bold {OK}") if goal.reached else "○ ", paragraph(goal.text)) for goal in goals
    )
