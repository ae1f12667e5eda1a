"""Let a participant answer the question that the instructor is presenting, without leaving their own step."""

from __future__ import annotations

from dataclasses import replace
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical, VerticalScroll
from textual.content import Content
from textual.screen import ModalScreen
from textual.widgets import Input, OptionList, Static

from pghalab.course.estimates import format_value
from pghalab.course.models import Step
from pghalab.course.steps import EstimateStep, QuestionStep
from pghalab.screens.dialogs import BOX_CSS
from pghalab.session.events import SessionEvent, StatesChanged
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from pghalab.theme import QUIET, WARN
from pghalab.widgets.banner import Banner
from pghalab.widgets.key_links import link_keys
from pghalab.widgets.keys import bindings
from pghalab.widgets.lesson.estimate import EstimateCard
from pghalab.widgets.lesson.question import QuestionCard
from pghalab.widgets.text import plain

INVITATION = "Your instructor is asking a question. Press {participant.vote} to answer."
CLOSED = "The vote has closed."


def find_unanswered_question(state: SessionState) -> Step | None:
    """Return the step that the instructor is presenting, unless the participant has answered it."""
    step = _find_presented_question(state)
    return None if step is None or _describe_answer(state, step) else step


def _find_presented_question(state: SessionState) -> Step | None:
    # The instructor may present another course.
    step = state.course.find_step(state.presented_question)
    return step if step is not None and isinstance(step.kind, (QuestionStep, EstimateStep)) else None


def _describe_answer(state: SessionState, step: Step) -> str:
    """Return the participant's answer that the class counts, such as `b` or `30 s`; empty if there is none."""
    record = state.get_record(step.id)
    if isinstance(step.kind, EstimateStep):
        return "" if record.estimate is None else format_value(record.estimate, step.kind.unit)
    return "" if record.first_choice is None else chr(ord("a") + record.first_choice)


class VoteBanner(Banner):
    """Announces the instructor's question while it is open. It never takes the focus."""

    DEFAULT_CSS = """
    VoteBanner { display: none; background: $primary; color: $text; link-color: $text; link-style: bold; }
    VoteBanner.-answered { background: $panel; text-style: none; }
    """

    def __init__(self, state: SessionState) -> None:
        super().__init__("")
        self._state = state

    def on_mount(self) -> None:
        """Follow the question, also while another screen covers this one."""
        self._state.bus.listen(self._on_event)
        self._show()

    def on_unmount(self) -> None:
        """Stop following the question."""
        self._state.bus.unlisten(self._on_event)

    def _on_event(self, event: SessionEvent) -> None:
        if isinstance(event, StatesChanged):
            self._show()

    def _show(self) -> None:
        step = _find_presented_question(self._state)
        self.display = step is not None
        if step is None:
            return
        answer = _describe_answer(self._state, step)
        self.set_class(bool(answer), "-answered")
        if answer:
            self.set_text(plain(f"Your answer to the instructor's question is saved: {answer}"))
        else:
            self.set_text(link_keys(self, INVITATION))


class VoteDialog(ModalScreen[None]):
    """Asks the instructor's question, and closes after the answer without showing whether it is right."""

    DEFAULT_CSS = (
        BOX_CSS
        + """
    VoteDialog .box { padding: 0 2; max-height: 100%; }
    VoteDialog VerticalScroll { height: auto; max-height: 75vh; margin: 1 0; }
    VoteDialog .box QuestionCard OptionList { max-height: 100vh; margin: 0; }
    VoteDialog .box EstimateCard .unit { width: auto; }
    """
    )
    # The card reports a letter with a message. A key that followed at once would overtake it, and miss the shell.
    BINDINGS: ClassVar[list[BindingType]] = [
        *bindings("choose"),
        *(replace(binding, priority=True) for binding in Binding.make_bindings(bindings("question"))),
    ]

    def __init__(self, session: Session, step: Step) -> None:
        super().__init__()
        self._session = session
        self.step = step

    def compose(self) -> ComposeResult:
        """Create the question."""
        kind = self.step.kind
        with Vertical(classes="box"):
            yield Static(self._render_heading(), id="heading")
            with VerticalScroll(can_focus=False):
                if isinstance(kind, QuestionStep):
                    yield QuestionCard(kind, self._session.state.text)
                elif isinstance(kind, EstimateStep):
                    yield EstimateCard(kind, self._session.state.text)
            yield Static(link_keys(self, "{choose.cancel} returns to your step", QUIET))

    def on_mount(self) -> None:
        """Focus the choices or the field, and follow the question."""
        self.set_focus(self.query_one(OptionList if isinstance(self.step.kind, QuestionStep) else Input))
        self._session.bus.listen(self._on_event)

    def on_unmount(self) -> None:
        """Stop following the question."""
        self._session.bus.unlisten(self._on_event)

    @property
    def _is_open(self) -> bool:
        return _find_presented_question(self._session.state) is self.step

    def _on_event(self, event: SessionEvent) -> None:
        # If the dialog closed by itself, a late answer would be typed into the shell, or Enter would run a step.
        if isinstance(event, StatesChanged):
            for heading in self.query("#heading").results(Static):
                heading.update(self._render_heading())

    def _render_heading(self) -> Content:
        return plain("Your instructor's question", "bold") if self._is_open else plain(CLOSED, f"bold {WARN}")

    def action_choose(self, index: int) -> None:
        """Answer with a choice's letter."""
        if isinstance(self.step.kind, QuestionStep) and index < len(self.step.kind.choices):
            self._answered(QuestionCard.Answered(index))

    @on(QuestionCard.Answered)
    @on(EstimateCard.Answered)
    def _answered(self, message: QuestionCard.Answered | EstimateCard.Answered) -> None:
        if not self.is_active:
            return
        actions = self._session.progress_actions
        if not self._is_open:
            self.notify(f"{CLOSED} Your answer does not count.", severity="warning", markup=False)
        elif isinstance(message, QuestionCard.Answered):
            actions.answer(self.step.id, message.choice)
        else:
            actions.estimate(self.step.id, message.value)
        self.dismiss(None)

    @on(EstimateCard.Left)
    def _left(self) -> None:
        self.dismiss(None)
