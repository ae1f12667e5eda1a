"""The lessons of a talk: how they are named, their pages, and whether they fit its time."""

import re
from dataclasses import replace

import pytest

from pghalab.course.asides import split_text
from pghalab.course.definition import Route
from pghalab.lab.types import LabError
from pghalab.presenter.pages import has_map
from pghalab.presenter.playlist import create_playlist
from pghalab.presenter.time_slot import suggest_omissions
from tests.support.course.shipped import shipped_course

COURSE = shipped_course()


def list_numbers(playlist):
    return [lesson.number for lesson in playlist.lessons]


@pytest.mark.parametrize(
    ("names", "numbers"),
    [
        (["7-10"], [7, 8, 9, 10]),
        (["15", "07-08", "8-8"], [7, 8, 15]),
        (["09-patroni-config"], [9]),
        (["inherit"], [30, 14, 22, 31, 35, 33, 34, 23]),
        (["i teach on monday", "15", "3"], [1, 2, 14, 15, 18, 19, 23, 3]),
    ],
)
def test_ranges_and_routes_name_lessons(names, numbers):
    assert list_numbers(create_playlist(COURSE, names)) == numbers


@pytest.mark.parametrize(
    ("name", "words"), [("15-7", "7-15"), ("7-999", "`999`"), ("7-", "`7-`"), ("teachh", "Routes: build")]
)
def test_wrong_name_is_explained(name, words):
    with pytest.raises(LabError, match=words):
        create_playlist(COURSE, [name])


def test_lessons_and_steps_win_over_routes_and_ranges():
    routes = {name: Route("Other", ("welcome",)) for name in ("failover", "two-kill")}
    lessons = (*COURSE.lessons[:-1], replace(COURSE.lessons[-1], id="3-4"))
    course = replace(COURSE, lessons=lessons, definition=replace(COURSE.definition, routes=routes))
    assert list_numbers(create_playlist(course, ["failover", "two-kill", "3-4"])) == [15, 19, COURSE.lessons[-1].number]


def test_route_keeps_its_order_with_another_lesson():
    playlist = create_playlist(COURSE, ["evening"]).including(COURSE.lessons[15].steps[0])
    assert list_numbers(playlist) == [0, 14, 15, 16, 18, 19, 23, 24]


def test_optional_steps_are_left_out_with_their_time():
    playlist = create_playlist(COURSE, ["7-15"], has_optional=False)
    assert not any(step.optional for step in playlist.steps)
    assert playlist.planned_seconds_from(0) < create_playlist(COURSE, ["7-15"]).planned_seconds_from(0)
    assert all(map(playlist.is_consecutive, range(1, len(playlist.steps)))), "a gap needs no preparation"
    assert playlist.steps[playlist.locate(COURSE.step("etcd-conf-plain"))].id == "etcd-yaml-pgha1"


@pytest.mark.parametrize(
    ("step", "minutes", "numbers"),
    [
        ("etcd-question-format", 0, []),
        ("etcd-question-format", 2, [13]),
        ("etcd-question-format", 18, [9, 11]),
        ("replication-look", 8, [15]),
        ("replication-look", 60, [14, 15]),
        ("failover-kill", 5, []),
    ],
)
def test_only_later_lessons_are_suggested_for_leaving_out(step, minutes, numbers):
    playlist = create_playlist(COURSE, ["7-15"])
    omissions = suggest_omissions(playlist, playlist.locate(COURSE.step(step)), 60 * minutes)
    assert [omission.number for omission in omissions] == numbers


def test_projected_text_names_only_views_that_its_page_has():
    for step in COURSE.steps:
        split = split_text(step)
        text = " ".join(f"{split.prose} {split.after}".split())
        assert not re.search(r"\bpanes?\b", text), f"{step.id}: a small projector has no room for panes"
        assert has_map(step) or not re.search(r"\b[Tt]he map\b", text), step.id
