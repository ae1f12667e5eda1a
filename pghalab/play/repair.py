"""Undo every failure in the "What if?" sandbox, including those that the user has caused in a shell."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable

from pghalab.cluster.health import assess_cluster
from pghalab.cluster.health.verdict import get_current_patroni_view
from pghalab.cluster.models import ClusterState
from pghalab.failures import FAILURES, build_undo_script
from pghalab.lab.speed import Deadline
from pghalab.lab.types import Lab, LabError, Node
from pghalab.play.nodes import get_client, list_servers, run_command
from pghalab.play.observation import is_healthy
from pghalab.play.timers import STEADY_SECONDS

MAX_REPAIR_SECONDS = 120.0
"""Enough for the leader key to expire, an election, and a rewind."""
POLL_SECONDS = 0.25


async def undo_failures(lab: Lab) -> None:
    """Remove firewall rules, resume frozen processes and start stopped services; raises LabError.

    No data is deleted, so an old leader has to rewind.
    """

    async def undo(node: Node) -> None:
        if node in list_servers(lab):
            await run_command(node, build_undo_script(FAILURES))
        else:
            await run_command(node, build_undo_script(["cut-etcd", "freeze", "stop-etcd"]))

    # A restore can follow an error, so no command may be left running.
    for error in await asyncio.gather(*map(undo, lab.nodes.values()), return_exceptions=True):
        if error is not None:
            raise error


async def wait_until_healthy(lab: Lab, get_cluster: Callable[[], ClusterState]) -> None:
    """End maintenance mode, and wait until the cluster stays healthy; raises LabError with the problem that is left."""
    deadline = Deadline(MAX_REPAIR_SECONDS, lab.speed)
    unhealthy_at = time.monotonic()
    has_resumed = False
    while True:
        await asyncio.sleep(POLL_SECONDS)
        cluster = get_cluster()
        if is_healthy(cluster):
            if time.monotonic() >= unhealthy_at + STEADY_SECONDS:
                return
            continue
        if await deadline.is_over():
            raise LabError(f"After {deadline.seconds:.0f} s, {_describe_problem(cluster)}.")
        view = get_current_patroni_view(cluster)
        if view is not None and view.paused and not has_resumed:
            await run_command(get_client(lab), "patronictl resume")
            has_resumed = True
        unhealthy_at = time.monotonic()


def _describe_problem(cluster: ClusterState) -> str:
    alerts = assess_cluster(cluster).alerts
    return alerts[0].text if alerts else "the cluster's health is unknown"
