"""Detect edits of files that will not do what the user meant, because Patroni ignores or overwrites them.

One rule covers all files: an entry is reported if it is in such a place, and the configuration that Patroni applies has
another value. The fix is to make the change in that configuration, which also ends the notice.
"""

from __future__ import annotations

import asyncio
import posixpath
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

from pghalab.course.checks.node_files import YamlError, get_value, parse_node_yaml
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.checks.program_logs import format_log_excerpt
from pghalab.course.config_files.reference import read_config_files, read_config_load
from pghalab.course.config_files.values import Key
from pghalab.course.diagnostics.base import (
    UNKNOWN,
    DiagnosisContext,
    Failure,
    MistakeType,
    Symptom,
    cluster_config,
    group_symptoms,
    query_nodes,
    read_config,
)
from pghalab.course.diagnostics.config_keys import KEYS_BY_SECTION, PARAMETERS, find_correct_key, list_entries
from pghalab.course.diagnostics.dynamic_config import format_change
from pghalab.course.diagnostics.file_repair import is_newer_than_config
from pghalab.course.diagnostics.fixes import EDIT_CONFIG, RELOAD_PATRONI, format_commands
from pghalab.course.diagnostics.gate import is_working
from pghalab.course.diagnostics.hba import describe_rule_change
from pghalab.course.diagnostics.nodes import PG_VERSION_FILE
from pghalab.course.diagnostics.setting_sources import (
    AUTO_FILE,
    DYNAMIC_ONLY,
    get_parameters,
    get_rules,
    list_rules,
    read_applied_config,
    read_file_rules,
)
from pghalab.course.diagnostics.unapplied_settings import MANAGED, is_same_value
from pghalab.image.node_programs.paths import PATRONI_YAML, PGDATA
from pghalab.lab.types import Node
from pghalab.text import join_words

_SERVER_FILE: Final = f"{PGDATA}/postgresql.conf"
_IN_BOOTSTRAP: Final = "under `bootstrap` in patroni.yaml"
_RULE_FILES: Final = {"pg_hba": "hba_file", "pg_ident": "ident_file"}
"""The lists from which Patroni writes a file, unless the setting beside each names another file."""
_SET_BY_PATRONI: Final = (*MANAGED, *_RULE_FILES.values(), "hot_standby_feedback", "synchronized_standby_slots")
"""Patroni can write these although its configuration lacks them, as it does with the recovery targets."""
_SET_BY_INITDB: Final = ("datestyle", "default_text_search_config", "lc_", "log_timezone", "timezone")
"""The beginnings of the names that initdb sets to other values than PostgreSQL's defaults."""
_ONLY_FOR_CREATION: Final = ("initdb", "method", "post_bootstrap", "post_init", "users")
"""The keys under `bootstrap` that have no counterpart in a running cluster."""
_FILE_ENTRIES_QUERY: Final = """
select f.sourcefile, lower(f.name), f.setting, s.reset_val, s.boot_val, s.unit, s.source = 'command line'
from pg_file_settings f left outer join pg_settings s on lower(s.name) = lower(f.name)
where f.name is not null order by f.seqno"""
_SETTINGS_QUERY: Final = "select lower(name), reset_val, unit from pg_settings"
_DEFAULTS: Final[Mapping[Key, object]] = {
    ("ttl",): 30,
    ("loop_wait",): 10,
    ("retry_timeout",): 10,
    ("maximum_lag_on_failover",): 1048576,
    ("postgresql", "use_slots"): True,
}
"""Patroni's defaults for keys that the dynamic configuration lacks. Its other switches are off."""


@dataclass(frozen=True, slots=True)
class _FileEntry:
    """A line in one of PostgreSQL's configuration files, and the server's values of that setting."""

    path: str
    name: str
    value: str
    actual: str | None
    default: str | None
    unit: str | None
    is_on_command_line: bool | None

    def has_value(self, value: object) -> bool:
        """Return whether the line means the same as a value that is configured, or that is in `pg_settings`."""
        return value is not None and is_same_value(self.value, str(value), self.unit or "")


