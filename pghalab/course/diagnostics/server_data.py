"""Detect that the servers' data is gone, or that postgres cannot use Patroni's files."""

from __future__ import annotations

import posixpath
from collections.abc import Mapping, Sequence

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.data_dirs import PATRONI_MARKER_PATH
from pghalab.course.checks.node_files import get_value
from pghalab.course.checks.patroni_start_order import read_start_context
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.checks.program_logs import list_logs
from pghalab.course.diagnostics.base import (
    NO_PATRONI,
    DiagnosisContext,
    Failure,
    MistakeType,
    Symptom,
    find_process_user,
    is_data_directory,
    list_foreign_paths,
    on_servers,
    read_config,
)
from pghalab.course.diagnostics.data_repair import describe_fresh_start
from pghalab.course.diagnostics.fixes import GIVE_TO_POSTGRES, REPAIR_KEY, format_commands
from pghalab.course.diagnostics.gate import list_started_servers
from pghalab.course.diagnostics.server_state import find_data_operation
from pghalab.image.node_programs.paths import PATRONI_YAML, PGDATA
from pghalab.lab.types import Node

DATA_PARENT = posixpath.dirname(PGDATA)
_DATA_MODES = ("700", "750")
"""PostgreSQL refuses to start in a data directory with another mode."""


async def cluster_data_lost(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that etcd has the keys of a finished cluster, while every server is confirmed to have no data of it."""
    probe = context.probe
    keys = await probe.dcs()
    if not keys.get("initialize") or "config" not in keys or await probe.streaming():
        return []
    situation = await read_start_context(probe)
    if any(member.data != "empty" for member in situation.members):
        return []
    for node in context.all_nodes:
        if await _may_get_data(probe, node):
            return []
    started = await list_started_servers(probe)
    if not started:
        return []
    return [Symptom((), command=await _describe_recovery(probe, started[0]))]


async def _may_get_data(probe: ClusterProbe, node: Node) -> bool:
    """Return whether a node is restoring data, keeps it in another directory, or is an additional server."""
    if await find_data_operation(probe, node) or not await _uses_pgdata(probe, node):
        return True
    return node not in probe.data_nodes() and await probe.file(node, PATRONI_MARKER_PATH) is not None


async def _uses_pgdata(probe: ClusterProbe, node: Node) -> bool:
    data_dir = get_value(await read_config(probe, node, PATRONI_YAML), "postgresql", "data_dir")
    return data_dir is None or is_data_directory(str(data_dir))


async def _describe_recovery(probe: ClusterProbe, node: Node) -> str:
    """Return how to restore the newest snapshot that has a cluster; without one, how to create a new cluster."""
    snapshots = await probe.lab.snapshots()
    if names := [snapshot.name for snapshot in snapshots if snapshot.leader and not snapshot.undo]:
        return (
            f"Go back to a snapshot, which replaces the whole lab. Press {REPAIR_KEY} to restart the lesson, "
            f"or run: pghalab restore {names[-1]}"
        )
    return f"No snapshot has the data. {await describe_fresh_start(probe, node, may_recreate=True)}"


async def has_foreign_files(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect that postgres cannot use patroni.yaml, the log, the data directory or the place for a new one."""
    data = await probe.file(node, PGDATA)
    log, *_ = await list_logs(probe, node, "patroni")
    written = [posixpath.dirname(log), log]
    if await _uses_pgdata(probe, node):
        written.append(DATA_PARENT if data is None else PGDATA)
    foreign = await list_foreign_paths(probe, node, PATRONI_YAML, written)
    if not foreign:
        return None
    commands = [GIVE_TO_POSTGRES]
    if data is not None and data.mode not in _DATA_MODES:
        commands.append(f"chmod 700 {PGDATA}")
    if not await find_process_user(probe, node, "patroni"):
        commands.append("systemctl start patroni")
    return Symptom((), foreign, format_commands("To give them to postgres,", node.name, *commands, user="root"))


MISTAKES: Mapping[str, MistakeType] = {
    "cluster-data-lost": MistakeType(
        Failure.PATRONI,
        cluster_data_lost,
        f"etcd remembers a cluster, but no server has its data in {PGDATA}. So Patroni does not create a new one.",
        "{command}",
        severity="critical",
        explains=("data-unprepared", "server-not-starting", "server-hangs", AlertKind.NO_REPLICA, *NO_PATRONI),
        lessons=("all-servers-lost",),
    ),
    "data-owner": MistakeType(
        Failure.PATRONI,
        on_servers(has_foreign_files),
        "Patroni on {nodes} cannot use files of another user: {detail}.",
        "{command}",
        explains=("server-not-starting", "patroni-given-up", *NO_PATRONI),
    ),
}
