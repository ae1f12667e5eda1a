"""Estimate how long each step of a lesson takes in a presentation, from the length of its texts."""

from __future__ import annotations

import re
from collections.abc import Mapping

from pghalab.course.asides import split_text
from pghalab.course.diagrams import find_diagrams, remove_diagrams
from pghalab.course.models import Lesson, Step
from pghalab.course.steps import EstimateStep, QuestionStep

WORDS_PER_SECOND = 3.0
"""Reading speed of an audience: 180 words a minute."""
MIN_PAUSE_SECONDS = 3
MAX_PAUSE_SECONDS = 600
"""The limits of a pause, in seconds."""
MAX_OUTPUT_WORDS = 60
"""The most words of an output that an audience reads."""
THINKING_SECONDS = 10
"""Seconds for the audience to think about a question."""
DIAGRAM_SECONDS = 15
"""Seconds for the audience to take in a diagram."""
_WORD = re.compile(r"\w[\w'’.-]*")


def reading_time(*texts: str) -> float:
    """Return how many seconds an audience needs to read these texts."""
    words = sum(len(_WORD.findall(remove_diagrams(text))) for text in texts)
    diagrams = sum(len(find_diagrams(text)) for text in texts)
    return words / WORDS_PER_SECOND + diagrams * DIAGRAM_SECONDS


def talk_time(step: Step) -> int:
    """Return the seconds that an audience needs to read a step's text before the step runs or is answered.

    It is 0 for a step that has only text, whose reading time is part of `pause_time`.
    """
    text = split_text(step)
    if isinstance(step.kind, QuestionStep):
        return round(reading_time(text.prose, step.kind.text, *step.kind.choices)) + THINKING_SECONDS
    if isinstance(step.kind, EstimateStep):
        return round(reading_time(text.prose, step.kind.text)) + THINKING_SECONDS
    return round(reading_time(text.prose)) if step.kind.acts else 0


def pause_time(step: Step) -> int:
    """Return the seconds that an automatic presentation pauses after a step: its key `pause`, or the reading time.

    After a command, the audience reads the output, its explanation, and any correction of the tutorial on which the
    lesson is based. Otherwise it reads the step's text, or the explanations of a question's choices.
    """
    if step.pause is not None:
        return step.pause
    text = split_text(step)
    seconds = reading_time(text.after, step.correction)
    if isinstance(step.kind, QuestionStep):
        # A prediction is explained only after the later step that tests it.
        seconds += 0 if step.kind.is_prediction else reading_time(*step.kind.explain)
    elif step.kind.acts:
        seconds += min(reading_time(step.expect), MAX_OUTPUT_WORDS / WORDS_PER_SECOND)
    elif not isinstance(step.kind, EstimateStep):
        seconds += reading_time(text.prose)
    return round(min(max(seconds, MIN_PAUSE_SECONDS), MAX_PAUSE_SECONDS))


def plan_times(lesson: Lesson) -> Mapping[str, float]:
    """Return the planned seconds of each step, by its id. Their sum is the lesson's duration, its key `minutes`.

    Each step gets a share in proportion to its `talk_time` and `pause_time`. The first one includes the introduction.
    """
    weights = {step.id: float(talk_time(step) + pause_time(step)) for step in lesson.steps}
    if lesson.steps:
        weights[lesson.steps[0].id] += reading_time(lesson.intro)
    whole = sum(weights.values())
    return {step: 60 * lesson.minutes * weight / whole for step, weight in weights.items()}
