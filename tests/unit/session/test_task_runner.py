"""Background tasks of a session: failures are reported, and closing ends all tasks."""

from __future__ import annotations

import asyncio
import errno
import gc
import warnings
from unittest.mock import AsyncMock

import pytest

from pghalab.cluster.models import ClusterEvent
from pghalab.course.journal.reader import read_recent_events
from pghalab.lab.types import CommandResult, LabError, Output
from pghalab.session.events import (
    Bus,
    LabCommandFinished,
    NoticePosted,
    OutputContinued,
    RunFinished,
    RunProgressed,
    SessionEvent,
)
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from pghalab.session.steps import step_watcher
from pghalab.session.steps.step_watcher import StepWatcher
from pghalab.session.task_runner import BackgroundTasks
from tests.support.course.sample_steps import READ, START
from tests.support.fake_lab.course import write_course
from tests.support.session.lifecycle import opened
from tests.support.waiting import until


@pytest.mark.usefixtures("no_garbage")
async def test_task_cancelled_before_its_start_gives_no_warning():
    background = BackgroundTasks(Bus())

    async def never():
        raise AssertionError("it was ended before it began")

    with warnings.catch_warnings(record=True) as said:
        warnings.simplefilter("always", RuntimeWarning)
        background.spawn(never(), "never")
        await asyncio.wait(background.cancel())
        gc.collect()
    assert [str(one.message) for one in said if one.category is RuntimeWarning] == []


@pytest.mark.parametrize(
    ("error", "words"),
    [
        (LabError("it is gone.", node="pgha1", fix="Start it."), "pgha1: it is gone.\nStart it."),
        (OSError(28, "No space left on device", "/state/x"), "The disk is full: cannot write /state/x."),
        (KeyError("x"), "watch: KeyError: 'x'; more in the log."),
    ],
)
async def test_error_is_reported(error, words):
    told: list[SessionEvent] = []
    bus = Bus()
    bus.listen(told.append)

    async def fails():
        raise error

    await BackgroundTasks(bus).spawn(fails(), "watch")
    (notice,) = told
    assert isinstance(notice, NoticePosted) and notice.severity == "error" and notice.text.startswith(words)


async def test_output_and_results_are_published_at_once(harness):
    gate = asyncio.Event()
    seen = []

    async def prints(node, command):
        yield Output("stdout", "a\n")
        yield Output("stdout", "b\n")
        await gate.wait()
        yield CommandResult("exited", 0, 0.1)

    async with opened(harness, START) as (session, events):
        harness.lab.nodes["pgha1"].script = prints

        def note(event):
            if isinstance(event, (RunProgressed, OutputContinued)):
                run = session.task_runner.runs["start"]
                seen.append((list(run.buffer.lines), run.how is not None, bool(run.results)))

        session.bus.listen(note)
        session.task_runner.run_step("start")
        await events.until(lambda: seen and seen[-1][0] == ["a", "b"])
        gate.set()
        await session.task_runner.wait()
        assert list(dict.fromkeys(entry[1:] for entry in seen))[-2:] == [(True, False), (True, True)]


async def test_further_output_is_published_as_output_only(harness):
    gate = asyncio.Event()

    async def prints(node, command):
        yield Output("stdout", "a\n")
        await gate.wait()
        yield Output("stdout", "b\n")
        await asyncio.Event().wait()

    async with opened(harness, START) as (session, _):
        harness.lab.nodes["pgha1"].script = prints
        seen = []

        def note(event):
            if isinstance(event, (RunProgressed, OutputContinued)):
                seen.append((event, list(session.task_runner.runs["start"].buffer.lines)))

        session.bus.listen(note)
        session.task_runner.run_step("start")
        await until(lambda: (RunProgressed(), ["a"]) in seen, 10)
        seen.clear()
        gate.set()
        await until(lambda: seen, 10)
        assert seen == [(OutputContinued(), ["a", "b"])]


async def test_activity_counts_the_seconds_of_a_running_command(harness):
    async def endless(node, command):
        yield Output("stdout", "a\n")
        await asyncio.Event().wait()

    async with opened(harness, START) as (session, events):
        harness.lab.nodes["pgha1"].script = endless
        session.task_runner.run_step("start")
        await events.until(lambda: session.task_runner.active.buffer.total)
        assert session.task_runner.activity().endswith(" s")
        await until(lambda: not session.task_runner.activity().endswith(" 0 s"), 10)


