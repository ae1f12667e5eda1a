"""Lesson 41: right builds pass its test, flawed ones fail with the true reason, and no cluster is lost."""

import asyncio
import re
import time

import pytest

from pghalab.course.events import explain
from pghalab.course.running.reporting import SilentReporter, run_step
from pghalab.course.running.run_options import RunOptions
from pghalab.lab.polling import sleep_after_attempt
from pghalab.lab.settings import save_settings
from tests.support.live.cluster import wait_on_node
from tests.support.live.course_lab import CourseLab
from tests.support.live.own_builds import FLAWED, PLAIN, RIGHT, Builder, run_on

MAX_TEST_SECONDS = 300
MAX_WAIT_SECONDS = 180
PRIMARY = "psql 'host=pgha1,pgha2,pgha3 target_session_attrs=read-write' -Atc"
PROOFS = ("sample", "fewest-rules", "rewind-on-one-server")


def to_parameters(builds):
    return [pytest.param(name, marks=() if name in PROOFS else pytest.mark.soak) for name in builds]


@pytest.fixture
async def empty_lab(make_settings, engine):
    """A lab in which the learner has gone to lesson 41 without building the tutorial's cluster."""
    settings = await make_settings(5)
    save_settings(settings)
    lab = CourseLab(settings, engine)
    await asyncio.to_thread(lab.pghalab, "goto", "alone-quorum")
    return lab


async def wait_for_step(runner, step_id):
    async with asyncio.timeout(MAX_WAIT_SECONDS):
        while True:
            began = time.monotonic()
            status = await runner.evaluate(step_id)
            if status.done:
                return
            print(step_id, [explain(result) for result in status.results if not result.ok])
            await sleep_after_attempt(began, 2.0)


async def build_cluster(runner, build):
    """Build a cluster, and check that each milestone is reached by its own work."""
    builder = Builder(runner, build)
    stages = {
        "alone-quorum": builder.start_etcd,
        "alone-leader": builder.start_leader,
        "alone-replicas": builder.start_replicas,
    }
    for step_id, stage in stages.items():
        assert not (await runner.evaluate(step_id)).done
        await stage()
        await wait_for_step(runner, step_id)
    await wait_for_step(runner, "alone-shop")


async def list_services(runner):
    command = "ps -eo comm= | grep -xE 'etcd|patroni' | sort -u; sudo firewall-rules list"
    return {name: (await node.run(command, user="postgres")).stdout for name, node in runner.lab.nodes.items()}


async def run_test(runner):
    """Run the acceptance test, and return whether it has passed, and its output in one line with the lessons' names."""
    services = await list_services(runner)
    began = time.monotonic()
    result = await run_step(runner, runner.course.step("alone-test"), SilentReporter(), RunOptions(again=True))
    print(result.run.output)
    assert time.monotonic() - began < MAX_TEST_SECONDS or await runner.lab.speed.is_slow()
    assert await list_services(runner) == services
    return result.ok, " ".join(result.run.output.split()).replace(runner.names.prefix, "pgha")


async def assert_no_diagnosis(runner):
    diagnosis = await runner.diagnose_lab()
    assert (diagnosis.diagnoses, diagnosis.drifts, diagnosis.unchecked) == ((), (), ())


@pytest.mark.parametrize("name", to_parameters(RIGHT))
async def test_right_build_passes(empty_lab, name):
    async with empty_lab.open_runner() as runner:
        await build_cluster(runner, RIGHT[name])
        await assert_no_diagnosis(runner)
        has_passed, output = await run_test(runner)
        assert has_passed
        assert output.count("✓") == 5
        await assert_no_diagnosis(runner)
    await asyncio.to_thread(empty_lab.pghalab, "status")


@pytest.mark.parametrize("name", to_parameters(FLAWED))
async def test_flawed_build_fails_with_its_reason(empty_lab, name):
    async with empty_lab.open_runner() as runner:
        await build_cluster(runner, FLAWED[name].build)
        has_passed, output = await run_test(runner)
    assert not has_passed
    assert re.search(FLAWED[name].line, output)
    assert output.count("✗") == 1
    assert "?" not in output


@pytest.mark.soak
async def test_corrected_build_passes(empty_lab):
    async with empty_lab.open_runner() as runner:
        await build_cluster(runner, FLAWED["no-rewind"].build)
        assert not (await run_test(runner))[0]
        await run_on(runner, "pgha4", "patronictl edit-config -s postgresql.use_pg_rewind=true --force")
        assert (await run_test(runner))[0]


async def test_both_clusters_return_with_their_rows(cluster):
    async def pghalab(*words):
        return await asyncio.to_thread(cluster.pghalab, *words)

    async def query(sql):
        async with cluster.open_runner() as runner:
            await wait_on_node(next(iter(runner.lab.nodes.values())), runner.names.adapt_command(f"{PRIMARY} ''"))
            return (await run_on(runner, "pgha1", f'{PRIMARY} "{sql}"')).strip()

    async def interrupt(state, *words):
        """Kill a command as soon as the swap has reached a state on a node, and restart all nodes."""
        async with cluster.open_runner() as runner:
            with cluster.killed(*words):
                node = list(runner.lab.nodes.values())[-1]
                await node.run(f"until grep -qs '{state}' /pgha/.swap; do sleep 0.01; done", timeout=MAX_WAIT_SECONDS)
        await pghalab("restart")

    await query("create table mine as select 'tutorial' as word")
    await interrupt("tutorial", "goto", "alone-quorum")
    await pghalab("goto", "alone-quorum")
    async with cluster.open_runner() as runner:
        assert await run_on(runner, "pgha1", "find /pgha/config /pgha/data/etcd /pgdata/17 -mindepth 1") == ""
        for script in ("/etcdSetup.sh -y", "/patroniSetup.sh"):
            assert "you write this file yourself" in await run_on(runner, "pgha1", f"! {script} 2>&1")
        await build_cluster(runner, PLAIN)
    await query("create table mine as select 'own' as word")

    await pghalab("restart")
    await pghalab("goto", "alone-test")
    assert await query("table mine") == "own"

    await interrupt("set aside: own", "goto", "switchover")
    await pghalab("goto", "switchover")
    assert await query("table mine") == "tutorial"
    await pghalab("status")
    async with cluster.open_runner() as runner:
        await assert_no_diagnosis(runner)
        assert not runner.statuses["alone-begin"].done

    await pghalab("run", "--lesson", "alone", "--to", "alone-shop")
    assert await query("table mine") == "own"


@pytest.mark.soak
@pytest.mark.parametrize("port", [2379, 8008], ids=["etcd", "power"])
async def test_interrupted_test_revives_the_nodes(empty_lab, port):
    async with empty_lab.open_runner() as runner:
        await build_cluster(runner, PLAIN)
        services = await list_services(runner)
        leader, *_, spare = runner.lab.nodes.values()
        test = asyncio.create_task(run_step(runner, runner.course.step("alone-test"), SilentReporter(), RunOptions()))
        await wait_on_node(spare, f"! curl -s -m 2 {leader.name}:{port}")
        test.cancel()
        await asyncio.gather(test, return_exceptions=True)
        async with asyncio.timeout(MAX_WAIT_SECONDS):
            while await list_services(runner) != services:
                await sleep_after_attempt(time.monotonic(), 1.0)
        assert (await run_test(runner))[0]
