"""The best result of each night."""

import json

import pytest

from pghalab.course.figures import Figures
from pghalab.course.parsing.discovery import LESSONS_FOLDER, NIGHTS_FOLDER
from pghalab.course.parsing.loader import load_course
from pghalab.lab.host.paths import lab_folder
from pghalab.oncall.attempt import NightAttempt
from pghalab.oncall.listing import list_playable_nights
from pghalab.oncall.night import list_nights
from pghalab.oncall.results import NightResult, describe_best, read_results, save_if_best, save_results
from pghalab.suggested_commands import NIGHT_LAB
from tests.support.fake_lab.night import NIGHT, load

pytestmark = pytest.mark.usefixtures("own_state")
(PASSWORD,) = (night for night in list_nights(load_course(NIGHTS_FOLDER)) if night.name == "password")
OLD = "0 orders lost, 1 s without the shop"
BROKEN = {"still_broken": ["a"]}
UNCHECKED = {"unchecked": ["a"]}


def win(seconds, night=PASSWORD, **options):
    report = f"0 orders lost, {seconds} s without the shop"
    return NightAttempt(night, **{"safe": True, **options}, report=report, figures=Figures(seconds, 0))


def write_file(entries):
    save_results({})
    (lab_folder(NIGHT_LAB) / "nights.json").write_text(json.dumps(entries))


@pytest.mark.parametrize(
    ("better", "worse"),
    [
        (win(46), win(136)),
        (win(46), win(3, hints=1)),
        (win(46, hints=1), win(3, hints=2)),
        (win(46, hints=3), win(3, after_solution=True)),
        (win(46, after_solution=True), win(3, **BROKEN)),
        (win(46, hints=3), win(3, **UNCHECKED)),
        (win(46, **BROKEN), win(3, **BROKEN, **UNCHECKED)),
    ],
)
def test_best_result_has_the_fewest_faults_then_the_least_help_then_the_shortest_outage(better, worse):
    assert [save_if_best(attempt) for attempt in (worse, better, better, worse)] == [True, True, False, False]
    assert read_results() == {"password": NightResult.of(better)}


def test_lost_night_is_not_saved():
    assert not save_if_best(win(3, safe=False)) and read_results() == {}


def test_result_is_stored_as_numbers():
    save_if_best(win(8, hints=1, **BROKEN))
    assert json.loads((lab_folder(NIGHT_LAB) / "nights.json").read_text())["results"]["password"] == {
        "summary": "0 orders lost, 8 s without the shop",
        "seconds": 8,
        "broken": 1,
        "unchecked": 0,
        "hints": 1,
        "after_solution": False,
        "is_scored": True,
    }
    listed = {night.name: night.best for night in list_playable_nights(load_course(LESSONS_FOLDER))}
    assert listed["password"] == "0 orders lost, 8 s without the shop, 1 still broken, 1 hint"


def test_old_result_stays_until_the_first_clean_win():
    write_file({"password": OLD, "gitlab": OLD})
    assert not save_if_best(win(0, **BROKEN)) and describe_best(read_results(), PASSWORD.lesson) == OLD
    assert save_if_best(win(99, hints=3, after_solution=True)) and str(read_results()["gitlab"]) == OLD


def test_own_night_does_not_share_the_result_of_a_built_in_one(tmp_path):
    course = load(tmp_path, NIGHT.replace("id: dark", "id: password"))
    write_file({"password": OLD})
    assert [night.best for night in list_playable_nights(course)] == [""]
    assert save_if_best(win(9, *list_nights(course))) and str(read_results()["password"]) == OLD
    assert [night.best for night in list_playable_nights(course)] == ["0 orders lost, 9 s without the shop"]


@pytest.mark.parametrize("entry", [None, [], {"seconds": 1}, {"summary": "won", "seconds": "many"}])
def test_damaged_result_is_left_out(entry):
    write_file({"password": entry, "gitlab": OLD})
    assert list(read_results()) == ["gitlab"] and save_if_best(win(3))
