"""Build the conclusion that ends a lesson, such as its rule to remember, and decide when the learner sees it.

`course/conclusion.py` describes its parts.
"""

from __future__ import annotations

from pghalab.course.conclusion import Conclusion, build_conclusion
from pghalab.course.models import Lesson, Step
from pghalab.course.steps import ReadStep
from pghalab.session.state import SessionState


def read_conclusion(state: SessionState, lesson: Lesson) -> Conclusion | None:
    """Return a lesson's conclusion with this lab's names filled in.

    A replay has no figures, because the recorded outages and lost rows are not the learner's.
    """
    if state.recorded:
        conclusion = build_conclusion(state.course, lesson, (), ())
    else:
        conclusion = build_conclusion(state.course, lesson, state.own_estimate_outcomes(lesson), state.failures)
    return None if conclusion is None else conclusion.map_text(state.text)


def find_due_conclusion(state: SessionState, step: Step) -> Conclusion | None:
    """Return the conclusion if a step is its lesson's last visible one, and showing it gives no answer away."""
    lesson = state.course.lesson_of(step.id)
    if step is not lesson.pages[-1]:
        return None
    is_over = state.is_done(step.id) or state.get_record(step.id).skipped
    is_text = isinstance(step.kind, ReadStep) or state.find_earlier_guess(step) is not None
    # The learner may never run it.
    is_optional_command = step.optional and step.kind.acts and not step.kind.exercise
    return read_conclusion(state, lesson) if is_over or is_text or is_optional_command else None
