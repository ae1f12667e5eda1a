"""A preparation whose saved progress claims services that the nodes do not have."""

import asyncio

import pytest

from pghalab.cluster.data_dirs import PATRONI_MARKER_PATH
from pghalab.course.running import preparation, waiting
from pghalab.course.running.preconditions import find_building_steps
from pghalab.course.running.preparation import Preparation
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.sources import cluster_of_three
from tests.support.virtual_time import on_virtual_clock

COURSE = shipped_course()
BUILDING = find_building_steps(COURSE, COURSE.lesson_of("failover-kill"))
SERVERS = ("pgha1", "pgha2", "pgha3")


@pytest.fixture
def runner(tmp_path, lab, sources, monkeypatch):
    """A complete cluster that the user has built. No time limit ends a wait."""
    monkeypatch.setattr(preparation, "RECOVERY_SECONDS", 3600.0)
    cluster_of_three(lab, sources)
    runner = runner_on(lab, sources, tmp_path / "state", COURSE)
    for step in BUILDING:
        runner.tracker.mark_done(step.id)
    return runner


def remove_servers(lab, sources, names):
    for name in names:
        node = lab.nodes[name]
        node.processes = {"etcd": "postgres"}
        node.recorded = lab.nodes["pgha4"].recorded
        node.traces = lab.nodes["pgha4"].traces
        del sources.patronis[name]


@pytest.mark.parametrize(
    ("missing", "first", "kept"),
    [(SERVERS, "patroni-yaml-pgha1", "etcd-start-rest"), (SERVERS[1:], "replicas-pgha2-empty", "leader-start")],
)
@on_virtual_clock
async def test_servers_that_only_the_progress_has_are_built(runner, lab, sources, missing, first, kept):
    remove_servers(lab, sources, missing)
    ran = []

    async def run(step, again):
        ran.append(step.id)
        runner.progress.mark_done(step.id, prepared=True)
        if step.id == "replicas-pgha3":
            cluster_of_three(lab, sources)
        return True

    async with asyncio.timeout(30):
        await Preparation(runner, "pg-hba", run, print).prepare()
    assert ran[0] == first and kept not in ran
    assert not runner.statuses["hba-edit"].done, "the next lesson must not wait for its logins"
    assert runner.statuses["replicas-list-final"].done and not runner.progress.prepared(), "it stays the user's work"


@on_virtual_clock
async def test_wait_ends_at_a_server_that_nothing_has_started(runner, lab, sources):
    remove_servers(lab, sources, ["pgha3"])
    async with asyncio.timeout(30):
        unmet = await waiting.wait_for_precondition(runner, "replicas", 3600.0, print, None)
    assert "Patroni is not running on pgha3, and has no data there" in str(unmet.error)
    assert not unmet.needs_user


@pytest.mark.parametrize("state", ["running", "stopped", "silent"])
async def test_progress_stays_while_a_replica_may_exist(runner, lab, sources, state):
    remove_servers(lab, sources, SERVERS)
    node = lab.nodes["pgha2"]
    if state == "running":
        node.processes["patroni"] = "postgres"
    elif state == "stopped":
        node.answers["ls -d"] = f"{PATRONI_MARKER_PATH}\n"
    else:
        node.link = "down"
        node.link_reason = "it does not answer"
    await Preparation(runner, "pg-hba", None, print)._reopen_unbuilt()
    assert all(runner.statuses[step.id].done for step in BUILDING)
