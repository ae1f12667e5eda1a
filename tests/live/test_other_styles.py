"""Clusters that the lab's scripts have not written get the right diagnosis for a failure, and work in the lessons."""

import asyncio
import re
from dataclasses import replace

import pytest

from pghalab.lab.settings import save_settings
from tests.support.live.cluster import wait_on_node
from tests.support.live.course_lab import CourseLab
from tests.support.live.limits import MAX_PROOF_SECONDS
from tests.support.live.own_builds import RIGHT, SERVERS, Builder, run_on

STREAMING = "[ $(curl -s pgha3:8008/cluster | grep -o '\"streaming\"' | wc -l) = 2 ]"
OTHER_ETCD = r"""sed -i -E -e '/^listen-/s|: .*(:23[0-9]+).*|: http://0.0.0.0\1|' \
    -e "/advertise-/s|: .*(:23[0-9]+).*|: http://$HOSTNAME\1|" /pgha/config/etcd.yaml"""
OTHER_PATRONI = 'sed -i "/connect_address/s/$HOSTNAME/$(hostname -i)/" /pgha/config/patroni.yaml'


@pytest.fixture
async def new_lab(make_settings, engine):
    settings = await make_settings(5)
    save_settings(settings)
    return CourseLab(settings, engine)


async def wait_for(runner, condition):
    await wait_on_node(list(runner.lab.nodes.values())[-1], runner.names.adapt_command(condition), 180)


async def list_problems(runner):
    diagnosis = await runner.diagnose_lab()
    return [found.name for found in diagnosis.diagnoses if found.severity != "notice"]


async def test_failure_in_another_style_gets_only_its_diagnosis(new_lab):
    await asyncio.to_thread(new_lab.pghalab, "goto", "etcd-config")
    build = replace(RIGHT["addresses"], as_root="rm -rf /pgdata/17/data", on_first_leader="true")
    async with new_lab.open_runner() as runner:
        builder = Builder(runner, build)
        await builder.start_etcd()
        await builder.start_leader()
        await builder.start_replicas()
        await wait_for(runner, STREAMING)
        await wait_for(runner, "curl -sf pgha1:8008/replica && curl -sf pgha3:8008/replica")
        await run_on(runner, build.servers[0], "killall -9 patroni postgres")
        await wait_for(runner, "curl -sf pgha1:8008/primary || curl -sf pgha3:8008/primary")
        assert await list_problems(runner) == ["patroni-ended"]


async def test_file_of_lesson_11_creates_a_cluster_that_fails_over(new_lab):
    await asyncio.to_thread(new_lab.pghalab, "goto", "patroni-config")
    async with new_lab.open_runner() as runner:
        command = runner.course.step("replicas-write-bootstrap").kind.target.command
        for server in SERVERS:
            own = re.sub(r"(name|connect_address): pgha3", rf"\1: {server}", command)
            await run_on(runner, server, f"{own}\nrm -rf /pgdata/17/data; sudo systemctl start patroni")
            await wait_for(runner, "curl -sf pgha1:8008/primary")
        await wait_for(runner, STREAMING)
        await run_on(runner, "pgha1", "killall -9 patroni postgres")
        await wait_for(runner, "curl -sf pgha2:8008/primary || curl -sf pgha3:8008/primary")
        await run_on(runner, "pgha1", "sudo systemctl start patroni")
        await wait_for(runner, STREAMING)


async def test_reload_of_lesson_9_applies_a_tag(runner):
    (command,) = re.findall(r"`(patronictl reload .*?)`", runner.course.step("patroni-places").notes)
    await runner.check(["leader-list"])
    await run_on(runner, "pgha1", "sed -i 's/nosync: false/nosync: true/' /pgha/config/patroni.yaml")
    await run_on(runner, "pgha1", f"echo y | {command}")
    await wait_for(runner, "curl -s pgha1:8008 | jq -e .tags.nosync")


@pytest.mark.soak
async def test_lessons_work_with_equivalent_addresses(new_lab):
    async def pghalab(*words):
        return await asyncio.to_thread(new_lab.pghalab, *words, timeout=MAX_PROOF_SECONDS)

    async def rewrite(nodes, command, step_ids):
        async with new_lab.open_runner() as runner:
            for node in nodes:
                await run_on(runner, node, command)
            results = await runner.check(step_ids)
        assert [result for group in results.values() for result in group if result.known and not result.ok] == []

    await pghalab("goto", "etcd-start")
    await rewrite([*SERVERS, "pgha4", "pgha5"], OTHER_ETCD, ["etcd-yaml-pgha1", "etcd-yaml-rest", "etcd-write-pgha5"])
    await pghalab("goto", "leader")
    await rewrite(["pgha1"], OTHER_PATRONI, ["patroni-yaml-pgha1"])
    await pghalab("goto", "switchover")
    await pghalab("doctor", "--lab")
    # Lessons 16 and 29 write a new etcd.yaml, and lesson 25 changes the addresses in all of them.
    for lesson in ("more-servers", "etcd-loss", "faults", "member", "secure"):
        await pghalab("run", "--lesson", lesson)
    await pghalab("doctor", "--lab")
