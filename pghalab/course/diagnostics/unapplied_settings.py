"""Settings and files that are in the right place, but not in force: rejected, overridden or not loaded."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import pairwise
from pathlib import PurePosixPath
from typing import Any, Final

from pghalab.cluster.alert_kind import AlertKind
from pghalab.course.checks.nodes import format_value
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.checks.program_logs import PATRONI_STARTED, find_server_logs, format_log_excerpt
from pghalab.course.config_files.comparison import compare
from pghalab.course.config_files.reference import read_config_files, read_config_load
from pghalab.course.diagnostics.base import (
    UNKNOWN,
    DiagnosisContext,
    Failure,
    MistakeType,
    Symptom,
    cluster_config,
    find_process_user,
    group_symptoms,
    on_servers,
    query_nodes,
    result_or_unknown,
)
from pghalab.course.diagnostics.config_keys import NUMBERS, SWITCHES, TIMERS
from pghalab.course.diagnostics.fixes import EDIT_CONFIG, RELOAD_PATRONI
from pghalab.course.diagnostics.gate import is_working
from pghalab.course.diagnostics.server_start import find_file_fix
from pghalab.course.diagnostics.server_state import (
    SERVER_STARTED,
    find_patroni_log,
    is_server_running,
)
from pghalab.course.diagnostics.setting_sources import (
    SettingSource,
    describe_setting_origin,
    get_parameters,
    read_applied_config,
    read_settings,
)
from pghalab.image.node_programs.paths import PGDATA
from pghalab.lab.types import Node

_SETTINGS_QUERY: Final = """
select lower(s.name), s.reset_val, s.unit, current_setting(s.name), s.pending_restart, f.setting
from pg_settings s left join (
  select distinct on (lower(name)) lower(name) as name, setting from pg_file_settings order by lower(name), seqno desc
) f on f.name = lower(s.name)"""
"""The last column is the setting's value in the configuration files; of several entries, the last one wins."""
_COMPLAINTS: Final = "WARNING: .*(parameter|[Aa]djusting)"
_RELOADS: Final = "INFO: (Reloading|No) PostgreSQL conf|ERROR: Failed to reload"
_SERVER_LOADS: Final = f"received SIGHUP|{SERVER_STARTED}"
_SERVER_MESSAGE: Final = re.compile(r"^(?!.*\buser=[^,]).*?\bLOG:  (.*)", re.MULTILINE)
_REJECTED: Final = re.compile(
    r"invalid value for parameter|unrecognized configuration parameter|syntax error in file"
    r"|outside the valid range for parameter|requires a Boolean value"
)
MANAGED: Final = (
    "archive_cleanup_command", "cluster_name", "hot_standby", "listen_addresses", "port", "primary_conninfo",
    "primary_slot_name", "recovery_end_command", "recovery_min_apply_delay", "restore_command",
    "synchronous_standby_names",
)  # fmt: skip
_BOOLEANS: Final = {
    **dict.fromkeys(("on", "true", "yes", "1"), "on"),
    **dict.fromkeys(("off", "false", "no", "0"), "off"),
}
_UNITS: Final = {
    "": 1, "B": 1, "kB": 2**10, "MB": 2**20, "GB": 2**30, "TB": 2**40,
    "us": 0.001, "ms": 1, "s": 1000, "min": 60_000, "h": 3_600_000, "d": 86_400_000,
}  # fmt: skip
_LOADED_WHEN: Final = {
    "etcd": "etcd reads it at its next start.",
    "patroni": f"Patroni reads it in its next loop after `{RELOAD_PATRONI}`.",
}
_QUANTITY: Final = re.compile(r"(-?[0-9]{1,20}(?:\.[0-9]{1,20})?)? *([A-Za-z]*)")


