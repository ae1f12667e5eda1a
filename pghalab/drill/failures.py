"""Cause each failure of a drill on the first server, which leads."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Mapping

from pghalab.drill.cluster import POLL_EVERY, DrillCluster, run
from pghalab.drill.models import Failure

KILLS_LEADER: tuple[Failure, ...] = ("crash", "power-cut", "freeze", "replica-lag")
LAG = 3.0
"""Seconds for which the replicas receive nothing."""


async def switch_over(cluster: DrillCluster) -> None:
    """Hand the lead to the last server, or in synchronous mode to the replica that Patroni allows."""
    request = {"leader": cluster.first.name}
    if not (await cluster.count_replicas(cluster.first))[1]:
        request["candidate"] = cluster.servers[-1].name
    await cluster.ask(cluster.first, "switchover", request)


async def crash(cluster: DrillCluster) -> None:
    """Kill Patroni and PostgreSQL. The machine keeps running, and closes their connections."""
    await run(cluster.first, "pkill -9 -x 'patroni|postgres'", user="root")


async def cut_power(cluster: DrillCluster) -> None:
    """Let the machine fall silent, without closing any connection."""
    await run(cluster.nodes[-1], f"power-off --at-once --no-wait {cluster.first.name}", user="root")


async def freeze(cluster: DrillCluster) -> None:
    """Stop Patroni and PostgreSQL with a signal. The kernel still answers for their connections."""
    await run(cluster.first, "pkill -STOP -x 'patroni|postgres'", user="root")


async def lose_etcd(cluster: DrillCluster) -> None:
    """Stop a majority of etcd until the leader is read-only, or until it has outlasted its key."""
    majority = cluster.nodes[len(cluster.nodes) // 2 :]
    await asyncio.gather(*(run(node, "pkill -9 -x etcd", user="root") for node in majority))
    until = time.monotonic() + cluster.cycle
    while time.monotonic() < until:
        answer = await cluster.first.run("psql -AtX -c 'select pg_is_in_recovery()'", user="postgres")
        if answer.stdout.strip() == "t":
            break
        await asyncio.sleep(POLL_EVERY)
    await asyncio.gather(*(run(node, "systemctl start etcd", user="root") for node in majority))
    await cluster.wait_for(lambda: run(cluster.first, "curl -sSf -m 2 http://localhost:2379/health"), "etcd")


async def cut_power_during_lag(cluster: DrillCluster) -> None:
    """Hold back the WAL from both replicas, as a slow network does, and then cut the leader's power."""
    replicas = ",".join(node.address for node in cluster.servers[1:])
    await run(cluster.first, f"iptables -I OUTPUT -p tcp --sport 5432 -d {replicas} -j DROP", user="root")
    await asyncio.sleep(LAG)
    await cut_power(cluster)


TRIGGERS: Mapping[Failure, Callable[[DrillCluster], Awaitable[None]]] = {
    "switchover": switch_over,
    "crash": crash,
    "power-cut": cut_power,
    "freeze": freeze,
    "etcd-loss": lose_etcd,
    "replica-lag": cut_power_during_lag,
}
"""Each function returns when the old leader accepts no more writes, or when it has survived the loss of etcd."""
