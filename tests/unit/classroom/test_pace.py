"""The pace of a class, and the lesson at lunch."""

import time
from dataclasses import replace

from pghalab.classroom.board import ClassSnapshot
from pghalab.classroom.models import Participant
from pghalab.classroom.pace import GroupPace
from pghalab.classroom.status.messages import ParticipantStatus
from pghalab.presenter.class_durations import plan_class_times
from tests.support.course.shipped import shipped_course

TEN = time.mktime((2026, 5, 4, 10, 0, 0, 0, 0, -1))


def at(lesson, *, target=""):
    """The middle of three participants has just opened a lesson."""
    course = shipped_course()
    first, middle, last = (course.lessons[number - 1].steps[0].id for number in (1, lesson, 30))
    participants = tuple(Participant(each, f"class-a{each}", "code", "A", target=target) for each in (1, 2, 3))
    steps = (first, middle, last)
    statuses = {f"class-a{each}": ParticipantStatus(step=step) for each, step in enumerate(steps, 1)}
    return ClassSnapshot((*participants, Participant(4, "class-a4", "code")), statuses)


def planned(first, before):
    return sum(sum(plan_class_times(each).values()) for each in shipped_course().lessons[first - 1 : before - 1])


def follow(*visits):
    """Return the pace after the group has opened lessons at some seconds after ten."""
    pace = GroupPace(shipped_course())
    for seconds, state in visits:
        pace.update(state, TEN + seconds)
    return pace


def test_lesson_at_lunch_depends_on_the_pace():
    pace = follow(*((planned(8, each) / 2.1, at(each)) for each in (8, 9, 10, 11)))
    reached = planned(1, 11) + 2.1 * 3600
    lesson = next(each for each in shipped_course().lessons if planned(1, each.number + 1) > reached)
    text = pace.describe_lunch(TEN + 5400)
    assert text == f"At this pace, the group will be in lesson {lesson.number}, {lesson.title}, at 12:30."
    assert pace.describe_lunch(TEN + 3 * 3600) == "", "after lunch"


def test_pace_is_unknown_at_first():
    assert follow((0, at(8)), (600, at(8))).describe_lunch(TEN) == ""
    assert follow((0, at(10)), (300, at(11))).describe_lunch(TEN) == "", "five minutes are too few"


def test_breaks_and_moves_do_not_count():
    needed = 600
    steady = follow((0, at(8)), (needed, at(9)), (2 * needed, at(10)), (3 * needed, at(11)))
    moved = follow(
        (0, at(8)),
        (needed, at(9)),
        (2 * needed, at(10)),
        (3 * needed, at(11)),
        (3 * needed + 5, at(11, target="x")),
        (3 * needed + 10, at(15)),
        (3 * needed + 3600, at(16)),
        (3 * needed + 3605, at(11)),
    )
    assert steady.describe_lunch(TEN + 3605) == moved.describe_lunch(TEN + 3605) != ""


def test_empty_class_has_no_pace():
    pace = follow((0, ClassSnapshot()), (5, replace(at(8), statuses={})))
    assert pace.describe_lunch(TEN) == ""
