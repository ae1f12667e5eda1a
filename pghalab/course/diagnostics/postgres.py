"""Detect faults of a running PostgreSQL server: split brain, hangs, failing WAL archiving and unused slots.

This module also checks that the shop's `writer` is running.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.server_role import ARCHIVING, find_archive_problem
from pghalab.cluster.writers import find_writer_node
from pghalab.course.checks.postgres import find_unused_slot
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.diagnostics.base import (
    NO_WAL,
    DiagnosisContext,
    Failure,
    MistakeType,
    Symptom,
    cluster_config,
    detect_on,
    is_patroni_server,
    on_servers,
)
from pghalab.course.diagnostics.fixes import RESTART_PATRONI, RESUME, SAVE_ROWS, format_commands
from pghalab.course.diagnostics.gate import is_working
from pghalab.course.diagnostics.patroni_yaml import describe_other_cluster
from pghalab.course.diagnostics.server_state import find_data_operation, is_recently_started, read_server_log
from pghalab.course.diagnostics.setting_sources import describe_setting_origin
from pghalab.lab.types import LabError, Node
from pghalab.redact import Secrets

_SYSTEM_ID_IF_WRITABLE = "select system_identifier::text from pg_control_system() where not pg_is_in_recovery()"
_DATABASES = "select datname from pg_database where datallowconn and not datistemplate"
_CHANGED_ROWS = """select relname, n_tup_ins + n_tup_upd + n_tup_del from pg_stat_user_tables
where n_tup_ins + n_tup_upd + n_tup_del > 0 order by 2 desc limit 3"""


async def writes_beside_leader(probe: ClusterProbe, node: Node) -> str | None:
    """Detect a server that accepts writes without the leader key, while another one does too.

    The detail is the other server and the changed tables. If the cluster has no leader, every server that accepts
    writes beside another one is reported, because any of them may lose its rows.
    """
    leader = (await probe.dcs()).get("leader", "")
    if leader == node.name or not await _accepts_writes(probe, node):
        return None
    if leader:
        others = [leader]
    else:
        others = [
            other.name for other in probe.data_nodes() if other is not node and await _accepts_writes(probe, other)
        ]
    if not others:
        return None
    return others[0] + await describe_changed_rows(probe, node)


async def two_writers(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect a split brain: a second primary besides the leader. The advice has the command that demotes it."""
    paused = (await cluster_config(context.probe)).get("pause")

    async def detect(probe: ClusterProbe, node: Node) -> Symptom | None:
        detail = await writes_beside_leader(probe, node)
        if detail is None:
            return None
        if other := await describe_other_cluster(probe, node):
            fix = format_commands(f"Its patroni.yaml has {other}. Correct that. Then", node.name, RESTART_PATRONI)
        elif paused:
            fix = f"Then end maintenance mode, and start Patroni there if it is stopped. {RESUME}"
        elif any(
            process.name == "patroni" and is_recently_started(probe, process) for process in await probe.processes(node)
        ):
            return None  # Its first loop demotes the server. Until then, the alert reports both writers.
        else:
            fix = format_commands("Then", node.name, RESTART_PATRONI)
        return Symptom((), detail, fix)

    return await detect_on(context.probe, context.servers, detect)


async def _accepts_writes(probe: ClusterProbe, node: Node) -> bool:
    """Return whether a server belongs to this cluster and accepts writes; raises LabError if that is unknown."""
    # Only a primary has this process.
    if not any(process.line.endswith(": walwriter") for process in await probe.processes(node)):
        return False
    return await probe.query(node, _SYSTEM_ID_IF_WRITABLE) == [((await probe.dcs()).get("initialize"),)]


async def describe_changed_rows(probe: ClusterProbe, node: Node) -> str:
    """Return the changed tables of a server with their number of changes, from its statistics."""
    tables = []
    # A server that does not start has no statistics.
    with suppress(LabError):
        for (database,) in await probe.query(node, _DATABASES):
            rows = await probe.query(node, _CHANGED_ROWS, database)
            tables += [f"{table} ({count} in {database})" for table, count in rows]
    return f"; changed rows: {', '.join(tables)}" if tables else ""


_CONTINUE = (
    "If it was the leader and another server has taken over, kill it as in lesson 33, before it accepts writes again. "
    "Otherwise run this as root on {}: pkill -CONT -x postgres"
)
_FIND_WAIT = "Check the load and the disk of {}, then ask again. Lesson 33 shows what to do with a server that hangs."


