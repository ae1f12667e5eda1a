"""Detect mistakes in starting Patroni, and replicas that cannot follow the leader."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.config_load import parse_log_time
from pghalab.cluster.data_dirs import PATRONI_MARKER_PATH
from pghalab.cluster.patroni import get_state
from pghalab.course.checks.node_files import get_value
from pghalab.course.checks.patroni_start_order import decide_start_order, read_start_context
from pghalab.course.checks.probe import ClusterProbe, is_conclusive
from pghalab.course.checks.program_logs import BOOTSTRAP_FAILED, PATRONI_STARTED
from pghalab.course.checks.server_log import find_fatal_error
from pghalab.course.config_files.reference import read_config_load
from pghalab.course.diagnostics.base import (
    NO_PATRONI,
    NO_SERVER,
    NO_WAL,
    START_AGAIN,
    UNKNOWN,
    DiagnosisContext,
    Failure,
    MistakeType,
    Symptom,
    cluster_config,
    detect_on,
    find_process_user,
    has_stopped,
    on_servers,
    read_config,
    read_logs,
    result_or_unknown,
)
from pghalab.course.diagnostics.data_repair import describe_fresh_start
from pghalab.course.diagnostics.etcd import describe_quorum_fix
from pghalab.course.diagnostics.fixes import (
    AS_POSTGRES,
    GIVE_TO_POSTGRES,
    PATRONICTL,
    RELOAD_PATRONI,
    RESUME,
    SAVE_ROWS,
    format_commands,
)
from pghalab.course.diagnostics.gate import is_working, list_started_servers
from pghalab.course.diagnostics.hba import describe_rule_change
from pghalab.course.diagnostics.postgres import describe_changed_rows, writes_beside_leader
from pghalab.course.diagnostics.rewind import FORKED, LOGGED_IN, REWIND_FAILED, find_refusing_host
from pghalab.course.diagnostics.server_state import (
    SERVER_STARTED,
    find_patroni_log,
    is_server_running,
    keep_since,
    read_patroni_log,
    read_server_log,
    read_server_tail,
)
from pghalab.course.diagnostics.service_errors import exited_with, has_changed_since_exit
from pghalab.image.node_programs.paths import PATRONI_YAML, PGDATA
from pghalab.lab.types import LabError, Node
from pghalab.text import join_words

MIN_REPEATS = 3
"""How often an error must be logged to count. A replica retries every 5 s, and a normal start has brief errors."""
MAX_REWIND_DELAY_SECONDS = 30
"""Patroni waits for a checkpoint of the new leader, so a rewind can begin some loops after the first error."""
_READ_STREAM = "select 1 from pg_stat_wal_receiver where status = 'streaming'"
_ACCOUNTS = ("postgresql", "authentication")
_AT = r'connection to server at "(?!localhost|127\.)[^\n]*'
"""The start of a client's error about the server of another node.

Without it, errors about refused clients would match too: a copied data directory contains the leader's logs.
"""
_NO_RULE = f"{_AT}no pg_hba.conf entry for replication connection"
_HOST = re.compile(r'connection to server at "(?!localhost|127\.)([^"]*)')
_DIVERGED = f"{FORKED}|is behind recovery timeline"
"""Errors of a replica whose timeline has diverged from its leader's."""
_WAL_REMOVED = r"could not receive data from WAL stream: [^\n]* has already been removed"
_KEYS_OF_CLUSTER = {"config", "status", "history"}
"""Keys in etcd of which at least one exists after a cluster was created."""
_REINIT = f"{AS_POSTGRES}: {PATRONICTL} reinit pgha_patroni_cluster {{members}}"


async def patroni_as_root(probe: ClusterProbe, node: Node) -> Symptom | str | None:
    """Detect that Patroni was started as another user than postgres."""
    user = await find_process_user(probe, node, "patroni")
    if user and user != "postgres":
        return user
    return await exited_with(probe, node, "patroni", "cannot be run as (root)")


