"""Build the summary at the end of a lesson.

It has the lesson's rule to remember (its one-sentence takeaway), the results that were measured in the learner's lab,
such as an outage and lost rows, and a link to the official manual.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from pghalab.course.estimates import EstimateOutcome, format_value
from pghalab.course.failures import MeasuredFailure
from pghalab.course.models import Course, Lesson


@dataclass(frozen=True, slots=True)
class LearnerFigure:
    """A result that was measured in the learner's lab."""

    label: str
    """The name of the failure, or the question that asked for an estimate, with its final punctuation."""
    value: str
    """The result as text: `27.2 s outage, 0 rows lost`."""


@dataclass(frozen=True, slots=True)
class Conclusion:
    """The summary of a lesson: its rule to remember, the measured results, and the manual's URL. Each can be empty."""

    rule: str
    figures: tuple[LearnerFigure, ...]
    manual: str

    @property
    def title(self) -> str:
        """The heading of the summary."""
        return "Remember" if self.rule else "Conclusion"

    def map_text(self, convert: Callable[[str], str]) -> Conclusion:
        """Return a copy with `convert` applied to the rule and the labels, such as to insert the lab's node names."""
        figures = tuple(LearnerFigure(convert(figure.label), figure.value) for figure in self.figures)
        return Conclusion(convert(self.rule), figures, self.manual)


def build_conclusion(
    course: Course, lesson: Lesson, predictions: Iterable[EstimateOutcome], failures: Iterable[MeasuredFailure]
) -> Conclusion | None:
    """Return the conclusion of a lesson; None if it would be empty.

    `predictions` are the numbers that the lesson asked the learner to guess, each with the measured value. They and
    `failures` must have only the learner's own measurements.
    """
    figures = []
    listed: set[tuple[str, str]] = set()
    for measured in failures:
        step = course.step(course.get_full_id(measured.failure.measured_by))
        if measured.lesson is not lesson or not measured.is_measured:
            continue
        values = []
        for value, unit, word in (
            (measured.outage, "seconds", "outage"),
            (measured.rescued, "rows", "rescued"),
            (measured.lost, "rows", "lost"),
        ):
            if value is not None:
                text = format_value(value, unit)
                values.append(f"{text} {word}")
                listed.add((step.id, text))
        figures.append(LearnerFigure(f"{measured.failure.name}:", ", ".join(values)))
    for prediction in predictions:
        question = prediction.question
        if prediction.measured is None:
            continue
        text = format_value(prediction.measured, question.unit)
        if (question.measured_by, text) not in listed:
            figures.append(LearnerFigure(question.text, text))
    if not (lesson.remember or figures or lesson.manual):
        return None
    return Conclusion(lesson.remember, tuple(figures), lesson.manual)
