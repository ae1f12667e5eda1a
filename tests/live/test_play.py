"""The story, the results and the repair of “What if?” agree with the servers."""

import asyncio
import random
import time
from contextlib import nullcontext, suppress

import pytest

from pghalab.cluster.tables import format_cell
from pghalab.lab.types import LabError
from pghalab.play import repair
from pghalab.play.inspection import fetch_failures
from pghalab.play.moves import BRING_BACK, MOVES
from pghalab.play.nodes import list_servers, run_command
from pghalab.play.observation import find_leader, list_replicas, observe
from pghalab.play.session import PlaySession
from pghalab.play.settings import NORMAL_TTL, SHORT_TTL, Settings
from pghalab.screens.play.result import draw_result
from pghalab.text import format_count
from tests.support.live.playground import (
    MAX_SETTLING_SECONDS,
    list_missing,
    list_promotions,
    list_writable,
    open_playground,
    print_story,
    run_status,
)
from tests.support.waiting import until

CLUSTERS = 5
PAIRS_PER_CLUSTER = 5
STILL_TRUE_SECONDS = 90
PAUSE_SECONDS = (0, 3, 15, 35)
"""Between two failures: together, before Patroni notices the first, while the key expires, and after a failover."""
LEADER_WEIGHT = 5


async def check_status(lab):
    before = await list_writable(lab)
    status, output = await run_status(lab)
    after = await list_writable(lab)
    # The cluster can recover or fail while `status` is running.
    assert status != 0 or 1 in (len(before), len(after)), f"{before} and {after} accept writes:\n{output}"


async def wait_for_result(experiment):
    await until(lambda: experiment.result, MAX_SETTLING_SECONDS)
    return experiment.result


def read_result(playground, result):
    lines = draw_result(playground.experiment, result, playground.history, 200)
    return " ".join("".join(map(format_cell, line)) for line in lines)


def list_claimed_writable(result):
    """A shop that is down means that no server confirms a write, unless the result names one on which orders hang."""
    if result.is_down and not result.observation.stuck:
        return []
    return list(result.observation.writable)


async def check_result(playground):
    """Wait for the result, compare it with the servers, and return it."""
    lab = playground.lab
    experiment = playground.experiment
    # The first result counts, also if it is withdrawn while `status` is running.
    _, result = await asyncio.gather(check_status(lab), wait_for_result(experiment))
    print(f"  After {result.measurement.now - experiment.began:.0f} s: {read_result(playground, result)}", flush=True)
    if result.measurement.lost is not None:
        missing = await list_missing(lab, result.survivor)
        assert result.measurement.lost == sum(number <= result.measurement.last_row for number in missing)
    writable = await list_writable(lab)
    await check_status(lab)
    for node in lab.nodes:
        assert set(await fetch_failures(lab, node)) == set(playground.list_failures(node))
    assert writable == list_claimed_writable(result)
    return result


async def check_still_true(playground, result):
    """Leave the cluster alone, and compare the result with the servers again."""
    lab = playground.lab
    promotions = await list_promotions(lab)
    assert BRING_BACK not in dict(playground.experiment.scenario), "an inspection has overlooked a failure"
    with suppress(TimeoutError):
        seconds = result.measurement.now + STILL_TRUE_SECONDS - time.time()
        await until(lambda: playground.experiment.result is None, seconds)
        pytest.fail(f"The result was withdrawn: {result.observation} became {playground.experiment.observation}")
    assert await list_writable(lab) == list_claimed_writable(result)
    assert await list_promotions(lab) == promotions
    assert observe(playground.cluster).is_taking_orders != result.is_down
    assert observe(playground.cluster).protection == result.observation.protection
    if result.measurement.lost is not None and not result.is_split:
        assert len(await list_missing(lab, result.survivor)) == result.measurement.lost
    print(f"  Still true after {time.time() - result.measurement.now:.0f} s.", flush=True)


async def check_repair(playground):
    lab = playground.lab
    was_over = playground.experiment.is_over
    began = time.monotonic()
    await playground.repair()
    summary = playground.actions[-1].text
    print(f"  After {time.monotonic() - began:.0f} s: {summary}", flush=True)
    status, output = await run_status(lab)
    assert status == 0, output
    (leader,) = await list_writable(lab)
    lost = len(await list_missing(lab, leader))
    assert was_over or f"lost {format_count(lost, 'order') if lost else 'no orders'}." in summary
    told = [event.node for event in playground.cluster.events if event.decision == "promoted"]
    assert told == await list_promotions(lab)


async def test_lost_orders_are_counted_and_the_old_leader_rejoins(runner):
    async with open_playground(runner.lab) as playground:
        await playground.change_settings(Settings(ttl=SHORT_TTL))
        leader = find_leader(playground.cluster)
        await playground.make_move("cut-replicas", leader)
        await until(lambda: any(row.stalled for row in playground.cluster.nodes.value), MAX_SETTLING_SECONDS)
        await playground.make_move("power-cut", leader)
        result = await check_result(playground)
        assert result.measurement.lost > 0
        assert result.survivor not in ("", leader)
        assert "waiting for the key" in result.phases
        await check_repair(playground)
        assert any(event.node == leader and "pg_rewind" in event.evidence for event in playground.cluster.events)


