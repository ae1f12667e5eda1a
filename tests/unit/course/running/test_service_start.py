"""Starting what has data but no process."""

from itertools import count
from unittest.mock import AsyncMock

import pytest

from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR, PATRONI_MARKER_PATH
from pghalab.course.checks.patroni_start_order import StartDecision
from pghalab.course.running import evaluator, service_start
from pghalab.course.running.intended_faults import NO_FAULTS
from pghalab.lab.types import CommandOutput, Container, LabError
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.control import SYSTEM, at
from tests.support.fake_lab.course import write_course


@pytest.fixture
def order(lab, sources, monkeypatch):
    """A stopped cluster whose last leader was pgha2. Patroni starts as on a node, and its node is added to the list."""
    monkeypatch.setattr(service_start, "RETRY_EVERY", 0.01)
    started = []
    at(lab, "pgha1", "shut down", 0, "0/3000060")
    at(lab, "pgha2", "shut down", 3, "0/5000060")
    at(lab, "pgha3", "shut down in recovery", 3, "0/4000000")
    sources.dcs["initialize"] = SYSTEM
    for name, node in lab.nodes.items():
        node.processes["etcd"] = "postgres"
        if name in ("pgha1", "pgha2", "pgha3"):
            node.answers["ls -d"] = f"{PATRONI_MARKER_PATH}\n"

        async def run(command, *, node=node, real=node.run, **options):
            if "nohup patroni" not in command:
                return await real(command, **options)
            started.append(node.name)
            node.processes |= {"patroni": "postgres", "postgres": "postgres"}
            if node.name == "pgha2":
                sources.dcs["leader"] = "pgha2"
                sources.rows["pgha2", "pg_is_in_recovery"] = [(SYSTEM, False, 4, 0x5000100)]
            return CommandOutput(0, "started Patroni\n", "", 0.0)

        monkeypatch.setattr(node, "run", run)
    return started


@pytest.fixture
def runner(tmp_path, lab, sources):
    return runner_on(lab, sources, tmp_path / "state", write_course(tmp_path / "lessons", "id: a\nkind: read"))


async def test_last_leader_starts_first(runner, order):
    lines = []
    assert await runner.start_services(lines.append)
    assert order[0] == "pgha2" and sorted(order) == ["pgha1", "pgha2", "pgha3"]
    assert lines[0] == "pgha2: started Patroni"
    assert not await runner.start_services(lines.append), "nothing has stopped"


@pytest.mark.parametrize(("address", "action"), [("192.168.50.11", "start"), ("", "up")])
async def test_node_without_a_port_is_started_and_one_without_an_address_connected(runner, lab, address, action):
    lab.states["pgha2"] = Container("pgha2", "running", address, None)
    assert await runner.revive_nodes(print) == ["pgha2"]
    assert lab.acted == [action]


async def test_unreachable_node_needs_consent(runner, order, lab):
    lab.nodes["pgha3"].link = "down"
    lab.nodes["pgha3"].link_reason = "it does not answer."
    with pytest.raises(LabError, match="pgha3 is unreachable"):
        await runner.start_services(print)
    assert await runner.start_services(print, ("pgha3",)) and order == ["pgha2", "pgha1"]


async def test_lost_site_does_not_return_as_a_second_leader(runner, order, lab, sources):
    """The second data centre has taken over, and accepts writes with the same data."""
    lab.nodes["pgha4"].processes |= {"patroni": "postgres", "postgres": "postgres"}
    sources.rows["pgha4", "pg_is_in_recovery"] = [(SYSTEM, False)]
    with pytest.raises(LabError, match="two leaders"):
        await runner.start_services(print)
    assert order == []


async def test_stopped_nodes_are_started(runner, lab):
    lab.put("exited")
    assert not lab.acted
    await runner.revive_nodes(print)
    assert lab.acted == ["start"]
    lab.put("absent")
    lab.created = ""
    for node in lab.nodes.values():
        # A console that was just opened has not looked yet.
        node.link = "connecting"
        node.ran.clear()
    await runner.start_services(print)
    assert lab.acted == ["start"], "a lab without data is created by the lesson"
    assert not any(node.ran for node in lab.nodes.values())


