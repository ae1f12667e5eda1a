"""A cluster on a real lab: etcd on every node, Patroni on the first three."""

import asyncio
import time

from pghalab.cluster import postgres
from pghalab.lab.polling import sleep_after_attempt
from pghalab.lab.types import LabError

START_ETCD = "nohup etcd --config-file /pgha/config/etcd.yaml > /var/log/etcd/etcd-standalone.log 2>&1 &"
START_PATRONI = "nohup patroni /pgha/config/patroni.yaml > /var/log/patroni/patroni.out 2>&1 &"
PREPARE = "cp -p /createRoles.sh /pgha/config; rm -rf /pgdata/17/data; /patroniSetup.sh"


async def wait_on_node(node, condition, limit=120.0):
    """Wait until a shell command succeeds on a node."""
    async with asyncio.timeout(limit):
        while True:
            began = time.monotonic()
            if not (await node.run(condition, user="postgres")).exit_status:
                return
            await sleep_after_attempt(began, 0.3)


async def start_etcd(lab):
    """Start etcd, and wait until all members are healthy."""
    nodes = list(lab.nodes.values())
    start = f"/etcdSetup.sh -y && {{ {START_ETCD} }}"
    await asyncio.gather(*(node.run(start, user="postgres", timeout=60) for node in nodes))
    await wait_on_node(
        nodes[0], f"test $(etcdctl endpoint health --cluster 2>&1 | grep -c 'is healthy') = {len(nodes)}"
    )


async def start_cluster(lab):
    """Start everything, and wait until both replicas stream."""
    await start_etcd(lab)
    nodes = list(lab.nodes.values())
    for node in nodes[:3]:
        await node.run(f"{PREPARE} && {{ {START_PATRONI} }}", user="postgres", timeout=60)
        if node is nodes[0]:
            await wait_on_node(node, "curl -sf localhost:8008/primary")
    for node in nodes[1:3]:
        # While Patroni considers a server as starting, it does not apply a change of pg_hba.
        await wait_on_node(node, "curl -sf localhost:8008/replica", 180)
    streaming = "select count(*) from pg_stat_replication where state = 'streaming'"
    async with asyncio.timeout(180):
        while True:
            try:
                if await postgres.query(lab, nodes[0].name, streaming) == [(2,)]:
                    return
            except LabError:
                pass  # PostgreSQL is still starting.
            await asyncio.sleep(0.5)
