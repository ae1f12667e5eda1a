"""The questions that the last screen calls answered."""

from pathlib import Path

import pytest

from pghalab.course.progress.answered_questions import list_answered_questions
from pghalab.course.progress.progress import Progress
from tests.support.course.shipped import shipped_course

COURSE = shipped_course()


@pytest.fixture
def progress():
    """As after `pghalab run` of an earlier release: everything is done, and nothing says by whom."""
    progress = Progress(Path("progress.json"), read_only=True)
    for step in COURSE.steps:
        step.kind.mark_completed(progress.record(step.id))
        progress.mark_done(step.id)
    return progress


def list_places(progress, open_step=""):
    states = {step: "todo" if step == open_step else "done" for step in progress.done()}
    return {COURSE.definition.questions[question] for question in list_answered_questions(COURSE, progress, states)}


def test_done_alone_answers_nothing(progress):
    assert list_places(progress) == set()


@pytest.mark.parametrize(("second", "places"), [("hints", {"two-servers"}), ("solution", set()), ("", set())])
def test_lesson_needs_each_of_its_exercises(progress, second, places):
    progress.record("two-rescue").solved = "alone"
    progress.record("two-restart").solved = second
    progress.record("two-compare").by = "postgres@pgha1"
    assert list_places(progress) == places
    assert list_places(progress, open_step="two-compare") == set()


def test_step_needs_only_the_work_before_the_next_question(progress):
    progress.record("answers-feedback").solved = "solution"
    progress.record("answers-copy").solved = "alone"
    progress.record("answers-reload").by = "postgres@pgha1"
    assert list_places(progress) == {"answers-system-id", "answers-password"}
