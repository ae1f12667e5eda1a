"""The presenter's notes: their text, their keys, and the connection to the console."""

from __future__ import annotations

from contextlib import asynccontextmanager
from dataclasses import replace

import pytest
from textual.widgets import Static

from pghalab.course.events import CheckResult
from pghalab.lab.host import json_lines
from pghalab.lab.host.paths import user_settings_file
from pghalab.presenter.confirmation import Confirmation
from pghalab.presenter.findings import FindingStatus
from pghalab.presenter.notes import QuestionStatus, SlotStatus
from pghalab.presenter.notes_server import NotesUpdate
from pghalab.presenter.screens import notes
from pghalab.presenter.screens.notes import NO_PRESENTATION, NotesApp
from pghalab.presenter.status import CommandStatus
from pghalab.presenter.switches import KEYS, Switches
from pghalab.presenter.time_slot import Omission
from pghalab.presenter.typing_simulator import TypingSpeed
from pghalab.presenter.waits import WaitStatus
from tests.support.session.notes_host import notes_host
from tests.support.ui.console import painted, until
from tests.support.ui.presenter_notes import STATUS, shown


@asynccontextmanager
async def reading(folder, size=(80, 24)):
    app = NotesApp("pgha", folder)
    async with app.run_test(size=size) as pilot:
        yield app, pilot


@pytest.fixture(autouse=True)
def quick_reconnection(monkeypatch):
    monkeypatch.setattr(json_lines, "RECONNECT_SECONDS", 0.02)


async def test_notes_show_the_step_and_control_the_presentation(folder):
    user_settings_file().parent.mkdir(parents=True, exist_ok=True)
    user_settings_file().write_text('[keymap]\nnotes.again = "x"\n')
    async with notes_host(folder) as host, reading(folder) as (app, pilot):
        host.shows(STATUS)
        await until(pilot, lambda: "Say: one Patroni" in shown(app))
        for words in (
            "The first leader · step 2 of 9 · Start Patroni on pgha1",
            "the command has not run yet",
            "1:02:05",
            "1:00:00 of 2:00:00 left in the plan",
            "1:05 behind the plan",
            "★ pgha1 leads",
            "! The leader is pgha3",
            "Asked: Why two log files?",
            "Patroni writes patroni.log itself",
            "Point at: the",
            "✗ Patroni runs as postgres: it does not run (pgha1)",
            "✓ 1 of 3 checks pass",
            "→ Enter",
            "postgres@pgha1$ nohup patroni",
            "Then: The data directory is made",
        ):
            assert words in shown(app), words
        for part in app.screen.query(Static):
            assert not part.display or part.region.height > 0, f"{part.id} is not visible"
        keys = {
            "next": ("right", "space", "pagedown", "enter"),
            "back": ("left", "pageup"),
            "pause": ("p",),
            "again": ("x",),
            "repair": ("m",),
            "undo": ("u",),
            "skip": ("S",),
            "black": ("b", "full_stop"),
            "cluster": ("c",),
            "faster": ("plus",),
            "slower": ("minus",),
            "recorded": ("r",),
            "restart": ("R",),
        }
        assert set(keys) == set(KEYS)
        for pressed in keys.values():
            await pilot.press(*pressed)
        orders = [order for order, pressed in keys.items() for _ in pressed]
        await until(pilot, lambda: len(host.presentation.done) == len(orders))
        assert host.presentation.done == orders
        long = replace(STATUS, notes="\n\n".join(f"Say: {number}" for number in range(40)))
        host.shows(long)
        await until(pilot, lambda: "Say: 39" in shown(app))
        await pilot.press("down", "j")
        notes = app.screen.query_one("#notes")
        await until(pilot, lambda: notes.scroll_offset.y == 2)
        host.shows(replace(long, elapsed=long.elapsed + 1))
        await until(pilot, lambda: "1:02:06" in shown(app))
        assert notes.scroll_offset.y == 2
        host.shows(replace(long, step="leader-data"))
        await until(pilot, lambda: notes.scroll_offset.y == 0)


