"""A session with the real runner on a lab in memory: its actions and events."""

from __future__ import annotations

import asyncio

from pghalab.course.progress.progress import Progress
from pghalab.lab.types import CommandResult, LabError, Output
from pghalab.session import session as session_module
from pghalab.session.events import (
    Bus,
    CourseRead,
    LabErrorChanged,
    LabOpened,
    NoticePosted,
    RunFinished,
    RunProgressed,
    StatesChanged,
)
from pghalab.session.repair import has_stopped
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from pghalab.session.steps import step_watcher
from tests.support.cluster import views
from tests.support.course.sample_steps import READ, START, starts_etcd
from tests.support.fake_lab.course import write_course
from tests.support.session.lifecycle import PublishedEvents, finished, opened


def test_failing_listener_does_not_stop_the_others(caplog):
    def fails(event):
        raise ValueError("a fault of ours")

    bus = Bus()
    seen = []
    bus.listen(fails)
    bus.listen(seen.append)
    bus.notice("A node is down.")
    assert seen == [NoticePosted("A node is down.")] and "a fault of ours" in caplog.text


async def test_opening_publishes_events(harness):
    harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    async with opened(harness, START, READ) as (session, published):
        kinds = [type(event) for event in published.events]
        assert kinds[:2] == [CourseRead, LabOpened]
        # Only the step on the screen is compared with the cluster.
        assert session.state.steps == {"start": "todo", "read": "todo"}
        session.progress_actions.open_step("start")
        await published.until(lambda: session.state.is_done("start"))
        assert StatesChanged(frozenset(["start"]), frozenset(["start"])) in published.events
    assert harness.lab.closed and harness.released == 1


async def test_run_that_ended_with_its_console_is_shown_in_the_next_one(harness):
    harness.lab.nodes["pgha1"].script = lambda node, command: [
        Output("stdout", "begun\n"),
        CommandResult("exited", 0, 0.1),
    ]
    step = START.replace("within: 0.2", "within: 60")
    async with opened(harness, step) as (session, published):
        session.task_runner.run_step("start")
        await published.until(lambda: (run := session.task_runner.active) is not None and run.how is not None)
    async with opened(harness, step) as (session, _):
        session.progress_actions.open_step("start")
        run = session.task_runner.runs["start"]
        assert (run.outcome, run.output) == ("stopped", "begun") and "may have had its effect" in run.reason


async def test_step_is_run_and_done(harness):
    harness.lab.nodes["pgha1"].script = starts_etcd
    async with opened(harness, READ, START) as (session, published):
        assert session.state.steps["start"] == "todo"
        assert await finished(session, published, "start") == RunFinished("start", "done")
        run = session.task_runner.runs["start"]
        assert (run.outcome, run.buffer.lines, run.command) == ("done", ["starting"], "start etcd")
        assert run.status == 0
        assert session.state.statuses["start"].results[0].ok
        assert harness.runner.statuses.states == session.state.steps == {"read": "todo", "start": "done"}
        assert published.events.index(RunProgressed()) < published.events.index(RunFinished("start", "done"))
        # A second run does nothing.
        assert await finished(session, published, "start") == RunFinished("start", "already")
        assert harness.lab.nodes["pgha1"].ran.count("start etcd") == 1
        session.progress_actions.mark_read("read")
        assert session.state.next_step() is None
    assert [entry["event"] for entry in harness.runner.journal.entries()][:2] == ["StepStarted", "CommandStarted"]
    # Another console reads the stored progress before it evaluates the checks.
    assert Progress.load(harness.folder / "progress.json").record("start").done


async def test_failed_step_has_a_reason(harness):
    harness.lab.nodes["pgha1"].script = lambda node, command: [
        Output("stderr", "permission denied\n"),
        CommandResult("exited", 1, 0.1),
    ]
    async with opened(harness, START) as (session, published):
        assert await finished(session, published, "start") == RunFinished("start", "failed")
        run = session.task_runner.runs["start"]
        assert "etcd is not running on pgha1" in run.reason and "status 1" in run.reason
        assert run.buffer.lines == ["permission denied"] and "an error (status 1)" in run.facts
        assert session.state.steps["start"] == "todo"
        # The same step can be run again.
        harness.lab.nodes["pgha1"].script = starts_etcd
        assert (await finished(session, published, "start")).outcome == "done"


