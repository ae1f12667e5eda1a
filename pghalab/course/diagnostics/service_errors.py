"""Generic detectors that quote the error with which etcd or Patroni has exited, or the line that it keeps logging."""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping
from functools import partial

from pghalab.cluster.alert_kind import AlertKind
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.checks.program_logs import Exit, Program, list_logs, read_exit, read_repeated_line
from pghalab.course.config_files.reference import PATHS
from pghalab.course.diagnostics.base import (
    MISSING_ETCD_MEMBER,
    NO_SERVER,
    Failure,
    MistakeType,
    find_process_user,
    is_patroni_server,
    on_nodes,
)
from pghalab.course.diagnostics.server_state import find_data_operation, is_recently_started
from pghalab.lab.types import Node

_NO_LOCAL_SERVER = re.compile(
    r'connection to server at "(?:::1|127\.0\.0\.1|localhost)"(?!.*(?:FATAL|password))|FATAL: +the database system is '
)


async def read_current_exit(probe: ClusterProbe, node: Node, program: Program) -> Exit | None:
    """Return the error that ended a program's last start, unless its configuration file has changed since."""
    ended = await read_exit(probe, node, program)
    if ended is None or await has_changed_since_exit(probe, node, program, PATHS[program]):
        return None
    return ended


async def has_changed_since_exit(probe: ClusterProbe, node: Node, program: Program, path: str) -> bool:
    """Return whether a file is newer than all logs of a stopped program."""
    logs = await list_logs(probe, node, program)
    _, newest = await probe.command(node, f"ls -td {path} {shlex.join(logs)} | head -n 1")
    return newest.strip() == path


async def exited_with(probe: ClusterProbe, node: Node, program: Program, pattern: str) -> str | None:
    """Detect an exit whose error matches `pattern`; the detail is the captured group, if any."""
    ended = await read_current_exit(probe, node, program)
    match = None if ended is None else re.search(pattern, ended.error)
    return None if match is None else "".join(match.groups())


async def has_exited(probe: ClusterProbe, node: Node, program: Program) -> str | None:
    """Detect that a program has exited with an error. Nodes without its configuration file are ignored."""
    if await find_process_user(probe, node, program) or await probe.file(node, PATHS[program]) is None:
        return None
    ended = await read_current_exit(probe, node, program)
    return None if ended is None else ended.describe()


async def repeats_line(probe: ClusterProbe, node: Node, program: Program) -> str | None:
    """Detect that a program is running, and keeps logging the same line."""
    if not await find_process_user(probe, node, program):
        return None
    if program == "patroni" and await find_data_operation(probe, node):
        return None
    line = await read_repeated_line(probe, node, program)
    if _NO_LOCAL_SERVER.search(line):
        # This only repeats that the server is down, or that it was before its latest start.
        servers = filter(is_patroni_server, await probe.processes(node))
        if all(is_recently_started(probe, server) for server in servers):
            return None
    return line or None


MISTAKES: Mapping[str, MistakeType] = {
    "etcd-exited": MistakeType(
        Failure.ETCD,
        on_nodes(partial(has_exited, program="etcd")),
        "etcd on {nodes} {detail}",
        "`journalctl -u etcd` there shows more. Once the cause is corrected, run: sudo systemctl start etcd",
        explains=("etcd-ended", *MISSING_ETCD_MEMBER),
        program="etcd",
    ),
    "etcd-error": MistakeType(
        Failure.ETCD,
        on_nodes(partial(repeats_line, program="etcd")),
        "etcd on {nodes} keeps logging: {detail}",
        "`journalctl -u etcd` there shows more.",
        explains=(AlertKind.ETCD_MEMBER_DOWN,),
        program="etcd",
    ),
    "patroni-exited": MistakeType(
        Failure.PATRONI,
        on_nodes(partial(has_exited, program="patroni")),
        "Patroni on {nodes} {detail}",
        "`journalctl -u patroni` there shows more. Once the cause is corrected, start Patroni again, first on the "
        "last leader: sudo systemctl start patroni",
        explains=("patroni-ended", *NO_SERVER),
        program="patroni",
    ),
    "patroni-error": MistakeType(
        Failure.PATRONI,
        on_nodes(partial(repeats_line, program="patroni")),
        "Patroni on {nodes} keeps logging: {detail}",
        "`journalctl -u patroni` there shows more.",
        explains=(AlertKind.MEMBER_DOWN, AlertKind.REPLICA_NOT_STREAMING, "server-busy"),
        program="patroni",
    ),
}