async def test_notes_wait_for_a_console_that_was_closed(folder, monkeypatch):
    async with reading(folder) as (app, pilot):
        await until(pilot, lambda: "Console closed" in shown(app))
        async with notes_host(folder) as host:
            await until(pilot, lambda: NO_PRESENTATION in shown(app))
            host.shows(STATUS)
            await until(pilot, lambda: "Say: one" in shown(app))
            with monkeypatch.context() as patch:
                patch.setattr(notes, "MAX_SILENCE_SECONDS", 0.0)
                await until(pilot, lambda: "No response from the console" in shown(app))
        await until(pilot, lambda: "Console closed" in shown(app))
        assert "Say: one" in shown(app), "the last notes can still be read"
        await pilot.press("space")
        await until(pilot, lambda: any("had no effect" in str(one.message) for one in app._notifications))
        async with notes_host(folder) as host:
            host.shows(replace(STATUS, title="Another step", step="leader-data"))
            await until(pilot, lambda: "Another step" in shown(app) and "Console closed" not in shown(app))
            host.notes_server.set_presentation(None)
            await until(pilot, lambda: NO_PRESENTATION in shown(app))
            assert "Another step" not in shown(app) and host.presentation.done == []


HOSTILE = "\x1b]0;title\x07\x1b[2J[red]not markup[/red] \u202ewards\x9b31m"


async def test_control_characters_and_markup_are_shown_as_text(folder):
    said = CommandStatus("s", HOSTILE, HOSTILE)
    hostile = replace(
        STATUS,
        lesson_title=HOSTILE,
        title=HOSTILE,
        does=HOSTILE,
        command=said,
        next_title=HOSTILE,
        next_command=said,
        headline=HOSTILE,
        checks=(CheckResult(HOSTILE, False, HOSTILE, "", HOSTILE),),
        warnings=(HOSTILE, "two\nlines"),
        notes=f"Say: {HOSTILE}\n\nAsked: {HOSTILE}? {HOSTILE}\n\n{HOSTILE}",
        question=QuestionStatus((HOSTILE, HOSTILE), 1, False, (1, 2)),
        looking=HOSTILE,
    )
    async with notes_host(folder) as host, reading(folder, (120, 40)) as (app, pilot):
        host.shows(hostile)
        await until(pilot, lambda: "[red]not markup[/red]" in shown(app))
        assert not [char for char in shown(app) if char != "\n" and not char.isprintable()]
        assert "two lines" in shown(app)


def content(status):
    return notes.render_notes(status).plain


def test_question_has_its_answer_and_votes():
    asked = QuestionStatus(("one", "two", "three"), 1, False)
    first = content(replace(STATUS, question=asked)).splitlines()[0]
    assert first == "Question for the audience: b is right: two"
    known = replace(STATUS, question=replace(asked, revealed=True, votes=(1, 12, 0)))
    assert content(known).splitlines()[0] == "The audience knows: b is right: two Votes: a 1, b 12, c 0."
    assert "is right" not in content(replace(STATUS, question=replace(asked, right=7)))


def test_number_of_estimates_is_shown():
    assert content(replace(STATUS, estimates=12)).splitlines()[0] == "Estimates from the audience: 12"


def test_step_without_notes():
    assert content(replace(STATUS, notes="  ")) == "No notes for this step."


@pytest.mark.parametrize(
    ("elapsed", "words"),
    [(0, "59:00 ahead of the plan"), (3540, "as planned"), (3660, "as planned"), (3661, "0:01 behind the plan")],
)
def test_time_is_compared_with_the_plan(elapsed, words):
    status = replace(STATUS, planned=7140.0, remaining=3600.0, for_step=120.0, elapsed=elapsed)
    assert notes.render_times(status)[1].plain == words