async def test_left_out_step_is_named_as_a_cause(harness):
    later = START.replace("id: start", "id: later")
    async with opened(harness, READ, START, later) as (session, _):
        (cause,) = await session.diagnose("later")
        assert cause.problem.startswith("Step 2 of this lesson is not done")
        session.state.backend.runner.tracker.mark_done("start")
        assert await session.diagnose("later") == ()


async def test_left_out_step_that_only_reads_is_not_a_cause(harness):
    reads = "id: look\nkind: command\nnode: pgha1\ncommand: cat rules\nchecks: [{output: {contains: [host]}}]"
    async with opened(harness, reads, START) as (session, _):
        assert await session.diagnose("start") == ()


async def test_error_ends_only_the_step(harness):
    def lost(node, command):
        raise LabError("the connection was lost.", node="pgha1", fix="Start the node.")

    def faulty(node, command):
        raise ValueError("a fault of ours")

    async with opened(harness, START) as (session, published):
        for script, reason in ((lost, "pgha1: the connection was lost.\nStart the node."), (faulty, "ValueError")):
            harness.lab.nodes["pgha1"].script = script
            assert (await finished(session, published, "start")).outcome == "failed"
            assert reason in session.task_runner.runs["start"].reason
        assert not session.task_runner.busy and harness.runner.closed == ["start", "start"]


async def test_stopped_step_stops_its_command(harness):
    async def endless(node, command):
        while True:
            yield Output("stdout", "line\n")
            await asyncio.sleep(0)

    harness.lab.nodes["pgha1"].script = endless
    async with opened(harness, START) as (session, published):
        assert session.task_runner.run_step("start")
        await published.until(lambda: session.task_runner.runs["start"].buffer.total > 100)
        # Only one task runs at a time.
        assert not session.task_runner.run_step("start")
        assert published.notices()[-1].endswith("is still running. Stop it first.")
        session.task_runner.stop()
        session.task_runner.stop()
        assert published.notices()[-1].startswith("Already stopping")
        await session.task_runner.wait()
        assert published.events[-1] == RunFinished("start", "stopped")
        assert harness.lab.nodes["pgha1"].closed == 1 and session.task_runner.running == ""
        assert session.state.steps["start"] == "todo"
        last = [entry for entry in harness.runner.journal.entries() if entry["event"] == "StepEnded"][-1]
        assert (last["outcome"], last["code"]) == ("stopped", "stopped")


async def test_finished_step_stays_done(harness):
    node = harness.lab.nodes["pgha1"]
    node.processes["etcd"] = "postgres"
    async with opened(harness, START) as (session, published):
        session.progress_actions.open_step("start")
        await published.until(lambda: session.state.is_done("start"))
        del node.processes["etcd"]
        await session.step_watcher.check_now("start")
        assert session.state.is_done("start")
        question = await session.describe_finished_step(session.state.course.step("start"))
        assert question.startswith("Done at ") and "but now: etcd is not running on pgha1" in question


async def test_change_from_another_terminal_completes_the_step(harness, monkeypatch):
    monkeypatch.setattr(step_watcher, "OPEN_STEP_INTERVAL", 0.01)
    async with opened(harness, START) as (session, published):
        session.progress_actions.open_step("start")
        await published.until(lambda: "start" in harness.runner.looked)
        assert session.state.steps["start"] == "todo"
        harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
        await published.until(lambda: session.state.steps["start"] == "done")
        assert harness.runner.ran == []
    assert Progress.load(harness.folder / "progress.json").last == "start"


async def test_read_only_console_shows_the_progress_of_the_other_one(harness, monkeypatch):
    monkeypatch.setattr(session_module, "CONTROL_INTERVAL", 0.01)
    harness.driver = "The lab is controlled by process 4711."
    async with opened(harness, START, READ) as (session, published):
        session.progress_actions.open_step("start")
        assert not session.task_runner.run_step("start")
        assert published.notices()[-1] == "This console is read-only. The lab is controlled by process 4711."
        session.progress_actions.mark_read("read")
        assert session.state.steps["read"] == "todo" and harness.runner.ran == harness.runner.looked == []
        assert not (harness.folder / "progress.json").exists() and not harness.lab.acted
        controlling = Progress.load(harness.folder / "progress.json")
        controlling.mark_done("start")
        controlling.save()
        await published.until(lambda: session.state.is_done("start"))


