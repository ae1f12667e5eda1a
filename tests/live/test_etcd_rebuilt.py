"""The order in which Patroni starts after etcd was rebuilt from nothing, as lesson 20 says."""

from __future__ import annotations

import asyncio

import pytest

from tests.support.live.cluster import START_ETCD, START_PATRONI, wait_on_node
from tests.support.live.mistakes import END_PATRONI

ROWS = 300_000
COUNT = "psql -Atc 'select count(*) from orders'"
ALL_HEALTHY = "test $(etcdctl endpoint health --cluster 2>&1 | grep -c 'is healthy') = 5"
CRASH = "pkill -9 -x patroni; pkill -9 -x postgres; while pgrep -x postgres; do sleep 0.1; done"
LOSE_ETCD = "pkill -9 -x etcd; while pgrep -x etcd; do sleep 0.1; done; rm -r /pgha/data/etcd/member"


@pytest.mark.parametrize(("first", "rows"), [(0, ROWS), (1, 0)], ids=["last-leader", "replica"])
async def test_first_server_decides_about_the_newest_rows(runner, first, rows):
    async def run(node, command):
        done = await node.run(command, user="postgres", timeout=120)
        assert done.exit_status == 0, f"{node.name}: {command}: {done.stdout}{done.stderr}"
        return done.stdout.strip()

    nodes = list(runner.lab.nodes.values())
    leader, *replicas = servers = nodes[:3]
    await run(leader, "psql -c 'create table orders (id int)'")
    for replica in replicas:
        await wait_on_node(replica, COUNT)
        await run(replica, END_PATRONI)
    await run(leader, f"psql -c 'insert into orders select generate_series(1, {ROWS})'")
    await run(leader, CRASH)
    await asyncio.gather(*(run(node, LOSE_ETCD) for node in nodes))

    await asyncio.gather(*(run(node, START_ETCD) for node in nodes))
    await wait_on_node(leader, ALL_HEALTHY)
    await run(servers[first], START_PATRONI)
    await wait_on_node(servers[first], "curl -sf localhost:8008/primary")
    others = [server for server in servers if server is not servers[first]]
    for server in others:
        await run(server, START_PATRONI)
    for server in others:
        await wait_on_node(server, "curl -s localhost:8008/patroni | grep streaming", 300)
        await wait_on_node(server, f"test $({COUNT}) = {rows}")
    assert await run(servers[first], COUNT) == str(rows)
