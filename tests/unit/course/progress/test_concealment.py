"""What each exercise conceals, and until when."""

from collections import defaultdict
from dataclasses import replace

import pytest

from pghalab.course.progress.concealment import Concealment, get_concealment, list_concealing_exercises
from pghalab.course.progress.progress import Record
from tests.support.course.shipped import shipped_course

WITH_FAULT = {"member-second", "trap-repair", "sites-promote", "why-repair", "app-repair"}
WITH_FAULT |= {f"faults-{number}-repair" for number in range(1, 8)}


@pytest.fixture
def record():
    return defaultdict(Record).__getitem__


def test_every_exercise_conceals_its_cause_until_the_last_hint(record):
    course = shipped_course()
    for step in course.steps:
        lesson = course.lesson_of(step.id)
        has_fault = step.id in WITH_FAULT
        assert get_concealment(lesson, step, record) == Concealment(step.kind.exercise, has_fault, has_fault), step.id
        record(step.id).hints = len(step.hints)
        assert get_concealment(lesson, step, record) == Concealment(fault=has_fault), step.id
        record(step.id).done = True
        assert get_concealment(lesson, step, record) == Concealment(), step.id


def test_setup_step_of_another_course_may_hide_a_fault(record):
    lesson = shipped_course().lesson_of("week-buffers")
    lesson = replace(lesson, steps=tuple(replace(step, id=f"acme/{step.id}") for step in lesson.steps))
    exercise = next(step for step in lesson.steps if step.kind.exercise)
    assert get_concealment(lesson, exercise, record) == Concealment(solution=True, cause=True)


def test_abandoned_exercise_does_not_hide_the_evidence_of_a_later_one(record):
    lesson = shipped_course().lesson_of("faults-1")
    record("faults-1").done = record("faults-3").done = True
    assert len(list_concealing_exercises(lesson, "faults-3-repair", record)) == 2
    record("faults-3-repair").hints = 3
    assert list_concealing_exercises(lesson, "faults-3-repair", record) == []
    assert len(list_concealing_exercises(lesson, "faults-1-repair", record)) == 1
