"""Steps of kind `lab` on the lesson screen, and an exercise that names what is still wrong."""

import asyncio

import pytest

from tests.fake_lab.staged_lesson import LESSON, play_on
from tests.ui.console import Console, at_step, notified, shown, until


@pytest.fixture
def console(folder, tmp_path):
    (tmp_path / "lessons").mkdir()
    (tmp_path / "lessons/01-staged.md").write_text(LESSON)
    made = Console(folder, lessons=tmp_path / "lessons")
    made.end_etcd(*made.lab.nodes)
    play_on(made.lab)
    return made


async def test_stage_work_runs_on_enter_but_not_while_browsing(console):
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "staged-begin")
        state = console.app.session.state
        await pilot.press("n")
        await until(pilot, lambda: state.shown == "choose")
        assert "pghalab does this for you." in shown(console) and "choose a victim" not in shown(console)
        assert not console.app.session.task_runner.runs
        assert "Checks" not in shown(console)
        await pilot.press("n")
        await until(pilot, lambda: "the step “Choose a victim” provides it" in shown(console))

        screen.go_to("staged-begin")
        await until(pilot, lambda: state.shown == "staged-begin")
        await pilot.press("enter")
        await until(pilot, lambda: state.is_done("choose") and not console.app.session.task_runner.busy)
        await pilot.press("enter")
        await until(pilot, lambda: "postgres@pgha2 $ start etcd on pgha2" in shown(console))
        await pilot.press("enter")
        await until(pilot, lambda: state.is_done("start") and not console.app.session.task_runner.busy)

        screen.go_to("solve")
        await until(pilot, lambda: "The proxy is missing." in shown(console))
        assert "start haproxy" not in shown(console)
        console.lab.nodes["pgha1"].processes["haproxy"] = "postgres"
        await until(pilot, lambda: state.is_done("solve"))
        await pilot.press("enter")
        # It has neither a text nor a result.
        await until(pilot, lambda: state.shown == "staged-the-end")
        assert state.is_done("clean")


async def test_stage_work_waits_for_the_preparation(console):
    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_step(console, pilot, "staged-begin")
        session, prepared = console.app.session, asyncio.Event()
        assert session.task_runner.run_lab_command("Prepare lesson 1", lambda backend, report: prepared.wait())
        await pilot.press("enter")
        await until(pilot, lambda: "as soon as “Prepare lesson 1” is done" in notified(console))
        assert "choose" not in session.task_runner.runs
        prepared.set()
        await until(pilot, lambda: session.state.is_done("choose"))
