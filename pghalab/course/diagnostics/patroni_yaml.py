"""Values in patroni.yaml that do not fit the node or the other nodes."""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.patroni import NAMESPACE, SCOPE, forbids_failover
from pghalab.course.checks.addresses import parse_address
from pghalab.course.checks.node_files import get_value
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.config_files.reference import read_config_load
from pghalab.course.diagnostics.base import (
    NO_PATRONI,
    NO_WAL,
    UNKNOWN,
    DiagnosisContext,
    Failure,
    MistakeType,
    Symptom,
    cluster_config,
    config_unreadable,
    on_servers,
    query_nodes,
    read_config,
)
from pghalab.course.diagnostics.fixes import AS_POSTGRES, PATRONICTL, RELOAD_PATRONI, RESTART_PATRONI, format_commands
from pghalab.image.node_programs.paths import PATRONI_YAML
from pghalab.lab.types import Node
from pghalab.text import join_words

_ADDRESSES = (("restapi", "connect_address"), ("postgresql", "connect_address"))
"""The keys with the addresses that a member advertises to the other servers and to clients."""
_RELOAD_ALL = f"{AS_POSTGRES}: {PATRONICTL} reload {SCOPE}"
_WATCHDOG = "/dev/watchdog"


async def describe_other_cluster(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that patroni.yaml names another cluster than the lab's."""
    config = await read_config(probe, node, PATRONI_YAML)
    if not config:
        return None
    for key, expected in (("scope", SCOPE), ("namespace", NAMESPACE)):
        value = str(config.get(key, "service" if key == "namespace" else ""))
        if value.strip("/") != expected:
            return f"{key} {value} instead of {expected}, which is another cluster"
    return None


async def has_wrong_address(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that patroni.yaml gives the other nodes an address that the node does not have."""
    config = await read_config(probe, node, PATRONI_YAML)
    for keys in _ADDRESSES:
        address = str(get_value(config, *keys) or "")
        if address and not probe.is_node_address(node, parse_address(address)):
            return f"{'.'.join(keys)} is {address}"
    return None


async def lacks_watchdog(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that patroni.yaml requires a watchdog that Patroni cannot use; the detail is the device."""
    watchdog = get_value(await read_config(probe, node, PATRONI_YAML), "watchdog")
    if str(get_value(watchdog or {}, "mode")) != "required":
        return None
    device = str(get_value(watchdog, "device") or _WATCHDOG)
    status, _ = await probe.command(node, f"runuser -u postgres -- test -w {shlex.quote(device)}")
    return device if status else None


async def no_candidate(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that the tags of all replicas forbid them to take over."""
    tags = await _read_replica_tags(context.probe)
    allowed = {name: own for name, own in tags.items() if not forbids_failover(own)}
    if not allowed:
        return [Symptom(tuple(tags), "nofailover")] if tags else []
    # In synchronous mode, only a synchronous standby may take over.
    mode = str((await cluster_config(context.probe)).get("synchronous_mode")).lower()
    if all(own.get("nosync") for own in allowed.values()) and mode in ("true", "on", "yes", "1", "quorum"):
        return [Symptom(tuple(allowed), "nosync", explains=(AlertKind.NO_CANDIDATE,))]
    return []


async def replicas_in_ring(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect replicas whose `replicatefrom` tags form a cycle."""
    tags_by_node = await _read_replica_tags(context.probe)
    sources = {name: str(tags.get("replicatefrom")) for name, tags in tags_by_node.items()}
    ring = tuple(name for name in sources if _is_in_cycle(name, sources))
    return [Symptom(ring, join_words([f"{sources[name]} on {name}" for name in ring]))] if ring else []


def _is_in_cycle(replica: str, sources: Mapping[str, str]) -> bool:
    name = sources[replica]
    # Patroni ignores a tag that names the member itself.
    if name == replica:
        return False
    for _ in sources:
        name = sources.get(name, "")
        if name == replica:
            return True
    return False


async def _read_replica_tags(probe: ClusterProbe) -> dict[str, Mapping[str, Any]]:
    """Return the tags in the file of each server but the leader; raises LabError if one does not answer."""
    leader = (await probe.dcs()).get("leader", "")
    tags_by_node = {}
    for node in probe.data_nodes():
        if node.name != leader:
            tags = (await read_config(probe, node, PATRONI_YAML)).get("tags")
            tags_by_node[node.name] = tags if isinstance(tags, Mapping) else {}
    return tags_by_node


async def api_logins_differ(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect servers whose REST API requires another login than other servers send; the detail names both sides."""
    answers = await query_nodes(context.probe.data_nodes(), partial(_read_loaded_config, context.probe))
    configs = {node.name: config for node, config in answers.items() if config is not UNKNOWN and config}
    sent = {name: _get_login(config, "ctl") or _get_login(config, "restapi") for name, config in configs.items()}
    required = {name: login for name, config in configs.items() if (login := _get_login(config, "restapi"))}
    if all(login == other for login in required.values() for other in sent.values()):
        return []
    groups: dict[tuple[str, str], list[str]] = {}
    for name in configs:
        groups.setdefault((required.get(name, ""), sent[name]), []).append(name)
    sides = [f"one on {join_words(names)}" for logins, names in groups.items() if any(logins)]
    sides[1:] = [side.replace("one", "another", 1) for side in sides[1:]]
    if names := groups.get(("", "")):
        sides.append(f"none on {join_words(names)}")
    return [Symptom(tuple(configs), "; ".join(sides))]


async def _read_loaded_config(probe: ClusterProbe, node: Node) -> Mapping[str, Any]:
    """Return the settings in patroni.yaml; empty unless a running Patroni has loaded them."""
    load = await read_config_load(probe, node, "patroni")
    return await read_config(probe, node, PATRONI_YAML) if load is not None and load.is_current else {}


def _get_login(config: Mapping[str, Any], section: str) -> str:
    """Return `user:password` from `restapi` or `ctl`; empty if the section has no login."""
    account = get_value(config, section, "authentication")
    if isinstance(account, Mapping):
        return f"{account.get('username')}:{account.get('password')}"
    return str(get_value(config, section, "auth") or "")


MISTAKES: Mapping[str, MistakeType] = {
    "patroni-yaml-broken": MistakeType(
        Failure.NONE,
        on_servers(partial(config_unreadable, path=PATRONI_YAML)),
        "Patroni cannot read patroni.yaml on {nodes}: {detail}.",
        f"Correct that in {PATRONI_YAML}.",
        explains=("patroni-file-name", "patroni-ended", "patroni-exited", "file-not-loaded"),
        program="patroni",
    ),
    "patroni-yaml-cluster": MistakeType(
        Failure.PATRONI | Failure.WRITES | Failure.NODES,
        on_servers(describe_other_cluster),
        "patroni.yaml on {nodes} has {detail}.",
        "If a server there accepts writes, first save the rows that only it has (pg_dumpall -f /pgha/saved.sql). "
        + format_commands("Correct that line. Then", "{nodes}", RESTART_PATRONI),
        severity="critical",
        explains=(AlertKind.OTHER_CLUSTER, "two-writers", *NO_PATRONI),
        program="patroni",
    ),
    "patroni-yaml-address": MistakeType(
        Failure.PATRONI | Failure.REPLICAS | Failure.FAILOVER,
        on_servers(has_wrong_address),
        "patroni.yaml on {nodes} has an address that is not its own: {detail}.",
        format_commands("Write its own name there. Then", "{nodes}", RELOAD_PATRONI),
        explains=(AlertKind.REST_API_UNREACHABLE, AlertKind.FAILOVER_LOGIN),
        program="patroni",
        sections=_ADDRESSES,
    ),
    "watchdog-missing": MistakeType(
        Failure.PATRONI | Failure.FAILOVER,
        on_servers(lacks_watchdog),
        "{nodes} cannot become the leader: patroni.yaml requires a watchdog, but Patroni cannot use {detail}.",
        format_commands(
            "A container has none, so set `mode: automatic` under `watchdog`. Then", "{nodes}", RESTART_PATRONI
        ),
        severity="critical",
        explains=(
            AlertKind.NO_LEADER,
            AlertKind.NO_WRITABLE_SERVER,
            AlertKind.NO_CANDIDATE,
            "patroni-error",
            "patroni-exited",
        ),
        program="patroni",
        sections=(("watchdog",),),
    ),
    "rest-passwords": MistakeType(
        Failure.NONE,
        api_logins_differ,
        "The logins of the REST API differ ({detail}), so a switchover or a restart can fail with HTTP 401.",
        format_commands(
            "Give `authentication` the same username and password in each patroni.yaml, under `restapi` and any `ctl`. "
            "Then",
            "{nodes}",
            RELOAD_PATRONI,
        ),
        lessons=("secure",),
        is_concealable=True,
    ),
    "replica-ring": MistakeType(
        Failure.REPLICAS,
        replicas_in_ring,
        "The tags replicatefrom form a ring without the leader: {detail}.",
        f"Remove the tag from patroni.yaml on one of them. {_RELOAD_ALL}",
        explains=NO_WAL,
    ),
    "nofailover": MistakeType(
        Failure.NONE,
        no_candidate,
        "No replica may take over, because patroni.yaml on {nodes} has the tag {detail}.",
        f"Set `{{detail}}: false` there on one of them. {_RELOAD_ALL}",
    ),
}
