"""Steps and preparations on a machine that is slow."""

from contextlib import aclosing
from unittest.mock import AsyncMock

import pytest

from pghalab.course.checks import probe
from pghalab.course.diagnostics import Diagnosis
from pghalab.course.running import slow_machine, step_execution
from pghalab.course.running.reporting import SilentReporter, prepare, run_step
from pghalab.course.running.run_options import RunOptions
from pghalab.lab.types import CommandResult
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.course import write_course
from tests.support.waiting import until

STEP = """id: start
kind: command
node: pgha1
command: start etcd
checks:
  - {check}: {{on: [pgha1, pgha2], name: etcd}}
    within: 60"""
UNRELATED = Diagnosis("hba-closed", "pg_hba.conf rejects pgha4.", "Add a rule.")


@pytest.fixture
def runner(tmp_path, lab, sources, request):
    step = STEP.format(check=getattr(request, "param", "process"))
    course = write_course(tmp_path / "lessons", step, "id: goal\nkind: read")
    runner = runner_on(lab, sources, tmp_path / "state", course)
    runner.diagnose = AsyncMock(return_value=(UNRELATED,))
    return runner


@pytest.fixture(autouse=True)
def starts_at(lab, monkeypatch):
    """The node on which etcd starts at each time. A round of checks takes ten seconds."""
    nodes = {}
    now = 0

    async def rest(*_):
        nonlocal now
        now += 10
        if now in nodes:
            lab.nodes[nodes[now]].processes["etcd"] = "postgres"

    lab.slowdown = 10
    lab.speed.clock = lambda: now
    monkeypatch.setattr(step_execution, "sleep_after_attempt", rest)
    return nodes


async def run(runner):
    return await run_step(runner, runner.course.step("start"), SilentReporter(), RunOptions(concurrent=True))


async def test_step_waits_while_there_is_progress(runner, starts_at):
    starts_at |= {200: "pgha1", 450: "pgha2"}
    assert (await run(runner)).ok


async def test_step_without_progress_names_its_limit(runner):
    report = await run(runner)
    assert report.run.reason.startswith("the time limit of 300 s ran out on this slow machine; etcd is not running")
    assert [diagnosis.name for diagnosis in report.diagnoses] == ["slow-machine"]


async def test_fast_machine_is_not_blamed(runner, lab):
    lab.slowdown = 1
    report = await run(runner)
    assert report.run.reason.startswith("the time limit of 60 s ran out; ")
    assert report.diagnoses == (UNRELATED,)


@pytest.mark.parametrize("runner", ["service"], indirect=True)
async def test_service_that_has_ended_gets_no_more_time(runner, lab):
    assert (await run(runner)).run.reason.startswith("etcd is not running on pgha1")
    assert lab.speed.clock() == 60


@pytest.mark.parametrize(
    ("result", "reason"),
    [(CommandResult("timeout", None, 60.0), "the command timed out"), (CommandResult("exited", 1, 0.0), "etcd is not")],
)
async def test_failed_command_gets_no_more_time(runner, lab, result, reason):
    lab.nodes["pgha1"].script = lambda node, command: [result]
    assert (await run(runner)).run.reason.startswith(reason)
    assert lab.speed.clock() == 10


async def test_preparation_reports_a_slow_machine_once(runner, monkeypatch):
    monkeypatch.setattr(slow_machine, "MEASURE_EVERY_SECONDS", 0.0)
    lines = []
    monkeypatch.setattr(SilentReporter, "print_line", lambda self, line: lines.append(line))
    await prepare(runner, "goal", SilentReporter(), [])
    assert sum(line.startswith("This machine is slow") for line in lines) == 1


async def test_late_answer_keeps_the_known_cause(runner, lab):
    await runner.evaluate("start")
    lab.nodes["pgha1"].slow = 1000
    late, _ = (await runner.evaluate("start")).results
    assert late.verdict == "unknown"
    assert late.actual == "last seen: etcd is not running on pgha1; now: pgha1: it gave no answer"


async def test_known_cause_comes_before_a_late_answer(runner, lab):
    lab.nodes["pgha1"].slow = 1000
    assert "; etcd is not running on pgha2" in (await run(runner)).run.reason


async def test_probe_waits_for_a_late_answer(runner, lab, monkeypatch):
    node = lab.nodes["pgha1"]
    answer = node.run

    async def answer_late(command, **options):
        lab.speed.clock = lambda: 0.02
        await until(lambda: lab.speed.was_slow)
        return await answer(command, **options)

    monkeypatch.setattr(probe, "FIRST_TIMEOUT_SECONDS", 0.01)
    monkeypatch.setattr(node, "run", answer_late)
    async with aclosing(runner.evaluator.new_probe()) as opened:
        assert await opened.processes(node)