@pytest.mark.parametrize(
    ("seconds", "lines"),
    [
        (7500, ["1:02:55 of your 2:05:00 left", "The rest is planned for 1:00:00, and fits"]),
        (7200, ["57:55 of your 2:00:00 left", "The rest is planned for 1:00:00: 2:05 too long"]),
        (3600, ["2:05 over your 1:00:00", "The rest is planned for 1:00:00: 1:02:05 too long"]),
    ],
)
def test_time_is_compared_with_the_slot(seconds, lines):
    status = replace(STATUS, slot=SlotStatus(seconds, seconds - 3725 - 3600, ()))
    assert [line.plain for line in notes.render_times(status)[:2]] == lines


async def test_small_terminal_shows_the_wait_its_key_and_the_lesson_to_leave_out(folder):
    wait = WaitStatus("◐ Prepare the lab · 41 s · 3 of 9: Start Patroni", "stops it")
    slot = SlotStatus(7200, -125, (Omission(12, "Logins", 540),))
    async with notes_host(folder) as host, reading(folder) as (_, pilot):
        host.shows(replace(STATUS, wait=wait, slot=slot, page_address="http://127.0.0.1:8400/abcdefgh"))
        texts = (wait.text, "S stops it", "To save 9:00, you could leave out 12 “Logins”.", "Say: one")
        await until(pilot, lambda: all(text in painted(pilot) for text in texts))
        host.shows(replace(STATUS, switches=Switches(own_shell=True), slot=replace(slot, spare_seconds=-600)))
        await until(pilot, lambda: "there leaves it" in painted(pilot) and "which is not enough" in painted(pilot))


def test_unusual_states_are_beside_the_clock():
    switches = Switches(TypingSpeed(1.25), paused=True, black=True, own_shell=True, auto=True)
    odd = replace(STATUS, phase="failed", looking="x", switches=switches)
    said = "  ".join(one.plain for one in notes.render_indicators(odd))
    assert said == ("STOPPED  ◂ showing an earlier step  ‖ paused  ■ black screen  your own shell  ▸ automatic  1.2×")
    assert [one.plain for one in notes.render_indicators(STATUS)] == ["the command has not run yet"]


def test_failed_checks_come_first():
    bad = tuple(CheckResult(f"check {number}", False, "no", "") for number in range(6))
    lines = notes.render_checks((CheckResult("it holds", True, "yes", ""), *bad)).plain.splitlines()
    assert lines[0] == "✗ check 0: no" and lines[-2:] == ["and 2 more failed", "✓ 1 of 7 checks pass"]
    assert notes.render_checks((CheckResult("it holds", True, "yes", ""),)).plain == "✓ it holds"
    assert notes.render_checks(()).plain == ""


def test_last_step_has_no_next_one():
    last = replace(STATUS, next_step="", next_title="", next_command=None, command=None)
    assert notes.render_next_step(last).plain == "Then: nothing more, this is the last step."
    assert notes.render_next_action(last, "→").plain == "→ Enter"


async def test_notes_that_close_ignore_their_console(folder):
    async with reading(folder) as (app, _):
        screen = app.screen
        await app._shutdown()
        screen._receive(NotesUpdate("offline", STATUS))


async def test_notes_show_the_finding_the_detour_and_the_open_question(folder):
    status = replace(
        STATUS,
        readiness="✓ The lab is ready for lesson 15.",
        detour="lesson 15, step 6",
        findings=(FindingStatus("The cluster is paused.", "Run patronictl resume", is_repairable=True),),
        confirmation=Confirmation("Go back to that start?", "Go back"),
    )
    async with notes_host(folder) as host, reading(folder) as (app, pilot):
        host.shows(status)
        await until(pilot, lambda: "Doctor: The cluster is paused.\n  Run patronictl resume\n  m repairs" in shown(app))
        for words in (status.readiness, "returns to lesson 15, step 6", "Go back to that start?", "twice: Go back"):
            assert words in shown(app)
