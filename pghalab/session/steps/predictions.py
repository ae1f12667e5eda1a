"""What the learner sees of a prediction before its experiment, and with its result."""

from __future__ import annotations

from dataclasses import dataclass

from pghalab.course.models import Step
from pghalab.course.predictions import describe_experiment, list_tested_questions
from pghalab.course.steps import QuestionStep
from pghalab.session.state import SessionState

SAVED = "Your answer is saved. Your instructor will show the right one."


@dataclass(frozen=True, slots=True)
class AnsweredPrediction:
    """A question that an experiment has answered."""

    question: QuestionStep
    choice: int | None
    """The user's prediction; None if they made none."""


def describe_hidden_answer(state: SessionState, step: Step) -> str:
    """Return the text that replaces the verdict on a choice; empty if the answer may be shown."""
    if (experiment := state.find_pending_experiment(step)) is not None:
        return state.text(describe_experiment(experiment))
    return SAVED if state.hides_answer(step.id) else ""


def list_answered_predictions(state: SessionState, step: Step) -> list[AnsweredPrediction]:
    """Return the questions to answer on the page of a step: none until it is done or skipped."""
    answered = []
    for asked in list_tested_questions(state.course, step):
        if isinstance(asked.kind, QuestionStep) and not state.hides_answer(asked.id):
            record = state.get_record(asked.id)
            # `run` of earlier releases saved the right choice, but no first one.
            is_own = record.first_choice is not None and record.choice in range(len(asked.kind.choices))
            answered.append(AnsweredPrediction(asked.kind, record.choice if is_own else None))
    return answered
