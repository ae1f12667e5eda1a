"""Observe the facts that change while a cluster starts, copies data or fails over, but not while it is stuck."""

from __future__ import annotations

import asyncio
from collections.abc import Hashable
from contextlib import suppress
from typing import Final

from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.checks.program_logs import PROGRAMS
from pghalab.lab.types import LabError, Node

_PATRONI_FIELDS: Final = ("state", "role", "timeline", "replication_state", "pending_restart", "pause")
_STEADY_KEYS: Final = ("initialize", "leader", "config", "sync", "failover")
"""Patroni's keys in etcd that it does not rewrite in each loop."""
_BYTES_PER_MB: Final = 1024 * 1024
# A copy fills a directory. Crash recovery and pg_rewind may only read and sync files, which their open files show.
_READ_FILE_WORK: Final = """du -sxm /pgdata /pgha /var/lib/pgbackrest 2> /dev/null
for pid in $(pgrep -f 'postgres.*(--single|startup)|initdb|pg_basebackup|pg_rewind|pg_upgrade|pgbackrest'); do
  readlink /proc/$pid/fd/* 2> /dev/null
done | grep ^/pgdata/ | cksum"""


async def observe_cluster(probe: ClusterProbe) -> set[Hashable]:
    """Return the current facts. A node or a service that does not answer contributes none."""
    nodes = probe.lab.nodes.values()
    groups = await asyncio.gather(_observe_keys(probe), *(_observe_node(probe, node) for node in nodes))
    return set().union(*groups)


async def _observe_keys(probe: ClusterProbe) -> set[Hashable]:
    try:
        keys = await probe.dcs()
    except LabError:
        return set()
    members = frozenset(key for key in keys if key.startswith("members/"))
    return {members, *((key, keys.get(key)) for key in _STEADY_KEYS)}


async def _observe_node(probe: ClusterProbe, node: Node) -> set[Hashable]:
    facts: set[Hashable] = set()
    with suppress(LabError):
        processes = await probe.processes(node)
        for service in PROGRAMS:
            # Only the oldest process, because Patroni forks to start PostgreSQL.
            instances = [process for process in processes if process.name == service]
            facts.add((service, max(instances, key=lambda process: process.age).pid if instances else None))
        # Not PostgreSQL's process id: Patroni restarts a server that cannot start in every loop.
        facts.add(("postgres", any(process.name == "postgres" for process in processes)))
        _, file_work = await probe.command(node, _READ_FILE_WORK, user="postgres")
        facts.update(file_work.splitlines())
        status = await probe.patroni(node)
        facts.add(tuple(str(status.get(field)) for field in _PATRONI_FIELDS))
        if status.get("state") == "running":
            facts.add(("started", str(status.get("postmaster_start_time"))))
        # In whole megabytes, because the shop's orders move the position of a stuck cluster too.
        replayed = status.get("xlog", {}).get("replayed_location") or 0
        facts.add(("replayed", replayed // _BYTES_PER_MB))
    return {(node.name, fact) for fact in facts}
