"""Detect mistakes in starting Patroni, and replicas that cannot follow the leader.

The step's nodes are those that the current step of the lesson is about.
"""

from __future__ import annotations

import re
import shlex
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
from pghalab.course.checks.server_log import SERVER_LOGS, find_fatal_error
from pghalab.course.config_files.reference import read_config_load
from pghalab.course.diagnostics.base import (
    NO_PATRONI,
    NO_SERVER,
    NO_WAL,
    START_AGAIN,
    UNKNOWN,
    DiagnosisContext,
    MistakeType,
    Symptom,
    cluster_config,
    data_nodes,
    find_process_user,
    has_stopped,
    nodes_with_patroni,
    on_nodes,
    read_config,
    read_logs,
    result_or_unknown,
)
from pghalab.course.diagnostics.data_repair import describe_fresh_start
from pghalab.course.diagnostics.etcd import describe_quorum_fix
from pghalab.course.diagnostics.fixes import AS_POSTGRES, PATRONICTL, RELOAD_PATRONI, RESUME, SAVE_ROWS, format_commands
from pghalab.course.diagnostics.hba import describe_rule_change
from pghalab.course.diagnostics.patroni_yaml import START_PATRONI
from pghalab.course.diagnostics.postgres import describe_changed_rows, writes_beside_leader
from pghalab.course.diagnostics.rewind import FORKED, LOGGED_IN, REWIND_FAILED, find_refusing_host
from pghalab.course.diagnostics.server_state import (
    PATRONI_LOG,
    SERVER_STARTED,
    is_server_running,
    keep_since,
    read_patroni_log,
    read_server_log,
)
from pghalab.course.diagnostics.service_errors import exited_with, has_changed_since_exit, is_working
from pghalab.image.node_programs.paths import PATRONI_YAML, PGDATA
from pghalab.lab.types import LabError, Node
from pghalab.text import join_words

MIN_REPEATS = 3
"""How often an error must be logged to count. A replica retries every 5 s, and a normal start has brief errors."""
MAX_REWIND_DELAY_SECONDS = 30
"""Patroni waits for a checkpoint of the new leader, so a rewind can begin some loops after the first error."""
_COUNT_ROLES = """runuser -u postgres -- psql -XAt -v replicator={replicator} <<END
select (select count(*) from pg_roles where rolname in (:'replicator', 'bubba'))
     + (select count(*) from pg_database where not datistemplate and datname <> 'postgres')
END"""
"""Counts the roles and databases that a new cluster gets; the socket needs no password."""
_HAS_CREATED_DATA = f"grep -aE 'INFO: (initialized a new cluster|bootstrapped from)' {PATRONI_LOG}"
_IS_STREAMING = (
    "runuser -u postgres -- psql -XAtc \"select exists (select from pg_stat_wal_receiver where status = 'streaming')\""
)
_IS_REPLICATOR_EXPIRED = "select rolvaliduntil < now() from pg_roles where rolname = 'replicator'"
_ACCOUNTS = ("postgresql", "authentication")
_AT = r'connection to server at "(?!localhost|127\.)[^\n]*'
"""The start of a client's error about the server of another node.

Without it, errors about refused clients would match too: a copied data directory contains the leader's logs.
"""
_NO_RULE = f"{_AT}no pg_hba.conf entry for replication connection"
_HOST = re.compile(r'connection to server at "(?!localhost|127\.)([^"]*)')
_DIVERGED = f"{FORKED}|is behind recovery timeline"
"""Errors of a replica whose timeline has diverged from its leader's."""
_KEYS_OF_CLUSTER = {"config", "status", "history"}
"""Keys in etcd of which at least one exists after a cluster was created."""
_REINIT = f"{AS_POSTGRES}: {PATRONICTL} reinit pgha_patroni_cluster {{members}}"


