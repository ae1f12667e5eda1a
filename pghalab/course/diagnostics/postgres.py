"""Mistakes in PostgreSQL's settings and pg_hba rules, rows that only one server has, and the lessons' writer."""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from pghalab.cluster.server_role import ARCHIVING, find_archive_problem
from pghalab.cluster.writers import find_writer_node
from pghalab.course.checks.hba_rules import normalise_rule
from pghalab.course.checks.postgres import find_unused_slot
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.checks.server_log import SERVER_LOGS, find_fatal_error
from pghalab.course.diagnostics.base import (
    NO_SERVER,
    NO_WAL,
    UNKNOWN,
    DiagnosisContext,
    MistakeType,
    Symptom,
    ask,
    ask_nodes,
    cluster_config,
    data_nodes,
    find_process_user,
    is_own_server,
    no_nodes,
    on_nodes,
    read_logs,
)
from pghalab.course.diagnostics.patroni_yaml import PATRONICTL, RESTART_PATRONI, describe_other_cluster
from pghalab.image.node_programs.paths import PGDATA
from pghalab.lab.types import LabError, Node
from pghalab.text import join_words

AS_POSTGRES = "Run this as postgres on a node with Patroni"
EDIT_CONFIG = f"{AS_POSTGRES}: {PATRONICTL} edit-config"
RESUME = f"{AS_POSTGRES}: {PATRONICTL} resume"
SAVE_ROWS = "First save the rows as postgres on {nodes} (pg_dumpall -f /pgha/saved.sql)."
KEEP_DATABASE = f"To keep that database, move it first (mv {PGDATA} {PGDATA}.old)."
_SQL = "runuser -u postgres -- psql -XAt"
_SYSTEM_ID_IF_WRITABLE = (
    f'{_SQL} -c "select system_identifier from pg_control_system() where not pg_is_in_recovery()" 2> /dev/null'
)
"""Prints the system identifier of a server that accepts writes; the socket needs no password."""
_CHANGED_ROWS = f"""{_SQL} -c 'select datname from pg_database where datallowconn and not datistemplate' |
while read -r name; do
  {_SQL} -d "$name" -c "select format('%s (%s in %s)', relname, n_tup_ins + n_tup_upd + n_tup_del, current_database())
    from pg_stat_user_tables where n_tup_ins + n_tup_upd + n_tup_del > 0
    order by n_tup_ins + n_tup_upd + n_tup_del desc limit 3" < /dev/null
done 2> /dev/null; true"""


async def writes_beside_leader(probe: ClusterProbe, node: Node) -> str | None:
    """Detect a server that accepts writes without the leader key, while another one does too.

    The detail is the other server and the changed tables. Without a leader, any of the servers may lose its rows.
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
    """Detect servers that accept writes beside the leader, with the command that ends it."""
    symptoms = await on_nodes(writes_beside_leader, data_nodes)(context)
    paused = (await cluster_config(context.probe)).get("pause")
    with_commands = []
    for symptom in symptoms:
        nodes = [context.probe.lab.nodes[name] for name in symptom.nodes]
        if any([await describe_other_cluster(context.probe, node) for node in nodes]):
            command = f"Then write patroni.yaml there again (/patroniSetup.sh), and restart Patroni: {RESTART_PATRONI}"
        elif paused:
            command = f"Then end maintenance mode, and start Patroni there if it is stopped. {RESUME}"
        else:
            command = f"Then restart Patroni there: {RESTART_PATRONI}"
        with_commands.append(replace(symptom, command=command))
    return with_commands


async def _accepts_writes(probe: ClusterProbe, node: Node) -> bool:
    """Return whether a server belongs to this cluster and accepts writes; raises LabError if that is unknown."""
    status, out = await probe.command(node, _SYSTEM_ID_IF_WRITABLE)
    processes = await probe.processes(node)
    # Only a primary has this process.
    if status and any(process.line.endswith(": walwriter") for process in processes):
        raise LabError("a primary is running, but does not answer", node=node.name, kind="no-answer")
    return bool(out.strip()) and out.strip() == (await probe.dcs()).get("initialize")


async def describe_changed_rows(probe: ClusterProbe, node: Node) -> str:
    """Return the changed tables of a server with their number of changes, from its statistics."""
    _, out = await probe.command(node, _CHANGED_ROWS)
    return f"; changed rows: {', '.join(out.splitlines())}" if out.strip() else ""


LOG = "/var/log/patroni/patroni.out"
"""PostgreSQL's messages go here until it has read its settings and opened its own log."""
_LOG_OPENED = "Future log output will appear"
_STARTED = "starting PostgreSQL"
_READY = "database system is ready to accept"
_REPAIRS = (
    ("invalid permissions", f"Run this as root on {{members}}: chmod 700 {PGDATA}"),
    ("wrong ownership|Permission denied", f"Run this as root on {{members}}: chown -R postgres:postgres {PGDATA}"),
    ("No space left on device", f"Free space on that disk: df -h {PGDATA} {PGDATA}/pg_wal/"),
    ('lock file "postmaster.pid" is empty', f"Run this as postgres on {{members}}: rm {PGDATA}/postmaster.pid"),
    ("could not create any TCP/IP sockets", "End the program that uses port 5432 on {members}."),
)
"""What to do about errors that are not in the settings, by a pattern of the message."""


