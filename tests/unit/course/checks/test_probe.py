import asyncio
from contextlib import aclosing

import pytest

from pghalab.course.checks import CHECKS, evaluate
from pghalab.course.checks import probe as facts_module
from pghalab.course.checks.base import CheckContext
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.models import CheckSpec
from pghalab.lab.types import LabError
from tests.support.course.checks import failed, run_check
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.sources import cluster_of_three


async def never(*_, **__):
    await asyncio.Event().wait()


@pytest.fixture
def impatient(monkeypatch):
    monkeypatch.setattr(facts_module, "TIMEOUT_SECONDS", 0.05)
    monkeypatch.setattr(facts_module, "ENGINE_TIMEOUT_SECONDS", 0.05)


@pytest.mark.parametrize(
    ("source", "ask"),
    [
        ("endpoint", lambda facts, node: facts.endpoint(node)),
        ("members", lambda facts, node: facts.etcd_members(node)),
        ("health", lambda facts, node: facts.is_healthy(node)),
        ("patroni", lambda facts, node: facts.patroni(node)),
        ("query", lambda facts, node: facts.query(node, "select 1")),
        ("login", lambda facts, node: facts.login(node, node, "postgres", "postgres")),
    ],
)
async def test_silent_service_times_out(lab, sources, impatient, monkeypatch, source, ask):
    cluster_of_three(lab, sources)
    monkeypatch.setattr(sources, source, never)
    facts = ClusterProbe(lab, sources)
    try:
        async with asyncio.timeout(5):
            with pytest.raises(LabError, match=r"^pgha2 did not answer within 0.05 s") as caught:
                await ask(facts, lab.nodes["pgha2"])
    finally:
        await facts.aclose()
    assert caught.value.kind == "no-answer"


async def test_silent_engine_times_out(impatient, lab, sources, monkeypatch):
    monkeypatch.setattr(lab, "containers", never)
    facts = ClusterProbe(lab, sources)
    try:
        with pytest.raises(LabError, match="the container engine did not answer") as caught:
            await facts.containers()
    finally:
        await facts.aclose()
    assert caught.value.kind == "engine-timeout"


async def test_keys_without_answering_etcd_member(lab, sources, monkeypatch):
    cluster_of_three(lab, sources)

    async def keys(*_):
        raise LabError("etcdserver: no leader")

    monkeypatch.setattr(sources, "keys", keys)
    (result,) = await run_check(lab, sources, "dcs_key", key="leader")
    assert result.actual == "no etcd member answers (etcdserver: no leader)" and not result.known


async def test_repeated_command_runs_once(lab, sources):
    facts = ClusterProbe(lab, sources)
    node = lab.nodes["pgha1"]
    try:
        assert await facts.command(node, "true") == await facts.command(node, "true") == (0, "")
    finally:
        await facts.aclose()
    assert node.ran.count("true") == 1


def asked():
    coroutines = [task.get_coro() for task in asyncio.all_tasks()]
    return {name for each in coroutines if (name := getattr(each, "__qualname__", "")).startswith("ClusterProbe.")}


async def test_closed_probe_sends_no_requests(lab, sources, monkeypatch):
    for node in lab.nodes.values():
        monkeypatch.setattr(node, "run", never)
    monkeypatch.setattr(lab, "containers", never)
    facts = ClusterProbe(lab, sources)

    async def goes_on():
        await asyncio.gather(facts.dcs(), return_exceptions=True)
        await facts.containers()

    going = asyncio.ensure_future(goes_on())
    while not any("_any_etcd" in one for one in asked()):
        await asyncio.sleep(0)
    await facts.aclose()
    assert asked() == set()
    await asyncio.wait({going}, timeout=5)
    assert going.cancelled()
    assert asked() == set()


async def test_checks_report_missing_leader(lab, sources):
    cluster_of_three(lab, sources)
    del sources.dcs["leader"]
    asked = (
        ("replication", {}),
        ("marker", {}),
        ("patroni", {"on": "leader", "role": "leader"}),
    )
    for name, params in asked:
        assert failed(await run_check(lab, sources, name, params)) == "the cluster has no leader"


async def test_probe_caches_answers(lab, sources):
    cluster_of_three(lab, sources)
    facts = ClusterProbe(lab, sources)
    context = CheckContext(facts)
    asked = (
        ("dcs_key", {"key": "leader"}),
        ("config", {"values": {"ttl": 30}}),
        ("replication", {}),
        ("process", {"name": "etcd"}),
        ("process", {"name": "patroni", "on": "data"}),
    )
    for name, params in asked:
        await evaluate(CheckSpec(name, params, 1.0, 1), context)
    await facts.aclose()
    assert [asked for asked in sources.asked if asked.startswith("keys")] == ["keys pgha1"]
    assert all(sum(command.startswith("ps ") for command in node.ran) == 1 for node in lab.nodes.values())


