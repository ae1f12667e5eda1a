"""The course of a night on a lab in memory, its debrief and its proof."""

import asyncio
import json
from dataclasses import replace

import pytest

from pghalab.cluster.models import Reading, WriterStatus
from pghalab.codec import to_json
from pghalab.course.figures import READ, Figures, ShopOutage
from pghalab.course.run import Run
from pghalab.course.running import evaluator
from pghalab.lab.types import CommandOutput, LabError
from pghalab.oncall import observation, proof
from pghalab.oncall.attempt import Mark, NightAttempt
from pghalab.oncall.debrief import build_timeline, describe_result, format_report
from pghalab.oncall.observation import NightObserver
from pghalab.oncall.results import save_if_best
from tests.support.fake_lab.night import NIGHT, Game, load
from tests.support.substitution import substitute
from tests.support.waiting import until


@pytest.fixture
def game(tmp_path, own_state, monkeypatch):
    return Game(tmp_path, monkeypatch)


def texts(attempt):
    return [entry.text for entry in build_timeline(attempt, str)]


async def test_night_is_won(game):
    async def repair(attempt):
        assert attempt.phase == "awake" and attempt.deadline == pytest.approx(attempt.began + 300, abs=60)
        game.node.answers["is-safe"] = "yes"

    attempt = await game.play(repair)
    assert attempt.is_clean and attempt.phase == "over" and game.ran == ["begin", "ending", "count"]
    assert attempt.ending == "sells\n" and format_report(attempt) == ["0 orders lost"]
    assert texts(attempt) == ["pgha2 has every order.", "You go to bed.", "The ending."]


async def test_phone_rings_again_if_the_shop_stays_closed(game):
    game.prints |= {"ending": "closed", "count": "7 orders lost"}
    attempt = await game.play()
    assert attempt.rang_again and not attempt.safe and not attempt.error
    assert texts(attempt) == ["You go to bed.", "The ending.", "The phone rings again.", "You go to bed."]


async def test_orders_that_return_are_seen_before_the_count(game, monkeypatch):
    closed = WriterStatus("shop", True, 0.0, 20, silent=30.0, per_second=(0,))
    selling = replace(closed, server="pgha2", silent=0.0, per_second=(0, 20))

    async def follow(watch):
        watch._publish(Reading((closed,), None, 0.0))
        await until(lambda: game.runner.progress.record(game.night.ending.id).done and not game.runner.running)
        watch._publish(Reading((selling,), None, 0.0))

    monkeypatch.setattr(observation.WriterWatch, "run", follow)
    monkeypatch.setattr(observation, "STATUS_TIMEOUT_SECONDS", 60.0)
    attempt = await game.play()
    assert attempt.shop is selling and texts(attempt)[-1] == "The shop is taking orders on pgha2."


async def test_deadline_ends_the_players_time(game):
    game.night = replace(game.night, lesson=replace(game.night.lesson, minutes=0))
    attempt = await game.play(lambda attempt: asyncio.Event().wait())
    assert attempt.time_ran_out and texts(attempt)[0] == "Your time is over." and game.ran.count("ending") == 1


async def test_timeout_of_the_player_is_no_deadline(game):
    async def fail(attempt):
        raise TimeoutError

    with pytest.raises(TimeoutError):
        await game.play(fail)


async def test_night_that_cannot_begin_is_an_error(game):
    game.prints["begin"] = "no"
    with pytest.raises(LabError, match="The night cannot begin"):
        await game.play()


async def test_night_that_cannot_be_counted_is_not_won(game):
    game.prints["count"] = "shop: no record"
    game.statuses["count"] = 1
    attempt = await game.play()
    assert not attempt.safe and not save_if_best(attempt)
    assert format_report(attempt) == [
        "The night cannot be counted, so it is not won.",
        "shop: no record",
    ]


async def test_night_whose_ending_did_not_run_is_not_won(game):
    game.prints["ending"] = "power-off: command not found"
    game.statuses["ending"] = 127
    attempt = await game.play()
    assert not attempt.safe and "count" not in game.ran
    assert format_report(attempt)[1].startswith("Reason: its ending did not run: ")


@pytest.mark.parametrize(
    ("answer", "lines"),
    [
        ("no", []),
        ("yes", ["", "Still broken:", "  The backup is empty."]),
        (CommandOutput(255, "no route", "", 0.0), ["", "Could not be checked:", "  the backup: pgha4: no route"]),
    ],
)
async def test_fault_is_listed_only_if_it_was_seen(game, monkeypatch, answer, lines):
    monkeypatch.setattr(evaluator, "CONNECT_TIMEOUT_SECONDS", 0.0)
    game.node.answers["is-empty"] = answer
    assert format_report(await game.play())[1:] == lines


async def test_mark_that_does_not_last_says_so(game):
    async def repair_and_undo(attempt):
        game.node.answers["is-safe"] = "yes"
        await until(lambda: attempt.marks)
        game.node.answers["is-safe"] = "no"

    attempt = await game.play(repair_and_undo)
    assert texts(attempt)[0] == "pgha2 has every order. That was no longer true when you went to bed."


