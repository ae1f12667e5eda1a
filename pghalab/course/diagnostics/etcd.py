"""Mistakes in starting etcd, in its data, and in its member list."""

from __future__ import annotations

import asyncio
import re
import shlex
from collections import Counter
from collections.abc import Mapping, Sequence
from functools import partial
from posixpath import dirname

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR, PATRONI_MARKER_PATH
from pghalab.cluster.models import EtcdEndpoint, find_largest_cluster
from pghalab.course.checks.probe import ClusterProbe, is_conclusive
from pghalab.course.checks.program_logs import list_logs
from pghalab.course.diagnostics.base import (
    MISSING_ETCD_MEMBER,
    NO_ETCD,
    NO_PATRONI,
    START_AGAIN,
    DiagnosisContext,
    Failure,
    MistakeType,
    Symptom,
    find_process_user,
    has_stopped,
    list_foreign_paths,
    on_nodes,
    query_nodes,
    read_config,
    read_logs,
)
from pghalab.course.diagnostics.etcd_repair import describe_replacement, find_etcdctl, find_member, find_peer
from pghalab.course.diagnostics.fixes import format_commands
from pghalab.course.diagnostics.service_errors import exited_with
from pghalab.image.node_programs.paths import ETCD_YAML
from pghalab.lab.types import Node
from pghalab.text import join_words

_CHOWN = "chown -R postgres:postgres /pgha /var/log/etcd"
FIX_OWNER = format_commands("To start it as postgres,", "{nodes}", _CHOWN, "systemctl start etcd", user="root")
_RUNNING = '"msg":"Running: "'
"""The first line of each start."""


