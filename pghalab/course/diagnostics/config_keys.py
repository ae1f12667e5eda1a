"""List the valid keys of Patroni's dynamic configuration, and find entries that are unknown or misplaced."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from pghalab.course.checks.node_files import get_value
from pghalab.course.config_files.values import Key

TIMERS: Final = ("ttl", "loop_wait", "retry_timeout")
NUMBERS: Final = (
    *TIMERS,
    "maximum_lag_on_failover",
    "maximum_lag_on_syncnode",
    "max_timelines_history",
    "primary_start_timeout",
    "primary_stop_timeout",
    "synchronous_node_count",
)
SWITCHES: Final = ("synchronous_mode", "synchronous_mode_strict", "failsafe_mode", "check_timeline", "pause")
PARAMETERS: Final[Key] = ("postgresql", "parameters")
KEYS_BY_SECTION: Final[Mapping[Key, Collection[str]]] = {
    (): {
        *NUMBERS, *SWITCHES, "member_slots_ttl", "master_start_timeout", "master_stop_timeout", "slots", "ignore_slots",
        "permanent_slots", "permanent_replication_slots", "standby_cluster",
    },
    ("postgresql",): {
        "basebackup", "before_stop", "bin_dir", "bin_name", "callbacks", "config_base_name", "create_replica_method",
        "create_replica_methods", "custom_conf", "database", "krbsrvname", "pg_ctl_timeout", "pg_hba", "pg_hosts",
        "pg_ident", "pre_promote", "recovery_conf", "remove_data_directory_on_diverged_timelines",
        "remove_data_directory_on_rewind_failure", "rewind", "use_pg_rewind", "use_slots", "use_unix_socket",
        "use_unix_socket_repl",
    },
    ("standby_cluster",): {
        "archive_cleanup_command", "create_replica_methods", "host", "port", "primary_slot_name",
        "recovery_min_apply_delay", "restore_command",
    },
}  # fmt: skip
"""The valid keys of each section in Patroni 4.1. Those below `PARAMETERS` are the names in `pg_settings`."""
MAX_DEPTH: Final = 10
_SECTIONS: Final = (*KEYS_BY_SECTION, PARAMETERS)


@dataclass(frozen=True, slots=True)
class StrayKey:
    """An entry that Patroni ignores."""

    key: Key
    value: Any
    home: Key | None
    """The key under which it would have an effect; None if there is none."""


def find_stray_keys(config: Mapping[str, Any], parameters: Collection[str]) -> list[StrayKey]:
    """Return the ignored entries at any depth; `parameters` are the names in `pg_settings`, in lower case."""
    return list(_walk(config, (), parameters))


def list_entries(section: Mapping[Any, Any], path: Key = ()) -> Iterator[tuple[Key, Any]]:
    """Yield the key and the value of each setting at any depth. A list counts as one value."""
    for name, value in section.items():
        key = (*path, str(name))
        if isinstance(value, Mapping) and len(key) < MAX_DEPTH:
            yield from list_entries(value, key)
        else:
            yield key, value


def _walk(section: Mapping[str, Any], path: Key, parameters: Collection[str]) -> Iterator[StrayKey]:
    for name, value in section.items():
        key = (*path, name)
        is_mapping = isinstance(value, Mapping) and len(key) < MAX_DEPTH
        if key in _SECTIONS:
            if is_mapping:
                yield from _walk(value, key, parameters)
        elif value is not None and not _is_known(key, value, parameters):
            home = find_correct_key(key, parameters)
            if home is None and is_mapping:
                yield from _walk(value, key, parameters)
            else:
                yield StrayKey(key, value, home)


def _is_known(key: Key, value: Any, parameters: Collection[str]) -> bool:
    name = key[-1]
    if key[:-1] == PARAMETERS:
        # PostgreSQL accepts any name with a dot, for extensions. Patroni converts `wal_keep_segments`.
        is_custom = "." in name and name.partition(".")[0] not in PARAMETERS
        return is_custom or name.lower() in parameters or name == "wal_keep_segments"
    is_replica_method = key[:-1] == ("postgresql",) and get_value(value, "command") is not None
    return is_replica_method or name in KEYS_BY_SECTION.get(key[:-1], ())


def find_correct_key(key: Key, parameters: Collection[str]) -> Key | None:
    """Return the key under which a misplaced setting would have an effect; None if there is none."""
    name = key[-1].rpartition(".")[2]
    # These names mean something else in other sections, such as a misspelt `slots` or `standby_cluster`.
    if name in ("database", "port", "primary_slot_name"):
        return None
    if name in ("restore_command", "recovery_min_apply_delay", "archive_cleanup_command"):
        return ("postgresql", "recovery_conf", name)
    for section in ((), ("postgresql",)):
        if name in KEYS_BY_SECTION[section]:
            return (*section, name)
    return (*PARAMETERS, name) if name.lower() in parameters else None
