"""The state of lessons, and the step to continue with."""

from __future__ import annotations

import pytest

from pghalab.course.models import StepState
from pghalab.course.parsing.loader import load_course
from pghalab.course.progress.course_progress import (
    count_remaining_pages,
    describe_lesson_position,
    lesson_state,
    next_step,
)
from tests.support.course.shipped import shipped_course
from tests.support.ui.console import COURSE

ALL: dict[str, StepState] = dict.fromkeys(
    ("first-read", "first-table", "first-question", "second-start", "second-edit", "second-optional"), "done"
)


@pytest.fixture(scope="module")
def course():
    return load_course(COURSE)


@pytest.mark.parametrize(
    ("states", "last", "skipped", "expected"),
    [
        ({}, "", set(), "first-read"),
        ({"first-read": "done"}, "", set(), "first-table"),
        # Left at a step that is to do, far ahead.
        ({"first-read": "done"}, "second-edit", set(), "second-edit"),
        # Left at the newest step, which is done: its result may be unread.
        ({"first-read": "done", "first-table": "done"}, "first-table", set(), "first-table"),
        # Looked back at an old one.
        ({"first-read": "done", "first-table": "done"}, "first-read", set(), "first-question"),
        # Passed over.
        (ALL | {"second-optional": "todo"}, "second-optional", set(), "second-optional"),
        (ALL | {"second-optional": "todo"}, "second-optional", {"second-optional"}, None),
        ({}, "first-read", {"first-read"}, "first-table"),
        (ALL, "second-optional", set(), None),
        ({}, "gone", set(), "first-read"),
    ],
)
def test_next_step(course, states, last, skipped, expected):
    found = next_step(course, states, last, skipped)
    assert (found[1].id if found else None) == expected


def test_optional_lesson_is_continued():
    course = shipped_course()
    optional = [lesson for lesson in course.lessons if lesson.optional and lesson.part == "break"]
    first, second = optional[:2]
    # The step of a later lesson is done already, such as starting a program that runs.
    states: dict[str, StepState] = {first.steps[0].id: "done", optional[-1].steps[-1].id: "done"}
    found = next_step(course, states, first.steps[0].id, set())
    assert found == (first, first.steps[1])
    states |= dict.fromkeys((step.id for step in first.steps), "done")
    assert next_step(course, states, first.steps[-1].id, set()) == (second, second.steps[0])


def test_course_is_finished_when_its_optional_lessons_are():
    course = shipped_course()
    required = [lesson for lesson in course.lessons if not lesson.optional]
    following = course.lessons[course.lessons.index(required[-1]) + 1]
    states: dict[str, StepState] = dict.fromkeys((step.id for lesson in required for step in lesson.steps), "done")
    # A lesson that the user has passed over comes last.
    assert next_step(course, states, required[-1].steps[-1].id, set()) == (following, following.steps[0])
    states |= dict.fromkeys(
        (step.id for lesson in course.lessons[required[-1].number :] for step in lesson.steps), "done"
    )
    left = next(lesson for lesson in course.lessons if lesson.optional)
    assert next_step(course, states, course.steps[-1].id, set()) == (left, left.steps[0])
    states |= dict.fromkeys((step.id for step in left.steps), "done")
    assert next_step(course, states, course.steps[-1].id, set()) is None


def test_state_of_a_lesson():
    lesson = next(lesson for lesson in shipped_course().lessons if lesson.id == "etcd-config")
    states: dict[str, StepState] = dict.fromkeys((step.id for step in lesson.steps), "done")
    assert lesson_state(lesson, states) == ("done", "done")
    states[lesson.steps[0].id] = "todo"
    count = len(lesson.pages)
    assert lesson_state(lesson, states) == ("begun", f"{count - 1} of {count} done")
    assert lesson_state(lesson, {}) == ("unseen", "…")


def test_skipped_steps_count_as_skipped():
    course = shipped_course()
    optional = next(lesson for lesson in course.lessons if lesson.optional)
    ids = [step.id for step in optional.steps]
    states: dict[str, StepState] = dict.fromkeys(ids, "todo")

    def words(skipped):
        return lesson_state(optional, states, skipped)[1]

    assert words(ids) == "skipped"
    states |= dict.fromkeys(ids[1:], "done")
    assert words(ids) == "done, 1 skipped"


def test_only_required_steps_are_left():
    course = shipped_course()
    required = [
        step.id for lesson in course.lessons if not lesson.optional for step in lesson.steps if not step.optional
    ]
    pages = {page.id for lesson in course.lessons for page in lesson.pages}
    assert count_remaining_pages(course, {}) == len(pages.intersection(required))
    states: dict[str, StepState] = dict.fromkeys(required, "done")
    assert count_remaining_pages(course, states) == 0
    assert {lesson_state(lesson, states)[0] for lesson in course.lessons if not lesson.optional} == {"done"}


@pytest.mark.parametrize(
    ("route", "lesson", "place"),
    [
        ("evening", "first-failure", "1st of 7 lessons"),
        ("evening", "failover", "3rd of 7 lessons"),
        ("build", "quorum", "2nd of 17 lessons"),
        ("build", "replicas", "11th of 17 lessons"),
        ("build", "failover", "15th of 17 lessons"),
        ("evening", "quorum", ""),
        ("", "lag", "35th of 41 lessons"),
        ("", "existing-server", "36th of 41 lessons"),
    ],
)
def test_place_of_a_lesson_is_counted_on_the_route(route, lesson, place):
    course = shipped_course()
    lessons_by_id = {lesson.id: lesson for lesson in course.lessons}
    assert describe_lesson_position(course, route, lessons_by_id[lesson]) == place
