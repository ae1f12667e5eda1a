"""The questions that a presentation asks its audience, with their answers."""

from __future__ import annotations

import time

from pghalab.course.models import Step
from pghalab.course.steps import EstimateStep, QuestionStep
from pghalab.session.events import EstimatesReceived, QuestionHidden, QuestionShown, SessionEvent, VotesCounted
from pghalab.session.state import SessionState


class Polls:
    """Keeps at most one poll open. A poll that is opened again keeps its answers, until it is reset."""

    def __init__(self, state: SessionState) -> None:
        self._state = state
        self._polls_by_step: dict[str, QuestionShown] = {}
        self._open: QuestionShown | None = None
        self.votes_by_step: dict[str, tuple[int, ...]] = {}
        self.estimates_by_step: dict[str, tuple[float, ...]] = {}

    def show(self, *steps: Step) -> None:
        """Open the poll of the first of these steps that asks a question, and close any other poll."""
        poll = next(filter(None, map(self._find_poll, steps)), None)
        closed = self._open
        if poll is closed:
            return
        self._open = poll
        if closed is not None:
            self._state.bus.publish(QuestionHidden(closed.step))
        if poll is not None:
            self._state.bus.publish(poll)

    def _find_poll(self, step: Step) -> QuestionShown | None:
        kind = step.kind
        if isinstance(kind, (QuestionStep, EstimateStep)) and step.id not in self._polls_by_step:
            text = self._state.text
            choices = tuple(map(text, kind.choices)) if isinstance(kind, QuestionStep) else ()
            self._polls_by_step[step.id] = QuestionShown(step.id, text(kind.text), choices, time.time())
        return self._polls_by_step.get(step.id)

    def reset(self, *steps: Step) -> None:
        """Discard the answers to these steps, so that their next poll is a new one."""
        for step in steps:
            self._polls_by_step.pop(step.id, None)
            self.votes_by_step.pop(step.id, None)
            self.estimates_by_step.pop(step.id, None)

    def handle(self, event: SessionEvent) -> None:
        """Store the answers to the open poll."""
        open_step = "" if self._open is None else self._open.step
        match event:
            case VotesCounted(step, counts) if step == open_step:
                self.votes_by_step[step] = counts
            case EstimatesReceived(step, estimates):
                self.estimates_by_step[step] = estimates
            case _:
                pass
