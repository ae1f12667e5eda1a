"""The notice about a step's command that was typed in the wrong shell."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from textual.content import Content
from textual.widgets import Static

from pghalab.theme import WARN
from pghalab.widgets.text import paragraph, plain

if TYPE_CHECKING:
    from pghalab.course.diagnostics import Diagnosis


class MisplacedNotice(Static):
    """Stays above the lesson and the shell, so that a small terminal shows it too. Hidden if there is no mistake."""

    DEFAULT_CSS = "MisplacedNotice { height: auto; width: 1fr; padding: 0 1; display: none; background: $warning 12%; }"

    def show(self, mistakes: Sequence[Diagnosis]) -> None:
        """Show each problem with the way back."""
        self.display = bool(mistakes)
        text = Content("\n").join(
            line for mistake in mistakes for line in (plain(f"! {mistake.problem}", WARN), paragraph(mistake.todo))
        )
        if not isinstance(self.content, Content) or not text.is_same(self.content):
            self.update(text)
