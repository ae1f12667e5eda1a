"""Problems of a node that are not settings: full disks, lack of memory, frozen services and blocked packets."""

from __future__ import annotations

from collections.abc import Mapping

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR
from pghalab.cluster.disks import SERVER_PATHS, build_space_command, find_full_disk
from pghalab.cluster.firewall import find_blocking_rule
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.checks.services import describe_oom_kills
from pghalab.course.diagnostics.base import (
    MISSING_ETCD_MEMBER,
    NO_ETCD,
    NO_PATRONI,
    NO_SERVER,
    Failure,
    MistakeType,
    on_nodes,
)
from pghalab.course.diagnostics.fixes import REPAIR_KEY
from pghalab.image.node_programs.paths import PGDATA
from pghalab.lab import firewall
from pghalab.lab.types import Node
from pghalab.text import join_words

MIN_FREE_MEGABYTES = 16
"""PostgreSQL needs space for the next WAL file, which has 16 MB."""


async def disk_full(probe: ClusterProbe, node: Node) -> str | None:
    """Detect a full disk below the data of etcd or PostgreSQL; the detail is where it is mounted."""
    _, out = await probe.command(node, build_space_command(PGDATA, *SERVER_PATHS, ETCD_MEMBER_DIR))
    return find_full_disk(out, MIN_FREE_MEGABYTES)


async def out_of_memory(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that the kernel has killed processes for lack of memory.

    The counter stays until the node restarts. It does not show which processes these were, so it explains no
    stopped service.
    """
    return await describe_oom_kills(probe, node) or None


async def packets_blocked(probe: ClusterProbe, node: Node) -> str | None:
    """Detect a firewall rule that a test or the user has left; the detail is the rule."""
    return find_blocking_rule(await probe.read(node, firewall.LIST_RULES)) or None


async def service_frozen(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that a signal has stopped etcd or Patroni, and return which."""
    names_by_file = {
        f"/proc/{process.pid}/status": name
        for process in await probe.processes(node)
        for name in ("etcd", "Patroni")
        if process.name == name.lower()
    }
    if not names_by_file:
        return None
    _, frozen_files = await probe.command(node, f"grep -l '^State:.T' {' '.join(names_by_file)}")
    return join_words(sorted({names_by_file[file] for file in frozen_files.split()}, key=str.lower)) or None


MISTAKES: Mapping[str, MistakeType] = {
    "service-frozen": MistakeType(
        Failure.ETCD | Failure.PATRONI,
        on_nodes(service_frozen),
        "A signal has frozen {detail} on {nodes}, as Ctrl+Z does.",
        f"Press {REPAIR_KEY}, or run `pghalab goto` with the number of your lesson.",
        explains=("server-hangs", AlertKind.LEADER_SILENT, *MISSING_ETCD_MEMBER, *NO_SERVER),
    ),
    "disk-full": MistakeType(
        Failure.ETCD | Failure.PATRONI | Failure.WRITES,
        on_nodes(disk_full),
        "The disk is full on {nodes}: {detail}.",
        "Free space there. Never delete files in pg_wal yourself. The services then continue, or start again.",
        severity="critical",
        explains=("server-not-starting", AlertKind.CLIENTS_REFUSED, *NO_ETCD, *NO_PATRONI),
    ),
    "out-of-memory": MistakeType(
        Failure.NONE,
        on_nodes(out_of_memory),
        "{nodes} ran out of memory: {detail}.",
        "Close other programs, or give the container engine more memory. If the node's limit is below 1024 MB, raise "
        "it: `docker update -m 1g --memory-swap 1g {members}`.",
    ),
    "packets-blocked": MistakeType(
        Failure.NODES,
        on_nodes(packets_blocked),
        "A firewall rule blocks packets on {nodes}: {detail}",
        f"Press {REPAIR_KEY}, or run this as root on {{nodes}}: firewall-rules remove",
        explains=(AlertKind.FIREWALL, AlertKind.CLIENTS_REFUSED, *MISSING_ETCD_MEMBER, *NO_SERVER),
        lessons=("lost-rows", "etcd-loss", "clients"),
    ),
}
