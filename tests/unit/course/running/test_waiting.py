"""A preparation shows what it waits for, and stops waiting when the cause is known."""

import asyncio
import io
from unittest.mock import AsyncMock

import pytest

from pghalab.course.diagnostics.base import NO_ETCD, START_AGAIN, Diagnosis
from pghalab.course.diagnostics.lab_diagnosis import LabDiagnosis
from pghalab.course.diagnostics.persistence import select_permanent
from pghalab.course.events import OutputPrinted, StepStarted
from pghalab.course.run import Run
from pghalab.course.running import preparation
from pghalab.course.running.preconditions import find_building_steps
from pghalab.course.running.reporting import SilentReporter, StepReport, TextReporter, run_step
from pghalab.course.running.run_options import RunOptions
from pghalab.course.running.service_start import ServiceError
from pghalab.course.running.waiting import wait_for_precondition
from pghalab.lab.types import Output, ProgressLine
from tests.support.course.preparation import prepare
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.files import put_logs
from tests.support.fake_lab.node import format_log_line
from tests.support.fake_lab.sources import cluster_of_three
from tests.support.virtual_time import on_virtual_clock
from tests.support.waiting import until

COURSE = shipped_course()
ENDED = Diagnosis("etcd-ended", "etcd is not running on pgha5.", START_AGAIN, ("pgha5",), explains=NO_ETCD[1:])
DAMAGED = Diagnosis("etcd-damaged", "Its data is damaged.", "See lesson 16.", ("pgha5",), explains=NO_ETCD)
DATA_LOST = Diagnosis("cluster-data-lost", "No server has its data.", "Start over.")
WAITING = "waiting for leader to bootstrap"
RESTORING = "bootstrap (without leader) in progress"


def found(cause, *effects):
    return LabDiagnosis((cause,), all_diagnoses=(cause, *effects))


@pytest.fixture
def runner(tmp_path, lab, sources, monkeypatch):
    """A cluster that was built, and whose services have just been started. Only a cause ends a wait."""
    monkeypatch.setattr(preparation, "RECOVERY_SECONDS", 3600.0)
    cluster_of_three(lab, sources)
    runner = runner_on(lab, sources, tmp_path / "state", COURSE)
    for step in find_building_steps(COURSE, COURSE.lesson_of("failover-kill")):
        runner.tracker.mark_done(step.id)
    runner.start_services = AsyncMock(return_value=True)
    return runner


@pytest.mark.parametrize(
    ("diagnosis", "words"),
    [
        (found(DAMAGED, ENDED), "Its data is damaged. See lesson 16."),
        (found(ENDED), "Starting it has not helped. The end of its log in /var/log/etcd shows why."),
    ],
)
@on_virtual_clock
async def test_known_cause_ends_the_preparation(runner, lab, diagnosis, words):
    runner.find_missing = AsyncMock(return_value="4 healthy members; etcd is not running on pgha5")
    runner.diagnose_lab = AsyncMock(return_value=diagnosis)
    async with asyncio.timeout(25):
        ready, ran, (waits, problem) = await prepare(runner, "failover")
    assert (ready, ran, waits) == (False, [], "Waiting for the cluster: 4 healthy members")
    assert problem.endswith(words) and "`B`" not in problem


@on_virtual_clock
async def test_service_that_was_not_listed_yet_is_no_cause(runner, lab):
    runner.find_missing = AsyncMock(side_effect=["no leader"] * 30 + [""])
    runner.diagnose_lab = AsyncMock(side_effect=[found(ENDED)] * 2 + [LabDiagnosis(())] * 30)
    assert await wait_for_precondition(runner, "cluster", 3600.0, print, None) is None
    assert runner.diagnose_lab.await_count > 2


def log(lab, lines):
    put_logs(lab.nodes["pgha1"], "patroni", (0, "".join(map(format_log_line, lines))))


@on_virtual_clock
async def test_lost_data_ends_the_preparation_with_patronis_line(runner, lab):
    log(lab, [WAITING, WAITING])
    runner.find_missing = AsyncMock(return_value="the cluster has no leader")
    runner.diagnose_lab = AsyncMock(return_value=found(DATA_LOST))
    async with asyncio.timeout(30):
        ready, ran, lines = await prepare(runner, "replicas")
    assert (ready, ran) == (False, [])
    assert lines[-1].splitlines() == [
        "The cluster is not ready. No server has its data.",
        "  Patroni on pgha1 keeps logging: waiting for leader to bootstrap",
        "  Start over.",
    ]


