"""Routes through the course, and the first failure before it."""

from dataclasses import replace

import pytest

from pghalab.course.parsing.loader import load_course
from pghalab.course.parsing.titles import read_titles
from pghalab.course.progress.course_progress import list_lessons, next_step
from pghalab.course.progress.lesson_progress import find_building_lessons
from pghalab.course.progress.step_status import StepStatus, StepStatuses
from pghalab.course.running.preparation import find_precondition
from pghalab.session.state import SessionState
from tests.support.course.extending_course import DEFINITION, write_folder
from tests.support.course.shipped import shipped_course

COURSE = shipped_course()
ROUTE = "evening"


@pytest.fixture
def state():
    state = SessionState("pgha")
    state.course = COURSE
    state.use_statuses(StepStatuses(COURSE))
    return state


def complete(state, steps):
    state.statuses.update({step.id: StepStatus("done") for step in steps})


def ids(steps):
    return {step.id: "done" for step in steps}


def test_continue_follows_the_route_into_optional_lessons():
    lessons = COURSE.find_route(ROUTE)
    done = {}
    for lesson in lessons:
        assert next_step(COURSE, done, "", (), ROUTE) == (lesson, lesson.steps[0])
        done |= ids(lesson.steps)
    assert next_step(COURSE, done, lessons[-1].steps[-1].id, (), ROUTE) is None


def list_left_out(lessons):
    """Return what these lessons need, apart from earlier ones and the cluster that a preparation builds."""
    cluster = {lesson.id for lesson in find_building_lessons(COURSE)}
    before = set()
    left_out = set()
    for lesson in lessons:
        left_out |= set(lesson.needs) - before - (cluster if find_precondition(COURSE, lesson) else set())
        before.add(lesson.id)
    return left_out


@pytest.mark.parametrize("route", COURSE.definition.routes)
def test_route_needs_no_lesson_that_it_leaves_out(route):
    *earlier, last = COURSE.find_route(route)
    assert not list_left_out([*earlier, last])
    assert list_left_out([*earlier, replace(last, needs=("hba-trap",))]) == {"hba-trap"}


def test_lesson_beside_the_route_is_finished_first(state):
    state.route = ROUTE
    beside = next(lesson for lesson in COURSE.lessons if lesson not in COURSE.find_route(ROUTE))
    assert next_step(COURSE, {}, beside.steps[1].id, (), ROUTE) == (beside, beside.steps[1])
    assert state.find_neighbour(beside.steps[0], 1) == beside.steps[1]
    assert state.find_neighbour(beside.steps[0], -1) is None
    assert state.find_neighbour(beside.steps[-1], 1) == COURSE.find_route(ROUTE)[0].steps[0]


def test_first_failure_leads_to_lesson_1_and_follows_none(state):
    first = COURSE.first_failure
    assert state.find_neighbour(first.steps[-1], 1) == COURSE.lessons[0].steps[0]
    whole = COURSE.find_route("")
    assert first not in whole and state.find_neighbour(whole[-1].steps[-1], 1) is None


def test_first_failure_is_listed_until_the_user_begins_without_it():
    first = COURSE.first_failure
    begun = ids(COURSE.lessons[0].steps)
    assert first in list_lessons(COURSE, {}, "") and first not in list_lessons(COURSE, begun, "")
    everything = (first, *COURSE.find_route(""))
    assert list_lessons(COURSE, begun, ROUTE) == list_lessons(COURSE, begun | ids(first.steps), "") == everything


@pytest.mark.parametrize("read", [shipped_course, read_titles])
def test_parts_begin_with_the_first_failure(read):
    parts = {title: [lesson.number for lesson in lessons] for title, lessons in read().parts}
    assert list(parts) == [
        "Start here", "Build it", "Break it", "Run it", "Diagnose it", "Migrate and recover", "On your own",
    ]  # fmt: skip
    assert parts["Start here"] == [0] and parts["Run it"] == [22, 23, 24, 25, 26, 27, 28]
    assert sum(map(len, parts.values())) == len(COURSE.lessons)


@pytest.mark.parametrize("word", ["Switchover", "Failover", "Split brain", "HAProxy", "TLS", "systemd", "standby"])
def test_title_has_the_word_of_the_job(word):
    assert any(word in lesson.title for lesson in COURSE.lessons)


def test_questions_and_routes_lose_hidden_lessons(tmp_path):
    course = load_course(write_folder(tmp_path, DEFINITION + "hide: [faults, two-servers]\n"))
    assert ROUTE in COURSE.definition.routes and ROUTE not in course.definition.routes
    assert "teach" not in course.definition.routes and "inherit" in course.definition.routes
    left = COURSE.definition.questions.items() - course.definition.questions.items()
    assert {place for _, place in left} == {"faults", "two-servers"}