@dataclass(frozen=True, slots=True)
class _RuleList:
    """The rules of a server, and how to add one that lasts."""

    rules: Sequence[str]
    advice: str


_ServerDetector = Callable[[ClusterProbe, Node], Awaitable[list[Symptom]]]


async def _detect_on_servers(detectors: Sequence[_ServerDetector], context: DiagnosisContext) -> Sequence[Symptom]:
    """Run detectors on the working servers that have applied the dynamic configuration and their patroni.yaml."""
    probe = context.probe
    config = await cluster_config(probe)

    async def detect(node: Node) -> list[Symptom]:
        if not config or not await is_working(probe, node, "patroni"):
            return []
        symptoms = [symptom for detector in detectors for symptom in await detector(probe, node)]
        return symptoms if symptoms and await _is_settled(probe, node, config) else []

    answers = await query_nodes(probe.data_nodes(), detect)
    return group_symptoms(
        (node, symptom) for node, symptoms in answers.items() if symptoms is not UNKNOWN for symptom in symptoms
    )


async def _is_settled(probe: ClusterProbe, node: Node, config: Mapping[str, Any]) -> bool:
    """Return whether Patroni has written the server's files from the present configuration."""
    if (await read_applied_config(probe, node)).get("postgresql") != config.get("postgresql"):
        return False
    load = await read_config_load(probe, node, "patroni")
    return load is not None and load.is_current


def _report_settings(probe: ClusterProbe, place: str, values: Mapping[Key, object]) -> list[Symptom]:
    if not values:
        return []
    names = format_log_excerpt(probe, join_words([key[-1] for key in values]))
    advice = f"Undo the edit, or make it in the dynamic configuration. {format_change(probe, values)}"
    return [Symptom((), f"{names} {place}", advice)]


def _quote_rules(probe: ClusterProbe, rules: Sequence[str]) -> str:
    quoted = format_log_excerpt(probe, join_words([f"`{rule}`" for rule in rules]))
    return f"the rule {quoted}" if len(rules) == 1 else f"the rules {quoted}"


async def _read_managed_rules(probe: ClusterProbe, node: Node, name: str) -> _RuleList | None:
    """Return the list from which Patroni writes the file of `pg_hba` or `pg_ident`; None if it leaves that alone."""
    shared = await cluster_config(probe)
    local = await read_config(probe, node, PATRONI_YAML)
    if _RULE_FILES[name] in {**get_parameters(local), **get_parameters(shared)}:
        return None
    opening = f"Undo the edit, or add it to postgresql.{name} in"
    if rules := _to_rules(get_value(local, "postgresql", name)):
        return _RuleList(rules, format_commands(f"{opening} patroni.yaml. Then", node.name, RELOAD_PATRONI))
    if rules := _to_rules(get_value(shared, "postgresql", name)):
        return _RuleList(rules, f"{opening} the dynamic configuration. {EDIT_CONFIG}")
    return None


# Ignored


async def _find_bootstrap_edits(probe: ClusterProbe, node: Node) -> list[Symptom]:
    """Find the entries under `bootstrap` that the user has added or changed, and that are not in force."""
    section = (await read_config(probe, node, PATRONI_YAML)).get("bootstrap")
    if not isinstance(section, Mapping):
        return []
    original = await _read_original_bootstrap(probe, node, section)
    values = {}
    rules = []
    for key, value in list_entries(section):
        if key[0] in (*_ONLY_FOR_CREATION, section.get("method")) or value == get_value(original, *key):
            continue
        if key[-1] == "pg_hba":
            rules += [rule for rule in _to_rules(value) if rule not in _to_rules(get_value(original, *key))]
        else:
            values[_to_dynamic_key(key, await _read_settings(probe, node))] = value
    symptoms = _report_settings(probe, _IN_BOOTSTRAP, await _select_not_in_force(probe, node, values))
    if rules:
        symptoms += await _report_missing_rules(probe, node, rules)
    return symptoms


