"""The figures that a step has measured, and the guesses that were made before."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from pghalab.course.audience_answers import ValueCount, compare_estimates, count_estimates
from pghalab.course.estimates import Prediction, find_repeated_estimate, measure
from pghalab.course.failures import read_figures
from pghalab.course.figures import Figures
from pghalab.course.models import Course, Step
from pghalab.course.places import is_measuring_step
from pghalab.course.steps import EstimateStep, QuestionStep
from pghalab.course.steps.types import Unit

if TYPE_CHECKING:
    from pghalab.session.state import SessionState

_REPORT_START = "confirmed rows"
"""The first words of `writer report`."""


@dataclass(frozen=True, slots=True)
class Figure:
    """A value that a step measures."""

    label: str
    value: float | None
    """None if it was not measured."""
    unit: Unit


@dataclass(frozen=True, slots=True)
class Guess:
    """A question that was asked before a failure, with its answers."""

    question: str
    unit: Unit = "seconds"
    estimates: tuple[ValueCount, ...] = ()
    """The audience's estimates, with the measured value between them."""
    own_estimate: float | None = None
    """The estimate that was given in the console."""
    choices: tuple[str, ...] = ()
    """Empty for a question that asks for a number."""
    right: int = 0
    """Index into `choices`."""
    votes: tuple[int, ...] = ()
    explanation: str = ""
    """Explains the measured value."""


@dataclass(frozen=True, slots=True)
class Measurement:
    """The figures of a step, and the guesses that belong to them."""

    figures: tuple[Figure, ...]
    guesses: tuple[Guess, ...]


def has_figures(course: Course, step: Step) -> bool:
    """Return whether a step measures a failure or an estimate, or prints the shop's report."""
    return _has_report(course, step) or bool(_list_estimates(course, step))


def _has_report(course: Course, step: Step) -> bool:
    if is_measuring_step(course, step):
        return True
    # An output that compares several reports has no single outage.
    is_one_report = step.expect.startswith(_REPORT_START) and step.expect.count(_REPORT_START) == 1
    # The figures come from the saved output, and only an output that a check reads is saved.
    return is_one_report and step.reads_output


def _list_estimates(course: Course, step: Step) -> list[EstimateStep]:
    kinds = (other.kind for other in course.lesson_of(step.id).steps)
    return [kind for kind in kinds if isinstance(kind, EstimateStep) and kind.measured_by == step.id]


def find_prediction(course: Course, step: Step) -> Step | None:
    """Return the question that a step's result answers; None if there is none.

    Its author names that step. A question that repeats an estimate asks for a number, so by default it is answered by
    the next figures.
    """
    steps = course.lesson_of(step.id).steps
    for at, asked in enumerate(steps):
        if not isinstance(asked.kind, QuestionStep):
            continue
        evidence = asked.kind.answered_by
        if asked.kind.repeats and not evidence:
            evidence = next((later.id for later in steps[at:] if has_figures(course, later)), "")
        if evidence == step.id:
            return asked
    return None


def build_measurement(
    state: SessionState, step: Step, estimates: Mapping[str, Sequence[float]], votes: Mapping[str, Sequence[int]]
) -> Measurement:
    """Return the figures of a step's last run, if it measures any, with the guesses that it answers.

    `estimates` and `votes` are the audience's, by the step that asked for them.
    """
    course = state.course
    record = state.get_record(step.id)
    output = (record.output or "") if state.is_done(step.id) else ""
    saved = Figures(record.outage, record.lost) if state.is_done(step.id) else Figures()
    figures = _list_report_figures(course, step, read_figures(saved, output))
    guesses = []
    for prediction in state.predictions(course.lesson_of(step.id)):
        question = prediction.question
        if question.measured_by == step.id:
            value = measure(question.pattern, output)
            if not any((figure.value, figure.unit) == (value, question.unit) for figure in figures):
                figures.append(Figure("Measured", value, question.unit))
            guesses.append(_build_estimate_guess(prediction, value, estimates.get(prediction.step, ())))
    if not guesses and (asked := find_prediction(course, step)) is not None:
        guesses.append(_build_choice_guess(state, asked, figures, estimates, votes.get(asked.id, ())))
    return Measurement(tuple(figures), tuple(guesses))


def _list_report_figures(course: Course, step: Step, figures: Figures) -> list[Figure]:
    if not _has_report(course, step):
        return []
    is_estimated = any(estimate.unit == "seconds" for estimate in _list_estimates(course, step))
    # Any other report can cover several failures.
    label = "Outage" if is_estimated or is_measuring_step(course, step) else "Longest outage"
    return [Figure(label, figures.outage, "seconds"), Figure("Lost", figures.lost, "rows")]


def _compare(estimates: Sequence[float], value: float | None, unit: Unit) -> tuple[ValueCount, ...]:
    return count_estimates(estimates, unit) if value is None else compare_estimates(estimates, value, unit)


def _build_estimate_guess(prediction: Prediction, value: float | None, estimates: Sequence[float]) -> Guess:
    question = prediction.question
    return Guess(
        question.text,
        question.unit,
        _compare(estimates, value, question.unit),
        prediction.estimate,
        explanation="" if value is None else question.explain,
    )


def _build_choice_guess(
    state: SessionState,
    asked: Step,
    figures: Sequence[Figure],
    estimates: Mapping[str, Sequence[float]],
    votes: Sequence[int],
) -> Guess:
    """Return a question with its votes, and with the answers to the estimate that it repeats."""
    assert isinstance(asked.kind, QuestionStep)
    guess = Guess(asked.kind.text, choices=asked.kind.choices, right=asked.kind.right, votes=tuple(votes))
    repeated = find_repeated_estimate(state.course, asked)
    if repeated is None:
        return guess
    predictions = state.predictions(state.course.lesson_of(repeated.id))
    prediction = next(prediction for prediction in predictions if prediction.step == repeated.id)
    unit = prediction.question.unit
    value = next((figure.value for figure in figures if figure.unit == unit), None)
    compared = _compare(estimates.get(repeated.id, ()), value, unit)
    # A measured number seldom equals the expected one, so the audience needs the reason beside it.
    explanation = "" if value is None else asked.kind.explain[asked.kind.right]
    return replace(guess, unit=unit, estimates=compared, own_estimate=prediction.estimate, explanation=explanation)