async def server_hangs(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect a server that runs but does not answer. The repair depends on whether SIGSTOP has paused it."""
    server = next(filter(is_patroni_server, await probe.processes(node)), None)
    if server is None or await find_data_operation(probe, node):
        return None
    # Asked first: other commands soon wait for the server, and use up the node's sessions.
    _, state = await probe.command(node, f"ps -o stat= -p {server.pid}")
    if state.strip().startswith("T"):
        return Symptom((), ", because a signal has paused it", _CONTINUE.format(node.name))
    try:
        await probe.query(node, "select 1")
    except LabError as error:
        # A starved server is late too. Patroni queries its server for each answer, so a working one does not hang.
        if error.kind == "no-answer" and not await probe.lab.speed.is_slow():
            return (
                None if await is_working(probe, node, "patroni") else Symptom((), command=_FIND_WAIT.format(node.name))
            )
    return None


_ARCHIVE_FAILED = re.compile(r"archive command (?:failed|was terminated)[^\n]*")
_FAILED_COMMAND = re.compile(r"The failed archive command was: ([^\n]*)")
_SEVERITY = re.compile(r" (?:LOG|DETAIL|HINT|WARNING|ERROR|FATAL|PANIC|STATEMENT|CONTEXT):  ")


async def archiving_fails(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect that the server cannot archive its WAL; the detail is the last error of the command."""
    rows = await probe.query(node, f"select {ARCHIVING} from pg_stat_archiver")
    if not rows or not rows[0][0]:
        return None
    _, has_command, archived, failed = rows[0]
    problem = find_archive_problem(has_command, archived, failed)
    if not problem:
        return None
    if has_command:
        problem = find_archive_error(await read_server_log(probe, node)) or problem
    detail = Secrets([probe.lab.password]).redact(problem)
    return Symptom((), detail, await describe_setting_origin(probe, node, "archive_command"))


def find_archive_error(log: str) -> str:
    """Return the last failed archive command with its exit status, and the first line that it printed."""
    failures = list(_ARCHIVE_FAILED.finditer(log))
    if not failures:
        return ""
    last = failures[-1]
    command = _FAILED_COMMAND.search(log, last.end()) or _FAILED_COMMAND.search(log)
    printed: list[str] = []
    # The output of the command has no severity of PostgreSQL.
    for line in reversed(log[: last.start()].splitlines()[:-1]):
        if _SEVERITY.search(line):
            break
        printed.append(line.strip())
    parts = [last[0]]
    if command:
        parts.append(command[1])
    if printed:
        parts.append(printed[-1])
    return "; ".join(part for part in parts if part)


MAX_UNUSED_WAL_MEGABYTES = 32
"""Megabytes of WAL that an unused replication slot may keep."""


async def slot_unused(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect a replication slot without a client that keeps WAL, unless it belongs to a stopped replica."""
    leader = await context.probe.leader()
    # A standby leader, or one whose promotion has not ended, has no current WAL position.
    if await context.probe.query(leader, "select pg_is_in_recovery()") == [(True,)]:
        return []
    name, size = await find_unused_slot(context.probe, leader)
    members = {node.name for node in context.probe.data_nodes()}
    if size <= MAX_UNUSED_WAL_MEGABYTES or name in members:
        return []
    return [Symptom((), f"{leader.name} keeps {size} MB of WAL", name)]


_WRITER = "/opt/patroni/bin/python3 /usr/local/bin/writer run"


async def writer_missing(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that no writer is running on the node that the lab assigns to it."""
    probe = context.probe
    node = find_writer_node(probe.lab.nodes, len(probe.data_nodes()))
    if node is None or any(process.line.startswith(_WRITER) for process in await probe.processes(node)):
        return []
    return [Symptom((node.name,))]


MISTAKES: Mapping[str, MistakeType] = {
    "two-writers": MistakeType(
        Failure.WRITES | Failure.NODES,
        two_writers,
        "{nodes} is a primary, and so is {detail}.",
        f"Patroni will discard the rows that only {{nodes}} has. {SAVE_ROWS} {{command}}",
        severity="critical",
        explains=(AlertKind.OTHER_CLUSTER, AlertKind.PAUSED, "replica-diverged", AlertKind.SPLIT_BRAIN),
    ),
    "server-hangs": MistakeType(
        Failure.PATRONI | Failure.WRITES,
        on_servers(server_hangs),
        "PostgreSQL is running on {nodes}, but does not answer{detail}.",
        "{command}",
        explains=(
            AlertKind.MEMBER_DOWN,
            AlertKind.LEADER_SILENT,
            AlertKind.NO_WRITABLE_SERVER,
            AlertKind.CLIENTS_REFUSED,
            *NO_WAL,
        ),
    ),
    "archiving-failed": MistakeType(
        Failure.NODES,
        on_servers(archiving_fails),
        "{nodes} cannot archive its WAL: {detail}",
        "Until that works, the server keeps all WAL, and its disk fills. {command}",
        explains=(AlertKind.ARCHIVE_FAILING,),
    ),
    "slot-unused": MistakeType(
        Failure.NONE,
        slot_unused,
        "{detail} for a client that does not connect.",
        "Find out whether the client of the slot {command} will return. If not, follow `pghalab ask drop-slot`.",
    ),
    "writer-missing": MistakeType(
        Failure.GOAL,
        writer_missing,
        "The writer is not running on {nodes}, so the write outage cannot be measured.",
        "Run this as postgres on {nodes}: writer start",
    ),
}