async def test_frozen_node_times_out_once(lab, sources, monkeypatch):
    monkeypatch.setattr("pghalab.course.checks.probe.FIRST_TIMEOUT_SECONDS", 0.3)
    cluster_of_three(lab, sources)
    lab.nodes["pgha5"].hangs = True
    facts = ClusterProbe(lab, sources)
    context = CheckContext(facts)
    for name, params in (("process", {"name": "etcd"}), ("path", {"path": "/x"}), ("etcd", {"members": 5})):
        results = await evaluate(CheckSpec(name, params, 1.0, 1), context)
        assert "pgha5 did not answer within 0.3 s" in failed(results)
    await facts.aclose()
    assert len(lab.nodes["pgha5"].ran) == 1


async def test_slow_node_has_more_time_for_the_next_probe(lab, sources, monkeypatch):
    monkeypatch.setattr("pghalab.course.checks.probe.FIRST_TIMEOUT_SECONDS", 0.1)
    cluster_of_three(lab, sources)
    node = lab.nodes["pgha1"]
    run = lab.nodes["pgha1"].run
    slow_nodes = set()

    async def run_slowly(*words, **options):
        await asyncio.sleep(0.3)
        return await run(*words, **options)

    monkeypatch.setattr(node, "run", run_slowly)
    async with aclosing(ClusterProbe(lab, sources, slow_nodes=slow_nodes)) as probe:
        with pytest.raises(LabError, match=r"pgha1 did not answer within 0\.1 s"):
            await probe.processes(node)
    for _ in range(2):
        async with aclosing(ClusterProbe(lab, sources, slow_nodes=slow_nodes)) as probe:
            assert await probe.processes(node)
    monkeypatch.setattr("pghalab.course.checks.probe.FIRST_TIMEOUT_SECONDS", 2.0)
    async with aclosing(ClusterProbe(lab, sources, slow_nodes=slow_nodes)) as probe:
        assert await probe.processes(node)
    assert slow_nodes == set()


async def test_leader_is_found_despite_frozen_node(lab, sources):
    cluster_of_three(lab, sources)
    sources.dcs["leader"] = "pgha2"
    lab.nodes["pgha1"].hangs = True
    facts = ClusterProbe(lab, sources)
    assert (await facts.leader()).name == "pgha2"
    assert not facts._answers[("processes", "pgha1")].done()
    await facts.aclose()


async def test_disconnected_node_is_not_queried(lab, sources):
    lab.nodes["pgha1"].link = "down"
    lab.nodes["pgha1"].link_reason = "no container. Start it."
    seen = await run_check(lab, sources, "path", on=["pgha1"], path="/x")
    assert failed(seen) == "pgha1 is unreachable: no container"
    assert lab.nodes["pgha1"].ran == []


async def test_every_check_explains_missing_lab(sources):
    lab = FakeLab(engine_error="no container engine answers")
    for node in lab.nodes.values():
        node.link = "down"
        node.link_reason = "no container engine answers"
    given = {
        "name": "etcd",
        "path": "/x",
        "values": {"a": 1},
        "key": "leader",
        "value": "1",
        "from": "pgha1",
        "to": "pgha2",
        "equals": "1",
        "command": "bash x",
        "database": "foobar",
        "state": "started",
        "on": [],
    }
    for name, kind in CHECKS.items():
        params = {key: given[key] for key, param in kind.params.items() if param.required}
        results = await run_check(lab, sources, name, params)
        assert results, name
        assert not any(result.ok for result in results), name
        assert all(result.actual and result.expected for result in results), name


async def test_silent_etcd_member_does_not_delay_keys(lab, sources, monkeypatch):
    monkeypatch.setattr(facts_module, "FIRST_TIMEOUT_SECONDS", 0.2)
    cluster_of_three(lab, sources)
    real = sources.keys

    async def keys(node, prefix):
        if node.name in silent:
            await asyncio.Event().wait()
        return await real(node, prefix)

    monkeypatch.setattr(sources, "keys", keys)
    silent = {"pgha1"}
    async with asyncio.timeout(10):
        facts = ClusterProbe(lab, sources)
        assert (await facts.leader()).name == "pgha1"
        await facts.aclose()
        silent = set(lab.nodes)
        facts = ClusterProbe(lab, sources)
        with pytest.raises(LabError) as caught:
            await facts.dcs()
        await facts.aclose()
    said = caught.value.what.removeprefix("no etcd member answers (").removesuffix(")")
    assert sorted(said.split("; ")) == [f"{name} did not answer within 0.2 s" for name in lab.nodes], (
        "each node is named once"
    )
    assert caught.value.kind == "no-answer"
