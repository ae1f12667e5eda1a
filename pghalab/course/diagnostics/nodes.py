"""Detect stopped nodes, and mistakes in their hosts file, directories, configuration files and shells.

The course's script /etcdSetup.sh writes etcd.yaml and patroniVars, a file of shell variables from which
/patroniSetup.sh writes patroni.yaml. ENDPOINTS is the environment variable with etcd's client addresses.

NODELIST is the environment variable with the `name:address` pairs that /etcdSetup.sh reads. createRoles.sh is Patroni's
post-bootstrap script. The etcd aliases are host names such as `etcd1`.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Literal

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR, PATRONI_MARKER_PATH
from pghalab.course.checks.node_files import get_value
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.checks.program_logs import LOGS
from pghalab.course.config_files.reference import PATRONI_VARS
from pghalab.course.diagnostics.base import (
    NO_ETCD,
    NO_PATRONI,
    START_AGAIN,
    TRACE_PATHS,
    UNKNOWN,
    Detector,
    DiagnosisContext,
    MistakeType,
    Symptom,
    all_nodes,
    config_unreadable,
    data_nodes,
    find_process_user,
    no_nodes,
    nodes_with_etcd_yaml,
    nodes_with_patroni,
    on_nodes,
    once_etcd_started,
    once_quorum_existed,
    query_nodes,
    read_config,
    result_or_unknown,
)
from pghalab.course.diagnostics.data_repair import describe_fresh_start
from pghalab.course.diagnostics.etcd import lost_volumes
from pghalab.course.diagnostics.etcd_repair import find_member
from pghalab.course.diagnostics.patroni_yaml import written_for_other_node
from pghalab.image.node_programs.paths import ETCD_YAML, PATRONI_YAML, PGDATA
from pghalab.lab.types import ContainerState, Node
from pghalab.text import join_words

HOSTS = "/etc/hosts"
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
    return [
        Symptom(tuple(names), detail, "pghalab up" if detail == _DOWN["absent"] else "pghalab start")
        for detail, names in groups.items()
    ]


async def hosts_have_wrong_address(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that /etc/hosts has a wrong address for a node."""
    addresses = _get_addresses(probe)
    wrong = [f"{name} is {address}" for name, address in await _read_hosts(probe, node) if address != addresses[name]]
    return join_words(wrong) if wrong else None


