"""Link the questions that ask for a prediction to the later steps that test them.

Such a later step is the prediction's *experiment*, and the correct answer stays hidden until it has run. Many
experiments print `writer report`, which shows the outage and the lost rows of the shop.
"""

from __future__ import annotations

from pghalab.course.models import Course, Step
from pghalab.course.step_lookup import is_measuring_step
from pghalab.course.steps import EstimateStep, QuestionStep

_REPORT_START = "confirmed rows"
"""The first words of `writer report`."""


def has_figures(course: Course, step: Step) -> bool:
    """Return whether a step prints measured numbers: an outage and lost rows, or a value that the learner estimated."""
    return has_report(course, step) or bool(list_estimates(course, step))


def has_report(course: Course, step: Step) -> bool:
    """Return whether a step measures one of the course's failures, or prints a single `writer report`."""
    if is_measuring_step(course, step):
        return True
    # An output that compares several reports has no single outage.
    is_one_report = step.expect.startswith(_REPORT_START) and step.expect.count(_REPORT_START) == 1
    # The figures come from the saved output, and only an output that a check reads is saved.
    return is_one_report and step.reads_output


def list_estimates(course: Course, step: Step) -> list[EstimateStep]:
    """Return the estimates that a step measures."""
    kinds = (other.kind for other in course.lesson_of(step.id).steps)
    return [kind for kind in kinds if isinstance(kind, EstimateStep) and kind.measured_by == step.id]


def find_experiment(course: Course, asked: Step) -> Step | None:
    """Return the later step whose result answers the question `asked`; None if there is none.

    The author names that step under `answered_by`. A question that repeats an estimate asks for a number, so its
    default is the next step that prints measured numbers.
    """
    question = asked.kind
    if not isinstance(question, QuestionStep) or not question.is_prediction:
        return None
    steps = course.lesson_of(asked.id).steps
    later = steps[steps.index(asked) + 1 :]
    if question.answered_by:
        return next((step for step in later if step.id == question.answered_by), None)
    return next((step for step in later if has_figures(course, step)), None)


def list_tested_questions(course: Course, step: Step) -> list[Step]:
    """Return the questions that a step's result answers."""
    return [asked for asked in course.lesson_of(step.id).steps if find_experiment(course, asked) is step]


def describe_experiment(experiment: Step) -> str:
    """Return the sentence that stands for the correct answer until the step `experiment` has run."""
    return f"The step “{experiment.title}” will show the answer."
