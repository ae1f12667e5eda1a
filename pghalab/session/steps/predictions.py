"""Decide when the learner sees the right answer to a prediction.

The answer stays hidden until the prediction's experiment, a later step, is done or skipped.
"""

from __future__ import annotations

from dataclasses import dataclass

from pghalab.course.models import Step
from pghalab.course.predictions import describe_experiment, list_tested_questions
from pghalab.course.steps import QuestionStep
from pghalab.session.state import SessionState

SAVED = "Your answer is saved. Your instructor will show the right one."


@dataclass(frozen=True, slots=True)
class AnsweredPrediction:
    """A prediction whose right answer is no longer hidden, with the choice that the learner had made."""

    question: QuestionStep
    choice: int | None
    """The user's prediction; None if they made none."""


def describe_hidden_answer(state: SessionState, step: Step) -> str:
    """Return the text to show instead of "right" or "wrong" while the answer is hidden; otherwise an empty string."""
    if (experiment := state.find_pending_experiment(step)) is not None:
        return f"Your prediction is noted. {state.text(describe_experiment(experiment))}"
    return SAVED if state.hides_answer(step.id) else ""


def list_answered_predictions(state: SessionState, step: Step) -> list[AnsweredPrediction]:
    """Return the predictions whose answers are revealed at this step; none until the step is done or skipped."""
    answered = []
    for asked in list_tested_questions(state.course, step):
        if isinstance(asked.kind, QuestionStep) and not state.hides_answer(asked.id):
            record = state.get_record(asked.id)
            is_own = record.first_choice is not None and record.choice in range(len(asked.kind.choices))
            answered.append(AnsweredPrediction(asked.kind, record.choice if is_own else None))
    return answered
