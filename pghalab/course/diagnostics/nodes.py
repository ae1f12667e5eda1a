"""Detect stopped nodes, and mistakes in their configuration files and shells.

The course's script /etcdSetup.sh writes etcd.yaml and patroniVars, a file of shell variables from which
/patroniSetup.sh writes patroni.yaml. ENDPOINTS is the environment variable with etcd's client addresses.

NODELIST is the environment variable with the `name:address` pairs that /etcdSetup.sh reads.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.data_dirs import PATRONI_MARKER_PATH
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.checks.program_logs import Program
from pghalab.course.config_files.reference import PATRONI_VARS
from pghalab.course.diagnostics.base import (
    NO_ETCD,
    NO_PATRONI,
    START_AGAIN,
    DiagnosisContext,
    Failure,
    MistakeType,
    Symptom,
    config_unreadable,
    find_process_user,
    on_nodes,
    on_servers,
)
from pghalab.course.diagnostics.data_repair import describe_fresh_start
from pghalab.course.diagnostics.etcd import lost_volumes
from pghalab.course.diagnostics.gate import was_started
from pghalab.image.node_programs.paths import ETCD_YAML, PATRONI_YAML, PGDATA
from pghalab.lab.types import ContainerState, Node
from pghalab.text import join_words

_DOWN: Mapping[ContainerState, str] = {
    "absent": "no container",
    "created": "never started",
    "exited": "stopped",
    "paused": "paused",
}


async def node_stopped(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect nodes whose container is not running, unless the lab has no containers at all."""
    containers = await context.probe.containers()
    if all(container.state == "absent" for container in containers):
        return []
    groups: dict[str, list[str]] = {}
    for container in containers:
        if container.state in _DOWN:
            groups.setdefault(_DOWN[container.state], []).append(container.name)
    return [Symptom(tuple(names), detail) for detail, names in groups.items()]


ETCD_CONF = "/pgha/config/etcd.conf"
PG_VERSION_FILE = f"{PGDATA}/PG_VERSION"
WRITE_ETCD_FILES = "Run this as root on {nodes}: sudo -E -u postgres /bin/bash -lc '/etcdSetup.sh -y'"


async def etcd_yaml_missing(probe: ClusterProbe, node: Node, *, has_conf: bool) -> str | None:
    """Detect that etcd.yaml is missing, either with or without etcd.conf, the file for systemd."""
    is_missing = await probe.file(node, ETCD_YAML) is None
    return "" if is_missing and (await probe.file(node, ETCD_CONF) is not None) == has_conf else None