@pytest.mark.parametrize(
    ("condition", "lines", "diagnosis"),
    [
        pytest.param("leader", [WAITING], found(DATA_LOST), id="not-repeated"),
        pytest.param("leader", [RESTORING, RESTORING], found(DATA_LOST), id="another-line"),
        pytest.param("leader", [WAITING, WAITING], LabDiagnosis(()), id="no-diagnosis"),
        pytest.param("etcd", [WAITING, WAITING], found(DATA_LOST), id="needs-no-data"),
    ],
)
@on_virtual_clock
async def test_wait_continues_unless_lost_data_blocks_it(runner, lab, condition, lines, diagnosis):
    log(lab, lines)
    runner.find_missing = AsyncMock(side_effect=["not ready"] * 30 + [""])
    runner.diagnose_lab = AsyncMock(return_value=diagnosis)
    assert await wait_for_precondition(runner, condition, 3600.0, print, None) is None


def test_only_lasting_mistakes_of_the_condition_count():
    servers = ["pgha1", "pgha2", "pgha3"]
    ended = Diagnosis("patroni-ended", "", "", ("pgha2",))
    assert select_permanent(found(ended), servers) == (ended,)
    assert not select_permanent(found(ended), [])
    assert not select_permanent(found(Diagnosis("patroni-ended", "", "", ("pgha5",))), servers)
    assert not select_permanent(found(Diagnosis("patroni-no-majority", "", "")), servers)
    assert not select_permanent(found(DAMAGED), servers), "etcd runs"


async def test_failed_start_names_its_cause(runner):
    runner.start_services = AsyncMock(side_effect=ServiceError("etcd has no quorum."))
    runner.diagnose_lab = AsyncMock(return_value=found(DAMAGED, ENDED))
    assert await prepare(runner, "failover") == (False, [], ["etcd has no quorum. Its data is damaged. See lesson 16."])


async def test_server_that_waited_for_its_turn_has_not_stopped_again(runner):
    runner.start_services = AsyncMock(side_effect=ServiceError("pgha1 is unreachable."))
    ended = Diagnosis("patroni-ended", "", START_AGAIN, ("pgha2",), explains=("patroni-ended",))
    runner.diagnose_lab = AsyncMock(return_value=found(ended))
    assert await prepare(runner, "failover") == (False, [], ["pgha1 is unreachable."])


async def test_step_that_fails_in_a_preparation_does_not_advise_one(runner, lab):
    lab.nodes["pgha4"].link = "down"
    runner.diagnose = AsyncMock(return_value=(ENDED,))
    report = await run_step(runner, COURSE.step("failover-shop"), SilentReporter(), RunOptions(concurrent=True))
    assert not report.ok and [diagnosis.fix.split(".")[0] for diagnosis in report.diagnoses] == [
        "Starting it has not helped"
    ]


async def test_missing_replicas_are_named_first(runner, lab):
    del lab.nodes["pgha3"].processes["patroni"]
    assert (await runner.find_missing("replicas")).startswith("pgha3 is not streaming; ")
    del lab.nodes["pgha2"].processes["patroni"]
    assert (await runner.find_missing("replicas")).startswith("the replicas are missing; pgha1 is the leader")


async def test_silence_is_ended_without_a_terminal(monkeypatch):
    monkeypatch.setattr("pghalab.lab.wait.MAX_SILENCE_SECONDS", 0.01)
    out = io.StringIO()
    with TextReporter(0, out) as reporter:
        async with reporter.show_activity():
            await until(lambda: " s: Waiting for the lab\n" in out.getvalue())
            reporter.on_event(StepStarted("build", "Build the image"))
            await until(lambda: " s: Build the image\n" in out.getvalue())
            reporter.on_event(OutputPrinted("build", Output("stdout", "", ProgressLine("", 2, 5, "installing Python"))))
            await until(lambda: " s: installing Python (2 of 5)\n" in out.getvalue())


def test_total_includes_the_last_step_of_an_unfinished_lesson():
    out = io.StringIO()
    reporter = TextReporter(0, out)
    reporter.on_step_end(StepReport(COURSE.step("clients-end"), Run("clients-end")))
    reporter.expect_more(4)
    reporter.on_step_end(StepReport(COURSE.step("clients-haproxy"), Run("clients-haproxy")))
    assert "\n2/5 " in out.getvalue()


async def test_leader_that_does_not_start_is_named_with_its_cause(runner):
    runner.start_services = AsyncMock(side_effect=ServiceError("pgha1 is not the leader yet."))
    lock = Diagnosis("server-not-starting", "Its lock file is empty.", "Remove it.", ("pgha1",), explains=("leader",))
    runner.diagnose_lab = AsyncMock(return_value=found(lock))
    assert (await prepare(runner, "failover"))[2] == ["pgha1 is not the leader yet. Its lock file is empty. Remove it."]
