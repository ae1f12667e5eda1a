"""The repair key first repairs a step that has stalled. If that fails, it restarts the lesson."""

import asyncio
from unittest.mock import Mock

import pytest

from pghalab.course.run import Run
from pghalab.course.running import preparation, wait_watcher
from pghalab.lab.types import CommandResult, LabError
from pghalab.screens.dialogs import Confirm
from pghalab.session.events import CommandTyped
from pghalab.session.snapshots import DISABLE_VARIABLE
from tests.support.course.lesson_files import write_lesson
from tests.support.course.preparation import starts
from tests.support.fake_lab.course import LESSON
from tests.support.ui.console import Console, alerts, at_step, notified, shown, until

RESTART = "Press B to restart lesson 1."
STALLED = "Press B to repair the lab."


@pytest.fixture
def console(folder, tmp_path, monkeypatch):
    """A lesson of two steps, of which the second one fails. A wait stalls after a moment."""
    monkeypatch.setattr(wait_watcher, "POLL_SECONDS", 0.05)
    monkeypatch.setattr(wait_watcher, "STALL_SECONDS", 0.3)
    lessons = tmp_path / "lessons"
    lessons.mkdir()
    steps = "".join(f"\n## Start etcd on {node}\n\n```yaml step\n{starts(node)}\n```\n" for node in ("pgha1", "pgha2"))
    text = LESSON.format(id="only", steps=steps).replace("credit:", "begins_with: nodes\ncredit:")
    write_lesson(lessons / "01-only.md", text)
    console = Console(folder, lessons=lessons)

    def start(node, command):
        console.start_etcd(node.name)
        return [CommandResult("exited", 0, 0.1)]

    console.lab.nodes["pgha1"].script = start
    console.lab.nodes["pgha2"].script = lambda node, command: [CommandResult("exited", 1, 0.1)]
    return console


async def reach_second_step(console, pilot):
    screen = await at_step(console, pilot, "pgha1")
    await pilot.press("r")
    await until(pilot, lambda: console.app.session.state.is_done("pgha1") and not console.app.session.task_runner.busy)
    await pilot.press("n")
    await until(pilot, lambda: console.app.session.state.shown == "pgha2")
    return screen


async def fail_repair(console, pilot):
    state = console.app.session.state
    for count in (1, 2):
        assert STALLED not in alerts(console), "after one failure, running the step again may be enough"
        await pilot.press("r")
        await until(pilot, lambda count=count: state.failed_runs == count and not console.app.session.task_runner.busy)
    await until(pilot, lambda: "This step has failed again." in alerts(console) and STALLED in alerts(console))
    await pilot.press("B")
    await until(pilot, lambda: RESTART in alerts(console))
    assert "The repair has failed. This step is stuck, and pghalab has found nothing to start." in alerts(console)


async def ask(console, pilot):
    await pilot.press("B")
    await until(pilot, lambda: isinstance(console.app.screen, Confirm))
    return shown(console)


async def test_snapshot_is_restored_only_after_a_yes(console, monkeypatch):
    monkeypatch.delenv(DISABLE_VARIABLE, raising=False)
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await reach_second_step(console, pilot)
        await fail_repair(console, pilot)
        assert "pghalab restores the lab as it was" in await ask(console, pilot)
        await pilot.press("n")
        await until(pilot, lambda: console.app.screen is screen)
        assert console.lab.acted == ["snapshot before only"]
        console.end_etcd()
        await ask(console, pilot)
        await pilot.press("y")
        await until(pilot, lambda: "Restart lesson 1: done" in notified(console))
        assert console.lab.acted == ["snapshot before only", "snapshot for undo", "restore before-only"]
        assert "To undo this, choose “Undo…” in the lab menu." in notified(console)
        assert screen.step.id == "pgha1" and not console.app.session.state.is_done("pgha1")
        assert RESTART not in alerts(console)


@pytest.mark.parametrize("has_snapshot", [False, True])
async def test_new_cluster_replaces_a_missing_or_broken_snapshot(console, monkeypatch, has_snapshot):
    monkeypatch.setenv(DISABLE_VARIABLE, "" if has_snapshot else "1")
    monkeypatch.setattr(preparation, "RECOVERY_SECONDS", 0.0)

    async def fail(*arguments, **options):
        raise LabError("Patroni did not become the leader.")

    console.lab.restore = fail
    async with console.app.run_test(size=(120, 40)) as pilot:
        await reach_second_step(console, pilot)
        await fail_repair(console, pilot)
        assert ("builds a new cluster" in await ask(console, pilot)) != has_snapshot
        await pilot.press("y")
        await until(pilot, lambda: "remove data" in console.lab.acted and not console.app.session.task_runner.busy)
        # This small course cannot create nodes. The offer that has failed is not made again.
        await until(pilot, lambda: "The repair has failed" in alerts(console))
        assert "Press B" not in alerts(console) and "Press D" in alerts(console)


