"""Checks of nodes that cannot be reached are unknown, neither passed nor failed."""

import asyncio

import pytest

from pghalab.course.checks import evaluate
from pghalab.course.checks.base import CheckContext
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.events import ChecksEvaluated, CommandStarted, StepEnded, explain
from pghalab.course.models import CheckSpec
from pghalab.course.running import evaluator
from pghalab.course.running.run_options import RunOptions
from pghalab.lab.types import Container, LabError
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.course import write_course
from tests.support.fake_lab.sources import FakeSources, cluster_of_three

ETCD = ("process", {"on": ["pgha3"], "name": "etcd"})


async def check(lab, sources, name, params):
    facts = ClusterProbe(lab, sources)
    try:
        return await evaluate(CheckSpec(name, params, 1.0, 1), CheckContext(facts))
    finally:
        await facts.aclose()


def cut_off(lab, node, link="down", state="running"):
    lab.nodes[node].link = link
    lab.nodes[node].link_reason = "it does not answer any more. Look at the doctor."
    lab.states[node] = Container(node, state, lab.nodes[node].address, None)


@pytest.mark.parametrize(
    ("state", "verdict", "actual"),
    [
        ("running", "unknown", "pgha3 is unreachable: it does not answer any more"),
        ("paused", "unknown", "pgha3 is paused"),
        ("exited", "fails", "pgha3 is stopped"),
        ("absent", "fails", "pgha3 has no container"),
    ],
)
async def test_unreachable_node_is_unknown_and_stopped_container_fails(lab, sources, state, verdict, actual):
    cut_off(lab, "pgha3", state=state)
    (result,) = await check(lab, sources, *ETCD)
    assert (result.verdict, result.actual, result.ok) == (verdict, actual, False)
    if verdict == "unknown":
        assert explain(result) == f"“etcd is running” cannot be checked: {actual}"


async def test_stopped_service_fails(lab, sources):
    (result,) = await check(lab, sources, *ETCD)
    assert (result.verdict, result.actual) == ("fails", "etcd is not running on pgha3")


async def test_etcd_is_unknown_without_a_reachable_node(lab, sources):
    for name in lab.nodes:
        cut_off(lab, name, state="paused")
    (result,) = await check(lab, sources, "dcs_key", {"key": "leader"})
    assert result.verdict == "unknown" and "etcd is not running" not in result.actual
    for found in await check(lab, sources, "etcd", {"members": 5}):
        assert found.verdict == "unknown", found


async def test_cluster_with_an_unreachable_member_is_unknown(lab, sources):
    cluster_of_three(lab, sources)
    cut_off(lab, "pgha3")
    (result,) = await check(lab, sources, "cluster", {"streaming": 2})
    assert result.verdict == "unknown"
    sources.patronis["pgha2"] = dict(sources.patronis["pgha1"])
    (result,) = await check(lab, sources, "cluster", {"streaming": 2})
    assert result.verdict == "fails"


STEP = """id: one
kind: command
node: pgha1
command: do it
checks:
  - process: {on: [pgha3], name: etcd}
    within: 30"""
GUARD = """
guard:
  - process: {on: [pgha3], name: postgres, running: false}
    otherwise: Leave it alone.
guard_reason: pgha3 lives."""


def runner(tmp_path, lab, block, sources=None):
    course = write_course(tmp_path / "lessons", block)
    return runner_on(lab, sources or FakeSources(), tmp_path / "state", course)


async def events(made, **options):
    return [event async for event in made.run("one", RunOptions(**options))]


async def test_guard_that_cannot_check_names_the_fix(tmp_path, lab):
    cut_off(lab, "pgha3")
    end = (await events(runner(tmp_path, lab, STEP + GUARD)))[-1]
    assert isinstance(end, StepEnded)
    assert (end.outcome, end.code) == ("refused", "unseen")
    assert "cannot be checked: pgha3 is unreachable" in end.reason and "`pghalab start`" in end.reason
    assert "pgha3 lives" not in end.reason, "that was not checked"
    assert "do it" not in lab.nodes["pgha1"].ran