async def aliases_only_on_some(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that only some nodes have the etcd aliases in /etc/hosts."""

    async def has_aliases(node: Node) -> bool:
        return any(name.startswith("etcd") for name, _ in await _read_hosts(context.probe, node))

    aliases = await query_nodes(context.all_nodes, has_aliases)
    with_aliases = [node.name for node, exists in aliases.items() if exists is True]
    without_aliases = [node.name for node, exists in aliases.items() if exists is False]
    return [Symptom(tuple(with_aliases), join_words(without_aliases))] if with_aliases and without_aliases else []


def _get_addresses(probe: ClusterProbe) -> dict[str, str]:
    """Return the address of each name that the course uses."""
    nodes = list(probe.lab.nodes.values())
    return {node.name: node.address for node in nodes} | {f"etcd{n}": node.address for n, node in enumerate(nodes, 1)}


async def _read_hosts(probe: ClusterProbe, node: Node) -> list[tuple[str, str]]:
    """Return the names in /etc/hosts that the course uses, with their addresses, without the node's own name."""
    file = await probe.file(node, HOSTS)
    addresses = _get_addresses(probe)
    lines = [line.partition("#")[0].split() for line in (file.text if file is not None else "").splitlines()]
    return [
        (name, words[0]) for words in lines if words for name in words[1:] if name in addresses and name != node.name
    ]


ETCD_CONF = "/pgha/config/etcd.conf"
CREATE_ROLES = "/pgha/config/createRoles.sh"
LOG_FOLDERS = ("/var/log/etcd", "/var/log/patroni")
FOLDERS = ("/pgha/config", "/pgha/data/etcd", *LOG_FOLDERS)
PG_VERSION_FILE = f"{PGDATA}/PG_VERSION"
WRITE_ETCD_FILES = "Run this as root on {nodes}: sudo -E -u postgres /bin/bash -lc '/etcdSetup.sh -y'"
WRITE_VARS = "Without -y, the script keeps etcd.yaml. Run this as root on {nodes}: sudo -E -u postgres /etcdSetup.sh"


async def folders_missing(probe: ClusterProbe, node: Node) -> str | None:
    """Detect missing directories."""
    missing = [path for path in FOLDERS if await probe.file(node, path) is None]
    return join_words(missing) if missing else None


async def folders_have_wrong_owner(probe: ClusterProbe, node: Node) -> str | None:
    """Detect directories that do not belong to postgres."""
    files = {path: await probe.file(node, path) for path in FOLDERS}
    wrong = [f"{path} ({file.owner})" for path, file in files.items() if file is not None and file.owner != "postgres"]
    return join_words(wrong) if wrong else None


async def logs_readable_by_others(probe: ClusterProbe, node: Node) -> str | None:
    """Detect log directories that other users can read."""
    files = {path: await probe.file(node, path) for path in LOG_FOLDERS}
    wrong = [f"{path} (mode {file.mode})" for path, file in files.items() if file is not None and file.mode != "700"]
    return join_words(wrong) if wrong else None


async def only_etcd_conf_written(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that only etcd.conf was written, the file for systemd."""
    exists = await probe.file(node, ETCD_CONF) is not None
    return "" if exists and await _lacks_etcd_yaml(probe, node) else None


async def etcd_yaml_missing(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that neither etcd.yaml nor etcd.conf was written."""
    if await probe.file(node, "/pgha/config") is None:
        return None
    return "" if await probe.file(node, ETCD_CONF) is None and await _lacks_etcd_yaml(probe, node) else None


async def _lacks_etcd_yaml(probe: ClusterProbe, node: Node) -> bool:
    """Return whether a node has no etcd.yaml, unless Patroni's etcd is working without that file or that node."""
    if await probe.file(node, ETCD_YAML) is not None:
        return False
    keys = await result_or_unknown(probe.dcs())
    if keys is UNKNOWN or "config" not in keys:
        return True
    if lines := [process.line for process in await probe.processes(node) if process.name == "etcd"]:
        return any(ETCD_YAML in line for line in lines)
    return find_member(probe, await probe.etcd_view(), node) is not None


async def etcd_yaml_lacks_members(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that etcd.yaml lists fewer members than the lab has nodes, unless Patroni's etcd has that size."""
    config = await read_config(probe, node, ETCD_YAML)
    listing = str(config.get("initial-cluster", ""))
    names = [entry.partition("=")[0].strip() for entry in listing.split(",") if entry.strip()]
    node_count = len(probe.lab.nodes)
    if not config or len(names) >= node_count:
        return None
    keys = await result_or_unknown(probe.dcs())
    if keys is not UNKNOWN and "config" in keys and (await probe.etcd_view()).members == len(names):
        return None
    return f"{len(names)} of {node_count}"


async def has_wrong_owner(probe: ClusterProbe, node: Node, path: str) -> Symptom | None:
    """Detect that a file belongs to another user than postgres. That is only a notice if postgres can read it."""
    file = await probe.file(node, path)
    if file is None or file.owner == "postgres":
        return None
    _, readable = await probe.command(node, f"test -r {path} && echo yes", user="postgres")
    return Symptom((), file.owner, explains=(), severity="notice") if readable else Symptom((), file.owner)


async def patroni_vars_lack_nodes(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that patroniVars lists fewer etcd nodes than the lab has."""
    variables = await _read_vars(probe, node)
    names = [name for name in (variables or {}).get("ETCD_NODES", "").split(",") if name.strip()]
    node_count = len(probe.lab.nodes)
    return f"{len(names)} of {node_count} etcd nodes" if variables is not None and len(names) < node_count else None


async def patroni_vars_missing(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that patroniVars is missing, which /patroniSetup.sh reads."""
    return "" if await probe.file(node, PATRONI_VARS) is None else None


async def patroni_vars_of_other_node(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that patroniVars was written for another node."""
    name = (await _read_vars(probe, node) or {}).get("NODE_NAME", node.name)
    return name if name != node.name else None


async def patroni_yaml_missing(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that patroni.yaml is missing although patroniVars exists."""
    if await probe.file(node, PATRONI_YAML) is not None:
        return None
    return "" if await probe.file(node, PATRONI_VARS) is not None else None


async def create_roles_missing(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that createRoles.sh is missing although patroni.yaml names it."""
    config = await read_config(probe, node, PATRONI_YAML)
    script = get_value(config, "bootstrap", "post_bootstrap") or get_value(config, "bootstrap", "post_init")
    return "" if CREATE_ROLES in str(script) and await probe.file(node, CREATE_ROLES) is None else None


async def create_roles_not_executable(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that createRoles.sh cannot be executed."""
    file = await probe.file(node, CREATE_ROLES)
    return file.mode if file is not None and not int(file.mode or "0", 8) & 0o100 else None


async def has_unmanaged_database(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect a database that Patroni did not create, in the directory where it has to create or copy one."""
    if await find_process_user(probe, node, "patroni"):
        return None
    if await probe.file(node, PG_VERSION_FILE) is None:
        return None
    if await probe.file(node, PATRONI_MARKER_PATH) is not None:
        return None
    return Symptom((), command=await describe_fresh_start(probe, node))


_ASSIGNMENT = re.compile(r"""^[ \t]*(?:export +)?(\w+)=(?:"([^"]*)"|'([^']*)'|(\S*))""", re.MULTILINE)
"""A line of a shell script that sets a variable."""


async def _read_vars(probe: ClusterProbe, node: Node) -> dict[str, str] | None:
    file = await probe.file(node, PATRONI_VARS)
    if file is None:
        return None
    return {name: "".join(value) for name, *value in _ASSIGNMENT.findall(file.text)}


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


async def _first_node(probe: ClusterProbe) -> Sequence[Node]:
    """Return the first node, on which the course sets ENDPOINTS, once etcd has had a quorum."""
    return (await once_quorum_existed(probe))[:1]


_TRACES = {"etcd": {*LOGS["etcd"], ETCD_MEMBER_DIR}, "patroni": {*LOGS["patroni"], PATRONI_MARKER_PATH}}


def started_elsewhere(
    service: Literal["etcd", "patroni"], intended: Callable[[DiagnosisContext], Sequence[Node]]
) -> Detector:
    """Return a detector for a service that the learner started on the wrong node.

    It reports the mistake if the service has never run on some of the `intended` nodes, but has run on a node with a
    higher number than those.
    """

    async def detect(context: DiagnosisContext) -> Sequence[Symptom]:
        nodes = list(context.all_nodes)
        started = [node for node in nodes if await context.probe.find_existing(node, TRACE_PATHS) & _TRACES[service]]
        missing = [node for node in intended(context) if node not in started]
        if not missing:
            return []
        later = [node.name for node in started if nodes.index(node) > nodes.index(missing[-1])]
        if not later or any([await lost_volumes(context.probe, node) is not None for node in missing]):
            return []
        return [Symptom(tuple(later), join_words([node.name for node in missing]))]

    return detect


MISTAKES: Mapping[str, MistakeType] = {
    "node-stopped": MistakeType(
        node_stopped,
        "Not running: {nodes} ({detail}).",
        START_AGAIN,
        explains=(AlertKind.NODE_DOWN, *NO_ETCD, *NO_PATRONI),
    ),
    "hosts-other": MistakeType(
        on_nodes(hosts_have_wrong_address, all_nodes),
        "/etc/hosts on {nodes} has wrong addresses: {detail}.",
        "Remove these lines as root on {nodes}. The lab's network resolves the names without them.",
        explains=("etcd-not-joined", *NO_ETCD, *NO_PATRONI),
        is_latent=True,
    ),
    "hosts-some": MistakeType(
        aliases_only_on_some,
        "The etcd aliases are in /etc/hosts on {nodes}, but not on {detail}.",
        "Add them as root on each of these nodes. The container engine rewrites the file whenever a node starts.",
        severity="notice",
        hinders_steps=False,
        assumes_tutorial=True,
    ),
    "folders-missing": MistakeType(
        on_nodes(folders_missing),
        "Missing directories on {nodes}: {detail}.",
        "Run the steps of lesson 6. They create the directories and give them to postgres.",
        explains=(*NO_ETCD, *NO_PATRONI),
        is_latent=True,
    ),
    "folders-owner": MistakeType(
        on_nodes(folders_have_wrong_owner),
        "Wrong owner on {nodes}, should be postgres: {detail}.",
        "Run this as root on {nodes}: chown -R postgres:postgres /pgha /var/log/etcd /var/log/patroni",
        explains=(
            "etcd-log-owner",
            "etcd-member-owner",
            "etcd-yaml-owner",
            "patroni-yaml-owner",
            *NO_ETCD,
            *NO_PATRONI,
        ),
        is_latent=True,
    ),
    "folders-mode": MistakeType(
        on_nodes(logs_readable_by_others),
        "Other users can read the logs on {nodes}: {detail}.",
        "Run this as root on {nodes}: chmod 700 /var/log/etcd /var/log/patroni",
        severity="notice",
        hinders_steps=False,
    ),
    "etcd-plain-only": MistakeType(
        on_nodes(only_etcd_conf_written),
        "etcd.yaml is missing on {nodes}, because /etcdSetup.sh ran without -y.",
        WRITE_ETCD_FILES,
        scope=once_etcd_started,
        explains=("etcd-file-name", "vars-missing", *NO_ETCD),
        is_latent=True,
        assumes_tutorial=True,
    ),
    "etcd-yaml-missing": MistakeType(
        on_nodes(etcd_yaml_missing),
        "etcd.yaml is missing on {nodes}.",
        WRITE_ETCD_FILES,
        scope=once_etcd_started,
        explains=("etcd-file-name", "vars-missing", *NO_ETCD),
        is_latent=True,
        assumes_tutorial=True,
    ),
    "etcd-yaml-broken": MistakeType(
        on_nodes(partial(config_unreadable, path=ETCD_YAML)),
        "etcd cannot read etcd.yaml on {nodes}: {detail}.",
        f"Correct that in {ETCD_YAML}.",
        explains=NO_ETCD,
        program="etcd",
        is_latent=True,
    ),
    "etcd-yaml-short": MistakeType(
        on_nodes(etcd_yaml_lacks_members),
        "etcd.yaml on {nodes} lists only {detail} members.",
        f"Compare `initial-cluster` in {ETCD_YAML} with that of the other members. All need the same list.",
        explains=(
            AlertKind.ETCD_MEMBER_DOWN,
            "etcd-error",
            "etcd-not-joined",
            AlertKind.ETCD_FOREIGN_MEMBER,
            AlertKind.ETCD_MEMBER_UNSTARTED,
            "vars-short",
        ),
        program="etcd",
        sections=(("initial-cluster",),),
        assumes_tutorial=True,
    ),
    "etcd-yaml-other": MistakeType(
        on_nodes(partial(written_for_other_node, path=ETCD_YAML)),
        "etcd.yaml on {nodes} is the file of {detail}.",
        f"Correct `name` and the four keys that end in `-urls` in {ETCD_YAML} there.",
        explains=("etcd-not-joined", "vars-other", *NO_ETCD),
        program="etcd",
    ),
    "etcd-yaml-owner": MistakeType(
        on_nodes(partial(has_wrong_owner, path=ETCD_YAML)),
        "Wrong owner of etcd.yaml on {nodes}: {detail}, should be postgres.",
        f"Run this as root on {{nodes}}: chown postgres:postgres {ETCD_YAML}",
        explains=NO_ETCD,
        is_latent=True,
    ),
    # Only /patroniSetup.sh reads patroniVars, so the steps that run it list these three.
    "vars-short": MistakeType(
        on_nodes(patroni_vars_lack_nodes),
        "patroniVars on {nodes} lists only {detail}.",
        WRITE_VARS,
        severity="notice",
        hinders_steps=False,
        assumes_tutorial=True,
    ),
    "vars-missing": MistakeType(
        on_nodes(patroni_vars_missing),
        "patroniVars is missing on {nodes}. Only /patroniSetup.sh needs it.",
        WRITE_VARS,
        severity="notice",
        scope=nodes_with_etcd_yaml,
        explains=("patroni-yaml-missing",),
        hinders_steps=False,
        assumes_tutorial=True,
    ),
    "vars-other": MistakeType(
        on_nodes(patroni_vars_of_other_node),
        "patroniVars on {nodes} is the file of {detail}.",
        WRITE_VARS,
        severity="notice",
        hinders_steps=False,
        assumes_tutorial=True,
    ),
    "patroni-yaml-missing": MistakeType(
        on_nodes(patroni_yaml_missing, data_nodes),
        "patroni.yaml is missing on {nodes}.",
        "Run this as postgres on {nodes}: /patroniSetup.sh",
        scope=nodes_with_patroni,
        explains=("patroni-file-name", *NO_PATRONI),
        is_latent=True,
        assumes_tutorial=True,
    ),
    "patroni-yaml-owner": MistakeType(
        on_nodes(partial(has_wrong_owner, path=PATRONI_YAML), data_nodes),
        "Wrong owner of patroni.yaml on {nodes}: {detail}, should be postgres.",
        f"Run this as root on {{nodes}}: chown postgres:postgres {PATRONI_YAML}",
        explains=NO_PATRONI,
        is_latent=True,
    ),
    "roles-missing": MistakeType(
        on_nodes(create_roles_missing, data_nodes),
        "createRoles.sh is missing on {nodes}, so Patroni cannot create a cluster.",
        "Run this as postgres on {nodes}: cp -p /createRoles.sh /pgha/config",
        explains=("patroni-given-up",),
        assumes_tutorial=True,
    ),
    "roles-mode": MistakeType(
        on_nodes(create_roles_not_executable, data_nodes),
        "Patroni cannot execute createRoles.sh on {nodes}, because its mode is {detail}.",
        f"Run this as postgres on {{nodes}}: chmod 755 {CREATE_ROLES}",
        explains=("patroni-given-up",),
        assumes_tutorial=True,
    ),
    "data-unprepared": MistakeType(
        on_nodes(has_unmanaged_database, data_nodes),
        "The data directory on {nodes} contains a database that Patroni did not create.",
        "{command}",
        scope=nodes_with_patroni,
        explains=("patroni-no-password", "patroni-other-system", *NO_PATRONI),
    ),
    "nodelist-lost": MistakeType(
        shell_lacks_nodelist,
        "The newest shell of postgres on {nodes} was opened without NODELIST.",
        "Run this in a shell of root and continue there: sudo -E -u postgres /bin/bash -l",
        scope=no_nodes,
        assumes_tutorial=True,
    ),
    "endpoints-missing": MistakeType(
        on_nodes(endpoints_missing),
        "~/.profile of postgres on {nodes} does not set ENDPOINTS.",
        "Add the line from lesson 7 (step etcd-endpoints). It is lost whenever the containers are recreated.",
        severity="notice",
        scope=_first_node,
        hinders_steps=False,
        assumes_tutorial=True,
    ),
    "endpoints-port": MistakeType(
        on_nodes(endpoints_use_peer_port, all_nodes),
        "ENDPOINTS in ~/.profile of postgres on {nodes} uses port 2380, which is only for traffic between members.",
        "Change it to 2379 in ~/.profile, then open a new shell.",
        severity="notice",
    ),
    "endpoints-old-shell": MistakeType(
        on_nodes(shell_older_than_endpoints),
        "A shell of postgres on {nodes} is older than ENDPOINTS in ~/.profile and may not have the variable.",
        "Open a new shell, or run this in the old one: . ~/.profile",
        scope=no_nodes,
    ),
    "etcd-started-elsewhere": MistakeType(
        started_elsewhere("etcd", lambda context: context.nodes),
        "etcd was started on {nodes}, but not on {detail}.",
        "Start it on {detail}. The prompt of a shell shows its node.",
        assumes_tutorial=True,
    ),
    "patroni-started-elsewhere": MistakeType(
        started_elsewhere("patroni", data_nodes),
        "Patroni was started on {nodes}, but not on {detail}.",
        "Start it on {detail}. The prompt of a shell shows its node.",
        assumes_tutorial=True,
    ),
}
