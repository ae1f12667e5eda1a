"""Lessons and steps are found by every name that a user types."""

import pytest

from pghalab import cli
from pghalab.course.models import Lesson
from pghalab.course.step_lookup import find_lesson, find_lesson_or_step
from pghalab.lab.types import LabError
from pghalab.presenter.playlist import create_playlist
from tests.support.course.shipped import shipped_course

COURSE = shipped_course()


@pytest.mark.parametrize("name", ["9", "09", "patroni-config", "09-patroni-config", "9-patroni-config"])
def test_lesson_is_found_by_number_and_id(name):
    found = find_lesson_or_step(COURSE, name)
    assert isinstance(found, Lesson) and found.id == "patroni-config"


def test_step_id_selects_its_lesson():
    assert find_lesson_or_step(COURSE, "patroni-empty") is COURSE.step("patroni-empty")
    assert find_lesson(COURSE, "patroni-empty").number == 9
    assert [lesson.number for lesson in create_playlist(COURSE, ["patroni-empty", "08"]).lessons] == [8, 9]


@pytest.mark.parametrize(
    ("name", "near"), [("patroni-confg", "9 patroni-config"), ("hba", "12 pg-hba"), ("99", "1 welcome"), ("", "1 welc")]
)
def test_unknown_name_is_answered_with_those_near_it(name, near):
    with pytest.raises(LabError, match=f"no lesson and no step `{name}`") as error:
        find_lesson(COURSE, name)
    assert near in error.value.fix


@pytest.mark.parametrize(
    "line", [["goto"], ["reset"], ["reset", "--lesson"], ["demo"], ["rehearse"], ["run", "--lesson"]], ids=" ".join
)
def test_every_command_suggests_names(line, capsys):
    assert cli.main([*line, "hba"]) == 1
    assert "Similar names: 12 pg-hba" in capsys.readouterr().err
