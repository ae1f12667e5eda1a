"""The ways from the console to "What if?", and back."""

import sys
from contextlib import nullcontext
from functools import partial

import pytest

from pghalab.app import PghalabApp
from pghalab.classroom.screens.participant import ParticipantApp
from pghalab.course.parsing.discovery import LESSONS_FOLDER
from pghalab.presenter import play_process
from pghalab.presenter.warnings import AWAY
from pghalab.screens.next_app import OpenPlayground
from pghalab.suggested_commands import NIGHT_LAB
from tests.support.ui.console import Console, opened, until
from tests.support.ui.home import select
from tests.support.ui.night import read_screen, see
from tests.support.ui.presentation import present

WAITS_FOR_THE_END = "os.read(socket, 1)"


@pytest.fixture
def console(folder, monkeypatch):
    made = Console(folder)
    # An app without a terminal cannot be suspended.
    monkeypatch.setattr(made.app, "suspend", nullcontext)
    return made


def replace_child(monkeypatch, code):
    program = f"import os, sys; socket = int(sys.argv[2]); {code}"
    monkeypatch.setattr(play_process, "COMMAND", (sys.executable, "-c", program))


async def test_home_leaves_for_play(folder):
    console = Console(folder, lessons=LESSONS_FOLDER)
    async with console.app.run_test() as pilot:
        await opened(console, pilot)
        await see(console.app, "A night on call")
        await select(console, pilot, "What if?")
        await pilot.press("enter")
        await until(pilot, lambda: console.app.next_app == OpenPlayground())


@pytest.mark.parametrize("kind", [ParticipantApp, partial(PghalabApp, NIGHT_LAB)], ids=["class", "night"])
async def test_play_is_not_offered(folder, kind):
    console = Console(folder, lessons=LESSONS_FOLDER, kind=kind)
    async with console.app.run_test(size=(100, 70)) as pilot:
        await opened(console, pilot)
        await pilot.pause()
        console.app.go_home()
        await see(console.app, "Ask a question")
        assert "What if?" not in read_screen(console.app)
        assert not await console.app.run_action("play")
        assert not await console.app.run_action("present_play")


def test_replay_does_not_offer_play(console):
    assert console.app.offers_play
    console.app.recorded = object()
    assert not console.app.offers_play


async def test_presentation_stays_at_its_page(console, monkeypatch):
    replace_child(monkeypatch, WAITS_FOR_THE_END)
    async with console.app.run_test() as pilot:
        tester = await present(console, pilot)
        await tester.wait_for("text")
        step = tester.presentation.position.step
        await pilot.press("i")
        await tester.until(lambda: AWAY in tester.presentation.notes.warnings)
        assert tester.presentation.switches.stop_time
        console.app.notes_server._press({"do": "skip"})
        await console.app.play_process.stop()
        await tester.until(lambda: not tester.presentation.switches.stop_time)
        assert tester.presentation.position.step is step
        assert not tester.presentation.notices.current


@pytest.mark.parametrize(
    ("code", "message"), [("os.write(socket, b'No room.'); sys.exit(1)", "No room."), ("sys.exit(70)", "status 70")]
)
async def test_error_is_only_in_the_notes(console, monkeypatch, code, message):
    replace_child(monkeypatch, code)
    async with console.app.run_test() as pilot:
        tester = await present(console, pilot)
        await pilot.press("i")
        await tester.until(lambda: message in "".join(tester.presentation.notes.warnings))
        assert message not in tester.text
