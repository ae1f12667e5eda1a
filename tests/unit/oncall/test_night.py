"""The shipped nights, and their list."""

import re
from dataclasses import replace

from pghalab import cli
from pghalab.course.parsing.discovery import NIGHTS_FOLDER
from pghalab.course.parsing.lint import lint
from pghalab.course.parsing.loader import load_course
from pghalab.oncall.night import list_nights, pick_random_night
from pghalab.oncall.results import NightResult, save_results

COURSE = load_course(NIGHTS_FOLDER)
GITLAB, GOCARDLESS, *SHORT = list_nights(COURSE)


def test_shipped_nights_are_valid():
    assert lint(COURSE) == []
    for night in (GITLAB, GOCARDLESS):
        assert "runbook" in night.begin.prose and "https://" in night.debrief.prose, night.lesson.id
        assert not any(word in night.begin.prose for word in ("reinit", "nofailover")), "tells the solution"
    assert all(step.notes for night in list_nights(COURSE) for step in night.lesson.steps[1:]), "what happens next"
    assert all(len(night.solution.hints) == 3 for night in list_nights(COURSE))


def test_alert_asks_for_the_clean_win_and_comes_at_night():
    for night in list_nights(load_course(NIGHTS_FOLDER)):
        assert "For a clean win" in " ".join(night.begin.prose.split()), night.name
        hour = int(night.begin.title[:2])
        assert hour >= 22 or hour < 6, night.name


def test_random_night_is_short_or_one_of_the_shortest():
    assert all(pick_random_night([GITLAB, GOCARDLESS, night]) is night for night in SHORT)
    assert len({night.lesson.minutes for night in SHORT}) == 1, "each of them can be drawn"
    assert pick_random_night([replace(GITLAB, lesson=replace(GITLAB.lesson, minutes=60)), GITLAB]) is GITLAB


def test_nights_are_listed_with_the_best_result(capsys, monkeypatch, tmp_path):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    save_results({"gitlab": NightResult("0 orders lost")})
    assert cli.main(["night"]) == 0
    assert re.search(
        r"^gitlab +No replica has the latest orders +0 orders lost$", capsys.readouterr().out, re.MULTILINE
    )
    assert cli.main(["night", "nothing"]) == 1
    assert "There is no night `nothing`" in capsys.readouterr().err
