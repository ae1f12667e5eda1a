"""Snapshots and progress: restore, and automatic snapshots."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from pghalab.course.parsing.discovery import use_course
from pghalab.course.progress.progress import Progress
from pghalab.course.running.runner import Runner
from pghalab.lab.host.paths import lab_folder
from pghalab.lab.snapshots.store import CoursePosition
from pghalab.lab.types import CommandResult, LabError, ProgressLine
from pghalab.session.lesson_restart import plan_restart
from pghalab.session.snapshots import DISABLE_VARIABLE, read_position, restore_snapshot
from pghalab.session.steps import step_watcher
from tests.support.course.preparation import starts, starts_etcd
from tests.support.course.sample_steps import READ
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.backend import SessionHarness
from tests.support.fake_lab.containers import new_containers
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.shell import FakeTerminal, mark
from tests.support.fake_lab.sources import FakeSources, cluster_of_three
from tests.support.paths import ROOT
from tests.support.reported import output_of
from tests.support.session.lifecycle import finished, opened
from tests.support.session.shells import shell_tester

STEPS = (READ, starts("pgha1"), starts("pgha2"))
COURSE = shipped_course()


@pytest.fixture
def harness(tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_NO_SNAPSHOTS", "1")
    lab = FakeLab()
    for node in lab.nodes.values():
        node.script = starts_etcd
    return SessionHarness(tmp_path / "state", lab, FakeSources())


def etcd_is_gone(harness, *nodes):
    for name in nodes:
        harness.lab.nodes[name].processes.pop("etcd", None)


async def restored(session, name):
    assert session.operations.restore(name)
    await session.task_runner.wait()
    return session.task_runner.lab_output.lines


async def test_restore_resets_the_progress(harness):
    async with opened(harness, *STEPS) as (session, published):
        await finished(session, published, "pgha1")
        session.progress_actions.open_step("pgha1")
        assert session.operations.save_snapshot("mine")
        await session.task_runner.wait()
        assert harness.lab.kept[-1].place == CoursePosition("", "pgha1", ("pgha1",))
        await finished(session, published, "pgha2")
        session.progress_actions.mark_read("read")
        etcd_is_gone(harness, "pgha2")
        lines = await restored(session, "mine")
        assert "1 step is marked as not done" in lines
        assert session.state.steps == {"read": "done", "pgha1": "done", "pgha2": "todo"}
        assert set(session.task_runner.runs) == {"pgha1"}
        assert Progress.load(harness.folder / "progress.json").record("pgha2").done is False


async def test_evaluation_before_a_restore_is_ignored(harness, monkeypatch):
    async with opened(harness, *STEPS) as (session, published):
        await finished(session, published, "pgha1")
        runner = session.state.backend.runner
        node = harness.lab.nodes["pgha1"]
        run = node.run
        looking = asyncio.Event()
        go_on = asyncio.Event()

        async def slow(command, **options):
            seen = await run(command, **options)
            looking.set()
            await go_on.wait()
            return seen

        monkeypatch.setattr(node, "run", slow)
        look = asyncio.create_task(runner.evaluate("pgha1"))
        await looking.wait()
        assert runner.tracker.reset_to(CoursePosition(done=())) == ["pgha1"]
        etcd_is_gone(harness, "pgha1")
        go_on.set()
        assert not (await look).done and runner.progress.done() == ()


async def restarted(session):
    backend = session.state.backend
    plan = await plan_restart(backend.lab, backend.runner.course, backend.runner.course.lessons[0])
    assert session.operations.restart_lesson(plan)
    await session.task_runner.wait()
    assert session.task_runner.lab_outcome()[1] is False
    return plan


async def test_restarted_lesson_has_one_snapshot(harness, monkeypatch):
    monkeypatch.delenv("PGHALAB_NO_SNAPSHOTS", raising=False)
    async with opened(harness, *STEPS) as (session, published):
        await finished(session, published, "pgha1")
        etcd_is_gone(harness, "pgha1")
        assert (await restarted(session)).snapshot.name == "before-one"
        assert session.state.steps["pgha1"] == "todo"
        await finished(session, published, "pgha1")
        assert [saved.name for saved in harness.lab.kept if not saved.undo] == ["before-one"]


async def test_lesson_without_a_snapshot_or_a_precondition_resets_only_progress(harness):
    async with opened(harness, *STEPS) as (session, published):
        await finished(session, published, "pgha1")
        etcd_is_gone(harness, "pgha1")
        plan = await restarted(session)
        assert "The lab does not change" in plan.describe(harness.runner)
        assert set(session.state.steps.values()) == {"todo"} and harness.lab.acted == []


@pytest.mark.parametrize("has_snapshot", [True, False])
async def test_restart_forgets_typed_commands_and_failed_runs(harness, has_snapshot):
    async with shell_tester(harness, *STEPS) as tester:
        session = tester.session
        assert session.operations.save_snapshot("mine")
        await session.task_runner.wait()
        session.progress_actions.open_step("pgha1")
        _, wrong = await tester.open("pgha2")
        await tester.type(wrong, "start etcd")
        assert [found.name for found in await session.diagnose("pgha1")] == ["typed-elsewhere"]
        harness.lab.nodes["pgha2"].script = lambda node, command: [CommandResult("exited", 1, 0.1)]
        assert (await finished(session, tester.published, "pgha2")).outcome == "failed"
        if has_snapshot:
            await restored(session, "mine")
        else:
            await restarted(session)
        assert await session.diagnose("pgha1") == () and session.task_runner.runs == {}


async def test_no_snapshot_or_restore_while_a_step_runs(harness):
    until = asyncio.Event()

    async def runs(backend, report):
        await until.wait()

    async with opened(harness, *STEPS) as (session, published):
        assert session.task_runner.run_lab_command("Something", runs)
        assert (
            not session.operations.save_snapshot("mine")
            and not session.operations.restore("mine")
            and not session.operations.remove_snapshot("mine")
        )
        assert len(published.notices()) == 3 and all(
            "is still running. Wait until it is done." in said for said in published.notices()
        )
        until.set()
        await session.task_runner.wait()
        assert harness.lab.acted == []


async def test_refused_restore_keeps_the_progress(harness):
    async with opened(harness, *STEPS) as (session, published):
        await finished(session, published, "pgha1")
        lines = await restored(session, "nothing")
        assert "The lab has no snapshot nothing." in lines[-1] and session.state.steps["pgha1"] == "done"


# Commands


@pytest.fixture
def progress(tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    made = Progress(tmp_path / "labs" / "pgha" / "progress.json")
    made.mark_done("etcd-start-pgha1")
    made.save()
    return made.path


async def save(lab, name=None):
    await lab.snapshot(name, place=read_position(lab))


async def restore_newest(lab, report=print):
    await restore_snapshot(lab, Runner.open(lab, lab_folder(lab.name), course=COURSE), lab.kept[-1].name, report)


async def test_commands_save_and_restore_the_progress(progress):
    lab = FakeLab()
    await save(lab, "mine")
    since = Progress.load(progress)
    since.mark_done("etcd-alone")
    since.record("welcome").read = True
    since.mark_done("welcome")
    since.save()
    assert "1 step is marked as not done" in await output_of(restore_newest, lab)
    assert set(Progress.load(progress).done()) == {"etcd-start-pgha1", "welcome"}


async def test_position_in_another_course_is_saved(progress):
    since = Progress.load(progress)
    since.course = "acme-rules"
    since.last = "idle-limit"
    since.save()
    lab = FakeLab()
    with use_course(str(ROOT / "examples" / "acme-rules")):
        await save(lab)
    assert lab.kept[-1].place.last == "idle-limit"


async def test_unreadable_progress_is_not_saved(progress):
    progress.write_text("{")
    lab = FakeLab()
    await save(lab)
    assert lab.kept[-1].place.done is None
    since = Progress.load(progress)
    since.mark_done("etcd-alone")
    since.save()
    await restore_newest(lab)
    assert Progress.load(progress).done() == ("etcd-alone",)


KEPT = "snapshot before one"


@pytest.fixture
def saving_harness(tmp_path, monkeypatch):
    monkeypatch.delenv(DISABLE_VARIABLE, raising=False)
    lab = FakeLab()
    for node in lab.nodes.values():
        node.script = starts_etcd
    yield SessionHarness(tmp_path / "state", lab, FakeSources())


async def test_snapshot_before_the_first_command_of_a_lesson(saving_harness):
    async with opened(saving_harness, *STEPS) as (session, published):
        await finished(session, published, "read")
        assert saving_harness.lab.acted == []
        assert (await finished(session, published, "pgha1")).outcome == "done"
        assert saving_harness.lab.acted == [KEPT]
        await finished(session, published, "pgha2")
        assert saving_harness.lab.acted == [KEPT]


async def test_rebuilt_lab_has_a_snapshot_again(saving_harness):
    new_containers(saving_harness.lab, 1, "ssh-ed25519 first")
    async with opened(saving_harness, *STEPS) as (session, published):
        await finished(session, published, "pgha1")
        saving_harness.lab.kept.clear()
        assert session.task_runner.run_lab_command(
            "Remove all", lambda backend, report: backend.lab.down(report, volumes=True)
        )
        await session.task_runner.wait()
        saving_harness.lab.put("running")
        new_containers(saving_harness.lab, 2, "ssh-ed25519 second")
        await session.state.backend.runner.recognise_cluster()
        assert (await finished(session, published, "pgha1")).outcome == "done"
        assert saving_harness.lab.acted == [KEPT, "down volumes", KEPT]


async def test_no_snapshot_of_a_started_lesson(saving_harness):
    saving_harness.done = ["pgha1"]
    async with opened(saving_harness, *STEPS) as (session, published):
        await finished(session, published, "pgha2")
        assert saving_harness.lab.acted == []


async def test_snapshot_when_a_shell_is_entered(saving_harness):
    async with opened(saving_harness, *STEPS) as (session, published):
        session.auto_snapshots.save_in_background("read")
        assert saving_harness.lab.acted == [], "the shell does not wait for the snapshot"
        await published.until(lambda: saving_harness.lab.acted == [KEPT])
        session.auto_snapshots.save_in_background("pgha1")
        assert (await finished(session, published, "pgha1")).outcome == "done"
        assert saving_harness.lab.acted == [KEPT]


@pytest.fixture
def needs_cluster(monkeypatch):
    """The lesson begins with a cluster. The tests check it themselves."""
    monkeypatch.setattr(step_watcher, "find_precondition", lambda course, lesson: "cluster")
    monkeypatch.setattr(step_watcher, "needs_lab", lambda lesson: True, raising=False)
    monkeypatch.setattr(step_watcher.StepWatcher, "run", AsyncMock())


async def read_first_page(session):
    session.progress_actions.open_step("read")
    await session.step_watcher.check_open_step(session.state.backend)
    await session.auto_snapshots.wait()


async def test_snapshot_is_saved_as_soon_as_the_lab_is_ready(saving_harness, needs_cluster):
    async with opened(saving_harness, *STEPS) as (session, published):
        session.progress_actions.set_position("read")
        await read_first_page(session)
        assert session.state.obstacle and saving_harness.lab.acted == []
        cluster_of_three(saving_harness.lab, saving_harness.sources)
        await read_first_page(session)
        assert saving_harness.lab.acted == [KEPT]
        await finished(session, published, "pgha1")
        assert saving_harness.lab.acted == [KEPT]


@pytest.mark.parametrize("reason", ["browsing", "begun", "task", "unknown"])
async def test_no_early_snapshot(saving_harness, needs_cluster, reason):
    cluster_of_three(saving_harness.lab, saving_harness.sources)
    async with opened(saving_harness, *STEPS) as (session, _):
        if reason != "browsing":
            session.progress_actions.set_position("read")
        if reason == "begun":
            session.state.backend.runner.progress.record("pgha1").exit_status = 1
        elif reason == "task":
            session.task_runner.run_lab_command("Prepare", lambda backend, report: asyncio.Event().wait())
        elif reason == "unknown":
            saving_harness.lab.nodes["pgha2"].slow = 100_000
        await read_first_page(session)
        assert saving_harness.lab.acted == []


async def test_snapshot_in_the_background_is_shown_and_can_be_stopped(saving_harness, monkeypatch):
    async def slow(report, **_):
        report(ProgressLine("", 2, 4, "copying the volumes"))
        await asyncio.Event().wait()

    monkeypatch.setattr(saving_harness.lab, "snapshot", slow)
    async with opened(saving_harness, *STEPS) as (session, published):
        snapshots = session.auto_snapshots
        snapshots.save_in_background("pgha1")
        await published.until(lambda: snapshots.saving.describe().endswith(" s · 2 of 4: copying the volumes"))
        snapshots.stop()
        assert (await finished(session, published, "pgha1")).outcome == "done", "it does not begin again"
        assert snapshots.saving is None


async def test_step_waits_for_the_snapshot(saving_harness, monkeypatch):
    may = asyncio.Event()
    order = []

    async def slow(**_):
        await may.wait()
        order.append("kept")

    monkeypatch.setattr(saving_harness.lab, "snapshot", slow)
    async with opened(saving_harness, *STEPS) as (session, published):
        session.auto_snapshots.save_in_background("pgha1")
        session.task_runner.run_step("pgha1")
        await published.until(lambda: session.task_runner.runs["pgha1"].preparation == "saving a snapshot")
        assert saving_harness.runner.ran == []
        may.set()
        await published.until(lambda: saving_harness.runner.ran)
        assert order == ["kept"]


@pytest.mark.parametrize("state", ["absent", "paused"])
async def test_no_snapshot_unless_all_nodes_run(saving_harness, state):
    async with opened(saving_harness, *STEPS) as (session, published):
        saving_harness.lab.put(state, "pgha3")
        await finished(session, published, "pgha1")
        assert saving_harness.lab.acted == []


async def test_snapshot_is_saved_once_all_nodes_run(saving_harness):
    async with opened(saving_harness, *STEPS) as (session, published):
        saving_harness.lab.put("exited", "pgha3")
        session.auto_snapshots.save_in_background("pgha1")
        await session.auto_snapshots.wait()
        saving_harness.lab.put("running", "pgha3")
        await finished(session, published, "pgha1")
        assert saving_harness.lab.acted == [KEPT]


async def test_snapshot_that_was_stopped_is_saved_before_the_next_run(saving_harness, monkeypatch):
    async def slow(**_):
        await asyncio.Event().wait()

    async with opened(saving_harness, *STEPS) as (session, published):
        with monkeypatch.context() as patch:
            patch.setattr(saving_harness.lab, "snapshot", slow)
            session.task_runner.run_step("pgha1")
            await published.until(lambda: session.task_runner.runs["pgha1"].preparation)
            session.task_runner.stop()
            await session.task_runner.wait()
        assert (await finished(session, published, "pgha1")).outcome == "done"
        assert saving_harness.lab.acted == [KEPT]


async def test_snapshots_can_be_turned_off(saving_harness, monkeypatch):
    monkeypatch.setenv(DISABLE_VARIABLE, "1")
    async with opened(saving_harness, *STEPS) as (session, published):
        await finished(session, published, "pgha1")
        assert saving_harness.lab.acted == []


async def test_lab_that_was_moved_to_the_lesson_needs_no_snapshot(saving_harness):
    lab = saving_harness.lab
    await lab.snapshot("lesson", place=CoursePosition(KEPT.rpartition(" ")[2]))
    lab.kept = [replace(each, origin="class-lesson") for each in lab.kept]
    lab.acted = []
    async with opened(saving_harness, *STEPS) as (session, published):
        assert (await finished(session, published, "pgha1")).outcome == "done"
        assert lab.acted == []


async def test_failed_snapshot_does_not_stop_the_step(saving_harness, monkeypatch):
    async def full(**_):
        raise LabError("The disk is full.")

    monkeypatch.setattr(saving_harness.lab, "snapshot", full)
    async with opened(saving_harness, *STEPS) as (session, published):
        assert (await finished(session, published, "pgha1")).outcome == "done"
        assert published.notices() == ["No snapshot was saved before this lesson: The disk is full."]
        assert session.task_runner.runs["pgha1"].preparation == ""


async def test_no_snapshot_while_a_typed_command_runs(saving_harness):
    async with shell_tester(saving_harness, *STEPS) as tester:
        _, terminal = await tester.open("pgha2")
        terminal.begin("dd if=/dev/zero of=big")
        await tester.published.until(lambda: tester.session.command_tracker.describe_running_command())
        assert not tester.session.operations.save_snapshot("half")
        why = "`dd if=/dev/zero of=big` is running in the shell postgres@pgha2. Wait for it to end."
        assert tester.published.notices()[-1] == why == tester.session.operations.refusal_to_save()
        assert (await finished(tester.session, tester.published, "pgha1")).outcome == "done"
        assert tester.published.notices()[-1] == f"No snapshot was saved before this lesson: {why}"
        assert saving_harness.lab.acted == []
        terminal.finish()
        await tester.published.until(lambda: not tester.session.command_tracker.describe_running_command())
        assert tester.session.operations.save_snapshot("whole")
        await tester.session.task_runner.wait()
        assert saving_harness.lab.acted == ["snapshot whole"]


async def test_snapshot_is_made_up_for_after_the_command(saving_harness):
    async with shell_tester(saving_harness, *STEPS) as tester:
        _, terminal = await tester.open("pgha2")
        terminal.begin("top")
        await tester.published.until(lambda: tester.session.command_tracker.describe_running_command())
        tester.session.auto_snapshots.save_in_background("pgha1")
        await tester.published.until(
            lambda: [text for text in tester.published.notices() if "Wait for it to end" in text]
        )
        terminal.finish()
        await tester.published.until(lambda: not tester.session.command_tracker.describe_running_command())
        tester.session.auto_snapshots.save_in_background("pgha1")
        await tester.published.until(lambda: saving_harness.lab.acted == [KEPT])


async def test_idle_nested_shell_allows_a_snapshot(saving_harness):
    async with shell_tester(saving_harness, *STEPS) as tester:
        _, outer = await tester.open("pgha2", "root")
        outer.begin("ssh pgha3")
        within = FakeTerminal("postgres", "pgha3", (80, 24), 99)
        outer.say(mark("A", *within.who) + b"$ ")
        await tester.published.until(lambda: tester.drawn.count(b"$ ") == 2)
        assert tester.session.operations.save_snapshot("")
        await tester.session.task_runner.wait()
        outer.say(mark("C", *within.who, 0, ""))
        await tester.published.until(lambda: tester.session.command_tracker.describe_running_command())
        assert (
            tester.session.command_tracker.describe_running_command()
            == "a command is running in the shell postgres@pgha3"
        )
        outer.end(None)
        await tester.published.until(lambda: not tester.session.command_tracker.describe_running_command())


async def test_restore_does_not_count_setup_steps(harness):
    lesson = COURSE.first_failure
    await save(harness.lab)
    progress = Progress(lab_folder(harness.lab.settings.name) / "progress.json")
    setup_step = next(step for step in lesson.steps if step not in lesson.pages)
    page = next(step for step in lesson.pages if step.kind.acts)
    for step in (setup_step, page):
        progress.mark_done(step.id)
    progress.save()
    assert "1 step is marked as not done" in await output_of(restore_newest, harness.lab)