def test_shop_marks_its_changes(game):
    attempt = NightAttempt(game.night)
    observer = NightObserver(game.runner, attempt)
    of_player = WriterStatus("mine", True, started=2.0, rate=20, server="pgha3")
    for server, silent in (("pgha1", 0), ("pgha1", 1), ("pgha1", 3), ("pgha1", 9), ("pgha2", 0), ("pgha2", 0)):
        shop = WriterStatus("writer", True, started=1.0, rate=20, server=server, silent=silent)
        observer.note_writers(Reading((of_player, shop), None, 0.0))
    assert attempt.shop is shop and texts(attempt) == ["The orders stop.", "The shop is taking orders on pgha2."]
    observer.note_writers(Reading((shop,), "no connection to pgha4", 0.0))
    assert attempt.shop is None


async def test_timeline_has_the_outages_of_the_count(game, monkeypatch):
    async def follow(watch):
        for server, silent in (("pgha1", 0), ("pgha1", 3), ("pgha2", 0)):
            watch._publish(Reading((WriterStatus("shop", True, 1.0, 20, server=server, silent=silent),), None, 0.0))

    monkeypatch.setattr(observation.WriterWatch, "run", follow)
    outages = [
        ShopOutage(-30.0, -20.0, 0, "pgha3"),
        ShopOutage(-9.0, 7.6, 8, "pgha1"),
        ShopOutage(69.9, 103.3, 33, "pgha2"),
        ShopOutage(110.2, 110.5, 0, "pgha3"),
        ShopOutage(120.5, 130.0, 10, ""),
    ]
    game.node.answers[READ] = json.dumps({"0 orders lost": to_json(Figures(8, 0, tuple(outages)))})
    attempt = await game.play()
    assert (attempt.figures.outage, attempt.figures.lost) == (8, 0)
    timeline = build_timeline(attempt, str)
    assert [
        f"{entry.clock} {entry.text}" for entry in timeline if entry.text.startswith(("The orders", "The shop"))
    ] == [
        "0:08 The shop is taking orders on pgha1.",
        "1:09 The orders stop.",
        "1:42 The shop is taking orders on pgha2.",
        "1:50 The shop is taking orders on pgha3.",
        "2:00 The orders stop.",
    ]


def test_comment_follows_the_first_command_that_succeeded(game):
    attempt = NightAttempt(game.night, began=1000.0, marks=[Mark(1070.0, "It is safe.")])
    attempt.commands = [
        Run(at=1000.0 + 61 * number, node="shop4", command="patronictl list", status=status)
        for number, status in enumerate((1, None, 0, 0))
    ]
    entries = build_timeline(attempt, lambda text: text.replace("pgha", "shop"))
    assert [(entry.clock, entry.node, entry.problem, entry.comment) for entry in entries] == [
        ("0:00", "shop4", "error (status 1)", ""),
        ("1:01", "shop4", "", ""),
        ("1:10", "", "", ""),
        ("2:02", "shop4", "", "Here you could see that shop1 leads."),
        ("3:03", "shop4", "", ""),
    ]


def test_hints_are_counted_in_the_result(game):
    attempt = NightAttempt(game.night, after_solution=True, report="0 orders lost\nmore")
    assert [attempt.take_hint() for _ in range(4)] == [True, True, True, False]
    assert describe_result(attempt) == "0 orders lost, 3 hints, after the solution"


@pytest.mark.parametrize(
    ("count", "status", "faults"),
    [
        ("7 orders lost", 0, [(), ("the solution wins, but the night was lost",)]),
        ("0 orders lost", 0, [("doing nothing loses, but the night was won",), ()]),
        ("not found", 127, 2 * [("the debrief did not run: it ended with status 127",)]),
    ],
)
async def test_proof_needs_a_debrief_that_ran(game, count, status, faults):
    async def restore_initial_state():
        game.ran.append("initial-state")

    game.prints["count"] = count
    game.statuses["count"] = status
    assert [
        result.faults async for result in proof.prove_night(game.runner, game.night, restore_initial_state)
    ] == faults
    assert " ".join(game.ran) == "initial-state begin ending count initial-state begin solution ending count"


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        ("Here you could see that pgha1 leads.", "5", "`moments` must have lines `pattern: what the debrief says`"),
        ("'patronictl.* list'", "'(unclosed'", "`moments`: "),
        ("## The solution", "## Another\n\n## The solution", "a night has five steps"),
        ("    text: The backup is empty.\n", "", "a check in `still_broken` needs `text`"),
        ("command: {on: pgha4, command: is-safe", "comand: {on: pgha4, command: is-safe", "unknown check `comand`"),
        ("moments:\n  'patronictl.* list': Here you could see that pgha1 leads.\n", "", "only a night has `marks`"),
    ],
)
def test_mistake_in_a_night_is_named(tmp_path, old, new, words):
    (problem,) = load(tmp_path, substitute(NIGHT, {old: new})).problems
    assert words in problem.message