async def not_in_force(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect values of the dynamic configuration that the programs are not using, apart from a pending restart."""
    probe = context.probe
    config = await cluster_config(probe)
    answers = await query_nodes(context.probe.data_nodes(), lambda node: _compare_member(probe, node, config))
    found = [(node, symptom) for node, symptoms in answers.items() if symptoms is not UNKNOWN for symptom in symptoms]
    return group_symptoms(found)


async def _compare_member(probe: ClusterProbe, node: Node, config: Mapping[str, Any]) -> list[Symptom]:
    if not await is_working(probe, node, "patroni"):
        return []
    symptoms = [
        _reject(name, format_log_excerpt(probe, problem)) for name, problem in _find_wrong_types(config).items()
    ]
    applied = await read_applied_config(probe, node)
    for name in TIMERS:
        if name in config and applied.get(name) != config[name]:
            value = re.escape(str(config[name]))
            ttl = re.escape(str(applied.get("ttl", 30)))
            is_same_ttl = name == "ttl" or applied.get("ttl") == config.get("ttl")
            complaint = await _find_patroni_warning(
                probe, node, rf"^{name}={value} |ttl={ttl}\b.* {name} from {value} "
            )
            if complaint and is_same_ttl:
                symptoms.append(_reject("the timers", f"Patroni logged: {complaint}"))
    # Otherwise, Patroni applies the change in its next loop.
    if get_parameters(applied) == get_parameters(config):
        symptoms += await _compare_parameters(probe, node, get_parameters(config))
    return list(dict.fromkeys(symptoms))


def _reject(name: str, detail: str) -> Symptom:
    # Patroni may write another value in its place, which looks like an edit of postgresql.conf.
    return Symptom((), detail, f"Correct {name}. {EDIT_CONFIG}", explains=("edit-overwritten",))


def _find_wrong_types(config: Mapping[str, Any]) -> dict[str, str]:
    """Return the values of Patroni's own settings that it cannot read. For most of them, it logs nothing."""
    problems = {}
    for name, value in config.items():
        if value is None:
            continue
        is_quorum = name == "synchronous_mode" and str(value).lower() == "quorum"
        if name in SWITCHES and str(value).lower() not in _BOOLEANS and not is_quorum:
            problems[name] = f"{name} is `{value}`, which is neither true nor false"
        elif name in NUMBERS and not re.fullmatch(r"-?[0-9.]+", str(value)):
            problems[name] = f"{name} is `{value}`, but must be a number without a unit"
    return problems


async def _compare_parameters(probe: ClusterProbe, node: Node, parameters: Mapping[str, Any]) -> list[Symptom]:
    rows = {row[0]: row[1:] for row in await probe.query(node, _SETTINGS_QUERY)}
    pending = (await probe.patroni(node)).get("pending_restart_reason") or {}
    symptoms = []
    for name, value in parameters.items():
        if value is None or name.lower() not in rows:
            continue
        actual, unit, shown, is_pending, written = rows[name.lower()]
        if written == str(value) or is_same_value(str(value), str(actual), unit or ""):
            continue
        observed = format_log_excerpt(probe, f"{name} is {shown or 'empty'}, not {format_value(value)}")
        key = re.escape(name)
        text = re.escape(str(value))
        pattern = rf"parameter {key}={text} failed|parameter={key} .*value={text}$|^Value={text} of parameter={key} "
        # Patroni also reports a pending restart for a value that it has dropped.
        if complaint := await _find_patroni_warning(probe, node, pattern):
            symptoms.append(_reject(name, f"{observed}. Patroni logged: {complaint}"))
        elif not is_pending and name not in pending:
            symptoms.append(await _find_override(probe, node, name, observed))
    return symptoms


def is_same_value(value: str, actual: str, unit: str) -> bool:
    """Return whether a configured value means the same as one in `pg_settings`, which is in `unit`, such as `8kB`."""
    if _BOOLEANS.get(value.lower(), value.lower()) == _BOOLEANS.get(actual.lower(), actual.lower()):
        return True
    given = _QUANTITY.fullmatch(value)
    base = _QUANTITY.fullmatch(unit)
    if given is None or base is None or not given[1]:
        return False
    with suppress(KeyError, ValueError):
        if not given[2]:
            return float(given[1]) == float(actual)
        return round(float(given[1]) * _UNITS[given[2]] / (float(base[1] or 1) * _UNITS[base[2]])) == float(actual)
    return False


async def _grep_patroni_log(probe: ClusterProbe, node: Node, pattern: str, lines: int) -> str:
    """Return the last matching lines since Patroni's start."""
    log = await find_patroni_log(probe, node)
    _, output = await probe.command(node, f"grep -aE '{PATRONI_STARTED}|{pattern}' {log} | tail -n {lines}")
    return output.rpartition(PATRONI_STARTED)[2]


async def _find_patroni_warning(probe: ClusterProbe, node: Node, pattern: str) -> str:
    """Return the last matching warning of the running Patroni; empty if there is none."""
    warnings = re.findall(r"WARNING: (.*)", await _grep_patroni_log(probe, node, _COMPLAINTS, 200))
    return format_log_excerpt(
        probe, next((line for line in reversed(warnings) if re.search(pattern, line)), "").rstrip(".")
    )


async def _find_override(probe: ClusterProbe, node: Node, name: str, observed: str) -> Symptom:
    symptom = Symptom((), observed)
    if name in MANAGED:
        return replace(symptom, command="Patroni sets this itself, or takes it from postgresql.recovery_conf.")
    setting = (await read_settings(probe, node)).get(name.lower())
    # Patroni does not pass a change on to a server that is starting.
    if setting is None or setting.origin is SettingSource.SHARED:
        advice = (
            f"postgresql.conf there lacks that value. `{RELOAD_PATRONI}` lets Patroni write the file again. "
            "To keep another value, set it with `patronictl edit-config`."
        )
        return replace(symptom, command=advice, explains=("edit-overwritten",))
    return replace(symptom, command=f"It is also set in {setting.origin.value} there, which wins.")


async def server_reload_failed(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect that the last reload of a running PostgreSQL has rejected a setting or a file."""
    if not await is_server_running(probe, node):
        return None
    logs = await find_server_logs(probe, node)
    _, output = await probe.command(node, f"grep -ahE -A 40 '{_SERVER_LOADS}' $(ls -tr {logs}) /dev/null | tail -n 41")
    messages = _SERVER_MESSAGE.findall(re.split(_SERVER_LOADS, output)[-1])
    errors = [message for message in messages if _REJECTED.search(message)]
    errors += [f"{reason}; {result}" for reason, result in pairwise(messages) if result.endswith("was not reloaded")]
    if not errors:
        return None
    if fix := await find_file_fix(probe, node, errors[0]):
        advice = f"{fix}\nThen run this as postgres on {node.name}: pg_ctl reload"
    elif parameter := re.search(r'parameter "([^"]+)"', errors[0]):
        advice = await describe_setting_origin(probe, node, parameter[1].lower())
    else:
        advice = f"The log is in {PGDATA}/log. After a correction, `pg_ctl reload` tries again."
    return Symptom(
        (), f"PostgreSQL logged: {format_log_excerpt(probe, errors[0])}. Its next start can fail too", advice
    )


async def patroni_reload_failed(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect that the last reload of a running Patroni has failed."""
    if not await find_process_user(probe, node, "patroni"):
        return None
    lines = (await _grep_patroni_log(probe, node, _RELOADS, 2)).splitlines()
    # After an error of the REST API, the same reload continues with PostgreSQL.
    errors = [line for line in lines if "ERROR: " in line and (line == lines[-1] or "REST API" in line)]
    if not errors:
        return None
    error = format_log_excerpt(probe, errors[-1].partition("ERROR: ")[2])
    return Symptom((), f"Patroni logged: {error}", "`journalctl -u patroni` there shows more.")


async def reload_failed(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect a failed reload of PostgreSQL or of Patroni."""
    return await server_reload_failed(probe, node) or await patroni_reload_failed(probe, node)


async def edit_not_loaded(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect an edit of a configuration file that the running program has not loaded.

    An etcd.yaml is not reported if its content is again that of its reference, the last copy that worked.
    """
    found = []
    for file in await read_config_files(context.probe):
        if file.text is None or file.reference is None:
            continue
        if file.program == "etcd" and not await asyncio.to_thread(compare, file.path, file.text, file.reference):
            continue
        load = await result_or_unknown(read_config_load(context.probe, file.node, file.program))
        if load is not UNKNOWN and load is not None and not load.is_current:
            found.append((file.node, Symptom((), PurePosixPath(file.path).name, _LOADED_WHEN[file.program])))
    return group_symptoms(found)


MISTAKES: Mapping[str, MistakeType] = {
    "setting-ignored": MistakeType(
        Failure.NONE,
        not_in_force,
        "A setting is not in force on {nodes}: {detail}.",
        "{command}",
        is_concealable=True,
    ),
    "reload-failed": MistakeType(
        Failure.NONE,
        on_servers(reload_failed),
        "The last reload failed on {nodes}. {detail}.",
        "{command}",
        is_concealable=True,
    ),
    "file-not-loaded": MistakeType(
        Failure.NONE,
        edit_not_loaded,
        "{detail} on {nodes} has changed since it was loaded, so it was not tried.",
        "{command}",
        explains=(AlertKind.CONFIG_NOT_LOADED,),
        is_concealable=True,
    ),
}
