"""The end of a lesson: its rule, the figures that the learner has measured, and the link to the manual."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from pghalab.course.estimates import Prediction, format_value
from pghalab.course.failures import MeasuredFailure
from pghalab.course.models import Course, Lesson


@dataclass(frozen=True, slots=True)
class LearnerFigure:
    """A result that was measured in the learner's lab."""

    label: str
    """The failure, or the question of the estimate, with its punctuation."""
    value: str
    """`27.2 s outage, 0 rows lost`"""


@dataclass(frozen=True, slots=True)
class Conclusion:
    """The last block of a lesson. Each of its parts can be empty."""

    rule: str
    figures: tuple[LearnerFigure, ...]
    manual: str

    @property
    def title(self) -> str:
        """The heading of the block."""
        return "Remember" if self.rule else "Conclusion"

    def map_text(self, convert: Callable[[str], str]) -> Conclusion:
        """Return the conclusion with its rule and labels converted, for example to the lab's names."""
        figures = tuple(LearnerFigure(convert(figure.label), figure.value) for figure in self.figures)
        return Conclusion(convert(self.rule), figures, self.manual)


def build_conclusion(
    course: Course,
    lesson: Lesson,
    predictions: Iterable[Prediction],
    failures: Iterable[MeasuredFailure],
    is_own: Callable[[str], bool],
) -> Conclusion | None:
    """Return the conclusion of a lesson; None if it would be empty.

    `predictions` are those of the lesson. `is_own` returns whether the learner has done a step on a real lab.
    """
    figures = []
    listed: set[tuple[str, str]] = set()
    for measured in failures:
        step = course.step(course.get_full_id(measured.failure.measured_by))
        if measured.lesson is not lesson or not measured.is_measured or not is_own(step.id):
            continue
        values = []
        for value, unit, word in ((measured.outage, "seconds", "outage"), (measured.lost, "rows", "lost")):
            if value is not None:
                text = format_value(value, unit)
                values.append(f"{text} {word}")
                listed.add((step.id, text))
        figures.append(LearnerFigure(f"{measured.failure.name}:", ", ".join(values)))
    for prediction in predictions:
        question = prediction.question
        if prediction.measured is None or not is_own(question.measured_by):
            continue
        text = format_value(prediction.measured, question.unit)
        if (question.measured_by, text) not in listed:
            figures.append(LearnerFigure(question.text, text))
    if not (lesson.remember or figures or lesson.manual):
        return None
    return Conclusion(lesson.remember, tuple(figures), lesson.manual)
