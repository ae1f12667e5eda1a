"""Steps that run a second time, and a cluster that starts again after all its nodes have stopped."""

from __future__ import annotations

import asyncio
import contextlib
import shlex
import time

from pghalab.course.checks import evaluate
from pghalab.course.checks.base import CheckContext
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.events import SUCCESSFUL, StepEnded, explain
from pghalab.course.models import CheckSpec
from pghalab.course.running.run_options import RunOptions
from pghalab.course.running.start_order_guard import find_starting_step
from pghalab.lab.deploy import lifecycle
from tests.support.live.cluster import START_ETCD
from tests.support.live.mistakes import END_PATRONI

STREAMS = (CheckSpec("cluster", {"streaming": 2}, 60, 1), CheckSpec("replication", {"streaming": 2}, 60, 1))
ARRIVES = CheckSpec("marker", {}, 60, 1)


async def run(runner, step, *, again=False):
    ended = None
    async with contextlib.aclosing(runner.run(step.id, RunOptions(again=again))) as events:
        async for event in events:
            if isinstance(event, StepEnded):
                ended = event
    assert ended is not None
    print(f"{ended.outcome:<8} {ended.seconds:6.1f} s  {step.id}  {ended.reason}")
    return ended


async def wrong(lab, runner, *specs):
    facts = ClusterProbe(lab)
    try:
        context = CheckContext(facts, runner.names)
        groups = await asyncio.gather(*(evaluate(spec, context) for spec in specs))
    finally:
        await facts.aclose()
    return [result for group in groups for result in group if not result.ok]


async def streams_again(lab, runner):
    """Wait until two replicas stream and receive a new row."""
    until = time.monotonic() + 90
    while failed := await wrong(lab, runner, *STREAMS):
        assert time.monotonic() < until, [explain(result) for result in failed]
        await asyncio.sleep(0.5)
    assert await wrong(lab, runner, ARRIVES) == []


async def leader(lab):
    facts = ClusterProbe(lab)
    try:
        return (await facts.leader()).name
    finally:
        await facts.aclose()


async def test_second_run_repeats_a_step_unless_its_guard_refuses(runner):
    for step in runner.course.lesson_of("switchover-pgha1").steps:
        assert (await run(runner, step)).outcome in SUCCESSFUL
    for name, outcome in (("etcd-status", "done"), ("hba-proof", "done"), ("patroni-empty", "refused")):
        ended = await run(runner, runner.course.step(name), again=True)
        assert ended.outcome == outcome, f"{name}: {ended.outcome}: {ended.reason}"
        assert runner.statuses[name].done, name
    await streams_again(runner.lab, runner)


async def sql(lab, node, text):
    result = await lab.nodes[node].run(f"psql -XAtc {shlex.quote(text)}", user="postgres")
    assert result.exit_status == 0, result.stderr
    return result.stdout.strip()


async def test_last_leader_starts_first(runner, engine):
    """After a failover and a restart of all nodes, the last leader starts first, and no row is lost."""
    lab = runner.lab
    containers = {
        name: engine.client.containers.get(found.id)
        for name, found in (await lifecycle.fetch_nodes(engine, lab.settings)).items()
    }
    old = await leader(lab)
    await sql(lab, old, "create table kept (n int)")
    await streams_again(lab, runner)
    # A regular stop releases the leader key. Otherwise the lease has to expire.
    assert (await lab.nodes[old].run(END_PATRONI, timeout=60)).exit_status == 0
    await asyncio.to_thread(containers[old].stop, timeout=5)
    async with asyncio.timeout(90):
        while await wrong(lab, runner, CheckSpec("patroni", {"on": "leader", "role": "leader"}, 1, 1)) or (
            (new := await leader(lab)) == old
        ):
            await asyncio.sleep(0.5)
    await sql(lab, new, "insert into kept select generate_series(1, 1000)")
    await lab.stop()
    await lab.start()
    await lab.wait_for_connections()

    start = {node: runner.course.step(find_starting_step(runner.evaluator, node)) for node in list(lab.nodes)[:3]}
    await asyncio.gather(*(node.run(START_ETCD, user="postgres") for node in lab.nodes.values()))
    # A node without the newest rows may not start first. With the others paused, the newest rows are unknown.
    ended = await run(runner, start[old], again=True)
    assert (ended.outcome, ended.code, ended.first) == ("refused", "order", start[new].id)
    assert f"{new} was the last leader" in ended.reason
    others = {name: containers[name] for name in start if name != old}
    for container in others.values():
        await asyncio.to_thread(engine.pause_container, str(container.id))
    ended = await run(runner, start[old], again=True)
    assert (ended.outcome, ended.code) == ("refused", "unseen")
    assert all(f"{name} is paused" in ended.reason for name in others)
    for container in others.values():
        await asyncio.to_thread(container.unpause)
    await lab.wait_for_connections()

    started = []
    assert await runner.start_services(started.append)
    assert started.index(f"{new}: started Patroni") < started.index(f"{old}: started Patroni")
    await streams_again(lab, runner)
    for name in start:
        assert await sql(lab, name, "select count(*) from kept") == "1000", name
    assert await runner.find_missing("free") == ""