async def _report_missing_rules(probe: ClusterProbe, node: Node, rules: Sequence[str]) -> list[Symptom]:
    in_force = await _read_managed_rules(probe, node, "pg_hba")
    if in_force is None:
        advice = f"Undo the edit, or add it to the rules in force. {await describe_rule_change(probe, node)}"
        in_force = _RuleList(await read_file_rules(probe, node) or [], advice)
    missing = [rule for rule in rules if rule not in in_force.rules]
    return [Symptom((), f"{_quote_rules(probe, missing)} {_IN_BOOTSTRAP}", in_force.advice)] if missing else []


def _to_dynamic_key(key: Key, parameters: Collection[str]) -> Key:
    """Return the key of the dynamic configuration that a key under `bootstrap` means, also at a wrong depth."""
    inner = key[1:] if key[0] == "dcs" and len(key) > 1 else key
    if inner[0] in KEYS_BY_SECTION[()] or inner[:-1] == PARAMETERS:
        return inner
    return find_correct_key(inner, parameters) or inner


async def _read_original_bootstrap(probe: ClusterProbe, node: Node, section: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the section as it was before the user's edit; `section` itself if there is no sign of an edit."""
    files = await read_config_files(probe)
    file = next(file for file in files if file.node is node and file.program == "patroni")
    scripted = await _parse_bootstrap(file.scripted)
    # The script's version comes first, because a file with an ignored edit works, and so becomes the saved copy.
    is_from_script = bool(scripted) and dict(list_entries(scripted)).keys() <= dict(list_entries(section)).keys()
    original = scripted if is_from_script else await _parse_bootstrap(file.saved)
    if not original or original == section or await is_newer_than_config(probe, file, PG_VERSION_FILE):
        return section
    return original


async def _parse_bootstrap(text: str | None) -> Mapping[str, Any]:
    try:
        section = get_value(await asyncio.to_thread(parse_node_yaml, PATRONI_YAML, text or ""), "bootstrap")
    except YamlError:
        return {}
    return section if isinstance(section, Mapping) else {}


def _to_rules(value: object) -> list[str]:
    return list_rules([str(line) for line in value]) if isinstance(value, list) else []


async def _find_local_edits(probe: ClusterProbe, node: Node) -> list[Symptom]:
    """Find the settings in patroni.yaml that Patroni takes only from the dynamic configuration."""
    config = await read_config(probe, node, PATRONI_YAML)
    values: dict[Key, object] = {}
    for key, value in list_entries(config):
        if key[0] in KEYS_BY_SECTION[()] or (key[:-1] == PARAMETERS and key[-1] in DYNAMIC_ONLY):
            values[key] = value
    return _report_settings(probe, "in patroni.yaml", await _select_not_in_force(probe, node, values))


async def _find_shadowed_rules(probe: ClusterProbe, node: Node) -> list[Symptom]:
    """Find the pg_hba rules of the dynamic configuration that lose against a list in patroni.yaml."""
    local = get_rules(await read_config(probe, node, PATRONI_YAML))
    ignored = [rule for rule in get_rules(await cluster_config(probe)) if rule not in local]
    if not local or not ignored:
        return []
    opening = "The list postgresql.pg_hba in patroni.yaml wins, so make the change there. Then"
    advice = format_commands(opening, node.name, RELOAD_PATRONI)
    return [Symptom((), f"{_quote_rules(probe, ignored)} in the dynamic configuration", advice)]


async def _read_settings(probe: ClusterProbe, node: Node) -> dict[str, tuple[str, str]]:
    """Return the value and the unit of each setting of a server."""
    return {name: (str(value), unit or "") for name, value, unit in await probe.query(node, _SETTINGS_QUERY)}


async def _select_not_in_force(probe: ClusterProbe, node: Node, values: Mapping[Key, object]) -> dict[Key, object]:
    config = await cluster_config(probe)
    selected = {}
    for key, value in values.items():
        actual = get_value(config, *key)
        unit = ""
        if actual is None and key[:-1] == PARAMETERS:
            actual, unit = (await _read_settings(probe, node)).get(key[-1].lower(), ("", ""))
        elif actual is None:
            actual = _DEFAULTS.get(key, False)
        if value is not None and not is_same_value(str(value), str(actual), unit):
            selected[key] = value
    return selected


async def _read_entries(probe: ClusterProbe, node: Node) -> list[_FileEntry]:
    entries = [_FileEntry(*row) for row in await probe.query(node, _FILE_ENTRIES_QUERY)]
    return [
        entry for entry in entries if entry.name not in _SET_BY_PATRONI and not entry.name.startswith("recovery_target")
    ]


async def _find_overridden_lines(probe: ClusterProbe, node: Node) -> list[Symptom]:
    """Find the lines in PostgreSQL's other files that lose against Patroni's command line or its postgresql.conf."""
    entries = await _read_entries(probe, node)
    written = {entry.name: entry.value for entry in entries if entry.path == _SERVER_FILE}
    values_by_path: dict[str, dict[Key, object]] = {}
    for entry in entries:
        if entry.path == AUTO_FILE:
            loses = entry.is_on_command_line
        else:
            is_original = entry.has_value(entry.default) or entry.name.startswith(_SET_BY_INITDB)
            loses = entry.path != _SERVER_FILE and entry.name in written and not is_original
        if loses and not entry.has_value(entry.actual) and not entry.has_value(written.get(entry.name)):
            values_by_path.setdefault(entry.path, {})[*PARAMETERS, entry.name] = entry.value
    return [
        symptom
        for path, values in values_by_path.items()
        for symptom in _report_settings(probe, f"in {posixpath.basename(path)}", values)
    ]


# Overwritten


async def _find_server_file_edits(probe: ClusterProbe, node: Node) -> list[Symptom]:
    """Find the lines in postgresql.conf that do not come from Patroni's configuration."""
    configs = (await cluster_config(probe), await read_config(probe, node, PATRONI_YAML))
    configured = [
        (str(name).lower(), value)
        for config in configs
        for section in ("parameters", "recovery_conf")
        for name, value in get_parameters(config, section).items()
    ]
    values: dict[Key, object] = {}
    for entry in await _read_entries(probe, node):
        sources = [value for name, value in configured if name == entry.name]
        if entry.name in DYNAMIC_ONLY:
            # Patroni always writes these. On a replica, it can keep the running value until the leader has restarted.
            sources += [DYNAMIC_ONLY[entry.name], entry.actual if entry.is_on_command_line else None]
        # Patroni converts the setting of older releases.
        is_converted = entry.name == "wal_keep_size" and "wal_keep_segments" in dict(configured)
        if entry.path == _SERVER_FILE and not is_converted and not any(map(entry.has_value, sources)):
            values[*PARAMETERS, entry.name] = entry.value
    return _report_settings(probe, "in postgresql.conf", values)


async def _find_rule_file_edits(probe: ClusterProbe, node: Node) -> list[Symptom]:
    """Find the rules that a file has in addition to the list from which Patroni writes it."""
    symptoms = []
    for name in _RULE_FILES:
        managed = await _read_managed_rules(probe, node, name)
        file = None if managed is None else await probe.file(node, f"{PGDATA}/{name}.conf")
        if managed is None or file is None:
            continue
        if added := [rule for rule in list_rules(file.text.splitlines()) if rule not in managed.rules]:
            symptoms.append(Symptom((), f"{_quote_rules(probe, added)} in {name}.conf", managed.advice))
    return symptoms


MISTAKES: Mapping[str, MistakeType] = {
    "edit-ignored": MistakeType(
        Failure.NONE,
        partial(
            _detect_on_servers, (_find_bootstrap_edits, _find_local_edits, _find_shadowed_rules, _find_overridden_lines)
        ),
        "An edit has no effect on {nodes}, because Patroni ignores or overrides it: {detail}.",
        "{command}",
        is_concealable=True,
    ),
    "edit-overwritten": MistakeType(
        Failure.NONE,
        partial(_detect_on_servers, (_find_server_file_edits, _find_rule_file_edits)),
        "An edit will be lost on {nodes}, because Patroni overwrites the file at its next reload or start: {detail}.",
        "{command}",
        is_concealable=True,
    ),
}
