"""The home screen offers an exercise that needed its solution on an earlier day."""

from __future__ import annotations

import json
import time

import pytest

from pghalab.app import PghalabApp
from pghalab.classroom.screens.participant import ParticipantApp
from pghalab.screens.dialogs import Confirm
from pghalab.screens.home import HomeScreen
from tests.support.fake_lab.retake_lesson import obey, write_lesson
from tests.support.ui.console import Console, opened, shown, until
from tests.support.ui.home import list_lines, select

OFFER = "Try it alone › 1 exercise needed the solution"


@pytest.fixture
def open_console(folder, tmp_path):
    done = {"done": True, "at": time.time() - 3 * 86400}
    steps = dict.fromkeys(("first-break", "first-repair", "break", "end"), done)
    steps["repair"] = done | {"solved": "solution"}
    folder.mkdir(exist_ok=True)
    (folder / "progress.json").write_text(json.dumps({"version": 1, "steps": steps}))

    def open_console(kind):
        console = Console(folder, lessons=write_lesson(tmp_path / "lessons"), kind=kind)
        console.lab.nodes["pgha1"].script = obey
        console.start_etcd("pgha1")
        return console

    return open_console


async def test_exercise_is_taken_again_after_a_question(open_console):
    console = open_console(PghalabApp)
    async with console.app.run_test(size=(80, 24)) as pilot:
        await opened(console, pilot)
        await select(console, pilot, OFFER)
        await pilot.press("enter", "j", "enter")
        await until(pilot, lambda: isinstance(console.app.screen, Confirm))
        assert "Take “Step 4” again?" in shown(console) and console.runner.ran == []
        await pilot.press("y")
        await until(pilot, lambda: console.app.session.task_runner.lab_result and "Step 4" in shown(console))
        assert "Solve this yourself." in shown(console) and "$ start etcd" not in shown(console)
        assert "etcd" not in console.lab.nodes["pgha1"].processes
        await pilot.press("escape")
        await until(pilot, lambda: isinstance(console.app.screen, HomeScreen))
        assert OFFER not in list_lines(console) and list_lines(console)[0].endswith("Step 4")


async def test_class_has_no_offer(open_console):
    console = open_console(ParticipantApp)
    async with console.app.run_test(size=(80, 24)) as pilot:
        await opened(console, pilot)
        await pilot.press("escape")
        await until(pilot, lambda: isinstance(console.app.screen, HomeScreen))
        assert OFFER not in list_lines(console) and not console.runner.progress.record("repair").offered_on
