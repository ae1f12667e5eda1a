"""The questions that a presentation asks its audience, with their answers."""

from __future__ import annotations

import time
from collections.abc import Mapping

from pghalab.course.models import Step
from pghalab.course.steps import EstimateStep, QuestionStep
from pghalab.presenter.position import Position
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

    def follow(self, position: Position) -> None:
        """Open the poll of a position, and close any other.

        A poll stays open during a detour, unless the detour has one of its own. Closing it would show the answer in
        the consoles of a class.
        """
        self._set_open(self._find_poll(position) or self._find_poll(position.active))

    def close(self) -> None:
        """Close the open poll."""
        self._set_open(None)

    def _set_open(self, poll: QuestionShown | None) -> None:
        closed = self._open
        if poll is closed:
            return
        self._open = poll
        if closed is not None:
            self._state.bus.publish(QuestionHidden(closed.step))
        if poll is not None:
            self._state.bus.publish(poll)

    def _find_poll(self, position: Position) -> QuestionShown | None:
        if position.phase != "text":
            return None
        step = position.step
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

    def restore(self, votes: Mapping[str, tuple[int, ...]], estimates: Mapping[str, tuple[float, ...]]) -> None:
        """Take over the answers of an earlier presentation, except for a question whose number of choices differs."""
        self.estimates_by_step.update(estimates)
        for step in self._state.course.steps:
            if isinstance(step.kind, QuestionStep) and len(votes.get(step.id, ())) == len(step.kind.choices):
                self.votes_by_step[step.id] = votes[step.id]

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