async def test_busy_node_is_asked_again(runner, order, monkeypatch):
    decide = service_start.decide_nodes
    late = [StartDecision("refuse", reason="pgha3 gave no answer", unreachable=("pgha3",))]

    async def decide_nodes(evaluator, names, without):
        return dict.fromkeys(names, late.pop()) if late else await decide(evaluator, names, without)

    monkeypatch.setattr(service_start, "decide_nodes", decide_nodes)
    assert await runner.start_services(print) and sorted(order) == ["pgha1", "pgha2", "pgha3"]


async def test_patroni_does_not_wait_for_an_etcd_that_has_stopped_again(runner, order, lab, monkeypatch):
    monkeypatch.setattr(service_start, "_SETTLE_SECONDS", 0.0)
    waits = AsyncMock(
        side_effect=lambda evaluator, names, without: dict.fromkeys(names, StartDecision("wait", "no leader"))
    )
    monkeypatch.setattr(service_start, "decide_nodes", waits)
    for name, node in lab.nodes.items():
        node.answers["ls -d"] = f"{PATRONI_MARKER_PATH}\n{ETCD_MEMBER_DIR}\n"
        if name >= "pgha3":
            del node.processes["etcd"]
    with pytest.raises(LabError, match="no quorum, because it stopped again on pgha3, pgha4 and pgha5"):
        await runner.start_services(print)


async def test_late_answer_does_not_end_the_wait_for_the_leader(runner, order, monkeypatch):
    now = 0.0
    late = StartDecision("refuse", reason="no answer", unreachable=("pgha1",))
    verdicts = iter([(30.0, StartDecision("wait", "pgha2")), (32.0, late), (34.0, StartDecision("start"))])

    async def decide(evaluator, names, without):
        nonlocal now
        now, decision = next(verdicts)
        return dict.fromkeys(names, decision)

    runner.lab.speed.clock = lambda: now
    monkeypatch.setattr(service_start, "decide_nodes", decide)
    assert await runner.start_services(print) and len(order) == 3


async def test_firewall_rule_that_blocks_ssh_is_removed(runner, lab):
    lab.nodes["pgha5"].answers["firewall-rules"] = "-P INPUT DROP\n"
    lab.nodes["pgha5"].link = "down"
    lines = []
    assert await runner.start_services(lines.append)
    assert lines == ["pgha5: removed the firewall rules"]


@pytest.mark.parametrize("late_request", range(1, 9))
@pytest.mark.parametrize("name", ["pgha1", "pgha2", "pgha4"])
async def test_one_late_answer_does_not_end_the_start(runner, order, lab, monkeypatch, name, late_request):
    monkeypatch.setattr(evaluator, "RETRY_EVERY", 0.01)
    node = lab.nodes[name]
    answer = node.run
    requests = count(1)

    async def run(command, **options):
        if next(requests) == late_request:
            raise LabError("a command did not finish", node=name, kind="timeout")
        return await answer(command, **options)

    monkeypatch.setattr(node, "run", run)
    assert await runner.start_services(print)
    assert order[0] == "pgha2" and sorted(order) == ["pgha1", "pgha2", "pgha3"]


@pytest.mark.parametrize(("slowdown", "advice"), [(1, "pghalab doctor --lab"), (10, "Close other programs")])
async def test_node_that_stays_late_gets_advice(runner, lab, monkeypatch, slowdown, advice):
    monkeypatch.setattr(evaluator, "RETRY_EVERY", 0.0)
    monkeypatch.setattr(evaluator, "CONNECT_TIMEOUT_SECONDS", 0.01)
    lab.slowdown = slowdown
    lab.nodes["pgha1"].slow = 100_000
    with pytest.raises(LabError, match="pgha1") as caught:
        await service_start.find_unintended_stops(runner.evaluator, NO_FAULTS)
    assert advice in caught.value.fix
