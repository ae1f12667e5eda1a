"""The takeover of lesson 36 on a server with slots, an old replica and a password that `sed` would break."""

from __future__ import annotations

from dataclasses import replace

import pytest

from pghalab.course.parsing.loader import load_course
from pghalab.course.running.runner import Runner
from pghalab.lab.local_lab import LocalLab
from tests.support.live.cluster import start_cluster, wait_on_node
from tests.support.live.recommended_commands import find_command, read_lesson

POSITION = "psql -Atc \"select confirmed_flush_lsn from pg_replication_slots where slot_name = 'warehouse'\""
SLOTS = "psql -Atc 'select slot_name from pg_replication_slots'"
ACTIVE_SLOTS = "psql -Atc 'select slot_name from pg_replication_slots where active'"
LET_IN = """
echo 'host replication postgres samenet scram-sha-256' >> /pgdata/17/shop/pg_hba.conf
psql -c 'select pg_reload_conf()'
"""
ADD_REPLICA = """
pg_basebackup -h {old} -U postgres -R -C -S old_replica -c fast -D /pgdata/17/shop
touch /pgdata/17/shop/copied_before
pg_ctl -s -D /pgdata/17/shop -l /pgdata/17/shop/start.log start
"""


@pytest.fixture
async def lab(make_settings):
    opened = LocalLab(replace(await make_settings(5), password="Xk3/p&7+Qw=='\\"))
    await opened.open()
    yield opened
    await opened.close()


async def test_slots_and_an_old_replica_survive_the_takeover(lab, state):
    await lab.up()
    await start_cluster(lab)
    runner = Runner.open(lab, state, course=load_course())
    old, new = list(lab.nodes.values())[3:]

    async def take(step):
        events = [event async for event in runner.run(step)]
        assert events[-1].outcome == "done", events[-1]

    async def read(node, command):
        done = await node.run(command, user="postgres", timeout=120)
        assert done.exit_status == 0, f"{command}: {done.stdout}{done.stderr}"
        return done.stdout.strip()

    await take("existing-start")
    await read(old, LET_IN)
    await wait_on_node(new, f"psql 'host={old.name} user=postgres replication=true' -c IDENTIFY_SYSTEM")
    await read(new, ADD_REPLICA.format(old=old.name))
    await read(old, "psql -Atc \"select pg_create_physical_replication_slot('forgotten', true)\"")
    position = await read(old, POSITION)

    lesson = read_lesson("existing-server")
    for step in ("role", "generate", "config", "slot"):
        await take(f"existing-{step}")
    slot = f"old_replica: {{{find_command(lesson, 'type: physical')}}}"
    await read(old, f"sed -i '/^    slots:/a\\      {slot}' /pgha/config/patroni.yaml")
    await take("existing-patroni")
    # The old replica is still away when Patroni drops the idle slots.
    await read(new, "pg_ctl -s -D /pgdata/17/shop stop")
    await take("existing-restart")
    await wait_on_node(old, f"! {SLOTS} | grep -x forgotten")
    assert await read(old, POSITION) == position

    await read(new, "pg_ctl -s -D /pgdata/17/shop -l /pgdata/17/shop/start.log start")
    await wait_on_node(old, f"{ACTIVE_SLOTS} | grep -x old_replica")

    await take("existing-replica")
    await wait_on_node(old, f"{ACTIVE_SLOTS} | grep -x {new.name}")
    remove_slot = find_command(lesson, "patronictl edit-config -s").replace("NAME", "old_replica")
    await read(old, f"{remove_slot} --force")
    for node in (old, new):
        await wait_on_node(node, f"! {SLOTS} | grep -x old_replica")
    await take("existing-switchover")
    assert await read(new, "ls /pgdata/17/shop/copied_before"), "Patroni has copied the data again"
    assert await read(new, POSITION) == position
    await take("existing-end")