async def no_password(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect that Patroni cannot log in to its server, because the role or patroni.yaml has no password."""
    if await _is_replicating(probe, node) or await probe.file(node, f"{PGDATA}/PG_VERSION") is None:
        return None
    if '"postgres" has no password assigned' in await read_server_log(probe, node):
        keys = await result_or_unknown(probe.dcs())
        if keys is not UNKNOWN and _is_unfinished(keys):
            fix = await describe_fresh_start(probe, node, may_recreate=True)
            return Symptom((), "it did not create that data directory, in which postgres has no password", fix)
        return Symptom((), "the role postgres has no password", "`\\password` in psql on the leader sets one.")
    if re.search(r'at "(?:localhost|127\.)[^\n]*no password supplied', await read_patroni_log(probe, node)):
        return Symptom((), "it supplies no password", f"Check postgresql.authentication in {PATRONI_YAML} there.")
    return None


async def diverged(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that the replica has changes that its leader does not have, unless Patroni is about to rewind it."""
    if await _has_logged(probe, node, _DIVERGED) is None or await _may_rewind(probe, node):
        return None
    # Such a server needs a pg_hba rule, not a new copy.
    if await find_refusing_host(probe, node):
        return None
    return await describe_changed_rows(probe, node)


async def _may_rewind(probe: ClusterProbe, node: Node) -> bool:
    config = await cluster_config(probe)
    if config.get("pause") or not get_value(config, "postgresql", "use_pg_rewind"):
        return False
    ages = [process.age for process in await probe.processes(node) if process.name == "patroni"]
    if not ages:
        return False
    attempts = (await read_logs(probe, node, await find_patroni_log(probe, node))).rpartition(PATRONI_STARTED)[2]
    is_refused = re.search("no pg_hba.conf entry|authentication failed", attempts.rpartition(LOGGED_IN)[2])
    if is_refused or REWIND_FAILED in attempts:
        return False
    # After its start, Patroni first tries to start the server, and considers a rewind only in a later loop.
    if max(ages) < MAX_REWIND_DELAY_SECONDS:
        return True
    log = (await read_server_tail(probe, node)).rpartition(SERVER_STARTED)[2]
    # Patroni stops the server before it starts pg_rewind.
    if "shutdown request" in log:
        return True
    errors = _find_times(log, _DIVERGED)
    if not errors or not await is_server_running(probe, node):
        return False
    waiting_since = max([errors[0], *_find_times(attempts, f"INFO: PAUSE:|{LOGGED_IN}")])
    return errors[-1] - waiting_since < MAX_REWIND_DELAY_SECONDS


def _find_times(log: str, pattern: str) -> list[float]:
    return [at for line in log.splitlines() if re.search(pattern, line) and (at := parse_log_time(line))]


async def system_id_mismatch(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect that Patroni has exited with a system ID mismatch, because the data belongs to another cluster."""
    if await exited_with(probe, node, "patroni", "system ID mismatch") is None:
        return None
    version = f"{PGDATA}/PG_VERSION"
    if await probe.file(node, version) is None or await has_changed_since_exit(probe, node, "patroni", version):
        return Symptom(
            (), command=format_commands("That data is gone now, so", node.name, "sudo systemctl start patroni")
        )
    return Symptom((), command=await describe_fresh_start(probe, node))


async def no_majority(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that etcd has no quorum, unless a node that cannot be checked may be a running member."""
    view = await context.probe.etcd_view()
    if view.has_quorum or view.unsure or not (view.exists or all(row.refused for row in view.endpoints)):
        return []
    # Without a running member there is no member list. In the course every node is a member.
    majority = view.majority or len(context.all_nodes) // 2 + 1
    return [Symptom((), f"running members: {view.alive}, needed: {majority}", await describe_quorum_fix(context))]


async def cluster_unfinished(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that Patroni stopped before it had created its cluster.

    The repair deletes data, so Patroni must be confirmed stopped on every server, not only on the step's nodes.
    """
    probe = context.probe
    keys = await probe.dcs()
    if _KEYS_OF_CLUSTER & set(keys):
        return []
    for node in probe.data_nodes():
        if await find_process_user(probe, node, "patroni"):
            return []
    # Patroni usually deletes the key before it exits.
    ended = [node for node in context.servers if BOOTSTRAP_FAILED in await read_patroni_log(probe, node)]
    if _is_unfinished(keys):
        first = (ended or await list_started_servers(probe) or probe.data_nodes())[0]
        fix = await describe_fresh_start(probe, first, may_recreate=True)
        return [Symptom((), "its `initialize` key is still in etcd, and Patroni is not running", fix)]
    if not ended:
        return []
    names = tuple(node.name for node in ended)
    return [Symptom(names, f"it gave up on {join_words(names)}", await describe_fresh_start(probe, ended[0]))]


def _is_unfinished(keys: Mapping[str, str]) -> bool:
    """Return whether Patroni's keys in etcd belong to a cluster that was not created completely."""
    return "initialize" in keys and not _KEYS_OF_CLUSTER & set(keys)


async def _find_last_leader(probe: ClusterProbe) -> str:
    """Return the stopped member with the newest data if the cluster has no leader; else an empty string."""
    situation = await read_start_context(probe)
    # A cluster that was never created completely has no data to lose.
    if situation.leader or not situation.etcd_answers or _is_unfinished(await probe.dcs()):
        return ""
    readable = [member for member in situation.members if member.data != "unknown"]
    decisions = [decide_start_order(situation, member.name) for member in readable]
    return next((decision.first for decision in decisions if decision.verdict == "first"), "")


async def paused(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect maintenance mode, unless resuming would make Patroni discard rows that only one server has."""
    if not (await cluster_config(context.probe)).get("pause"):
        return []
    for node in context.probe.data_nodes():
        if (
            await writes_beside_leader(context.probe, node) is not None
            or await diverged(context.probe, node) is not None
        ):
            return []
    return [Symptom(())]


async def patroni_stopped(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that Patroni has stopped, unless starting it would discard rows."""
    if await has_stopped(probe, node, "patroni", PATRONI_MARKER_PATH) is None:
        return None
    writes = await find_process_user(probe, node, "postgres") and await writes_beside_leader(probe, node) is not None
    return None if writes else ""


async def patroni_not_running(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that Patroni has stopped. If the last leader must start first, the advice names that node."""
    symptoms = await detect_on(context.probe, context.servers, patroni_stopped)
    last = await _find_last_leader(context.probe) if symptoms else ""
    order = f", first on {last}, which was the last leader" if last else ""
    return [replace(symptom, command=order) for symptom in symptoms]


async def replicator_rejected(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect that the leader rejects the password for replication, which includes a missing or expired role."""
    account = get_value(await read_config(probe, node, PATRONI_YAML), *_ACCOUNTS, "replication", "username")
    role = str(account or "replicator")
    if await _has_logged(probe, node, f'{_AT}password authentication failed for user "{re.escape(role)}"') is None:
        return None
    expiries = await result_or_unknown(_read_expiries(probe))
    if expiries is UNKNOWN:
        return Symptom((), role, "The DETAIL line after that error in the leader's log has the reason.")
    if role not in expiries:
        repair = "List the roles with `\\du` in psql on the leader. Give the role its name back, or create it again."
        return Symptom((), f"{role}. It has no role of that name", repair)
    if expiries[role]:
        repair = f"Run this in psql on the leader: alter role \"{role}\" valid until 'infinity'"
        return Symptom((), f"{role}. That password has expired", repair)
    load = await read_config_load(probe, node, "patroni")
    if load is not None and not load.is_current:
        repair = format_commands("Patroni has not loaded the present patroni.yaml, so", node.name, RELOAD_PATRONI)
    else:
        repair = f"The password in {PATRONI_YAML} there must be the role's. `pghalab ask login-failed` has the details."
    return Symptom((), role, repair)


async def _read_expiries(probe: ClusterProbe) -> dict[str, bool | None]:
    """Return for each role of the leader whether its password has expired."""
    rows = await probe.query(await probe.leader(), "select rolname, rolvaliduntil < now() from pg_roles")
    return {row[0]: row[1] for row in rows}


async def replicator_without_rule(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect that the server from which a replica streams has no pg_hba rule for it; the detail is that server."""
    if await _has_logged(probe, node, _NO_RULE) is None:
        return None
    host = _HOST.findall(await _read_current_logs(probe, node))[-1]
    source = probe.lab.nodes.get(host) or await probe.leader()
    return Symptom((), source.name, await describe_rule_change(probe, source))


async def last_error(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that a running server is neither the leader nor streaming, and keeps logging the same fatal error."""
    if not await find_process_user(probe, node, "patroni") or await _is_replicating(probe, node):
        return None
    # Each replica of a dead leader logs that it cannot connect.
    leader = await probe.leader()
    status = await probe.patroni(leader)
    if not await is_server_running(probe, node) or (
        leader is not node and get_state(status) not in ("running", "streaming")
    ):
        return None
    log = keep_since(await read_server_log(probe, node), parse_log_time(str(status.get("postmaster_start_time"))))
    error = find_fatal_error(log)
    # Until its next loop, Patroni lets a replica follow the former leader.
    source = get_value(await probe.patroni(node), "tags", "replicatefrom")
    if any(host in probe.lab.nodes and host not in (leader.name, source) for host in _HOST.findall(error)):
        return None
    first_sentence = error.partition(". ")[0]
    return error if error and log.count(first_sentence) >= MIN_REPEATS else None


async def _has_logged(probe: ClusterProbe, node: Node, pattern: str) -> str | None:
    """Detect a pattern in the current logs of a node, unless the node is the leader or is streaming."""
    if await _is_replicating(probe, node):
        return None
    return "" if re.search(pattern, await _read_current_logs(probe, node)) else None


async def _read_current_logs(probe: ClusterProbe, node: Node) -> str:
    return f"{await read_patroni_log(probe, node)}\n{await read_server_log(probe, node)}"


async def _is_replicating(probe: ClusterProbe, node: Node) -> bool:
    """Return whether the node's server is the leader or a streaming replica; raises LabError if that is unknown."""
    try:
        await probe.patroni(node)
    except LabError as error:
        # The server keeps streaming while Patroni is stopped or paused.
        rows = await result_or_unknown(probe.query(node, _READ_STREAM))
        is_streaming = rows is not UNKNOWN and bool(rows)
        if is_streaming or is_conclusive(error):
            return is_streaming
        raise
    return await is_working(probe, node, "patroni")


async def was_given_wrong_file(probe: ClusterProbe, node: Node) -> Symptom | str | None:
    """Detect that Patroni has found no configuration, although patroni.yaml has one."""
    file = await probe.file(node, PATRONI_YAML)
    if file is None or not file.text.strip():
        return None
    return await exited_with(probe, node, "patroni", "Config is empty")


MISTAKES: Mapping[str, MistakeType] = {
    "patroni-root": MistakeType(
        Failure.PATRONI,
        on_servers(patroni_as_root),
        "Patroni was started as {detail} on {nodes}, but PostgreSQL refuses to run as root.",
        format_commands(
            "To start it as postgres,",
            "{nodes}",
            "systemctl stop patroni",
            GIVE_TO_POSTGRES,
            "systemctl start patroni",
            user="root",
        ),
        explains=("server-not-starting", "data-owner", *NO_PATRONI),
    ),
    "patroni-file-name": MistakeType(
        Failure.PATRONI,
        on_servers(was_given_wrong_file),
        "Patroni on {nodes} found no configuration, because the file name in the command is wrong.",
        "Run this as postgres on {nodes}: sudo systemctl start patroni",
        explains=NO_PATRONI,
    ),
    "patroni-no-majority": MistakeType(
        Failure.PATRONI,
        no_majority,
        "Patroni is waiting, because etcd has no quorum ({detail}).",
        "{command}",
        severity="critical",
        explains=(AlertKind.LEADER_READ_ONLY, *NO_SERVER),
    ),
    "patroni-given-up": MistakeType(
        Failure.PATRONI,
        cluster_unfinished,
        "Patroni started to create a cluster but did not finish: {detail}.",
        "`journalctl -u patroni` shows the cause. Correct that first. {command}",
        severity="critical",
        explains=("data-unprepared", *NO_PATRONI),
        program="patroni",
    ),
    "patroni-other-system": MistakeType(
        Failure.PATRONI,
        on_servers(system_id_mismatch),
        "Patroni stopped on {nodes}, because the data directory belongs to another cluster.",
        "{command}",
        explains=NO_PATRONI,
        program="patroni",
        sections=(("scope",), ("namespace",), ("postgresql", "data_dir")),
    ),
    "patroni-ended": MistakeType(
        Failure.PATRONI,
        patroni_not_running,
        "Patroni is not running on {nodes}.",
        START_AGAIN,
        fix_in_step="Run `sudo systemctl start patroni` there{command}. "
        "If it stops again, `journalctl -u patroni` shows why.",
        explains=NO_SERVER,
        program="patroni",
    ),
    "patroni-no-password": MistakeType(
        Failure.PATRONI,
        on_servers(no_password),
        "Patroni on {nodes} cannot log in to PostgreSQL, because {detail}.",
        "{command}",
        explains=("patroni-other-system", *NO_PATRONI),
        program="patroni",
        sections=(_ACCOUNTS, ("postgresql", "data_dir")),
    ),
    "replicator-password": MistakeType(
        Failure.PATRONI,
        on_servers(replicator_rejected),
        "{nodes} cannot replicate, because the leader rejected the password of {detail}.",
        "{command}",
        explains=("file-not-loaded", *NO_WAL),
        program="patroni",
        sections=(_ACCOUNTS, ("postgresql", "pgpass")),
    ),
    "replicator-rule": MistakeType(
        Failure.PATRONI,
        on_servers(replicator_without_rule),
        "{detail} has no pg_hba rule for the replication from {nodes}.",
        "Add a rule for `replication`, as in lesson 12. {command}",
        explains=NO_WAL,
        program="patroni",
        sections=(_ACCOUNTS,),
    ),
    "replica-behind": MistakeType(
        Failure.PATRONI,
        on_servers(partial(_has_logged, pattern=_WAL_REMOVED)),
        "{nodes} cannot replicate, because the leader no longer has the required WAL.",
        f"Replace its data with the leader's. {_REINIT}",
        explains=NO_WAL,
    ),
    "replica-diverged": MistakeType(
        Failure.PATRONI,
        on_servers(diverged),
        "{nodes} cannot replicate, because it has changes that the leader does not have{detail}.",
        f"{SAVE_ROWS} If the server does not start, copy its files instead "
        f"(cp -a {PGDATA} {PGDATA}.old). Then replace its data with the leader's. {_REINIT}",
        explains=NO_WAL,
    ),
    "server-error": MistakeType(
        Failure.PATRONI,
        on_servers(last_error),
        "PostgreSQL on {nodes} keeps logging an error: {detail}.",
        f"The lines before it are in {PGDATA}/log.",
        explains=(AlertKind.REPLICA_NOT_STREAMING, "patroni-error", "server-busy"),
        program="patroni",
    ),
    "paused": MistakeType(
        Failure.NONE,
        paused,
        "The cluster is in maintenance mode, so Patroni does not fail over.",
        RESUME,
        lessons=("maintenance",),
    ),
}
