"""Why PostgreSQL does not start, and the fix if the error shows its cause."""

from __future__ import annotations

import posixpath
import re
import shlex
from collections.abc import Mapping

from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.checks.server_log import find_fatal_error
from pghalab.course.diagnostics.base import (
    NO_SERVER,
    Failure,
    MistakeType,
    Symptom,
    find_process_user,
    on_servers,
    query_nodes,
    read_logs,
)
from pghalab.course.diagnostics.fixes import EDIT_CONFIG
from pghalab.course.diagnostics.server_state import (
    LOG_OPENED,
    SERVER_STARTED,
    find_activity,
    find_data_operation,
    find_patroni_output,
    is_server_running,
    keep_since_patroni_start,
    read_server_tail,
)
from pghalab.course.diagnostics.setting_sources import Setting, SettingSource, read_settings
from pghalab.image.node_programs.paths import PGDATA
from pghalab.lab.types import Node
from pghalab.redact import Secrets

_READY = "database system is ready to accept"
_FILE_FIXES = (
    (r'data directory "([^"]+)" has invalid permissions', "chmod 700"),
    (r'data directory "([^"]+)" has wrong ownership', "chown -R postgres:postgres"),
    (r'private key file "([^"]+)" has group or world access', "chmod 600"),
    (r'lock file "(postmaster\.pid)" is empty', "rm"),
)
"""The errors that name a file and its fault, each with the command for that file."""
_RETRIES = "Patroni starts the server as soon as the cause is corrected."


async def not_starting(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect that Patroni is running, but PostgreSQL exits at every start."""
    log = await _read_failed_start(probe, node)
    error = find_fatal_error(log, ends_server=True)
    if not error:
        return None
    error = Secrets([probe.lab.password]).redact(_add_reason(error, log))
    if fix := await find_file_fix(probe, node, error):
        return Symptom((), error, f"{_RETRIES} {fix}", sections=(("postgresql", "data_dir"),))
    quoted = set(re.findall(r'"([^"]+)"', error))
    for name, setting in (await read_settings(probe, node)).items():
        if name in map(str.lower, quoted) or not quoted.isdisjoint(_split_list(setting.value)):
            advice = await _advise_on_setting(probe, node, name, setting, error, quoted)
            return Symptom((), error, advice, sections=(("postgresql", "parameters", name), ("bootstrap", "dcs")))
    return Symptom((), error, f"The messages before it are in `journalctl -u patroni` and in {PGDATA}/log.")


async def _read_failed_start(probe: ClusterProbe, node: Node) -> str:
    """Return the messages of the last failed start; empty if PostgreSQL runs, was stopped, or has no Patroni."""
    if not await find_process_user(probe, node, "patroni"):
        return ""
    if await is_server_running(probe, node) or await find_data_operation(probe, node):
        return ""
    early = (await read_logs(probe, node, await find_patroni_output(probe, node))).rpartition(LOG_OPENED)[2]
    early = await keep_since_patroni_start(probe, node, early)
    if find_fatal_error(early, ends_server=True):
        return early
    _, started, late = (await read_server_tail(probe, node)).rpartition(SERVER_STARTED)
    if not started or "shutdown request" in late:
        return ""
    # The server has survived the errors before it was ready.
    return await keep_since_patroni_start(probe, node, late.rpartition(_READY)[2])


async def find_file_fix(probe: ClusterProbe, node: Node, error: str) -> str:
    """Return advice with a shell command for a PostgreSQL error about a file; empty if the cause is not certain."""
    for pattern, command in _FILE_FIXES:
        if match := re.search(pattern, error):
            return f"Run this as root on {node.name}: {command} {shlex.quote(posixpath.join(PGDATA, match[1]))}"
    if "No space left on device" in error:
        return f"This shows the free space: df -h {PGDATA} {PGDATA}/pg_wal/"
    if denied := re.search(r'"([^"]+)": Permission denied', error):
        path = posixpath.join(PGDATA, denied[1])
        _, foreign = await probe.command(node, f"find {shlex.quote(path)} -maxdepth 0 ! -user postgres")
        if foreign and path.startswith(f"{PGDATA}/"):
            return f"Run this as root on {node.name}: chown -R postgres:postgres {PGDATA}"
    return ""


def _add_reason(error: str, log: str) -> str:
    """Return an error about a whole file together with the line before it, which names the setting or the rule."""
    if not re.search(r"contains errors|could not load \S+\.conf", error):
        return error
    reasons = re.findall(r"LOG:  (.*)", log.rpartition("FATAL:  ")[0])
    return f"{reasons[-1]}; {error}" if reasons else error


def _split_list(value: str) -> list[str]:
    return [part.strip() for part in value.split(",")]


async def _advise_on_setting(
    probe: ClusterProbe, node: Node, name: str, setting: Setting, error: str, quoted: set[str]
) -> str:
    """Return the advice for a setting that prevents the start.

    It has a command only if the setting is in the dynamic configuration and is invalid on every server. Otherwise, it
    names where the setting is defined.
    """
    place = f"The error is about {name}, which is set in {setting.origin.describe(node)}."
    if setting.origin is not SettingSource.SHARED:
        return place
    entries = _split_list(setting.value)
    failing = [entry for entry in entries if entry in quoted]
    if name.endswith("_preload_libraries") and failing and await _is_missing_everywhere(probe, failing[0]):
        reason = f"No server has the library {failing[0]}."
        value = ",".join(entry for entry in entries if entry != failing[0]) or "null"
    elif f'invalid value for parameter "{name}"' in error.lower() and await _is_rejected_everywhere(probe, name):
        reason = f"No server accepts that value of {name}."
        value = "null"
    else:
        return f"{place} All servers share it, so first compare this node's files with those of a working one."
    return f"{reason} {EDIT_CONFIG} --force --pg {shlex.quote(f'{name}={value}')}"


async def _is_missing_everywhere(probe: ClusterProbe, library: str) -> bool:
    if not re.fullmatch(r"[\w-]+", library):
        return False

    async def is_missing(node: Node) -> bool:
        return not await probe.read(node, f"find /usr/lib/postgresql -name {library}.so")

    return all(answer is True for answer in (await query_nodes(probe.data_nodes(), is_missing)).values())


async def _is_rejected_everywhere(probe: ClusterProbe, name: str) -> bool:
    async def is_rejected(node: Node) -> bool:
        # This reads the configuration, and does not disturb a running server.
        result = await probe.run(node, f"postgres -D {PGDATA} -C port", user="postgres")
        return f'invalid value for parameter "{name}"' in result.stderr.lower()

    return all(answer is True for answer in (await query_nodes(probe.data_nodes(), is_rejected)).values())


MISTAKES: Mapping[str, MistakeType] = {
    "server-not-starting": MistakeType(
        Failure.PATRONI,
        on_servers(not_starting),
        "PostgreSQL does not start on {nodes}: {detail}",
        "{command}",
        explains=NO_SERVER,
        program="patroni",
        sections=(("postgresql",), ("bootstrap",)),
    ),
    "server-busy": MistakeType(
        Failure.PATRONI,
        on_servers(find_activity),
        "PostgreSQL on {nodes} is {detail}.",
        "Wait a moment. If it lasts, `journalctl -u patroni` there shows more.",
        severity="notice",
    ),
}