async def test_task_stopped_before_its_start_publishes_its_end(harness):
    async with opened(harness, START) as (session, events):
        session.task_runner.run_step("start")
        session.task_runner.stop()
        await session.task_runner.wait()
        assert events.events[-1] == RunFinished("start", "stopped") and session.task_runner.active is None
        session.task_runner.run_lab_command("Up", lambda backend, report: backend.lab.up(report))
        session.task_runner.stop()
        await session.task_runner.wait()
        assert LabCommandFinished() in events.events and session.task_runner.lab_result.how == "stopped"


@pytest.mark.usefixtures("no_garbage")
async def test_full_disk_is_reported_as_such(harness, caplog):
    async def full(backend, report):
        report("writing\n")
        raise OSError(errno.ENOSPC, "No space left on device", "/state/settings.json")

    async with opened(harness, READ) as (session, _):
        assert session.task_runner.run_lab_command("Up", full)
        await session.task_runner.wait()
        lines = session.task_runner.lab_output.lines
        assert lines[:3] == ["writing", "", "The disk is full: cannot write /state/settings.json."]
        assert session.task_runner.lab_outcome()[1] and not caplog.records


async def test_reported_failure_is_shown_once(harness):
    async def fails(backend, report):
        report("It does not start.\n")
        raise LabError("It does not start.", kind="reported")

    async with opened(harness, READ) as (session, _):
        assert session.task_runner.run_lab_command("Prepare the lab", fails)
        await session.task_runner.wait()
        assert list(session.task_runner.lab_output.lines) == ["It does not start."]
        assert session.task_runner.lab_outcome()[1]


async def test_open_step_is_checked_unless_paused(harness, monkeypatch):
    monkeypatch.setattr(StepWatcher, "run", AsyncMock())
    async with opened(harness, START, READ) as (session, _):

        async def check():
            harness.runner.looked.clear()
            await session.step_watcher.check_open_step(session.state.backend)
            return list(harness.runner.looked)

        assert await check() == []
        session.state.shown = "read"
        assert await check() == []
        session.state.shown = "start"
        assert await check() == ["start"]
        session.state.paused = True
        assert await check() == []


async def test_open_step_is_not_checked_while_a_step_runs(harness, monkeypatch):
    watch = StepWatcher.run
    monkeypatch.setattr(StepWatcher, "run", AsyncMock())
    monkeypatch.setattr(step_watcher, "OPEN_STEP_INTERVAL", 0.01)
    started = asyncio.Event()
    ends = asyncio.Event()

    async def waits(node, command):
        started.set()
        await ends.wait()
        yield CommandResult("exited", 0, 0.1)

    async with opened(harness, START) as (session, events):
        harness.lab.nodes["pgha1"].script = waits
        session.state.shown = "start"
        session.task_runner.run_step("start")
        await started.wait()
        # The run itself checks whether the step is done already.
        harness.runner.looked.clear()
        watching = asyncio.create_task(watch(session.step_watcher, session.state.backend))
        # Many times the interval. A slower machine checks less often, which cannot fail the test.
        await asyncio.sleep(0.2)
        assert harness.runner.looked == []
        ends.set()
        await events.until(lambda: "start" in harness.runner.looked)
        watching.cancel()


async def test_text_read_before_the_lab_is_open_counts(harness, tmp_path):
    write_course(tmp_path / "lessons", READ, START)
    session = Session(SessionState("pgha"), connect=harness.connect, lessons=tmp_path / "lessons")
    await session.read_course()
    session.progress_actions.mark_read("read")
    session.progress_actions.open_step("start")
    await session.open()
    assert (session.state.steps["read"], harness.runner.progress.shown) == ("done", "start")
    await session.close()


async def test_cluster_events_survive_a_restart(harness):
    for text in ("pgha1 leads", "pgha2 leads"):
        async with opened(harness, READ) as (session, events):
            harness.feed(("event", ClusterEvent(1.0, "leader", text, True)))
            await events.until(lambda session=session, text=text: session.state.cluster.events[-1].text == text)
            assert session.state.cluster.events[0].text == "pgha1 leads"
    harness.driver = "another console"
    async with opened(harness, READ) as (session, events):
        harness.feed(("event", ClusterEvent(1.0, "leader", "seen by both", True)))
        await events.until(lambda: len(session.state.cluster.events) == 3)
    assert len(read_recent_events(harness.runner.journal)) == 2
