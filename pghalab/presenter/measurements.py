"""The numbers that a step has measured, such as outage and lost rows, with the audience's guesses about them.

Before a failure, a lesson can ask for an estimate or for a vote on several choices. The step that measures the failure
then shows these guesses beside the result.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from pghalab.course.audience_answers import ValueCount, compare_estimates, count_estimates
from pghalab.course.estimates import EstimateOutcome, find_repeated_estimate, parse_measurement
from pghalab.course.failures import read_figures
from pghalab.course.figures import Figures
from pghalab.course.models import Course, Step
from pghalab.course.predictions import has_report, list_estimates, list_tested_questions
from pghalab.course.step_lookup import is_measuring_step
from pghalab.course.steps import QuestionStep
from pghalab.course.steps.types import Unit

if TYPE_CHECKING:
    from pghalab.session.state import SessionState


@dataclass(frozen=True, slots=True)
class Figure:
    """A value that a step measures."""

    label: str
    value: float | None
    """None if it was not measured."""
    unit: Unit


@dataclass(frozen=True, slots=True)
class Guess:
    """A question that was asked before a failure, with the estimates or votes for it and the explanation."""

    question: str
    unit: Unit = "seconds"
    estimates: tuple[ValueCount, ...] = ()
    """The audience's estimates in ascending order, with the measured value inserted at its position."""
    user_estimate: float | None = None
    """The estimate that the console's user has entered, as opposed to the audience."""
    choices: tuple[str, ...] = ()
    """Empty for a question that asks for a number."""
    right: int = 0
    """Index into `choices`."""
    votes: tuple[int, ...] = ()
    explanation: str = ""
    """Explains the measured value, or the right choice."""
    right_label: str = ""
    """The label that is shown before the right choice."""


@dataclass(frozen=True, slots=True)
class Measurement:
    """The numbers that a step has measured, and the guesses about them."""

    figures: tuple[Figure, ...]
    guesses: tuple[Guess, ...]


def build_measurement(
    state: SessionState, step: Step, estimates: Mapping[str, Sequence[float]], votes: Mapping[str, Sequence[int]]
) -> Measurement:
    """Return the numbers that a step's last run has measured, if any, with the earlier questions that it answers.

    `estimates` and `votes` are the audience's, by the step that asked for them.
    """
    course = state.course
    record = state.get_record(step.id)
    output = _get_output(state, step)
    saved = Figures(record.outage, record.lost) if state.is_done(step.id) else Figures()
    figures = _list_report_figures(course, step, read_figures(saved, output))
    guesses = []
    for outcome in state.estimate_outcomes(course.lesson_of(step.id)):
        question = outcome.question
        if question.measured_by == step.id:
            value = parse_measurement(question.pattern, output)
            if not any((figure.value, figure.unit) == (value, question.unit) for figure in figures):
                figures.append(Figure("Measured", value, question.unit))
            guesses.append(_build_estimate_guess(outcome, value, estimates.get(outcome.step, ())))
    for asked in list_tested_questions(course, step):
        guesses.append(_build_choice_guess(state, asked, figures, estimates, votes.get(asked.id, ())))
    return Measurement(tuple(figures), tuple(guesses))


def _get_output(state: SessionState, step: Step) -> str:
    """Return the output of a step that is done. It comes from the runner, because a replay saves no progress."""
    if state.backend is None or not state.is_done(step.id):
        return ""
    return state.backend.runner.get_output(step.id) or ""


def _list_report_figures(course: Course, step: Step, figures: Figures) -> list[Figure]:
    if not has_report(course, step):
        return []
    is_estimated = any(estimate.unit == "seconds" for estimate in list_estimates(course, step))
    # Any other report can cover several failures.
    label = "Outage" if is_estimated or is_measuring_step(course, step) else "Longest outage"
    return [Figure(label, figures.outage, "seconds"), Figure("Lost", figures.lost, "rows")]


def _compare(estimates: Sequence[float], value: float | None, unit: Unit) -> tuple[ValueCount, ...]:
    return count_estimates(estimates, unit) if value is None else compare_estimates(estimates, value, unit)


def _build_estimate_guess(outcome: EstimateOutcome, value: float | None, estimates: Sequence[float]) -> Guess:
    question = outcome.question
    return Guess(
        question.text,
        question.unit,
        _compare(estimates, value, question.unit),
        outcome.estimate,
        explanation="" if value is None else question.explain,
    )


def build_answer(asked: Step, votes: Sequence[int]) -> Guess:
    """Return the `Guess` that reveals a multiple-choice question's answer: the votes, right choice and explanation."""
    question = asked.kind
    assert isinstance(question, QuestionStep)
    return Guess(
        question.text,
        choices=question.choices,
        right=question.right,
        votes=tuple(votes),
        explanation=question.explain[question.right],
        right_label=question.right_label,
    )


def _build_choice_guess(
    state: SessionState,
    asked: Step,
    figures: Sequence[Figure],
    estimates: Mapping[str, Sequence[float]],
    votes: Sequence[int],
) -> Guess:
    """Return a multiple-choice question with its votes.

    If an earlier step asked for the same quantity as a number, those estimates are included.
    """
    guess = build_answer(asked, votes)
    repeated = find_repeated_estimate(state.course, asked)
    if repeated is None:
        return guess
    outcomes = state.estimate_outcomes(state.course.lesson_of(repeated.id))
    outcome = next(outcome for outcome in outcomes if outcome.step == repeated.id)
    unit = outcome.question.unit
    value = next((figure.value for figure in figures if figure.unit == unit), None)
    compared = _compare(estimates.get(repeated.id, ()), value, unit)
    return replace(guess, unit=unit, estimates=compared, user_estimate=outcome.estimate)