@pytest.mark.parametrize(
    ("state", "actual"), [("absent", "pgha3 has no container"), ("exited", "pgha3 is stopped")], ids=str
)
async def test_guard_names_the_stopped_node(tmp_path, lab, state, actual):
    cut_off(lab, "pgha3", state=state)
    end = (await events(runner(tmp_path, lab, STEP + GUARD)))[-1]
    assert (end.outcome, end.code) == ("refused", "lab")
    assert end.reason == f"{actual}. Run `pghalab up` to create and start missing nodes."
    assert "do it" not in lab.nodes["pgha1"].ran


async def test_guard_names_its_finding(tmp_path, lab):
    lab.nodes["pgha3"].processes["postgres"] = "postgres"
    end = (await events(runner(tmp_path, lab, STEP + GUARD)))[-1]
    assert end.code == "guard"
    assert end.reason.startswith("pgha3 lives. Found: PostgreSQL is running on pgha3")
    assert end.reason.endswith("Leave it alone.")


async def test_guard_waits_for_the_connection(tmp_path, lab, monkeypatch):
    node = lab.nodes["pgha3"]
    node.link = "connecting"
    node.processes = {"etcd": "postgres"}
    real = node.run
    asked = 0

    async def connecting(command, **options):
        nonlocal asked
        if node.link == "connecting":
            asked += 1
            if asked == 3:
                node.link = "up"
            raise LabError("the console is connecting to it.", node="pgha3", kind="connecting")
        return await real(command, **options)

    monkeypatch.setattr(node, "run", connecting)
    async with asyncio.timeout(10):
        end = (await events(runner(tmp_path, lab, STEP + GUARD), again=True))[-1]
    assert end.outcome == "done"


async def test_refused_connection_ends_the_wait(tmp_path, lab):
    cut_off(lab, "pgha3", "refused")
    async with asyncio.timeout(10):
        seen = await events(runner(tmp_path, lab, STEP))
    checks = [event for event in seen if isinstance(event, ChecksEvaluated)]
    assert len(checks) == 1 and checks[0].results[0].verdict == "unknown"
    assert seen[-1].outcome == "failed" and "cannot be checked" in seen[-1].reason


async def test_placeholder_waits_for_the_connection(tmp_path, lab, sources, monkeypatch):
    cluster_of_three(lab, sources)
    asked = 0

    def connecting(real):
        async def run(command, **options):
            nonlocal asked
            asked += 1
            if asked <= 2 * len(lab.nodes):
                raise LabError("the console is connecting to it.", kind="connecting")
            return await real(command, **options)

        return run

    for node in lab.nodes.values():
        monkeypatch.setattr(node, "run", connecting(node.run))
    block = 'id: one\nkind: command\nnode: "{{leader}}"\ncommand: do it\nno_check: x'
    made = runner(tmp_path, lab, block, sources)
    async with asyncio.timeout(10):
        end = (await events(made))[-1]
    assert end.outcome == "done" and "do it" in lab.nodes["pgha1"].ran


async def test_guard_asks_a_slow_node_again(tmp_path, lab):
    node = lab.nodes["pgha3"]
    node.processes = {"etcd": "postgres"}
    node.slow = 2
    async with asyncio.timeout(10):
        assert (await events(runner(tmp_path, lab, STEP + GUARD), again=True))[-1].outcome == "done"


async def test_slow_node_does_not_repeat_a_finished_step(tmp_path, lab):
    node = lab.nodes["pgha3"]
    node.processes = {"etcd": "postgres"}
    node.slow = 2
    assert (await events(runner(tmp_path, lab, STEP)))[-1].outcome == "already"
    assert "do it" not in lab.nodes["pgha1"].ran


BOTH = """id: one
kind: command
node: pgha1
command: do it
checks:
  - process: {on: [pgha1], name: etcd}
  - process: {on: [pgha3], name: etcd}"""


async def test_failed_check_does_not_wait_for_an_unknown_one(tmp_path, lab, monkeypatch):
    lab.nodes["pgha3"].slow = 1000
    made = runner(tmp_path, lab, BOTH)
    monkeypatch.setattr(evaluator, "CONNECT_TIMEOUT_SECONDS", 60.0)
    async with asyncio.timeout(10):
        async for event in made.run("one"):
            if isinstance(event, CommandStarted):
                return
    raise AssertionError("the command was not run")
