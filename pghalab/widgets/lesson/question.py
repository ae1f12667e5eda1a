"""A multiple-choice question, and the interactive table that shows how many etcd members a quorum needs."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.containers import Horizontal, Vertical
from textual.content import Content
from textual.message import Message
from textual.reactive import reactive
from textual.widgets import Button, OptionList, Static
from textual.widgets.option_list import Option

from pghalab.cluster.models import EtcdView
from pghalab.course.estimates import EstimateOutcome
from pghalab.course.steps import QuestionStep
from pghalab.session.steps.predictions import AnsweredPrediction
from pghalab.theme import BAD, OK, QUIET
from pghalab.widgets.keys import bindings, label
from pghalab.widgets.text import paragraph

INSTRUCTIONS = "Choose with ↑ ↓ and Enter, or a letter. A wrong answer costs nothing."
GUESSED = "You estimated this in an earlier lesson."


def format_answers(predictions: Sequence[AnsweredPrediction], text: Callable[[str], str]) -> Content:
    """Return each question with the user's prediction, the right answer and its explanation.

    A prediction is the user's answer to a question about the result of a later step of the lesson.
    """
    blocks = []
    for prediction in predictions:
        question = prediction.question
        lines = [paragraph(text(question.text)).stylize("bold")]
        if prediction.choice is not None:
            sign, style = ("✓", OK) if prediction.choice == question.right else ("✗", BAD)
            choice = paragraph(text(question.choices[prediction.choice]))
            lines.append(Content.assemble((f"{sign} You predicted: ", f"bold {style}"), choice))
            lines.append(paragraph(text(question.explain[prediction.choice])))
        if prediction.choice != question.right:
            lines.append(_format_right_answer(question, text))
        blocks.append(Content("\n").join(lines))
    return Content("\n\n").join(blocks)


def _format_right_answer(question: QuestionStep, text: Callable[[str], str]) -> Content:
    choice = paragraph(text(question.choices[question.right]))
    explanation = paragraph(text(question.explain[question.right]))
    return Content.assemble((f"✓ {question.right_label}: ", f"bold {OK}"), choice, "\n", explanation)


class _Choices(OptionList):
    """The list of choices. None is highlighted at first, since the user may press Enter once too often."""

    ALLOW_MAXIMIZE = False
    """Maximizing enlarges the whole step instead."""

    def __init__(self, *options: Option) -> None:
        super().__init__(*options)
        self.highlighted = None

    def action_select(self) -> None:
        """Select the highlighted choice; if there is none, show how to choose."""
        if self.highlighted is None:
            self.notify(INSTRUCTIONS, markup=False, timeout=3)
        super().action_select()


class QuestionCard(Vertical):
    """Shows the question, its choices, and an explanation of the user's choice."""

    DEFAULT_CSS = """
    QuestionCard { height: auto; width: 1fr; border-left: thick $primary; padding: 0 0 0 1; }
    QuestionCard.-right { border-left: thick $success; }
    QuestionCard .question { height: auto; text-style: bold; margin: 0 0 1 0; }
    QuestionCard OptionList { height: auto; max-height: 100vh; border: none; background: $boost; padding: 0;
        overflow: hidden; scrollbar-size: 0 0; }
    QuestionCard .explain { height: auto; margin: 1 0 0 0; }
    """
    BINDINGS: ClassVar[list[BindingType]] = bindings("question")
    hidden_note: reactive[str] = reactive("")
    """The text shown instead of "Right" or "Not quite" while the right answer is hidden; empty if it is not hidden."""
    earlier_guess: reactive[EstimateOutcome | None] = reactive(None, init=False)
    """The user's estimate of the same value in an earlier lesson. If set, it is shown instead of the choices."""

    @dataclass
    class Answered(Message):
        """The user selected a choice."""

        choice: int

    def __init__(self, question: QuestionStep, text: Callable[[str], str] = str) -> None:
        super().__init__()
        self.question = question
        self._text = text
        self._answer: int | None = None

    def compose(self) -> ComposeResult:
        """Create the question and its choices."""
        yield Static(paragraph(self._text(self.question.text)), classes="question")
        yield _Choices(*(Option(self._choice(index)) for index in range(len(self.question.choices))))
        yield Static(
            Content.styled(INSTRUCTIONS, QUIET),
            classes="explain",
        )

    def recall(self, choice: int) -> None:
        """Show the user's saved answer, without scrolling, unless they have answered again."""
        if self._answer is None and choice < len(self.question.choices):
            self._explain(choice)

    def show(self, choice: int) -> None:
        """Explain this choice and scroll to the explanation."""
        self._explain(choice)
        self.query_one(OptionList).highlighted = choice
        self.call_after_refresh(self.query_one(".explain", Static).scroll_visible, animate=False)

    def watch_hidden_note(self) -> None:
        """Update the explanation of the user's choice when the right answer is hidden or revealed."""
        if self._answer is not None:
            self._explain(self._answer)

    def watch_earlier_guess(self, guess: EstimateOutcome | None) -> None:
        """Show the number that the user guessed for this question in an earlier lesson, or else the choices."""
        self.query_one(OptionList).display = guess is None
        text = (
            Content.styled(INSTRUCTIONS, QUIET)
            if guess is None
            else paragraph(self._text(f"{GUESSED} {guess.describe()}"))
        )
        self.query_one(".explain", Static).update(text)

    def _explain(self, choice: int) -> None:
        self._answer = choice
        right = choice == self.question.right and not self.hidden_note
        verdict = ("✓ Right. ", f"bold {OK}") if right else ("✗ Not quite. ", f"bold {BAD}")
        text = Content.assemble(verdict, paragraph(self._text(self.question.explain[choice])))
        if self.hidden_note:
            text = paragraph(self.hidden_note)
        elif self.question.is_prediction and not right:
            text = Content.assemble(text, "\n", _format_right_answer(self.question, self._text))
        self.query_one(".explain", Static).update(text)
        self.set_class(right, "-right")
        options = self.query_one(OptionList)
        for index in range(len(self.question.choices)):
            options.replace_option_prompt_at_index(index, self._choice(index, choice))

    def action_choose(self, index: int) -> None:
        """Select a choice by its letter."""
        if index < len(self.question.choices) and self.earlier_guess is None:
            self.post_message(self.Answered(index))

    @on(OptionList.OptionSelected)
    def _chosen(self, event: OptionList.OptionSelected) -> None:
        event.stop()
        self.post_message(self.Answered(event.option_index))

    def _choice(self, index: int, answer: int | None = None) -> Content:
        if index != answer:
            mark = ("  ", "")
        elif self.hidden_note:
            mark = ("● ", "")
        elif index == self.question.right:
            mark = ("✓ ", OK)
        else:
            mark = ("✗ ", BAD)
        text = paragraph(self._text(self.question.choices[index]))
        return Content.assemble(mark, (f"{'abcd'[index]}  ", "bold"), text)


