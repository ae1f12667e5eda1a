"""Observe the facts that change while a cluster starts, copies data or fails over, but not while it is stuck."""

from __future__ import annotations

import asyncio
import json
import re
from collections.abc import Hashable, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

from pghalab.course.checks.probe import ClusterProbe, Process
from pghalab.course.checks.program_logs import PROGRAMS
from pghalab.lab.types import LabError, Node

_MEMBER_FIELDS: Final = ("state", "role", "timeline", "replication_state", "pending_restart", "pause")
_STEADY_KEYS: Final = ("initialize", "leader", "config", "sync", "failover")
"""Patroni's keys in etcd that it does not rewrite in each loop."""
_BYTES_PER_MB: Final = 1024 * 1024
_WORKER: Final = re.compile(
    r"\S*(?:postgres .*--single|initdb|pg_basebackup|pg_rewind|pg_upgrade|pgbackrest.* (?:backup|restore))"
    "|postgres:.* sending backup"
)
"""The programs that copy or recover data."""
_STARTUP: Final = re.compile(r"postgres:.* startup")
_SERVER_OR_RECEIVER: Final = re.compile(r"\S*postgres -D |postgres:.* walreceiver")
_LASTING_SECONDS: Final = 4
# A copy fills a directory. Crash recovery and pg_rewind may only read and sync files, which their open files show.
# A base backup first waits for a checkpoint, which PostgreSQL can spread over minutes.
_READ_FILE_WORK: Final = """du -sxm /pgdata /pgha /var/lib/pgbackrest 2> /dev/null
for pid in {pids}; do readlink /proc/$pid/fd/* 2> /dev/null; done | grep ^/pg | cksum
for pid in $(pgrep -f '^postgres:.* checkpointer'); do grep ^wchar /proc/$pid/io; done"""


async def observe_cluster(probe: ClusterProbe) -> set[Hashable]:
    """Return the current facts. A node or a service that does not answer contributes none."""
    nodes = probe.lab.nodes.values()
    groups = await asyncio.gather(_observe_keys(probe), *(_observe_node(probe, node) for node in nodes))
    return set().union(*groups)


async def _fetch_keys(probe: ClusterProbe) -> Mapping[str, str]:
    try:
        return await probe.dcs()
    except LabError:
        return {}


async def _observe_keys(probe: ClusterProbe) -> set[Hashable]:
    keys = await _fetch_keys(probe)
    return {(key, keys.get(key)) for key in _STEADY_KEYS} if keys else set()


async def _observe_node(probe: ClusterProbe, node: Node) -> set[Hashable]:
    member = await _fetch_member(probe, node)
    facts = _list_member_facts(member) if member else set()
    with suppress(LabError):
        processes = await probe.processes(node)
        facts |= _list_process_facts(processes)
        workers = [process for process in processes if _WORKER.match(process.line)]
        # A running replica has a startup process too. The shop's orders keep it busy, also in a cluster that is stuck.
        if member.get("state") != "running":
            workers += [process for process in processes if _STARTUP.match(process.line)]
        if workers:
            pids = " ".join(str(worker.pid) for worker in workers)
            _, file_work = await probe.command(node, _READ_FILE_WORK.format(pids=pids), user="postgres")
            facts.update(file_work.splitlines())
    return {(node.name, fact) for fact in facts}


async def _fetch_member(probe: ClusterProbe, node: Node) -> Mapping[str, Any]:
    """Return the state that a node's Patroni has stored in etcd; empty if there is none.

    Requests to the REST API would fill the listen queue of a frozen Patroni. The other members would then log that its
    machine is unreachable, which changes the evidence in lesson 31.
    """
    keys = await _fetch_keys(probe)
    try:
        member = json.loads(keys.get(f"members/{node.name}", "{}"))
    except ValueError:
        return {}
    return member if isinstance(member, dict) else {}


def _list_process_facts(processes: Sequence[Process]) -> set[Hashable]:
    facts: set[Hashable] = {("postgres", any(process.name == "postgres" for process in processes))}
    # A server that cannot start, or a replica that cannot stream, gets a new short-lived process in every attempt.
    lasting = [process for process in processes if process.age >= _LASTING_SECONDS]
    facts |= {process.pid for process in lasting if _SERVER_OR_RECEIVER.match(process.line)}
    for service in PROGRAMS:
        # Only the oldest process, because Patroni forks to start PostgreSQL.
        instances = [process for process in processes if process.name == service]
        facts.add((service, max(instances, key=lambda process: process.age).pid if instances else None))
    return facts


def _list_member_facts(member: Mapping[str, Any]) -> set[Hashable]:
    facts: set[Hashable] = {tuple(str(member.get(field)) for field in _MEMBER_FIELDS)}
    replayed = _get_megabytes(member, "replay_lsn")
    # Only a replica that is catching up. One that follows the shop's orders is not working towards anything.
    if member.get("replication_state") != "streaming" or _get_megabytes(member, "receive_lsn") > replayed + 1:
        facts.add(("replayed", replayed))
    return facts


def _get_megabytes(member: Mapping[str, Any], field: str) -> int:
    position = member.get(field)
    return position // _BYTES_PER_MB if isinstance(position, int) else 0
