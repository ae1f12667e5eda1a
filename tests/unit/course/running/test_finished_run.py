"""A run whose steps are all done starts what has stopped."""

import io
import json
import re
from unittest.mock import AsyncMock

import pytest

from pghalab.course.running import preparation
from pghalab.course.running.intended_faults import Service
from pghalab.course.running.reporting import JsonReporter, TextReporter, run_steps, select_steps
from pghalab.lab.types import LabError
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.sources import cluster_of_three

COURSE = shipped_course()


class Services:
    """A runner on a healthy cluster whose services can stop. `starts` has the `without` of each start."""

    def __init__(self, runner, sources):
        self.runner = runner
        self.sources = sources
        self.starts = []
        self.stopped = {}
        self.returns = True
        self.processes = {node: dict(node.processes) for node in runner.lab.nodes.values()}

    def finish(self, step):
        for earlier in select_steps(COURSE, to=step):
            self.runner.tracker.mark_done(earlier.id)

    def kill(self, node):
        self.stopped[node] = self.sources.patronis.pop(node)

    def stop_all(self):
        for name in list(self.sources.patronis):
            self.kill(name)
        for node in self.runner.lab.nodes.values():
            node.processes.clear()

    async def start(self, report, without=(), faults=None):
        self.starts.append(tuple(without))
        self.faults = faults
        stopped = self.stopped
        self.stopped = {}
        for name in stopped:
            report(f"{name}: started Patroni")
        if self.returns:
            self.sources.patronis.update(stopped)
            for node, processes in self.processes.items():
                node.processes.update(processes)
        return bool(stopped)

    def list_commands(self):
        """Return the steps of lessons after the build that were run."""
        return [ran.step for ran in self.runner.ran if COURSE.lesson_of(ran.step).number > 13]

    async def run(self, without=(), **selection):
        """Return the reports of the failed steps, and the output."""
        out = io.StringIO()
        reports = []
        with TextReporter(0, out) as reporter:
            await run_steps(self.runner, select_steps(COURSE, **selection), reporter, reports, without)
        return [report for report in reports if not report.ok], out.getvalue()


@pytest.fixture
def services(tmp_path, lab, sources, monkeypatch):
    monkeypatch.setattr(preparation, "RECOVERY_SECONDS", 0.0)
    cluster_of_three(lab, sources)
    sources.logins["pgha4", "pgha1"] = (True, "")
    made = Services(runner_on(lab, sources, tmp_path / "state", COURSE), sources)
    monkeypatch.setattr(made.runner, "start_services", made.start)
    made.finish("replication-create")
    return made


@pytest.mark.parametrize("selection", [{"to": "replication-stat"}, {"to": "leader-list"}, {"lessons": ["pg-hba"]}])
async def test_finished_run_starts_the_cluster(services, selection):
    services.stop_all()
    failed, printed = await services.run(**selection)
    assert not failed and printed.startswith("pgha1: started Patroni\n")
    assert not await services.runner.find_missing("cluster")


async def test_single_stopped_server_is_started(services):
    services.kill("pgha3")
    failed, printed = await services.run(to="replication-stat")
    assert not failed and printed.startswith("pgha3: started Patroni\n")


async def test_healthy_lab_prints_only_its_steps(services):
    failed, printed = await services.run(lessons=["pg-hba"])
    assert not failed and all(" already " in line for line in printed.splitlines())


async def test_cluster_that_does_not_return_fails_the_run(services):
    services.stop_all()
    services.returns = False
    (failed,), printed = await services.run(to="etcd-status")
    assert failed.run.reason.startswith("The cluster is not ready: ") and printed.count("is not ready") == 1


async def test_refused_start_fails_the_run(services, monkeypatch):
    async def refuse(*arguments):
        raise LabError("pgha3 is unreachable.")

    monkeypatch.setattr(services.runner, "start_services", refuse)
    (failed,), _ = await services.run(to="replication-stat")
    assert failed.run.reason == "pgha3 is unreachable."


async def test_run_without_a_node_does_not_expect_it(services):
    services.stop_all()
    del services.stopped["pgha3"]
    failed, _ = await services.run(["pgha3"], to="replication-stat")
    assert not failed and services.starts == [("pgha3",)]


async def test_json_has_only_events(services, capsys):
    services.stop_all()
    out = io.StringIO()
    await run_steps(services.runner, select_steps(COURSE, lessons=["pg-hba"]), JsonReporter(out), [])
    assert all("event" in json.loads(line) for line in out.getvalue().splitlines())
    assert "pgha1: started Patroni" in capsys.readouterr().err


async def test_failure_of_a_lesson_stays(services, monkeypatch):
    services.finish("failover-list")
    monkeypatch.setattr(services.runner.evaluator, "check_effect", AsyncMock(return_value=[]))
    services.runner.progress.record("failover-shop").values = {"crashed_leader": "pgha1"}
    for finished in ("failover", "replication"):
        failed, printed = await services.run(lessons=[finished], to="failover-list")
        assert not failed and services.faults.stops == {Service("Patroni", "pgha1")}
        assert printed.startswith("Lesson 15 has caused a failure on purpose") and "reset failover" in printed


async def test_restart_of_all_nodes_has_ended_the_fault(services):
    services.finish("failover-kill")
    services.stop_all()
    failed, _ = await services.run(to="replication-stat")
    assert not failed and not await services.runner.find_missing("cluster")
    assert services.runner.find_unfinished_lesson() and not services.list_commands(), "the failure is not caused again"


async def test_drill_that_deletes_everything_is_not_ended(services):
    services.finish("lost-all-gone")
    services.stop_all()
    for node in services.runner.lab.nodes.values():
        node.recorded = {}
        node.answers = {}
    failed, _ = await services.run(lessons=["replication"])
    assert not failed and not services.list_commands()


async def test_first_lessons_need_no_engine(tmp_path, sources):
    runner = runner_on(FakeLab(engine_error="No engine answers."), sources, tmp_path / "state", COURSE)
    services = Services(runner, sources)
    services.finish("replication-stat")
    assert (await services.run(to="image-build"))[0] == []
    (failed,), _ = await services.run(to="replication-stat")
    assert failed.run.reason == "No engine answers."


async def test_optional_step_that_a_preparation_has_left_behind_is_superseded(services):
    """`goto` leaves out the loss of etcd's quorum. Once Patroni runs, its guard refuses it."""
    services.runner.tracker.reset(["etcd-three-away"])
    services.kill("pgha3")
    failed, printed = await services.run(lessons=["etcd-start"])
    assert not failed and re.search(r"superseded .* etcd-three-away", printed)
    assert not services.runner.statuses["etcd-three-away"].done and not services.stopped


async def test_nodes_that_do_not_answer_do_not_prove_that_the_failure_has_ended(services):
    services.finish("failover-kill")
    services.runner.progress.record("failover-shop").values = {"crashed_leader": "pgha1"}
    services.stop_all()
    for node in services.runner.lab.nodes.values():
        node.link = "down"
        node.link_reason = "it does not answer"
    services.runner.revive_nodes = AsyncMock(return_value=[])
    (failed,), _ = await services.run(to="replication-stat")
    assert failed.run.reason.startswith("Cannot tell whether") and services.faults.failures
