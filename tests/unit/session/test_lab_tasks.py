"""Running the prerequisites of the shown step from the console."""

from __future__ import annotations

from unittest.mock import AsyncMock

import pytest

from pghalab.lab.settings import default_settings
from pghalab.lab.types import CommandResult, LabError
from pghalab.screens.menu_entries import find_entry, start_entry
from pghalab.session.lab_tasks import export
from pghalab.session.repair import find_repair
from tests.support.course.preparation import starts, starts_etcd
from tests.support.course.sample_steps import READ
from tests.support.fake_lab.backend import SessionHarness
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.sources import FakeSources
from tests.support.session.lifecycle import opened
from tests.support.waiting import until

STEPS = (READ, starts("pgha1"), starts("pgha2"), starts("pgha3"))
SAVING = ("Saving the lab, so that you can undo this", "The lab is saved")
UNDO = "To undo this, choose “Undo…” in the lab menu."


@pytest.fixture
def harness(tmp_path, monkeypatch):
    lab = FakeLab()
    for node in lab.nodes.values():
        node.script = starts_etcd
    return SessionHarness(tmp_path / "state", lab, FakeSources())


async def jumped(session):
    assert start_entry(session, find_entry("Run prerequisites"))
    await session.task_runner.wait()
    return session.task_runner.lab_output.lines


async def test_missing_steps_are_run(harness):
    async with opened(harness, *STEPS) as (session, published):
        session.progress_actions.open_step("pgha3")
        assert await jumped(session) == [
            "2 steps are missing before “Step 4”",
            "1/2  Step 2",
            *SAVING,
            "2/2  Step 3",
            UNDO,
        ]
        part = session.task_runner.lab_wait.progress
        assert (part.number, part.of, part.words) == (2, 2, "Step 3")
        assert session.task_runner.lab_outcome()[1] is False
        await published.until(lambda: session.state.is_done("pgha2"))
        assert session.state.statuses.states == {"read": "todo", "pgha1": "done", "pgha2": "done", "pgha3": "todo"}
        assert await jumped(session) == []


async def test_waiting_steps_are_not_counted(harness):
    # Whether it has to be run shows only once the step before it is done: etcd comes up on pgha2 while it waits.
    later = "id: later\nkind: wait\nchecks:\n  - process: {on: [pgha2], name: etcd}\n    within: 5"
    steps = (starts("pgha1"), later, starts("pgha3"), starts("pgha4"))
    async with opened(harness, *steps) as (session, published):
        session.progress_actions.open_step("pgha4")
        assert start_entry(session, find_entry("Run prerequisites"))
        await published.until(
            lambda: (part := session.task_runner.lab_wait.progress) is not None and part.words == "Step 2"
        )
        part = session.task_runner.lab_wait.progress
        assert (part.number, part.of) == (1, 2)
        harness.lab.nodes["pgha2"].processes["etcd"] = "postgres"
        await session.task_runner.wait()
        assert session.task_runner.lab_output.lines == [
            "2 steps are missing before “Step 4”",
            "1/2  Step 1",
            *SAVING,
            "    Step 2",
            "2/2  Step 3",
            UNDO,
        ]


async def test_failed_step_ends_the_jump(harness):
    harness.lab.nodes["pgha1"].script = lambda node, command: []
    async with opened(harness, *STEPS) as (session, _):
        session.progress_actions.open_step("pgha3")
        lines = await jumped(session)
        assert lines[1] == "1/2  Step 2" and lines[4].startswith("    Step 2: failed: ")
        assert lines[5:] == ["Run the step again.", UNDO]
        assert session.task_runner.lab_outcome()[1] is True
        assert harness.lab.nodes["pgha2"].ran.count("start etcd") == 0


async def test_jump_needs_an_open_step(harness):
    async with opened(harness, *STEPS) as (session, published):
        assert not start_entry(session, find_entry("Run prerequisites"))
        assert published.notices() == ["No step is open. Open the step for which to prepare the lab."]


async def test_banner_names_the_failed_step_instead_of_what_is_missing(harness):
    harness.lab.nodes["pgha1"].script = lambda node, command: [CommandResult("timeout", None, 60.0)]
    async with opened(harness, *STEPS) as (session, _):
        session.step_watcher._find_obstacle = AsyncMock(return_value="no pg_hba.conf entry")
        session.progress_actions.open_step("pgha3")
        await until(lambda: session.state.obstacle)
        await jumped(session)
        assert find_repair(session.state).problem.startswith("The step “Step 2” failed: the command timed out after")


async def test_activity_shows_a_slow_machine(harness):
    harness.lab.slowdown = 10
    harness.lab.speed.clock = lambda: 0.0
    async with opened(harness, *STEPS) as (session, _):
        await harness.lab.speed.is_slow()
        assert session.operations.prepare("pgha3")
        assert " · slow machine · " in session.task_runner.activity()


async def test_export_writes_both_files_and_overwrites_none(tmp_path, own_state):
    printed = []
    await export(default_settings("pgha"), tmp_path, printed.append)
    for name, line in zip(("pgha.yaml", "pgha.sh"), printed, strict=True):
        assert "pgha5" in (tmp_path / name).read_text() and str(tmp_path / name) in line
    with pytest.raises(LabError, match="exists"):
        await export(default_settings("pgha"), tmp_path, printed.append)
