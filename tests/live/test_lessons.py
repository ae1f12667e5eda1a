"""The lessons beyond the tutorial, on labs side by side."""

import asyncio

import pytest

from pghalab.course.reading.loader import load_course
from pghalab.lab.settings import save_settings
from tests.live.course_lab import CourseLab
from tests.live.lost_files import find_lost_files

LABS = (
    ("hba-trap", "existing-server", "major-upgrade", "inherited-cluster"),
    ("lost-rows", "two-servers", "own-machines"),
    ("backup", "all-servers-lost", "why-it-failed-over"),
)
"""The lessons that share a lab. Most of their time is the outages that they measure."""
LONG_LABS = (("etcd-loss", "clients", "secure"), ("data-centres", "short-answers", "maintenance", "subscribers"))
"""Lessons of about two minutes or more. Only `make soak` runs them, because `make test` must stay short."""
EXERCISES = ("faults",)
"""Run in test_exercises."""


def on_each_lab(*labs):
    return pytest.mark.parametrize("lessons", [pytest.param(lessons, id=lessons[0]) for lessons in labs])


@pytest.fixture
async def lab(make_settings, engine):
    settings = await make_settings(5)
    save_settings(settings)
    return CourseLab(settings, engine)


@on_each_lab(*LABS)
async def test_lessons_run(lab, lessons, engine):
    await asyncio.to_thread(lab.pghalab, "goto", lessons[0])
    for lesson in lessons:
        print(await asyncio.to_thread(lab.pghalab, "run", "--lesson", lesson))
        assert await find_lost_files(engine, lab.name) == [], f"after {lesson}"


@pytest.mark.soak
@on_each_lab(*LABS, *LONG_LABS, EXERCISES)
def test_checks_fail_before_their_step(lab, lessons):
    lab.pghalab("goto", lessons[0])
    for lesson in lessons:
        print(lab.pghalab("run", "--prove", "--lesson", lesson))


def test_every_lesson_is_run():
    beyond = {lesson.id for lesson in load_course().lessons if lesson.part != "build"}
    assert beyond == {lesson for lessons in (*LABS, *LONG_LABS, EXERCISES) for lesson in lessons}