@pytest.mark.nodes(5)
async def test_failed_repair_restores_the_snapshot(lab, monkeypatch):
    session = PlaySession(lambda: nullcontext(lab))
    async with asyncio.TaskGroup() as group:
        group.create_task(session.run())
        await until(lambda: session.phase == "ready", 900)
        playground = session.playground
        await playground.change_settings(Settings(failsafe=True))
        replica = list_servers(lab)[-1]
        await playground.make_move("crash", replica.name)
        await run_command(replica, "sed -i 's/:2379/:2378/' /pgha/config/patroni.yaml")
        with monkeypatch.context() as patch:
            patch.setattr(repair, "MAX_REPAIR_SECONDS", 10)
            session.jobs.repair()
            await until(lambda: "snapshot is being restored" in playground.actions[-1].text, MAX_SETTLING_SECONDS)
        await until(lambda: not playground.is_busy, MAX_SETTLING_SECONDS)
        assert "The cluster is healthy" in playground.actions[-1].text
        assert playground.settings == Settings()
        assert observe(playground.cluster).is_taking_orders
        status, output = await run_status(lab)
        assert status == 0, output
        session.leave()


@pytest.mark.soak
async def test_replica_waits_after_a_failsafe_call(runner):
    async with open_playground(runner.lab) as playground:
        await playground.change_settings(Settings(failsafe=True))
        frozen, healthy = list_replicas(playground.cluster)
        await playground.make_move("freeze", frozen.name)
        await playground.make_move("cut-etcd", find_leader(playground.cluster))
        text = read_result(playground, await check_result(playground))
        print_story(playground)
        assert f"{healthy.name} took over." in text
        assert "failsafe call" in text


@pytest.mark.soak
async def test_synchronous_leader_continues_without_its_replicas(runner):
    async with open_playground(runner.lab) as playground:
        await playground.change_settings(Settings(synchronous=True))
        await playground.make_move("cut-replicas", find_leader(playground.cluster))
        text = read_result(playground, await check_result(playground))
        assert "No failover. The shop was down for" in text
        assert "only one copy" in text


@pytest.mark.soak
async def test_second_outage_has_its_own_result(runner):
    async with open_playground(runner.lab) as playground:
        await playground.change_settings(Settings(synchronous=True))
        await playground.make_move("power-cut", find_leader(playground.cluster))
        first = await check_result(playground)
        (replica,) = [member.name for member in list_replicas(playground.cluster) if member.answers]
        began = time.time()
        await playground.make_move("power-cut", replica)
        second = await check_result(playground)
        assert "only one copy" not in read_result(playground, first)
        assert "only one copy" in read_result(playground, second)
        assert "No further failover. The shop was down for" in read_result(playground, second)
        assert second.outage < second.measurement.now - began


@pytest.mark.soak
async def test_old_synchronous_primary_blocks_the_shop(runner):
    async with open_playground(runner.lab) as playground:
        await playground.change_settings(Settings(synchronous=True, ttl=SHORT_TTL))
        leader = find_leader(playground.cluster)
        await playground.make_move("kill-patroni", leader)
        await playground.make_move("stop-etcd", leader)
        result = await check_result(playground)
        assert f"orders sent to {leader} hang" in read_result(playground, result)
        await check_still_true(playground, result)


async def cause_random_failure(playground, chance):
    leader = find_leader(playground.cluster)
    nodes = [*playground.lab.nodes, *[leader] * (LEADER_WEIGHT - 1)]
    choices = [(move, node) for move in MOVES for node in nodes if move != BRING_BACK]
    chance.shuffle(choices)
    for move, node in choices:
        if playground.find_obstacle(move, node):
            continue
        print(f"  {move} on {node}{', the leader' if node == leader else ''}", flush=True)
        try:
            await playground.make_move(move, node)
        except LabError as error:
            # A broken cluster can refuse a switchover, and the first failure can have ended a process.
            if playground.experiment is None:
                raise
            print(f"  refused: {error}", flush=True)
        else:
            return
    pytest.fail("No failure is possible.")


@pytest.mark.soak
@pytest.mark.parametrize("part", range(CLUSTERS))
async def test_random_pairs_of_failures(runner, chance, part):
    chance = random.Random(chance.getrandbits(32) + part)
    async with open_playground(runner.lab) as playground:
        for _ in range(PAIRS_PER_CLUSTER):
            settings = Settings(chance.random() < 0.5, chance.random() < 0.5, chance.choice([SHORT_TTL, NORMAL_TTL]))
            pause = chance.choice(PAUSE_SECONDS)
            print(f"{settings}, {pause} s between the failures", flush=True)
            await playground.change_settings(settings)
            # Without the earlier orders, every missing one belongs to this pair.
            await playground.open_shop()
            playground.is_busy = True
            await cause_random_failure(playground, chance)
            await asyncio.sleep(pause)
            await cause_random_failure(playground, chance)
            playground.is_busy = False
            await check_still_true(playground, await check_result(playground))
            await check_repair(playground)
