"""Cause each failure of a drill on the first server, which is the leader.

The order of the servers is that of `DrillCluster.servers`: the first is the leader, and the others are its replicas.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from functools import partial

from pghalab.drill.cluster import POLL_EVERY, DrillCluster, run
from pghalab.failures import FAILURES, Failure, build_undo_script
from pghalab.lab.polling import poll
from pghalab.lab.speed import Deadline


async def switch_over(cluster: DrillCluster) -> None:
    """Switch over to the last server, or in synchronous mode to the replica that Patroni allows."""
    # This is the request that patronictl sends. The start of that program would blur the time of the failure.
    request = {"leader": cluster.first.name}
    _, synchronous_replicas = await cluster.count_replicas(cluster.first)
    if not synchronous_replicas:
        request["candidate"] = cluster.servers[-1].name
    await cluster.ask(cluster.first, "switchover", request)


async def cause(failure: Failure, cluster: DrillCluster) -> None:
    """Run the shell command that causes a failure of the first server."""
    kind = FAILURES[failure]
    node = cluster.nodes[-1] if kind.runs_on_other_node else cluster.first
    await run(node, kind.format_command(cluster.first.name), user="root")


async def lose_etcd(cluster: DrillCluster) -> None:
    """Stop a majority of the etcd members, and start them again once the leader has become read-only.

    If the leader stays writable, as in failsafe mode, they are started after the TTL of the leader key has passed.
    """

    async def is_read_only() -> bool:
        answer = await cluster.first.run("psql -AtX -c 'select pg_is_in_recovery()'", user="postgres")
        return answer.stdout.strip() == "t"

    majority = cluster.nodes[len(cluster.nodes) // 2 :]
    await asyncio.gather(*(run(node, FAILURES["stop-etcd"].command, user="root") for node in majority))
    await poll(is_read_only, Deadline.fixed(cluster.cycle), POLL_EVERY)
    await asyncio.gather(*(run(node, build_undo_script(["stop-etcd"]), user="root") for node in majority))
    await cluster.wait_for(lambda: run(cluster.first, "curl -sSf -m 2 http://localhost:2379/health"), "etcd")


TRIGGERS: Mapping[Failure, Callable[[DrillCluster], Awaitable[None]]] = {
    "switchover": switch_over,
    "crash": partial(cause, "crash"),
    "power-cut": partial(cause, "power-cut"),
    "freeze": partial(cause, "freeze"),
    "etcd-loss": lose_etcd,
    "replica-lag": partial(cause, "replica-lag"),
}
"""Each function returns when the old leader accepts no more writes, or when it has survived the loss of etcd."""