async def etcd_as_root(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that etcd runs as another user than postgres."""
    user = await find_process_user(probe, node, "etcd")
    return user if user and user != "postgres" else None


async def has_foreign_files(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that etcd has stopped, and that postgres cannot use its file, its data or its log."""
    if await find_process_user(probe, node, "etcd"):
        return None
    log, *_ = await list_logs(probe, node, "etcd")
    written = (dirname(ETCD_MEMBER_DIR), ETCD_MEMBER_DIR, dirname(log), log)
    return await list_foreign_paths(probe, node, ETCD_YAML, written) or None


async def _read_last_run(probe: ClusterProbe, node: Node) -> str:
    """Return the end of etcd's log since its last start, with enough lines for a panic and its stack trace."""
    log, *_ = await list_logs(probe, node, "etcd")
    return (await read_logs(probe, node, shlex.quote(log), lines=200)).rpartition(_RUNNING)[2]


async def was_removed(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect that etcd has stopped because its member was removed, whether or not it still has its data."""
    if await find_process_user(probe, node, "etcd"):
        return None
    # etcd does not log this as a fatal error.
    is_removed = "has been permanently removed" in await _read_last_run(probe, node)
    if not is_removed and not await _has_joined_unlisted(probe, node):
        return None
    return Symptom((), command=await describe_replacement(probe, node))


async def _has_joined_unlisted(probe: ClusterProbe, node: Node) -> bool:
    """Return whether etcd has tried to join a cluster whose member list has no entry for the node."""
    if await exited_with(probe, node, "etcd", "error validating peerURLs") is None:
        return False
    view = await probe.etcd_view()
    return bool(view.listed) and find_member(probe, view, node) is None


async def lost_data(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect a member without data that the cluster still lists."""
    if await exited_with(probe, node, "etcd", "has already been bootstrapped") is None:
        return None
    return Symptom((), command=await describe_replacement(probe, node))


async def lost_volumes(probe: ClusterProbe, node: Node) -> str | None:
    """Detect a node whose volumes were lost: etcd lists it as a started member, but it has no data or etcd.yaml."""
    if await find_process_user(probe, node, "etcd"):
        return None
    if any([await probe.file(node, path) for path in (ETCD_YAML, ETCD_MEMBER_DIR, PATRONI_MARKER_PATH)]):
        return None
    member = find_member(probe, await probe.etcd_view(), node)
    # A founding member is listed from the beginning, but gets its client URLs at its first start.
    return "" if member is not None and member.client_urls else None


_DAMAGE = re.compile(
    r"(?:wal|walpb|snap): (?:crc mismatch|file not found|snapshot not found|max entry size limit exceeded)"
    r"|proto: [^\"\n]+|failed to read WAL, cannot be repaired|cannot use none as id"
    r"|invalid database|file size too small|checksum error|assertion failed: Page expected|invalid freelist page"
    r"|freepages: failed to get all reachable pages|failed to recover v3 backend from snapshot"
    r"|tocommit\(\d+\) is out of range"
)
"""Errors of etcd about the content of its WAL, its snapshots and its database."""
_FATAL = re.compile(r'^(?:\{"level":"(?:fatal|panic)"|panic: ).*', re.MULTILINE)


async def data_damaged(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect that etcd has stopped because it cannot read its data; the detail is its error."""
    if await find_process_user(probe, node, "etcd") or await probe.file(node, ETCD_MEMBER_DIR) is None:
        return None
    last_run = await _read_last_run(probe, node)
    damage = _DAMAGE.search("\n".join(_FATAL.findall(last_run)))
    return Symptom((), damage[0], await describe_replacement(probe, node)) if damage else None


async def describe_quorum_fix(context: DiagnosisContext) -> str:
    """Return the advice for a lost quorum: where to start etcd, or else how to find a network partition."""
    users = await query_nodes(context.all_nodes, lambda node: find_process_user(context.probe, node, "etcd"))
    if stopped := [node.name for node, user in users.items() if user == ""]:
        return f"Start etcd on {join_words(stopped)}."
    return "`journalctl -u etcd` shows which members do not reach each other."


async def forces_new_cluster(probe: ClusterProbe, node: Node) -> str | None:
    """Detect the setting with which a member removes all others whenever it starts."""
    return "" if (await read_config(probe, node, ETCD_YAML)).get("force-new-cluster") is True else None


async def separate_cluster(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect a member whose cluster ID differs from the cluster ID of the other members."""
    answers = await asyncio.gather(
        *(context.probe.endpoint(node) for node in context.all_nodes), return_exceptions=True
    )
    endpoints = [answer for answer in answers if isinstance(answer, EtcdEndpoint)]
    largest_cluster = find_largest_cluster(endpoints)
    sizes = Counter(endpoint.cluster_id for endpoint in endpoints)
    # The repair replaces data, so the member must be outnumbered even if all silent nodes are on its side.
    silent = sum(not is_conclusive(answer) for answer in answers)
    return [
        Symptom((endpoint.node,), endpoint.cluster_id, await _describe_rejoin(context.probe, endpoint.node))
        for endpoint in endpoints
        if largest_cluster and endpoint.cluster_id and sizes[endpoint.cluster_id] + silent < sizes[largest_cluster]
    ]


async def _describe_rejoin(probe: ClusterProbe, name: str) -> str:
    """Return the advice for bringing a member back from a separate etcd cluster.

    A member that was started without etcd.yaml uses another data directory, so it only needs a restart.
    """
    node = probe.lab.nodes[name]
    if any(process.name == "etcd" and "etcd.yaml" in process.line for process in await probe.processes(node)):
        return await describe_replacement(probe, node)
    return format_commands(f"It was not started with {ETCD_YAML}, so", name, "sudo systemctl restart etcd")


async def not_joined(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect members that run but wait for others, although the cluster has a quorum."""
    view = await context.probe.etcd_view()
    waiting = tuple(row.node for row in view.endpoints if row.waits)
    return [Symptom(waiting)] if waiting and view.has_quorum else []


async def no_space(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that etcd's database has reached its size limit."""
    view = await context.probe.etcd_view()
    if "NOSPACE" not in view.alarms:
        return []
    peer = find_peer(context.probe, view)
    etcdctl = await find_etcdctl(context.probe, peer)
    revision = f"$({etcdctl} endpoint status -w json | jq '.[0].Status.header.revision')"
    commands = (f"{etcdctl} compact {revision}", f"{etcdctl} defrag --cluster", f"{etcdctl} alarm disarm")
    return [Symptom((), command=format_commands("To free space and clear the alarm,", peer.name, *commands))]


async def member_unstarted(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect members that were added but never started."""
    view = await context.probe.etcd_view()
    symptoms = []
    for member in view.unstarted:
        peer = find_peer(context.probe, view)
        remove = f"{await find_etcdctl(context.probe, peer)} member remove {member.member_id}"
        fix = format_commands("To remove it instead,", peer.name, remove)
        symptoms.append(Symptom((), f"{member.member_id} ({', '.join(member.peer_urls)})", fix))
    return symptoms


_MEMBERSHIP = (
    ("name",),
    ("data-dir",),
    ("force-new-cluster",),
    ("initial-cluster",),
    ("initial-cluster-token",),
    ("initial-advertise-peer-urls",),
    ("listen-peer-urls",),
)
"""The keys of etcd.yaml that decide which cluster a member joins."""

MISTAKES: Mapping[str, MistakeType] = {
    "etcd-root": MistakeType(
        Failure.GOAL,
        on_nodes(etcd_as_root),
        "etcd is running as {detail} on {nodes}, so postgres cannot use the files that it writes.",
        format_commands(
            "To start it as postgres,", "{nodes}", "systemctl stop etcd", _CHOWN, "systemctl start etcd", user="root"
        ),
    ),
    "etcd-member-owner": MistakeType(
        Failure.ETCD,
        on_nodes(has_foreign_files),
        "etcd on {nodes} cannot use files of another user: {detail}.",
        FIX_OWNER,
        explains=NO_ETCD,
    ),
    "etcd-bootstrapped": MistakeType(
        Failure.ETCD,
        on_nodes(lost_data),
        "etcd on {nodes} has lost its data, but the cluster still lists it as a member.",
        "{command}",
        explains=(AlertKind.ETCD_MEMBER_UNSTARTED, *NO_ETCD),
        program="etcd",
        sections=(("name",), ("data-dir",), ("wal-dir",)),
    ),
    "node-empty": MistakeType(
        Failure.ETCD_CLUSTER,
        on_nodes(lost_volumes),
        "The data and the configuration are gone on {nodes}, which etcd still lists as a member.",
        "`pghalab restore` puts the whole lab back to its newest snapshot. `pghalab snapshots` shows how old that is.",
        explains=("etcd-yaml-missing", "data-unprepared", *NO_ETCD, *NO_PATRONI),
    ),
    "etcd-damaged": MistakeType(
        Failure.ETCD,
        on_nodes(data_damaged),
        "etcd stopped on {nodes}, because its data is damaged ({detail}).",
        "Starting it again does not help. {command}",
        explains=NO_ETCD,
    ),
    "etcd-forced": MistakeType(
        Failure.NONE,
        on_nodes(forces_new_cluster),
        "etcd.yaml on {nodes} has force-new-cluster, which removes all other members at each start.",
        f"Remove force-new-cluster from {ETCD_YAML} there, before you add any member again.",
    ),
    "etcd-removed": MistakeType(
        Failure.ETCD,
        on_nodes(was_removed),
        "etcd on {nodes} was removed from the cluster.",
        "{command}",
        explains=(AlertKind.ETCD_MEMBER_UNSTARTED, *NO_ETCD),
    ),
    "etcd-ended": MistakeType(
        Failure.ETCD,
        on_nodes(partial(has_stopped, process="etcd", trace=ETCD_MEMBER_DIR)),
        "etcd is not running on {nodes}.",
        START_AGAIN,
        fix_in_step="Run `sudo systemctl start etcd` there. If it stops again, `journalctl -u etcd` shows why.",
        explains=MISSING_ETCD_MEMBER,
        program="etcd",
    ),
    "etcd-stranger": MistakeType(
        Failure.ETCD_CLUSTER,
        separate_cluster,
        "etcd on {nodes} is running in a separate cluster ({detail}).",
        "{command}",
        severity="critical",
        explains=(AlertKind.ETCD_MEMBER_DOWN, "etcd-error"),
        program="etcd",
        sections=_MEMBERSHIP,
    ),
    "etcd-not-joined": MistakeType(
        Failure.ETCD,
        not_joined,
        "etcd is running on {nodes}, but is waiting for members that do not answer.",
        "`journalctl -u etcd` there shows their addresses. Compare them with `etcdctl member list` on another node.",
        explains=(AlertKind.ETCD_MEMBER_DOWN, "etcd-error"),
        program="etcd",
        sections=_MEMBERSHIP,
    ),
    "etcd-no-space": MistakeType(
        Failure.ETCD_CLUSTER,
        no_space,
        "The etcd database is full (alarm NOSPACE). All members are running, but refuse writes.",
        "{command}",
        severity="critical",
        explains=(AlertKind.ETCD_ALARM, "etcd-error", "patroni-error"),
    ),
    "etcd-unstarted": MistakeType(
        Failure.ETCD_CLUSTER,
        member_unstarted,
        "The etcd member {detail} was added but never started. It counts toward the majority.",
        "Start it. {command}",
    ),
}
