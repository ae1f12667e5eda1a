"""Nights: their files, their course of events, and the debrief."""

import re
from dataclasses import replace

import pytest

from pghalab import cli
from pghalab.course.events import CheckResult
from pghalab.course.nights import night as nights
from pghalab.course.nights import proof
from pghalab.course.nights.night import NightResult, draw_night, format_timeline, list_nights, play
from pghalab.course.nights.results import save_results
from pghalab.course.reading.lint import lint
from pghalab.course.reading.loader import load_course
from pghalab.course.reading.selection import NIGHTS_FOLDER
from pghalab.course.run import Run
from pghalab.course.running.reporting import StepReport
from pghalab.lab.types import LabError
from tests.substitution import substitute

COURSE = load_course(NIGHTS_FOLDER)
GITLAB, GOCARDLESS, *SHORT = list_nights(COURSE)


def test_shipped_nights_are_valid():
    assert lint(COURSE) == []
    for night in (GITLAB, GOCARDLESS):
        assert "runbook" in night.begin.prose and "https://" in night.debrief.prose, night.lesson.id
        assert not any(word in night.begin.prose for word in ("reinit", "nofailover")), "tells the solution"
    assert all(step.notes for night in list_nights(COURSE) for step in night.lesson.steps[1:]), "what happens next"


@pytest.fixture
def outcomes(monkeypatch):
    """Let each step end as planned, by its id, and list the steps that ran."""
    failing, ran = set(), []

    async def run(runner, step):
        ran.append(step.id.partition("-")[2])
        result = Run(step.id)
        result.outcome = "failed" if ran[-1] in failing else "done"
        result.status = 127 if "command" in failing else 0
        result.results = (CheckResult("no order is lost", result.outcome == "done", "", ""),)
        result.output = f"{len(failing)} orders lost\nmore\n"
        return StepReport(step, result)

    monkeypatch.setattr(nights, "run_night_step", run)
    return failing, ran


async def act(result):
    result.commands.append(Run(at=result.began + 1, node="pgha4", command="again" if result.rang_again else "first"))


async def test_phone_rings_again_if_no_server_takes_over(outcomes):
    failing, ran = outcomes
    result = await play(None, GITLAB, act)
    assert result.safe and not result.rang_again and result.summary == "0 orders lost"
    assert ran == ["begin", "proof", "debrief"] and [run.command for run in result.commands] == ["first"]
    failing |= {"proof", "debrief"}
    result = await play(None, GITLAB, act)
    assert not result.safe and [run.command for run in result.commands] == ["first", "again"]


async def test_night_that_cannot_begin_is_an_error(outcomes):
    outcomes[0].add("begin")
    with pytest.raises(LabError, match="The night cannot begin"):
        await play(None, GITLAB, act)


@pytest.mark.parametrize(
    ("failing", "faults"),
    [
        ({"debrief"}, [(), ("the solution wins, but the night was lost",)]),
        (set(), [("doing nothing loses, but the night was won",), ()]),
        ({"debrief", "command"}, 2 * [("the debrief did not run: it ended with status 127",)]),
    ],
)
async def test_proof_needs_a_debrief_that_ran(outcomes, monkeypatch, failing, faults):
    async def return_to_evening():
        outcomes[1].append("evening")

    monkeypatch.setattr(proof, "run_night_step", nights.run_night_step)
    outcomes[0].update(failing)
    assert [result.faults async for result in proof.prove_night(None, GITLAB, return_to_evening)] == faults
    assert " ".join(outcomes[1]) == "evening begin proof debrief evening begin solution proof debrief"


def test_random_night_is_short_or_one_of_the_shortest():
    assert draw_night([GITLAB, *SHORT]) in SHORT
    assert draw_night([replace(GITLAB, lesson=replace(GITLAB.lesson, minutes=60)), GITLAB]) is GITLAB


def test_timeline_names_each_moment_once():
    commands = [
        "patronictl -c x list",
        "ssh shop2 date",
        "patronictl -c x list",
        "ssh shop1 'rm -rf /pgdata/17/data/*'",
    ]
    result = NightResult(1000.0)
    result.commands = [Run(at=1000.0 + 61 * at, node="shop4", command=text) for at, text in enumerate(commands)]
    lines = format_timeline(GITLAB, result, lambda text: text.replace("pgha", "shop"))
    assert lines[:3] == [
        "   0:00  shop4$ patronictl -c x list",
        "         ^ Here you could see which server leads.",
        "   1:01  shop4$ ssh shop2 date",
    ]
    assert lines[3].startswith("   2:02") and len(lines) == 6
    assert lines[-1].endswith("The mistake: shop1 leads. This was the last moment to stop.")


def test_nights_are_listed_with_the_best_result(capsys, monkeypatch, tmp_path):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    save_results({"gitlab": "0 orders lost"})
    assert cli.main(["night"]) == 0
    assert re.search(
        r"^gitlab +No replica has the latest orders +0 orders lost$", capsys.readouterr().out, re.MULTILINE
    )
    assert len(SHORT) > 1 and all(night.lesson.minutes <= nights.SHORT for night in SHORT)
    assert cli.main(["night", "nothing"]) == 1
    assert "There is no night `nothing`" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        (
            ": A copy first. It takes a second, and saves almost every order.\n",
            ": 5\n",
            "`moments` must have lines `pattern: what the debrief says`",
        ),
        ("'patronictl.* list'", "'(unclosed'", "`moments`: "),
        ("## One way to save the orders", "## Another\n\n## One way to save the orders", "a night has five steps"),
    ],
)
def test_mistake_in_a_night_is_named(tmp_path, old, new, words):
    text = (NIGHTS_FOLDER / "01-gitlab.md").read_text(encoding="utf-8")
    (tmp_path / "01-gitlab.md").write_text(substitute(text, {old: new}))
    (tmp_path / "course.yaml").write_text((NIGHTS_FOLDER / "course.yaml").read_text())
    (problem,) = load_course(tmp_path).problems
    assert words in problem.message