async def test_read_only_console_checks_the_open_step_without_completing_it(harness, monkeypatch):
    monkeypatch.setattr(session_module, "CONTROL_INTERVAL", 0.01)
    harness.driver = "The lab is controlled by process 4711."
    harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    async with opened(harness, START, READ) as (session, published):
        session.progress_actions.open_step("start")
        await published.until(lambda: session.state.statuses["start"].results)
        session.state.shown = ""
        controlling = Progress.load(harness.folder / "progress.json")
        controlling.mark_done("read")
        controlling.save()
        await published.until(lambda: session.state.is_done("read"))
        status = session.state.statuses["start"]
        assert [result.ok for result in status.results] == [True] and not status.done


async def test_console_takes_control_when_the_other_closes(harness, monkeypatch):
    monkeypatch.setattr(session_module, "CONTROL_INTERVAL", 0.01)
    harness.driver = "The lab is controlled by process 4711."
    asked: list[str] = []

    def driven():
        asked.append(harness.driver)
        return bool(harness.driver)

    async def connect(lab_name, course):
        backend = await harness.connect(lab_name, course)
        backend.is_controlled = driven
        return backend

    async with opened(harness, START, connect=connect) as (session, published):
        await published.until(lambda: len(asked) >= 3)
        assert session.state.read_only and harness.released == 0
        harness.driver = ""
        await published.until(lambda: session.state.backend is not None and not session.state.read_only)
        assert harness.released == 1
        await published.until(lambda: published.notices()[-1:] == ["This console now controls the lab."])
        assert session.task_runner.run_step("start")
        await session.task_runner.wait()


async def test_failed_takeover_is_reported(harness):
    harness.driver = "The lab is controlled by process 4711."
    faults = []

    async def connect(lab_name, course):
        if faults:
            raise faults[0]
        backend = await harness.connect(lab_name, course)
        backend.is_controlled = lambda: not faults
        return backend

    async with opened(harness, START, connect=connect) as (_, published):
        faults.append(ValueError("a fault of ours"))
        await published.until(lambda: any("a fault of ours" in text for text in published.notices()))


async def test_console_stays_read_only_if_a_third_one_is_faster(harness, monkeypatch):
    monkeypatch.setattr(session_module, "CONTROL_INTERVAL", 0.01)
    harness.driver = "The lab is controlled by process 4711."
    async with opened(harness, START) as (session, published):
        # The previous console closed, and a third one took control first.
        session.state.backend.is_controlled = lambda: False
        await published.until(lambda: harness.released == 1 and session.state.backend is not None)
        await published.until(
            lambda: published.notices()[-1:] == ["Still read-only. The lab is controlled by process 4711."]
        )
        assert session.state.read_only


async def test_trouble_is_published_until_it_ends(harness, monkeypatch):
    monkeypatch.setattr(session_module, "RETRY_SECONDS", 0.01)
    harness.lab.trouble = LabError("The state folder cannot be used.", fix="Fix it.")
    write_course(harness.folder.parent / "lessons", START)
    session = Session(SessionState("pgha"), connect=harness.connect, lessons=harness.folder.parent / "lessons")
    published = PublishedEvents(session)
    await session.open()
    await published.until(lambda: session.state.lab_error is not None)
    harness.lab.trouble = None
    await published.until(lambda: session.state.lab_error is None)
    await session.close()
    assert published.events.count(LabErrorChanged()) == 2


async def test_console_started_before_the_engine_becomes_read_only(harness, monkeypatch):
    monkeypatch.setattr(session_module, "RETRY_SECONDS", 0.01)
    answers: list[bool | None] = [None, None, False]

    def claim():
        answer = answers.pop(0)
        if answer is False:
            harness.driver = "The lab is controlled by another console."
        return answer

    harness.claim = claim
    async with opened(harness, START) as (session, published):
        await published.until(lambda: session.state.read_only)
        assert answers == [] and session.state.read_only_reason == "The lab is controlled by another console."
        assert harness.released == 1 and published.events.count(LabOpened()) == 2


async def test_stopped_lab_is_started_again(harness):
    """After a restart of the machine, one key starts what ran before."""
    async with opened(harness, READ) as (session, _):
        harness.lab.put("exited")
        harness.feed(views.nodes(containers=0))
        assert has_stopped(session.state.cluster)
        assert session.operations.repair()
        await session.task_runner.wait()
        assert harness.lab.acted == ["start"] and session.task_runner.lab_outcome()[1] is False