async def hang(node, command):
    await asyncio.Event().wait()
    yield


async def test_stalled_step_keeps_running_and_shows_the_way_out(console, monkeypatch):
    monkeypatch.delenv(DISABLE_VARIABLE, raising=False)

    console.lab.nodes["pgha2"].script = hang
    async with console.app.run_test(size=(120, 40)) as pilot:
        await reach_second_step(console, pilot)
        await pilot.press("r")
        await until(pilot, lambda: "Nothing has changed" in alerts(console) and STALLED in alerts(console))
        assert console.app.session.task_runner.busy
        await pilot.press("B")
        await until(pilot, lambda: RESTART in alerts(console))
        await ask(console, pilot)
        await pilot.press("y")
        await until(pilot, lambda: "Restart lesson 1: done" in notified(console))
        assert "restore before-only" in console.lab.acted


async def test_unreachable_node_is_named_while_the_step_still_runs(console, monkeypatch):
    monkeypatch.setattr(wait_watcher, "STALL_SECONDS", float("inf"))

    console.lab.nodes["pgha2"].script = hang
    async with console.app.run_test(size=(120, 40)) as pilot:
        await reach_second_step(console, pilot)
        await pilot.press("r")
        await until(pilot, lambda: console.app.session.task_runner.busy)
        console.lab.nodes["pgha1"].link = "down"
        await until(pilot, lambda: "pgha1 cannot be reached" in alerts(console) and STALLED in alerts(console))
        assert console.app.session.task_runner.busy


async def test_repair_is_offered_again_after_a_typed_command(console):
    async with console.app.run_test(size=(120, 40)) as pilot:
        await reach_second_step(console, pilot)
        await fail_repair(console, pilot)
        session = console.app.session
        first_repair = session.task_runner.lab_wait
        session.bus.publish(CommandTyped(Run("pgha2")))
        await until(pilot, lambda: RESTART not in alerts(console))
        await pilot.press("B")
        await until(pilot, lambda: session.task_runner.lab_wait is not first_repair)
        assert session.task_runner.lab_command == "Repair the lab"


async def test_offer_ends_when_the_step_is_done(console):
    async with console.app.run_test(size=(120, 40)) as pilot:
        await reach_second_step(console, pilot)
        await fail_repair(console, pilot)
        console.start_etcd("pgha2")
        console.app.session.step_watcher.check_soon()
        await until(pilot, lambda: RESTART not in alerts(console))


@pytest.mark.parametrize("answer", ["n", "y"])
async def test_repair_asks_before_it_repeats_a_step(console, answer):
    async with console.app.run_test(size=(120, 40)) as pilot:
        await reach_second_step(console, pilot)
        session = console.app.session
        console.end_etcd()
        console.runner.tracker.reopen([session.state.course.step("pgha1")])
        session.operations.prepare("pgha2")
        await until(pilot, lambda: isinstance(console.app.screen, Confirm))
        assert "repeat 1 step that you have done: “Start etcd on pgha1”?" in shown(console)
        await pilot.press(answer)
        await until(pilot, lambda: not session.task_runner.busy)
        assert session.state.is_done("pgha1") == (answer == "y") and session.state.failed_repair is None


async def test_learner_who_thinks_after_a_typo_is_offered_no_repair(console, monkeypatch):
    monkeypatch.setattr(wait_watcher, "STALL_SECONDS", 0.0)
    polls = Mock(wraps=wait_watcher.WaitWatcher.poll)
    monkeypatch.setattr(wait_watcher.WaitWatcher, "poll", lambda watcher: polls(watcher))
    async with console.app.run_test(size=(120, 40)) as pilot:
        await reach_second_step(console, pilot)
        session = console.app.session
        await pilot.press("r")
        await until(pilot, lambda: session.state.failed_runs and not session.task_runner.busy)
        session.task_runner.runs["pgha2"].typed = True
        session.bus.publish(CommandTyped(Run("pgha2")))
        polls.reset_mock()
        await until(pilot, lambda: polls.call_count > 3)
        assert "Press B" not in alerts(console)
        await pilot.press("B")
        await until(pilot, lambda: "Nothing needs a repair" in notified(console))
        assert session.state.failed_repair is None and console.lab.acted == ["snapshot before only"]
