"""When the console offers to prepare the open lesson."""

from unittest.mock import AsyncMock

import pytest

from pghalab.course.events import CheckResult
from pghalab.session.steps import step_watcher
from tests.support.course.preparation import READ, starts
from tests.support.fake_lab.backend import SessionHarness
from tests.support.fake_lab.containers import new_containers
from tests.support.fake_lab.sources import cluster_of_three
from tests.support.session.lifecycle import opened
from tests.support.waiting import until


@pytest.fixture
def harness(tmp_path, lab, sources, monkeypatch):
    monkeypatch.setattr(step_watcher, "find_precondition", lambda course, lesson: "cluster")
    monkeypatch.setattr(step_watcher.StepWatcher, "run", AsyncMock())
    return SessionHarness(tmp_path / "state", lab, sources)


async def check(session):
    await session.step_watcher.check_open_step(session.state.backend)
    return session.state.obstacle


@pytest.mark.parametrize("silent", [("pgha1",), ("pgha3",), ("pgha1", "pgha2", "pgha3", "pgha4", "pgha5")])
async def test_nodes_that_are_connecting_are_not_an_obstacle(harness, lab, sources, silent):
    cluster_of_three(lab, sources)
    for name in silent:
        lab.nodes[name].link = "connecting"
        lab.nodes[name].run = AsyncMock(side_effect=TimeoutError)
    async with opened(harness, READ) as (session, _):
        session.progress_actions.open_step("a")
        assert await check(session) == ""


async def test_obstacle_stays_until_there_is_an_answer(harness):
    async with opened(harness, READ) as (session, _):
        session.progress_actions.open_step("a")
        obstacle = await check(session)
        assert "etcd" in obstacle
        late = CheckResult("etcd", False, "no answer", "", known=False)
        session.state.backend.runner.check_condition = AsyncMock(side_effect=[[late], []])
        session.step_watcher.check_soon()
        assert [await check(session), await check(session)] == [obstacle, ""]


async def test_open_console_notices_new_volumes(harness, lab):
    new_containers(lab, 1, "ssh-ed25519 first")
    async with opened(harness, READ, starts("pgha1")) as (session, _):
        runner = session.state.backend.runner
        await until(lambda: runner.progress.cluster)
        runner.tracker.mark_done("pgha1")
        new_containers(lab, 2, "ssh-ed25519 second")
        session.progress_actions.open_step("a")
        assert await check(session) and not session.state.is_done("pgha1")
