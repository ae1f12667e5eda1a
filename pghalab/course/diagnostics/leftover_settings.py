"""Detect settings that an unfinished lesson has left changed.

Lesson 12 completes the cluster. Later lessons change settings temporarily, and revert them in their last step.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial

from pghalab.course.checks.node_files import get_value
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.diagnostics.base import (
    UNKNOWN,
    DiagnosisContext,
    Harm,
    MistakeType,
    Symptom,
    cluster_config,
    nodes_with_patroni,
    query_nodes,
    read_config,
    result_or_unknown,
)
from pghalab.course.diagnostics.fixes import AS_POSTGRES, EDIT_CONFIG, PATRONICTL
from pghalab.course.diagnostics.setting_sources import get_parameters
from pghalab.image.node_programs.paths import ETCD_YAML, PATRONI_YAML
from pghalab.lab.types import Node
from pghalab.text import join_words

_DIFFERS = "Differs from the state after lesson 12: {detail}."
_KEEP = "Keep it if you meant it."
_DEFAULT_CONNECTIONS = "100"


async def is_set(context: DiagnosisContext, name: str) -> Sequence[Symptom]:
    """Detect that the Patroni setting `name`, which is off by default, is turned on."""
    value = (await cluster_config(context.probe)).get(name)
    if str(value).lower() not in ("true", "on", "yes", "1", "quorum"):
        return []
    text = "on" if value is True else value
    return [Symptom((), f"{name} is {text}")]


async def max_connections_changed(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that `max_connections` differs from its default."""
    value = str(get_parameters(await cluster_config(context.probe)).get("max_connections", _DEFAULT_CONNECTIONS))
    return [Symptom((), f"max_connections is {value}")] if value != _DEFAULT_CONNECTIONS else []


async def uses_tls(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that etcd, Patroni or PostgreSQL use TLS."""
    config = await result_or_unknown(cluster_config(context.probe))
    users = {
        "etcd": await _has_setting(context.probe, context.all_nodes, ETCD_YAML, "client-transport-security"),
        "Patroni": await _has_setting(context.probe, context.probe.data_nodes(), PATRONI_YAML, "restapi", "certfile"),
        "PostgreSQL": config is not UNKNOWN and get_parameters(config).get("ssl") not in (None, False, "off"),
    }
    names = [name for name, uses in users.items() if uses]
    return [Symptom((), f"TLS is on for {join_words(names)}")] if names else []


async def _has_setting(probe: ClusterProbe, nodes: Sequence[Node], path: str, *keys: str) -> bool:
    """Return whether a YAML file has a setting on any node that answers."""
    configs = await query_nodes(nodes, lambda node: read_config(probe, node, path))
    return any(config is not UNKNOWN and get_value(config, *keys) for config in configs.values())


MISTAKES: Mapping[str, MistakeType] = {
    "synchronous-mode": MistakeType(
        partial(is_set, name="synchronous_mode"),
        _DIFFERS,
        f"{_KEEP} Otherwise, turn it off. {EDIT_CONFIG} -s synchronous_mode=null --force",
        severity="notice",
        scope=nodes_with_patroni,
        lessons=("lost-rows",),
        assumes_tutorial=True,
        harm=Harm.TURNS_OFF_PROTECTION,
    ),
    "failsafe-mode": MistakeType(
        partial(is_set, name="failsafe_mode"),
        _DIFFERS,
        f"{_KEEP} Otherwise, turn it off. {EDIT_CONFIG} -s failsafe_mode=null --force",
        severity="notice",
        scope=nodes_with_patroni,
        lessons=("etcd-loss",),
        assumes_tutorial=True,
        harm=Harm.TURNS_OFF_PROTECTION,
    ),
    "max-connections": MistakeType(
        max_connections_changed,
        _DIFFERS,
        f"{_KEEP} Otherwise, reset it. {AS_POSTGRES}, then restart the leader, and after it the replicas: "
        f"{PATRONICTL} edit-config --pg max_connections=null --force",
        severity="notice",
        scope=nodes_with_patroni,
        lessons=("maintenance",),
        assumes_tutorial=True,
    ),
    "tls": MistakeType(
        uses_tls,
        _DIFFERS,
        f"{_KEEP} Otherwise, the last step of lesson 25 turns it off again.",
        severity="notice",
        scope=nodes_with_patroni,
        lessons=("secure",),
        assumes_tutorial=True,
        harm=Harm.TURNS_OFF_PROTECTION,
    ),
}