async def patroni_yaml_missing(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that patroni.yaml is missing although patroniVars exists."""
    if await probe.file(node, PATRONI_YAML) is not None:
        return None
    return "" if await probe.file(node, PATRONI_VARS) is not None else None


async def has_unmanaged_database(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect a database that Patroni did not create, in the directory where it has to create or copy one."""
    if await find_process_user(probe, node, "patroni"):
        return None
    if await probe.file(node, PG_VERSION_FILE) is None:
        return None
    if await probe.file(node, PATRONI_MARKER_PATH) is not None:
        return None
    return Symptom((), command=await describe_fresh_start(probe, node))


PROFILE = "/var/lib/postgresql/.profile"
_SHELLS = f"""date +%s; stat -c %Y {PROFILE} 2> /dev/null || echo 0
ps -u postgres -o pid=,etimes=,tty=,comm= | while read -r p age tty name; do
  [ "$name" = bash ] && [ "$tty" != '?' ] || continue
  echo "$age $(grep -zsc ^NODELIST=. "/proc/$p/environ")"
done"""
"""Runs as postgres, because root in a container cannot read the environment of another user's process."""


async def shell_lacks_nodelist(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that the newest shell of the user postgres lacks the environment variable NODELIST.

    Older shells are ignored, because they stay open after their step. A step about several nodes can be typed on any
    node, so one shell with NODELIST is enough.
    """
    nodes = context.nodes if len(context.nodes) == 1 else context.all_nodes
    lacking = []
    for node in nodes:
        _, _, shells = await _read_shells(context.probe, node)
        if shells:
            _, has_nodelist = min(shells)
            if has_nodelist:
                return []
            lacking.append(node.name)
    return [Symptom(tuple(lacking))] if lacking else []


async def shell_older_than_endpoints(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that all shells of postgres were opened before ~/.profile, which sets ENDPOINTS, was last changed."""
    now, written, shells = await _read_shells(probe, node)
    if not await _find_endpoints(probe, node):
        return None
    return "" if shells and all(now - age < written for age, _ in shells) else None


async def endpoints_missing(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that ~/.profile of postgres does not set ENDPOINTS."""
    return None if await _find_endpoints(probe, node) else ""


async def endpoints_use_peer_port(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that ENDPOINTS uses the port for traffic between members."""
    return "" if any(":2380" in line for line in await _find_endpoints(probe, node)) else None


async def _find_endpoints(probe: ClusterProbe, node: Node) -> list[str]:
    file = await probe.file(node, PROFILE)
    lines = file.text.splitlines() if file is not None else []
    return [line for line in lines if "ENDPOINTS=" in line and not line.lstrip().startswith("#")]


async def _read_shells(probe: ClusterProbe, node: Node) -> tuple[int, int, list[tuple[int, bool]]]:
    """Return the node's time, the time of ~/.profile, and for each shell its age and whether it has NODELIST."""
    _, out = await probe.command(node, _SHELLS, user="postgres")
    numbers = [[int(word) for word in line.split()] for line in out.splitlines() if line.replace(" ", "").isdigit()]
    times = [row[0] for row in numbers[:2] if len(row) == 1]
    shells = [(row[0], row[1] > 0) for row in numbers if len(row) == 2]
    if len(times) != 2:
        return 0, 0, shells
    now, written = times
    return now, written, shells


async def started_elsewhere(context: DiagnosisContext, program: Program) -> Sequence[Symptom]:
    """Detect that a program has never run on some of the step's nodes, but has run on a node with a higher number."""
    nodes = context.all_nodes
    started = [node for node in nodes if await was_started(context.probe, node, program)]
    missing = [node for node in (context.nodes if program == "etcd" else context.servers) if node not in started]
    if not missing:
        return []
    later = [node.name for node in started if nodes.index(node) > nodes.index(missing[-1])]
    if not later or any([await lost_volumes(context.probe, node) is not None for node in missing]):
        return []
    return [Symptom(tuple(later), join_words([node.name for node in missing]))]


MISTAKES: Mapping[str, MistakeType] = {
    "node-stopped": MistakeType(
        Failure.CONTAINER,
        node_stopped,
        "Not running: {nodes} ({detail}).",
        START_AGAIN,
        explains=(AlertKind.NODE_DOWN, *NO_ETCD, *NO_PATRONI),
    ),
    "etcd-plain-only": MistakeType(
        Failure.GOAL | Failure.ETCD,
        on_nodes(partial(etcd_yaml_missing, has_conf=True)),
        "etcd.yaml is missing on {nodes}, because /etcdSetup.sh ran without -y.",
        WRITE_ETCD_FILES,
        explains=NO_ETCD,
        assumes_tutorial=True,
    ),
    "etcd-yaml-missing": MistakeType(
        Failure.GOAL | Failure.ETCD,
        on_nodes(partial(etcd_yaml_missing, has_conf=False)),
        "etcd.yaml is missing on {nodes}.",
        WRITE_ETCD_FILES,
        explains=NO_ETCD,
        assumes_tutorial=True,
    ),
    "etcd-yaml-broken": MistakeType(
        Failure.NONE,
        on_nodes(partial(config_unreadable, path=ETCD_YAML)),
        "etcd cannot read etcd.yaml on {nodes}: {detail}.",
        f"Correct that in {ETCD_YAML}.",
        explains=NO_ETCD,
        program="etcd",
    ),
    "patroni-yaml-missing": MistakeType(
        Failure.GOAL | Failure.PATRONI,
        on_servers(patroni_yaml_missing),
        "patroni.yaml is missing on {nodes}.",
        "Run this as postgres on {nodes}: /patroniSetup.sh",
        explains=("patroni-file-name", *NO_PATRONI),
        assumes_tutorial=True,
    ),
    "data-unprepared": MistakeType(
        Failure.PATRONI,
        on_servers(has_unmanaged_database),
        "The data directory on {nodes} contains a database that Patroni did not create.",
        "{command}",
        explains=("patroni-no-password", "patroni-other-system", *NO_PATRONI),
    ),
    "nodelist-lost": MistakeType(
        Failure.GOAL,
        shell_lacks_nodelist,
        "The newest shell of postgres on {nodes} was opened without NODELIST.",
        "Run this in a shell of root and continue there: sudo -E -u postgres /bin/bash -l",
    ),
    "endpoints-missing": MistakeType(
        Failure.GOAL,
        on_nodes(endpoints_missing),
        "~/.profile of postgres on {nodes} does not set ENDPOINTS.",
        "Add the line from lesson 7 (step etcd-endpoints). It is lost whenever the containers are recreated.",
    ),
    "endpoints-port": MistakeType(
        Failure.GOAL,
        on_nodes(endpoints_use_peer_port),
        "ENDPOINTS in ~/.profile of postgres on {nodes} uses port 2380, which is only for traffic between members.",
        "Change it to 2379 in ~/.profile, then open a new shell.",
    ),
    "endpoints-old-shell": MistakeType(
        Failure.GOAL,
        on_nodes(shell_older_than_endpoints),
        "A shell of postgres on {nodes} is older than ENDPOINTS in ~/.profile and may not have the variable.",
        "Open a new shell, or run this in the old one: . ~/.profile",
    ),
    "etcd-started-elsewhere": MistakeType(
        Failure.GOAL,
        partial(started_elsewhere, program="etcd"),
        "etcd was started on {nodes}, but not on {detail}.",
        "Start it on {detail}. The prompt of a shell shows its node.",
    ),
    "patroni-started-elsewhere": MistakeType(
        Failure.GOAL,
        partial(started_elsewhere, program="patroni"),
        "Patroni was started on {nodes}, but not on {detail}.",
        "Start it on {detail}. The prompt of a shell shows its node.",
    ),
}
