"""Settings in the wrong part of the dynamic configuration. `patronictl edit-config` accepts them without an error."""

from __future__ import annotations

import json
import shlex
from collections.abc import Mapping, Sequence
from typing import Any

from pghalab.course.diagnostics.base import DiagnosisContext, MistakeType, Symptom, cluster_config, nodes_with_patroni
from pghalab.course.diagnostics.postgres import EDIT_CONFIG

PATRONI_SETTINGS = frozenset(
    {
        "ttl",
        "loop_wait",
        "retry_timeout",
        "maximum_lag_on_failover",
        "maximum_lag_on_syncnode",
        "max_timelines_history",
        "primary_start_timeout",
        "primary_stop_timeout",
        "synchronous_mode",
        "synchronous_mode_strict",
        "synchronous_node_count",
        "failsafe_mode",
        "check_timeline",
        "member_slots_ttl",
        "pause",
    }
)


def get_parameters(config: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the settings of PostgreSQL in Patroni's configuration."""
    section = config.get("postgresql")
    parameters = section.get("parameters") if isinstance(section, Mapping) else None
    return parameters if isinstance(parameters, Mapping) else {}


async def postgres_setting_misplaced(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect settings of PostgreSQL that were set with `-s`."""
    config = await cluster_config(context.probe)
    unknown = config.keys() - PATRONI_SETTINGS - {"postgresql"}
    if not unknown:
        return []
    rows = await context.probe.query(await context.probe.leader(), "select name from pg_settings")
    names = unknown & {row[0] for row in rows}
    return [Symptom((), name, f"-s {name}=null -p {_quote_setting(name, config[name])}") for name in sorted(names)]


async def patroni_setting_misplaced(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect settings of Patroni that were set with `-p`."""
    parameters = get_parameters(await cluster_config(context.probe))
    names = parameters.keys() & PATRONI_SETTINGS
    return [Symptom((), name, f"-p {name}=null -s {_quote_setting(name, parameters[name])}") for name in sorted(names)]


def _quote_setting(name: str, value: object) -> str:
    """Return `name=value` as a word of a shell."""
    return shlex.quote(f"{name}={value if isinstance(value, str) else json.dumps(value)}")


MISTAKES: Mapping[str, MistakeType] = {
    "postgres-setting-misplaced": MistakeType(
        postgres_setting_misplaced,
        "{detail} has no effect among Patroni's own settings. A setting of PostgreSQL needs -p, not -s.",
        f"{EDIT_CONFIG} {{command}} --force",
        scope=nodes_with_patroni,
    ),
    "patroni-setting-misplaced": MistakeType(
        patroni_setting_misplaced,
        "{detail} has no effect among the settings of PostgreSQL. A setting of Patroni needs -s, not -p.",
        f"{EDIT_CONFIG} {{command}} --force",
        scope=nodes_with_patroni,
    ),
}
