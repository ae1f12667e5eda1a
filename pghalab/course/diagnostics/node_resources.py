"""Problems of a node that are not settings: full disks, lack of memory, frozen services, ports and packets."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial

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
    UNREACHABLE_SERVER,
    DiagnosisContext,
    MistakeType,
    Symptom,
    all_nodes,
    is_patroni_server,
    nodes_with_patroni,
    on_nodes,
    once_etcd_started,
)
from pghalab.course.diagnostics.fixes import REPAIR_KEY
from pghalab.image.node_programs.paths import PGDATA
from pghalab.lab import firewall
from pghalab.lab.types import Node
from pghalab.text import join_words

MIN_FREE_MEGABYTES = 16
"""PostgreSQL needs space for the next WAL file, which has 16 MB."""
PORTS = {2379: "etcd", 2380: "etcd", 8008: "patroni", 5432: "postgres"}
"""The program that needs each port."""
_WITHOUT_PORT = {
    "etcd": NO_ETCD,
    "patroni": NO_PATRONI,
    "postgres": ("server-not-starting", "superuser-password", AlertKind.OTHER_CLUSTER, *NO_PATRONI),
}
"""For each program, the mistakes and alerts that result if it cannot bind its port."""
_LISTENING = "ss -Hltnp; runuser -u postgres -- ss -Hltnp"
"""Runs as both users, because in a container `ss` shows root only the processes of root."""
_LISTENER = re.compile(r':(\d+) +\S+ +users:\(\("([^"]+)",pid=(\d+)')


async def disk_full(probe: ClusterProbe, node: Node) -> str | None:
    """Detect a full disk below the data of etcd or PostgreSQL; the detail is where it is mounted."""
    _, out = await probe.command(node, build_space_command(PGDATA, *SERVER_PATHS, ETCD_MEMBER_DIR))
    return find_full_disk(out, MIN_FREE_MEGABYTES)


async def out_of_memory(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that the kernel has killed processes for lack of memory.

    The counter does not show which processes these were, or when, so it explains no stopped service.
    """
    return await describe_oom_kills(probe, node) or None


async def ports_taken(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that other programs use the ports of the services."""
    symptoms = []
    for service, effects in _WITHOUT_PORT.items():
        detect = on_nodes(partial(port_taken, service=service), all_nodes)
        symptoms += [replace(symptom, explains=effects) for symptom in await detect(context)]
    return symptoms


async def port_taken(probe: ClusterProbe, node: Node, service: str) -> str | None:
    """Detect that another program uses the port of a service; the detail is the port and the program."""
    _, out = await probe.command(node, _LISTENING)
    has_database = node.name in {data_node.name for data_node in probe.data_nodes()}
    if service != "etcd" and not has_database:
        return None
    for port, program, pid in _LISTENER.findall(out):
        if PORTS.get(int(port)) != service or (program == service and program != "postgres"):
            continue
        process = next((process for process in await probe.processes(node) if process.pid == int(pid)), None)
        # A process that has started since is checked the next time.
        if process is not None and not is_patroni_server(process):
            other = f"another {program}" if program == service else program
            return f"port {port} of {service} is used by {other} (process {pid})"
    return None


async def filter_broken(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that `iptables` does not work; the detail is its error."""
    status, out = await probe.command(node, "iptables -S OUTPUT 2>&1 > /dev/null")
    if not status:
        return None
    lines = out.strip().splitlines()
    return lines[-1] if lines else "it fails without a message"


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
        on_nodes(service_frozen, all_nodes),
        "A signal has frozen {detail} on {nodes}, as Ctrl+Z does.",
        f"Press {REPAIR_KEY}, or run `pghalab goto` with the number of your lesson.",
        explains=("server-hangs", AlertKind.LEADER_SILENT, *MISSING_ETCD_MEMBER, *UNREACHABLE_SERVER),
        is_latent=True,
    ),
    "disk-full": MistakeType(
        on_nodes(disk_full, all_nodes),
        "The disk is full on {nodes}: {detail}.",
        "Free space there. Never delete files in pg_wal yourself. The services then continue, or start again.",
        severity="critical",
        scope=once_etcd_started,
        explains=("server-not-starting", AlertKind.CLIENTS_REFUSED, *NO_ETCD, *NO_PATRONI),
        is_latent=True,
    ),
    "out-of-memory": MistakeType(
        on_nodes(out_of_memory, all_nodes),
        "{nodes} ran out of memory: {detail}.",
        "Close other programs, or give the container engine more memory. If the node's limit is below 1024 MB, raise "
        "it: `docker update -m 1g --memory-swap 1g {members}`.",
        # The counter stays until the node restarts.
        severity="notice",
    ),
    "port-taken": MistakeType(
        ports_taken,
        "A service cannot start on {nodes}: {detail}.",
        "End that program as root on {nodes}, then start the service again.",
        scope=once_etcd_started,
        explains=tuple(effect for effects in _WITHOUT_PORT.values() for effect in effects),
        is_latent=True,
    ),
    "packets-blocked": MistakeType(
        on_nodes(packets_blocked, all_nodes),
        "A firewall rule blocks packets on {nodes}: {detail}",
        f"Press {REPAIR_KEY}, or run this as root on {{nodes}}: firewall-rules remove",
        scope=nodes_with_patroni,
        explains=(AlertKind.FIREWALL, AlertKind.CLIENTS_REFUSED, *MISSING_ETCD_MEMBER, *UNREACHABLE_SERVER),
        lessons=("lost-rows", "etcd-loss", "clients"),
        is_latent=True,
    ),
    "filter-broken": MistakeType(
        on_nodes(filter_broken, all_nodes),
        "`iptables` does not work on {nodes}: {detail}",
        "Lessons and nights that cut the network need it. If the kernel lacks the packet filter, load it on the "
        "machine of the container engine: sudo modprobe -a nf_tables nft_compat",
        scope=nodes_with_patroni,
    ),
}
