"""Find out where a server's setting or pg_hba rule comes from, so that a fix changes that place and no other."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum
from typing import Any, Final

from pghalab.cluster.data_dirs import PATRONI_MARKER_PATH
from pghalab.course.checks.hba_rules import normalise_rule
from pghalab.course.checks.node_files import get_value
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.diagnostics.base import UNKNOWN, cluster_config, read_config, result_or_unknown
from pghalab.image.node_programs.paths import PATRONI_YAML, PGDATA
from pghalab.lab.types import Node

HBA_FILE: Final = f"{PGDATA}/pg_hba.conf"
AUTO_FILE: Final = f"{PGDATA}/postgresql.auto.conf"
DYNAMIC_ONLY: Final = {
    "max_connections": "100",
    "max_locks_per_transaction": "64",
    "max_prepared_transactions": "0",
    "max_replication_slots": "10",
    "max_wal_senders": "10",
    "max_worker_processes": "8",
    "track_commit_timestamp": "off",
    "wal_keep_size": "128MB",
    "wal_level": "replica",
    "wal_log_hints": "on",
}
"""The parameters that Patroni takes only from the dynamic configuration, not from patroni.yaml, with its defaults."""
_AUTO_LINE: Final = re.compile(r"^\s*([\w.]+)\s*=\s*'?(.*?)'?\s*$", re.MULTILINE)


class SettingSource(Enum):
    """Where a setting or a pg_hba rule is defined; the value is the name that users see."""

    SHARED = "the dynamic configuration"
    LOCAL = PATRONI_YAML
    ALTER_SYSTEM = AUTO_FILE
    HBA = HBA_FILE

    def describe(self, node: Node) -> str:
        """Return the name of the source, followed by the node if the source is a local file."""
        return self.value if self is SettingSource.SHARED else f"{self.value} on {node.name}"


@dataclass(frozen=True, slots=True)
class Setting:
    """The value of a setting that takes precedence on a server, and its source."""

    value: str
    origin: SettingSource


def get_parameters(config: Mapping[str, Any], section: str = "parameters") -> Mapping[str, Any]:
    """Return the settings of PostgreSQL in Patroni's configuration."""
    parameters = get_value(config, "postgresql", section)
    return parameters if isinstance(parameters, Mapping) else {}


def get_rules(config: Mapping[str, Any]) -> list[str]:
    """Return the pg_hba rules in Patroni's configuration. Without any, Patroni leaves pg_hba.conf alone."""
    rules = get_value(config, "postgresql", "pg_hba")
    return list_rules([str(line) for line in rules]) if isinstance(rules, list) else []


def list_rules(lines: list[str]) -> list[str]:
    return [normalise_rule(rule) for line in lines if (rule := line.partition("#")[0].strip())]


async def read_file_rules(probe: ClusterProbe, node: Node) -> list[str] | None:
    """Return the rules in a server's pg_hba.conf; None without that file."""
    file = await probe.file(node, HBA_FILE)
    return None if file is None else list_rules(file.text.splitlines())


async def read_applied_config(probe: ClusterProbe, node: Node) -> Mapping[str, Any]:
    """Return the dynamic configuration that a Patroni has last applied; empty if that is unknown."""
    file = await probe.file(node, PATRONI_MARKER_PATH)
    try:
        config = None if file is None else json.loads(file.text)
    except (ValueError, RecursionError):
        return {}
    return config if isinstance(config, Mapping) else {}


async def read_settings(probe: ClusterProbe, node: Node) -> dict[str, Setting]:
    """Return the settings that a server gets from Patroni or from ALTER SYSTEM, by name."""
    shared = await result_or_unknown(cluster_config(probe))
    configs = {
        SettingSource.SHARED: {} if shared is UNKNOWN else shared,
        SettingSource.LOCAL: await read_config(probe, node, PATRONI_YAML),
    }
    settings = {}
    for origin, config in configs.items():
        for name, value in {**get_parameters(config), **get_parameters(config, "recovery_conf")}.items():
            if origin is SettingSource.SHARED or name not in DYNAMIC_ONLY:
                settings[str(name).lower()] = Setting(str(value), origin)
    if (file := await probe.file(node, AUTO_FILE)) is not None:
        settings |= {
            name.lower(): Setting(value, SettingSource.ALTER_SYSTEM) for name, value in _AUTO_LINE.findall(file.text)
        }
    return settings


async def describe_setting_origin(probe: ClusterProbe, node: Node, name: str) -> str:
    """Return a sentence on where a server gets a setting."""
    setting = (await read_settings(probe, node)).get(name)
    if setting is None:
        return f"`sourcefile` in pg_settings shows where {name} is set."
    return f"{name} is set in {setting.origin.describe(node)}."


async def find_rules_origin(probe: ClusterProbe, node: Node) -> SettingSource:
    """Return where a server's pg_hba rules come from. That is pg_hba.conf if it was edited manually."""
    if get_rules(await read_config(probe, node, PATRONI_YAML)):
        return SettingSource.LOCAL
    shared = get_rules(await cluster_config(probe))
    return SettingSource.SHARED if shared and shared == await read_file_rules(probe, node) else SettingSource.HBA