async def not_starting(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that Patroni runs but PostgreSQL exits at every start."""
    failures: dict[tuple[str, str], list[str]] = {}
    logs = await ask_nodes(context.data_nodes, partial(_read_failed_start, context.probe))
    for node, log in logs.items():
        if log is not UNKNOWN and (error := find_fatal_error(log, ends_server=True)):
            repair = await _find_repair(context.probe, error, log)
            failures.setdefault((error, repair), []).append(node.name)
    return [
        Symptom(tuple(names), reason, repair.replace("{members}", join_words(names)))
        for (reason, repair), names in failures.items()
    ]


async def _read_failed_start(probe: ClusterProbe, node: Node) -> str:
    """Return the messages of the last failed start; empty if PostgreSQL runs, was stopped, or has no Patroni."""
    if not await find_process_user(probe, node, "patroni") or any(map(is_own_server, await probe.processes(node))):
        return ""
    early = (await read_logs(probe, node, LOG)).rpartition(_LOG_OPENED)[2]
    if find_fatal_error(early, ends_server=True):
        return early
    _, started, late = (await read_logs(probe, node, SERVER_LOGS, lines=200)).rpartition(_STARTED)
    # The server has survived the errors before it was ready.
    return late.rpartition(_READY)[2] if started and "shutdown request" not in late else ""


async def _find_repair(probe: ClusterProbe, reason: str, log: str) -> str:
    """Return how to repair a failed start: the cause on the node, or the setting whose name or value the log quotes."""
    for pattern, repair in _REPAIRS:
        if re.search(pattern, reason):
            return repair
    quoted = set(re.findall(r'"([^"]+)"', log))
    config = await ask(cluster_config(probe))
    section = None if config is UNKNOWN else config.get("postgresql")
    parameters = section.get("parameters") if isinstance(section, Mapping) else None
    if not isinstance(parameters, Mapping):
        parameters = {}
    for name, value in parameters.items():
        values = [part.strip() for part in str(value).split(",")]
        if name in quoted or quoted & set(values):
            kept = [] if name in quoted else [part for part in values if part not in quoted]
            setting = f"{name}={','.join(kept) or 'null'}"
            return f"Undo that setting. {EDIT_CONFIG} --force --pg {shlex.quote(setting)}"
    return f"The messages before it are in {LOG} and in {PGDATA}/log. Correct the cause."


async def server_hangs(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect servers that run but do not answer. The repair depends on whether a signal has paused them."""
    symptoms = []
    for symptom in await on_nodes(_hangs, data_nodes)(context):
        repair = _CONTINUE if symptom.detail else _FIND_WAIT
        symptoms.append(replace(symptom, command=repair.format(join_words(symptom.nodes))))
    return symptoms


_CONTINUE = (
    "If it was the leader and another server has taken over, kill it as in lesson 38, before it accepts writes again. "
    "Otherwise run this as root on {}: pkill -CONT -x postgres"
)
_FIND_WAIT = "Check the load and the disk of {}, then ask again. Lesson 38 shows what to do with a server that hangs."


async def _hangs(probe: ClusterProbe, node: Node) -> str | None:
    server = next(filter(is_own_server, await probe.processes(node)), None)
    if server is None:
        return None
    # Asked first: other commands soon wait for the server, and use up the node's sessions.
    _, state = await probe.command(node, f"ps -o stat= -p {server.pid}")
    if state.strip().startswith("T"):
        return ", because a signal has paused it"
    try:
        await probe.query(node, "select 1")
    except LabError as error:
        return "" if error.kind == "no-answer" else None
    return None


_ARCHIVE_FAILED = re.compile(r"archive command (?:failed|was terminated)[^\n]*")
_FAILED_COMMAND = re.compile(r"The failed archive command was: ([^\n]*)")
_SEVERITY = re.compile(r" (?:LOG|DETAIL|HINT|WARNING|ERROR|FATAL|PANIC|STATEMENT|CONTEXT):  ")


async def archiving_fails(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that the server cannot archive its WAL; the detail is the last error of the command."""
    rows = await probe.query(node, f"select {ARCHIVING} from pg_stat_archiver")
    if not rows or not rows[0][0]:
        return None
    _, has_command, archived, failed = rows[0]
    problem = find_archive_problem(has_command, archived, failed)
    if not problem or not has_command:
        return problem or None
    return find_archive_error(await read_logs(probe, node, SERVER_LOGS)) or problem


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


_ERRORS = "select rule_number, line_number, error from pg_hba_file_rules where error is not null order by line_number"
_LOCAL_ADDRESSES = ("127.0.0.1/32", "127.0.0.0/8", "localhost", "samehost", "samenet", "all", "0.0.0.0/0")
HBA_FILE = f"{PGDATA}/pg_hba.conf"


async def rules_at_top_level(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that pg_hba is at the top level of the configuration, where Patroni ignores it."""
    return [Symptom((), "")] if "pg_hba" in await cluster_config(context.probe) else []


async def no_localhost(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that no rule lets postgres connect from the node itself, as Patroni and pghalab do."""
    rules = _read_rules(await cluster_config(context.probe))
    if rules is None:
        return []
    return [] if any(_allows_local_postgres(line.split()) for line in rules) else [Symptom((), "")]


def _allows_local_postgres(words: Sequence[str]) -> bool:
    """Return whether a rule lets postgres connect from the node itself."""
    return (
        len(words) >= 5
        and words[0].startswith("host")
        and bool({"all", "postgres"} & set(words[2].split(",")))
        and words[3] in _LOCAL_ADDRESSES
        and words[4] != "reject"
    )


async def rule_in_error(probe: ClusterProbe, node: Node) -> str | None:
    """Detect a rule that the server cannot read."""
    rows = await probe.query(node, _ERRORS)
    return f"line {rows[0][1]}: {rows[0][2]}" if rows else None


async def rules_outdated(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that the node's pg_hba.conf lacks rules of the cluster's configuration."""
    rules = _read_rules(await cluster_config(probe))
    file = await probe.file(node, HBA_FILE)
    if not rules or file is None:
        return None
    file_rules = {
        normalise_rule(line) for line in file.text.splitlines() if line.strip() and not line.lstrip().startswith("#")
    }
    missing = [line for line in rules if normalise_rule(line) not in file_rules]
    return f"{len(missing)} of {len(rules)}" if missing else None


def _read_rules(config: Mapping[str, Any]) -> list[str] | None:
    """Return the rules in the cluster's configuration, or None if it has none."""
    section = config.get("postgresql")
    rules = section.get("pg_hba") if isinstance(section, Mapping) else None
    return [str(line) for line in rules] if isinstance(rules, list) else None


async def application_refused(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that the servers refuse the application on the node on which it belongs."""
    via = _find_writer_home(context.probe) or context.all_nodes[-1]

    async def try_login(probe: ClusterProbe, node: Node) -> str | None:
        accepted, message = await probe.login(via, node, "bubba", "postgres")
        return None if accepted else message.rpartition("FATAL:")[2].strip()

    return await on_nodes(try_login, lambda context: context.probe.data_nodes())(context)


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


def _find_writer_home(probe: ClusterProbe) -> Node | None:
    return find_writer_node(probe.lab.nodes, len(probe.data_nodes()))


def _writer_nodes(context: DiagnosisContext) -> Sequence[Node]:
    home = _find_writer_home(context.probe)
    return [] if home is None else [home]


def _other_nodes(context: DiagnosisContext) -> Sequence[Node]:
    return [node for node in context.all_nodes if node not in _writer_nodes(context)]


async def writer_missing(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that no writer is running."""
    return None if await _runs_writer(probe, node) else ""


async def writer_elsewhere(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that a writer runs on the wrong node; the detail is the right one."""
    home = _find_writer_home(probe)
    return home.name if home is not None and await _runs_writer(probe, node) else None


async def _runs_writer(probe: ClusterProbe, node: Node) -> bool:
    return any(process.line.startswith(_WRITER) for process in await probe.processes(node))


MISTAKES: Mapping[str, MistakeType] = {
    "two-writers": MistakeType(
        two_writers,
        "{nodes} is a primary, and so is {detail}.",
        f"Patroni will discard the rows that only {{nodes}} has. {SAVE_ROWS} {{command}}",
        severity="critical",
        explains=("other-cluster", "paused", "replica-diverged", "writers"),
    ),
    "server-not-starting": MistakeType(
        not_starting,
        "PostgreSQL does not start on {nodes}: {detail}",
        "Patroni starts the server as soon as the cause is corrected. {command}",
        explains=("superuser-password", *NO_SERVER),
        program="patroni",
        has_other_causes=True,
    ),
    "server-hangs": MistakeType(
        server_hangs,
        "PostgreSQL is running on {nodes}, but does not answer{detail}.",
        "{command}",
        explains=("member", "leader-silent", "no-writer", "refusal", *NO_WAL),
    ),
    "archiving-failed": MistakeType(
        on_nodes(archiving_fails, data_nodes),
        "{nodes} cannot archive its WAL: {detail}",
        f"Correct the command. Until then, the server keeps all WAL, and its disk fills. {EDIT_CONFIG}",
        explains=("archive",),
    ),
    "hba-top-level": MistakeType(
        rules_at_top_level,
        "Patroni ignores pg_hba, because it is beside postgresql in the configuration instead of under it.",
        f"Indent the list under postgresql. {EDIT_CONFIG}",
    ),
    "hba-no-localhost": MistakeType(
        no_localhost,
        "pg_hba has no rule for 127.0.0.1, so Patroni and pghalab cannot connect.",
        f"Add the rule `host all all 127.0.0.1/32 scram-sha-256`. {EDIT_CONFIG}",
        severity="critical",
        explains=("application-refused", "hba-old", "refusal", *NO_SERVER),
    ),
    "hba-error": MistakeType(
        on_nodes(rule_in_error, data_nodes),
        "PostgreSQL on {nodes} cannot read a pg_hba rule ({detail}). The previous rules stay active, but the "
        "next restart fails.",
        f"Correct the rule. Patroni then updates every node. {EDIT_CONFIG}",
        explains=("application-refused", "replicator-rule"),
    ),
    "hba-old": MistakeType(
        on_nodes(rules_outdated, data_nodes),
        "Patroni has not updated pg_hba.conf on {nodes}: {detail} rules are missing.",
        f"Restart Patroni, not PostgreSQL. Run this as postgres on {{nodes}}: {RESTART_PATRONI}",
        explains=("application-refused", "replicator-rule"),
    ),
    "application-refused": MistakeType(
        application_refused,
        "The application cannot log in on {nodes}: {detail}",
        f"Compare each word of that message with the rules in pg_hba, and correct the rule. {EDIT_CONFIG}",
        scope=no_nodes,
    ),
    "slot-unused": MistakeType(
        slot_unused,
        "{detail} for a client that does not connect.",
        "`select * from pg_replication_slots` shows it. Remove the slot {command}, in the dynamic configuration first. "
        f"{EDIT_CONFIG}",
    ),
    "writer-missing": MistakeType(
        on_nodes(writer_missing, _writer_nodes),
        "The writer is not running on {nodes}, so the write outage cannot be measured.",
        "Run this as postgres on {nodes}: writer start",
        scope=no_nodes,
    ),
    "writer-elsewhere": MistakeType(
        on_nodes(writer_elsewhere, _other_nodes),
        "The writer is running on {nodes}, but belongs on {detail}, which has no database to take down.",
        "Run this as postgres on {nodes}, then start the writer on {detail}: writer stop",
        severity="notice",
    ),
}