async def patroni_as_root(probe: ClusterProbe, node: Node) -> Symptom | str | None:
    """Detect that Patroni was started as another user than postgres."""
    user = await find_process_user(probe, node, "patroni")
    if user and user != "postgres":
        return user
    return await exited_with("patroni", "cannot be run as (root)")(probe, node)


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
    attempts = (await read_logs(probe, node, PATRONI_LOG)).rpartition(PATRONI_STARTED)[2]
    is_refused = re.search("no pg_hba.conf entry|authentication failed", attempts.rpartition(LOGGED_IN)[2])
    if is_refused or REWIND_FAILED in attempts:
        return False
    # After its start, Patroni first tries to start the server, and considers a rewind only in a later loop.
    if max(ages) < MAX_REWIND_DELAY_SECONDS:
        return True
    log = (await read_logs(probe, node, SERVER_LOGS, lines=200)).rpartition(SERVER_STARTED)[2]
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
    if await exited_with("patroni", "system ID mismatch")(probe, node) is None:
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


async def no_writer(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that no server accepts writes because etcd has no quorum."""
    if not await no_majority(context):
        return []
    recovering: list[str] = []
    for node in context.probe.data_nodes():
        try:
            rows = await context.probe.query(node, "select pg_is_in_recovery()")
        except LabError as error:
            if not is_conclusive(error):
                return []  # this server may accept writes
            continue
        if rows and not rows[0][0]:
            return []
        recovering.append(node.name)
    return [Symptom(tuple(recovering), command=await describe_quorum_fix(context))] if recovering else []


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
    ended = [node for node in context.data_nodes if BOOTSTRAP_FAILED in await read_patroni_log(probe, node)]
    if _is_unfinished(keys):
        first = (ended or await nodes_with_patroni(probe) or context.data_nodes)[0]
        fix = await describe_fresh_start(probe, first, may_recreate=True)
        return [Symptom((), "its `initialize` key is still in etcd, and Patroni is not running", fix)]
    if not ended:
        return []
    names = tuple(node.name for node in ended)
    return [Symptom(names, f"it gave up on {join_words(names)}", await describe_fresh_start(probe, ended[0]))]


def _is_unfinished(keys: Mapping[str, str]) -> bool:
    """Return whether Patroni's keys in etcd belong to a cluster that was not created completely."""
    return "initialize" in keys and not _KEYS_OF_CLUSTER & set(keys)


async def last_leader_stopped(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that the cluster has no leader and that Patroni is stopped on the member with the newest data."""
    situation = await read_start_context(context.probe)
    # A cluster that was never created completely has no data to lose.
    if situation.leader or not situation.etcd_answers or _is_unfinished(await context.probe.dcs()):
        return []
    readable = [member for member in situation.members if member.data != "unknown"]
    decisions = [decide_start_order(situation, member.name) for member in readable]
    first = {decision.first for decision in decisions if decision.verdict == "first"}
    return [
        Symptom((member.name,), f"timeline {member.timeline}") for member in situation.members if member.name in first
    ]


async def used_existing_data(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect a leader without the roles and databases that a new cluster gets."""
    keys = await probe.dcs()
    if keys.get("leader") != node.name or "config" not in keys:
        return None
    replicator = get_value(await read_config(probe, node, PATRONI_YAML), *_ACCOUNTS, "replication", "username")
    status, out = await probe.command(
        node, _COUNT_ROLES.format(replicator=shlex.quote(str(replicator or "replicator")))
    )
    if status or out.split() != ["0"]:
        return None
    # Dropped roles give the same sign, but then Patroni has created or copied this data.
    _, created = await probe.command(node, _HAS_CREATED_DATA)
    if created.strip():
        return Symptom((), "", "`\\du` in psql there lists the roles that are left.")
    cause = " Patroni used an existing data directory instead of creating a new cluster."
    return Symptom((), cause, await describe_fresh_start(probe, node, may_recreate=True))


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
    if await has_stopped("patroni", PATRONI_MARKER_PATH)(probe, node) is None:
        return None
    writes = await find_process_user(probe, node, "postgres") and await writes_beside_leader(probe, node) is not None
    return None if writes else ""


async def patroni_not_running(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that Patroni has stopped. If the last leader must start first, the advice names that node."""
    symptoms = await on_nodes(patroni_stopped, data_nodes)(context)
    last = await last_leader_stopped(context) if symptoms else []
    order = f", first on {last[0].nodes[0]}, which was the last leader" if last else ""
    return [replace(symptom, command=order) for symptom in symptoms]


async def superuser_password(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that the superuser's password is no longer the lab's password."""
    try:
        await probe.query(node, "select 1")
    except LabError as error:
        refused = 'password authentication failed for user "postgres"' in error.what
        # Without any password, Patroni did not create the server: see `no_password`.
        return "" if refused and await no_password(probe, node) is None else None
    return None


async def replicator_rejected(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that the leader rejects the password of `replicator`, which includes a missing or expired role."""
    pattern = f'{_AT}password authentication failed for user "replicator"'
    symptoms = await on_nodes(partial(_has_logged, pattern=pattern), data_nodes)(context)
    if not symptoms:
        return []
    names = symptoms[0].nodes
    rows = await result_or_unknown(_read_replicator(context.probe))
    if rows is UNKNOWN:
        return [Symptom(names, "", "The DETAIL line after that error in the leader's log has the reason.")]
    if not rows:
        repair = "List the roles with `\\du` in psql on the leader. Give the role its name back, or create it again."
        return [Symptom(names, " It has no role of that name.", repair)]
    if rows[0][0]:
        repair = "Run this in psql on the leader: alter role replicator valid until 'infinity'"
        return [Symptom(names, " That password has expired.", repair)]
    loads = [await read_config_load(context.probe, context.probe.lab.nodes[name], "patroni") for name in names]
    if any(load is not None and not load.is_current for load in loads):
        repair = format_commands(
            "Patroni has not loaded the present patroni.yaml, so", join_words(names), RELOAD_PATRONI
        )
    else:
        repair = f"The password in {PATRONI_YAML} there must be the role's. `pghalab ask login-failed` has the details."
    return [Symptom(names, "", repair)]


async def replicator_without_rule(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect that the server from which a replica streams has no pg_hba rule for it; the detail is that server."""
    if await _has_logged(probe, node, _NO_RULE) is None:
        return None
    host = _HOST.findall(await _read_current_logs(probe, node))[-1]
    source = probe.lab.nodes.get(host) or await probe.leader()
    return Symptom((), source.name, await describe_rule_change(probe, source))


async def _read_replicator(probe: ClusterProbe) -> Sequence[tuple[object, ...]]:
    return await probe.query(await probe.leader(), _IS_REPLICATOR_EXPIRED)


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
        _, output = await probe.command(node, _IS_STREAMING)
        is_streaming = output.strip() == "t"
        if is_streaming or is_conclusive(error):
            return is_streaming
        raise
    return await is_working(probe, node, "patroni")


async def was_given_wrong_file(probe: ClusterProbe, node: Node) -> Symptom | str | None:
    """Detect that Patroni has found no configuration, although patroni.yaml has one."""
    file = await probe.file(node, PATRONI_YAML)
    if file is None or not file.text.strip():
        return None
    return await exited_with("patroni", "Config is empty")(probe, node)


MISTAKES: Mapping[str, MistakeType] = {
    "patroni-root": MistakeType(
        on_nodes(patroni_as_root, data_nodes),
        "Patroni was started as {detail} on {nodes}, but PostgreSQL refuses to run as root.",
        format_commands(
            "To start it as postgres,",
            "{nodes}",
            "systemctl stop patroni",
            "chown -R postgres:postgres /pgha /pgdata /var/log/patroni",
            "systemctl start patroni",
            user="root",
        ),
        explains=("server-not-starting", "data-owner", *NO_PATRONI),
    ),
    "patroni-file-name": MistakeType(
        on_nodes(was_given_wrong_file, data_nodes),
        "Patroni on {nodes} found no configuration, because the file name in the command is wrong.",
        f"Run this as postgres on {{nodes}}: {START_PATRONI}",
        explains=NO_PATRONI,
    ),
    "patroni-no-majority": MistakeType(
        no_majority,
        "Patroni is waiting, because etcd has no quorum ({detail}).",
        "{command}",
        severity="critical",
        scope=nodes_with_patroni,
        explains=("nobody-writes", AlertKind.LEADER_READ_ONLY, *NO_SERVER),
    ),
    "patroni-given-up": MistakeType(
        cluster_unfinished,
        "Patroni started to create a cluster but did not finish: {detail}.",
        "`journalctl -u patroni` shows the cause. Correct that first. {command}",
        severity="critical",
        explains=("data-unprepared", *NO_PATRONI),
        program="patroni",
    ),
    "patroni-other-system": MistakeType(
        on_nodes(system_id_mismatch, data_nodes),
        "Patroni stopped on {nodes}, because the data directory belongs to another cluster.",
        "{command}",
        explains=NO_PATRONI,
        program="patroni",
        sections=(("scope",), ("namespace",), ("postgresql", "data_dir")),
    ),
    "patroni-ended": MistakeType(
        patroni_not_running,
        "Patroni is not running on {nodes}.",
        START_AGAIN,
        fix_in_step="Run `sudo systemctl start patroni` there{command}. "
        "If it stops again, `journalctl -u patroni` shows why.",
        explains=NO_SERVER,
        program="patroni",
    ),
    "patroni-led-last": MistakeType(
        last_leader_stopped,
        "{nodes} was the last leader ({detail}), but Patroni is stopped there.",
        "Start Patroni on {nodes} first. Otherwise a member with older data becomes the leader, and you lose rows.",
        severity="critical",
    ),
    "patroni-took-over": MistakeType(
        on_nodes(used_existing_data, data_nodes),
        "The leader {nodes} lacks the role for replication, so replicas cannot connect.{detail}",
        "{command}",
        severity="critical",
        explains=("replicator-password", "replicator-rule"),
        program="patroni",
        sections=(_ACCOUNTS, ("bootstrap",), ("postgresql", "data_dir")),
    ),
    "patroni-no-password": MistakeType(
        on_nodes(no_password, data_nodes),
        "Patroni on {nodes} cannot log in to PostgreSQL, because {detail}.",
        "{command}",
        explains=("superuser-password", "patroni-other-system", *NO_PATRONI),
        program="patroni",
        sections=(_ACCOUNTS, ("postgresql", "data_dir")),
    ),
    "replicator-password": MistakeType(
        replicator_rejected,
        "The leader rejected the password of replicator from {nodes}.{detail}",
        "{command}",
        explains=("file-not-loaded", *NO_WAL),
        program="patroni",
        sections=(_ACCOUNTS, ("postgresql", "pgpass")),
    ),
    "replicator-rule": MistakeType(
        on_nodes(replicator_without_rule, data_nodes),
        "{detail} has no pg_hba rule for the replication from {nodes}.",
        "Add a rule for `replication`, as in lesson 12. {command}",
        explains=NO_WAL,
        program="patroni",
        sections=(_ACCOUNTS,),
    ),
    "replica-behind": MistakeType(
        on_nodes(
            partial(_has_logged, pattern=r"could not receive data from WAL stream: [^\n]* has already been removed"),
            data_nodes,
        ),
        "{nodes} cannot replicate, because the leader no longer has the required WAL.",
        f"Replace its data with the leader's. {_REINIT}",
        explains=NO_WAL,
    ),
    "replica-diverged": MistakeType(
        on_nodes(diverged, data_nodes),
        "{nodes} cannot replicate, because it has changes that the leader does not have{detail}.",
        f"{SAVE_ROWS} If the server does not start, copy its files instead "
        f"(cp -a {PGDATA} {PGDATA}.old). Then replace its data with the leader's. {_REINIT}",
        explains=NO_WAL,
    ),
    "server-error": MistakeType(
        on_nodes(last_error, data_nodes),
        "PostgreSQL on {nodes} keeps logging an error: {detail}.",
        f"The lines before it are in {PGDATA}/log.",
        explains=(AlertKind.REPLICA_NOT_STREAMING, "patroni-error", "server-busy"),
        program="patroni",
    ),
    "nobody-writes": MistakeType(
        no_writer,
        "No server accepts writes, because etcd has no quorum. Read-only: {nodes}.",
        "{command} Patroni elects a leader once etcd has a quorum.",
        severity="critical",
        explains=(AlertKind.NO_LEADER, AlertKind.LEADER_READ_ONLY, AlertKind.NO_WRITABLE_SERVER),
    ),
    "paused": MistakeType(
        paused,
        "The cluster is in maintenance mode, so Patroni does not fail over.",
        RESUME,
        severity="notice",
        lessons=("maintenance",),
    ),
    "superuser-password": MistakeType(
        on_nodes(superuser_password, data_nodes),
        "PostgreSQL on {nodes} rejects the password of postgres that this lab was created with.",
        "Set that password again, in psql on the leader: alter role postgres password '…'",
        program="patroni",
        sections=(_ACCOUNTS,),
        explains=("patroni-error",),
    ),
}
