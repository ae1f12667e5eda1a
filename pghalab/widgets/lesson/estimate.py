"""A question that asks for a number, and the measured value beside the user's estimate."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.containers import Horizontal, Vertical
from textual.content import Content
from textual.events import Key
from textual.message import Message
from textual.widgets import Input, Static

from pghalab.course.estimates import EstimateOutcome, format_value, read_estimate
from pghalab.course.steps import EstimateStep
from pghalab.theme import QUIET, WARN
from pghalab.widgets.common import TextField
from pghalab.widgets.keys import bindings, format_keys, keys
from pghalab.widgets.text import paragraph

INSTRUCTIONS = "Type a number and press Enter. No answer is wrong."
_EXAMPLES = {"rows": "a whole number, such as 5 or 1200", "seconds": "a number, such as 5 or 2.5"}
_MAX_INPUT_CHARACTERS = 20
_LESSON_ACTIONS = ("lesson.hint", "lesson.skip", "lesson.notes", "lesson.why", "app.repair")
"""The actions whose keys the page or the top line may suggest, so they must work while the field has the focus."""


def format_predictions(outcomes: Sequence[EstimateOutcome], text: Callable[[str], str]) -> Content:
    """Return each question with the user's estimate and the measured value.

    `text` is a function that replaces the node names in a lesson's text with those of the user's nodes.
    """
    return Content("\n\n").join(
        Content.assemble(
            paragraph(text(outcome.question.text)).stylize("bold"), "\n", paragraph(text(outcome.describe()))
        )
        for outcome in outcomes
    )


class _NumberField(TextField):
    """The input for the number. Letters that are bound to `_LESSON_ACTIONS` go to the lesson screen instead."""

    def check_consume_key(self, key: str, character: str | None) -> bool:
        """Return whether the key is typed into the field."""
        return super().check_consume_key(key, character) and not self._belongs_to_lesson(key)

    def on_key(self, event: Key) -> None:
        """Let a letter that is bound to a lesson action bubble up instead of typing it."""
        if self._belongs_to_lesson(event.key):
            event.prevent_default()

    def _belongs_to_lesson(self, key: str) -> bool:
        return key.isalpha() and len(key) == 1 and any(key in keys(self, name) for name in _LESSON_ACTIONS)


class EstimateCard(Vertical):
    """Shows the question, a field for the number, and the result once it is measured."""

    DEFAULT_CSS = """
    EstimateCard { height: auto; width: 1fr; border-left: thick $primary; padding: 0 0 0 1; }
    EstimateCard.-measured { border-left: thick $success; }
    EstimateCard Static { height: auto; }
    EstimateCard .question { text-style: bold; margin: 0 0 1 0; }
    EstimateCard Horizontal { height: 1; margin: 0 0 1 0; }
    EstimateCard.-measured Horizontal { display: none; }
    EstimateCard TextField { width: 16; background: $boost; }
    EstimateCard .unit { width: auto; margin: 0 0 0 1; }
    """
    BINDINGS: ClassVar[list[BindingType]] = bindings("estimate")

    @dataclass
    class Answered(Message):
        """The user typed a number."""

        value: float

    class Left(Message):
        """The user wants to move the keyboard focus out of the number field."""

    def __init__(self, question: EstimateStep, text: Callable[[str], str] = str) -> None:
        super().__init__()
        self.question = question
        self._text = text
        self._shown = EstimateOutcome("", question)

    def compose(self) -> ComposeResult:
        """Create the question and the field."""
        yield Static(paragraph(self._text(self.question.text)), classes="question")
        with Horizontal():
            yield _NumberField(compact=True, max_length=_MAX_INPUT_CHARACTERS)
            yield Static(self.question.unit, classes="unit")
        yield Static(Content.styled(INSTRUCTIONS, QUIET), classes="explain")

    def show(self, outcome: EstimateOutcome) -> None:
        """Show the user's estimate, and the measured value beside it."""
        if outcome == self._shown or outcome.estimate is None:
            return
        self._shown = outcome
        measured = outcome.measured is not None
        answer = f"You said {format_value(outcome.estimate, self.question.unit)}. You will measure it in this lesson."
        self.set_class(measured, "-measured")
        self._explain(paragraph(self._text(outcome.describe() if measured else answer)))

    def _explain(self, content: Content) -> None:
        self.query_one(".explain", Static).update(content)

    @on(Input.Submitted)
    def _submitted(self, event: Input.Submitted) -> None:
        event.stop()
        value = read_estimate(event.value, self.question.unit)
        if value is None:
            words = f"Type {_EXAMPLES[self.question.unit]}. {{estimate.leave}} leaves the field."
            self._explain(Content.styled(format_keys(self, words), WARN))
            event.input.select_all()
            return
        self.show(replace(self._shown, estimate=value))
        self.post_message(self.Answered(value))

    def action_leave(self) -> None:
        """Leave the field, so that the keys of the lesson work."""
        self.post_message(self.Left())
