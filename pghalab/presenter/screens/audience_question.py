"""A question on the projector."""

from __future__ import annotations

from collections.abc import Sequence

from textual.containers import VerticalGroup
from textual.content import Content
from textual.widgets import Static

from pghalab.course.steps import QuestionStep
from pghalab.session.state import SessionState
from pghalab.theme import ACCENT, OK, QUIET
from pghalab.widgets.text import paragraph

MAX_BAR_COLUMNS = 20
"""The length of the longest bar in columns."""


class AudienceQuestion(VerticalGroup):
    """Shows a question to the audience."""

    DEFAULT_CSS = "AudienceQuestion { margin: 1 0 0 0; }"

    def __init__(self, question: QuestionStep, state: SessionState) -> None:
        self._text = Static("")
        super().__init__(self._text, classes="audience-question")
        self._question = question
        self._state = state

    def show(self, votes: Sequence[int], *, is_closed: bool, note: str) -> None:
        """Show the choices. Once the vote `is_closed`, also show the votes and the right answer.

        If there is a `note`, the right answer stays hidden, and the note is shown instead of its explanation.
        """
        question = self._question
        text = self._state.text
        is_revealed = is_closed and not note
        lines = [paragraph(text(question.text)).stylize("bold"), Content("")]
        for index, choice in enumerate(question.choices):
            right = is_revealed and index == question.right
            letter = (f"{'✓' if right else ' '} {'abcd'[index]}  ", f"bold {OK if right else ACCENT}")
            label = paragraph(text(choice))
            lines.append(Content.assemble(letter, label.stylize("bold") if right else label))
            if is_closed and any(votes):
                lines.append(_draw_bar(votes[index] if index < len(votes) else 0, sum(votes)))
            lines.append(Content(""))
        if is_revealed:
            lines.append(paragraph(text(question.explain[question.right])))
        elif is_closed:
            lines.append(paragraph(note).stylize(ACCENT))
        self._text.update(Content("\n").join(lines).rstrip())


def _draw_bar(count: int, whole: int) -> Content:
    length = round(MAX_BAR_COLUMNS * count / whole) if whole else 0
    return Content.assemble("     ", ("█" * length, ACCENT), (f" {count}", QUIET))