MAX_MEMBERS = 9


class QuorumTable(Vertical, can_focus=True):
    """Lets the user add, remove, stop and start members, and shows whether they have a quorum."""

    DEFAULT_CSS = """
    QuorumTable { height: auto; width: 1fr; border-left: thick $primary; padding: 0 0 0 1; }
    QuorumTable:focus { background: $boost; }
    QuorumTable .buttons { height: auto; margin: 1 0 0 0; }
    QuorumTable Button { margin: 0 1 0 0; min-width: 6; }
    QuorumTable Static { height: auto; }
    """
    BINDINGS: ClassVar[list[BindingType]] = bindings("quorum")
    members = 5
    failed = 0

    def compose(self) -> ComposeResult:
        """Create the members, the result and the buttons."""
        yield Static(self._picture(), id="quorum")
        with Horizontal(classes="buttons"):
            yield Button(label(self, "Fewer", "quorum.fewer"), compact=True, id="fewer")
            yield Button(label(self, "More", "quorum.more"), compact=True, id="more")
            yield Button(label(self, "Fail one", "quorum.fail"), compact=True, variant="error", id="fail")
            yield Button(label(self, "Bring one back", "quorum.back"), compact=True, variant="success", id="back")

    def on_button_pressed(self, event: Button.Pressed) -> None:
        """Add, remove, stop or start a member, depending on the button."""
        event.stop()
        match event.button.id:
            case "fewer":
                self.action_members(-1)
            case "more":
                self.action_members(1)
            case "fail":
                self.action_failed(1)
            case _:
                self.action_failed(-1)

    def action_members(self, by: int) -> None:
        """Add or remove a member."""
        self.members = min(MAX_MEMBERS, max(1, self.members + by))
        self.failed = min(self.failed, self.members)
        self._repaint()

    def action_failed(self, by: int) -> None:
        """Stop a member or start it again."""
        self.failed = min(self.members, max(0, self.failed + by))
        self._repaint()

    def _repaint(self) -> None:
        self.query_one("#quorum", Static).update(self._picture())

    def _picture(self) -> Content:
        # It computes the quorum as it does for the real cluster.
        view = EtcdView((), self.members, self.members - self.failed)
        picture: list[tuple[str, str]] = [("● ", OK)] * view.alive + [("✗ ", BAD)] * self.failed
        if view.has_quorum:
            verdict = (f"✓ quorum: {view.alive} of {view.members} agree, can still lose {view.can_lose}", OK)
        else:
            verdict = (f"✗ no quorum: {view.majority} needed, {view.alive} left; no leader, no writes", BAD)
        lines = [
            Content.assemble(*picture, ("  ", ""), verdict),
            Content(""),
            Content.styled("   Members   Majority   Failures survived", QUIET),
        ]
        for count in range(1, MAX_MEMBERS + 1):
            row = EtcdView((), count, count)
            mark = "▸" if count == self.members else " "
            note = f"  no gain over {count - 1}" if count % 2 == 0 else ""
            text = f" {mark} {count:^7}   {row.majority:^8}   {row.can_lose:^17}"
            lines.append(Content.assemble((text, "bold reverse" if count == self.members else ""), (note, QUIET)))
        return Content("\n").join(lines)
