"""Mistakes in starting Patroni, and replicas that cannot follow."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial

from pghalab.cluster.data_dirs import PATRONI_MARKER_PATH
from pghalab.cluster.patroni import get_state
from pghalab.course.checks.patroni_start_order import decide_start_order, read_situation
from pghalab.course.checks.probe import ClusterProbe, is_conclusive
from pghalab.course.checks.program_logs import GAVE_UP
from pghalab.course.checks.server_log import SERVER_LOGS, find_fatal_error
from pghalab.course.diagnostics.base import (
    NO_PATRONI,
    NO_SERVER,
    NO_WAL,
    START_AGAIN,
    UNKNOWN,
    DiagnosisContext,
    MistakeType,
    Symptom,
    ask,
    cluster_config,
    data_nodes,
    find_process_user,
    has_stopped,
    nodes_with_patroni,
    on_nodes,
    read_logs,
)
from pghalab.course.diagnostics.patroni_yaml import PATRONICTL, START_PATRONI
from pghalab.course.diagnostics.postgres import (
    AS_POSTGRES,
    EDIT_CONFIG,
    KEEP_DATABASE,
    RESUME,
    SAVE_ROWS,
    describe_changed_rows,
    writes_beside_leader,
)
from pghalab.course.diagnostics.programs import exited_with, is_working
from pghalab.image.node_programs.paths import PGDATA
from pghalab.lab.types import LabError, Node
from pghalab.text import join_words

LOGS = ("/var/log/patroni/patroni.out", "/var/log/patroni/patroni.log")
_COUNT_ROLES = (
    "runuser -u postgres -- psql -XAtc "
    "\"select (select count(*) from pg_roles where rolname in ('replicator', 'bubba'))"
    " + (select count(*) from pg_database where not datistemplate and datname <> 'postgres')\""
)
"""Counts the roles and databases that a new cluster gets; the socket needs no password."""
_IS_STREAMING = (
    "runuser -u postgres -- psql -XAtc \"select exists (select from pg_stat_wal_receiver where status = 'streaming')\""
)
_IS_REPLICATOR_EXPIRED = "select rolvaliduntil < now() from pg_roles where rolname = 'replicator'"
_STREAMED = "started streaming WAL from primary"
_AT = r'connection to server at "(?!localhost|127\.)[^\n]*'
"""The start of a client's error about the server of another node.

Without it, errors about refused clients would match too: a copied data directory contains the leader's logs.
"""
_DIVERGED = (
    "forked off current database system timeline|is behind recovery timeline|is not in this server's history"
    "|is not a child of this server's history"
)
"""Errors of a replica whose timeline has diverged from its leader's."""
_KEYS_OF_CLUSTER = {"config", "status", "history"}
"""Keys in etcd of which at least one exists after a cluster was created."""
_DELETE_KEYS = "delete its keys (etcdctl del --prefix /pgha/pgha_patroni_cluster/), "
_REINIT = f"{AS_POSTGRES}: {PATRONICTL} reinit pgha_patroni_cluster {{members}}"


async def patroni_as_root(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that Patroni was started as another user than postgres."""
    user = await find_process_user(probe, node, "patroni")
    if user and user != "postgres":
        return user
    return await exited_with("patroni", "cannot be run as (root)")(probe, node)


async def no_password(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that Patroni cannot log in to its server; the detail is what to delete besides the data."""
    if await _is_replicating(probe, node):
        return None
    log = await read_logs(probe, node, *LOGS, SERVER_LOGS)
    if "no password assigned" not in log and "no password supplied" not in log:
        return None
    keys = await ask(probe.dcs())
    return _DELETE_KEYS if keys is not UNKNOWN and _is_unfinished(keys) else ""


async def diverged(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that the replica has changes that its leader does not have."""
    return None if await _has_logged(probe, node, _DIVERGED) is None else await describe_changed_rows(probe, node)


async def no_majority(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that etcd has no quorum, unless a node that cannot be checked may be a running member."""
    view = await context.probe.etcd_view()
    if view.has_quorum or view.unsure or not (view.exists or all(row.refused for row in view.endpoints)):
        return []
    # Without a running member there is no member list. In the course every node is a member.
    majority = view.majority or len(context.all_nodes) // 2 + 1
    return [Symptom((), f"running members: {view.alive}, needed: {majority}")]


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
    return [Symptom(tuple(recovering))] if recovering else []


async def cluster_unfinished(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that Patroni stopped before it had created its cluster.

    The repair deletes data, so every server must answer that its Patroni is not running, also those of other steps.
    """
    probe = context.probe
    keys = await probe.dcs()
    if _KEYS_OF_CLUSTER & set(keys):
        return []
    for node in probe.data_nodes():
        if await find_process_user(probe, node, "patroni"):
            return []
    if _is_unfinished(keys):
        return [Symptom((), "its `initialize` key is still in etcd, and Patroni is not running")]
    # Patroni usually deletes the key before it exits.
    ended = [node.name for node in context.data_nodes if GAVE_UP in await read_logs(probe, node, *LOGS)]
    return [Symptom(tuple(ended), f"it gave up on {join_words(ended)}")] if ended else []


def _is_unfinished(keys: Mapping[str, str]) -> bool:
    """Return whether Patroni's keys in etcd belong to a cluster that was not created completely."""
    return "initialize" in keys and not _KEYS_OF_CLUSTER & set(keys)


async def last_leader_stopped(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that the cluster has no leader and that Patroni is stopped on the member with the newest data."""
    situation = await read_situation(context.probe)
    # A cluster that was never created completely has no data to lose.
    if situation.leader or not situation.etcd_answers or _is_unfinished(await context.probe.dcs()):
        return []
    readable = [member for member in situation.members if member.data != "unknown"]
    decisions = [decide_start_order(situation, member.name) for member in readable]
    first = {decision.first for decision in decisions if decision.verdict == "first"}
    return [
        Symptom((member.name,), f"timeline {member.timeline}") for member in situation.members if member.name in first
    ]


async def used_existing_data(probe: ClusterProbe, node: Node) -> str | None:
    """Detect a leader without the roles and databases that a new cluster gets."""
    keys = await probe.dcs()
    if keys.get("leader") != node.name or "config" not in keys:
        return None
    status, out = await probe.command(node, _COUNT_ROLES)
    return "" if status == 0 and out.split() == ["0"] else None


async def paused(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect maintenance mode, unless ending it would discard rows."""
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
    """Detect that Patroni has stopped, with the node on which it must start first."""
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
    """Detect that the leader rejects the password of a replica. It gives the same error for a role that is unusable."""
    pattern = f'{_AT}password authentication failed for user "replicator"'
    symptoms = await on_nodes(partial(_has_logged, pattern=pattern), data_nodes)(context)
    if not symptoms:
        return []
    names = symptoms[0].nodes
    rows = await ask(_read_replicator(context.probe))
    if rows is UNKNOWN:
        return [Symptom(names, "", "The DETAIL line after that error in the leader's log has the reason.")]
    if not rows:
        repair = "List the roles with `\\du` in psql on the leader. Give the role its name back, or create it again."
        return [Symptom(names, " It has no role of that name.", repair)]
    if rows[0][0]:
        repair = "Run this in psql on the leader: alter role replicator valid until 'infinity'"
        return [Symptom(names, " That password has expired.", repair)]
    repair = (
        "The password in patroni.yaml must be the role's. If the file is wrong, run this as postgres on "
        f"{join_words(names)}, then restart Patroni there: /patroniSetup.sh"
    )
    return [Symptom(names, "", repair)]


async def _read_replicator(probe: ClusterProbe) -> Sequence[tuple[object, ...]]:
    return await probe.query(await probe.leader(), _IS_REPLICATOR_EXPIRED)


async def last_error(probe: ClusterProbe, node: Node) -> str | None:
    """Detect a fatal error of a server that neither leads nor streams, whatever it is; the detail has its hint."""
    if not await find_process_user(probe, node, "patroni") or await _is_replicating(probe, node):
        return None
    # Each replica of a dead leader logs that it cannot connect.
    leader = await probe.leader()
    if leader is not node and get_state(await probe.patroni(leader)) not in ("running", "streaming"):
        return None
    # A new copy has the leader's logs.
    if get_state(await probe.patroni(node)) == "creating replica":
        return None
    log = await read_logs(probe, node, SERVER_LOGS, lines=200)
    return find_fatal_error(log.rpartition(_STREAMED)[2]) or None


async def _has_logged(probe: ClusterProbe, node: Node, pattern: str) -> str | None:
    """Detect a pattern at the end of a node's logs, unless the node leads or streams."""
    if await _is_replicating(probe, node):
        return None
    # Errors from before it last streamed are fixed.
    recent = (await read_logs(probe, node, *LOGS, SERVER_LOGS)).rpartition(_STREAMED)[2]
    return "" if re.search(pattern, recent) else None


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


MISTAKES: Mapping[str, MistakeType] = {
    "patroni-root": MistakeType(
        on_nodes(patroni_as_root, data_nodes),
        "Patroni was started as {detail} on {nodes}, but PostgreSQL refuses to run as root.",
        "Run this as root on {nodes}, then start Patroni as postgres: pkill -f '[/]patroni'; "
        "chown -R postgres:postgres /pgha /pgdata /var/log/patroni",
        explains=("server-not-starting", *NO_PATRONI),
    ),
    "patroni-file-name": MistakeType(
        on_nodes(exited_with("patroni", "Config is empty"), data_nodes),
        "Patroni on {nodes} found no configuration, because the file name in the command is wrong.",
        f"Run this there as postgres: {START_PATRONI}",
        explains=NO_PATRONI,
    ),
    "patroni-no-majority": MistakeType(
        no_majority,
        "Patroni is waiting, because etcd has no quorum ({detail}).",
        "Start etcd on the nodes where it has stopped.",
        severity="critical",
        scope=nodes_with_patroni,
        explains=("nobody-writes", "leader-read-only", *NO_SERVER),
    ),
    "patroni-given-up": MistakeType(
        cluster_unfinished,
        "Patroni started to create a cluster but did not finish: {detail}.",
        "`journalctl -u patroni` shows the cause. After fixing it, empty the data directory, run "
        "this as postgres, and start Patroni: etcdctl del /pgha/pgha_patroni_cluster/initialize",
        severity="critical",
        explains=("data-unprepared", *NO_PATRONI),
        program="patroni",
    ),
    "patroni-other-system": MistakeType(
        on_nodes(exited_with("patroni", "system ID mismatch"), data_nodes),
        "Patroni stopped on {nodes}, because the data directory belongs to another cluster.",
        f"{KEEP_DATABASE} Otherwise run the step that empties the directory (it asks first). Then start Patroni there: "
        "it copies the leader's data.",
        explains=NO_PATRONI,
    ),
    "patroni-ended": MistakeType(
        patroni_not_running,
        "Patroni is not running on {nodes}.",
        START_AGAIN,
        todo_in_step="Run `sudo systemctl start patroni` there{command}. "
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
        "Patroni on {nodes} used an existing data directory instead of creating a new cluster. The roles replicator "
        "and bubba are missing, so replicas cannot connect.",
        f"Stop Patroni there, {_DELETE_KEYS}empty the data directory, and start Patroni again.",
        severity="critical",
        explains=("replicator-password", "replicator-rule"),
        program="patroni",
        has_other_causes=True,
    ),
    "patroni-no-password": MistakeType(
        on_nodes(no_password, data_nodes),
        "Patroni on {nodes} cannot log in to PostgreSQL, because it did not create that data directory.",
        f"Stop Patroni and PostgreSQL there. {KEEP_DATABASE} Then {{detail}}empty the data directory and start "
        "Patroni.",
        explains=("superuser-password", "patroni-other-system", *NO_PATRONI),
        program="patroni",
        has_other_causes=True,
    ),
    "replicator-password": MistakeType(
        replicator_rejected,
        "The leader rejected the password of replicator from {nodes}.{detail}",
        "{command}",
        explains=NO_WAL,
        program="patroni",
        has_other_causes=True,
    ),
    "replicator-rule": MistakeType(
        on_nodes(partial(_has_logged, pattern=f"{_AT}no pg_hba.conf entry for replication connection"), data_nodes),
        "The leader has no pg_hba rule for replicator from {nodes}.",
        f"Run the step of lesson 12 that sets the rules, or add the rule yourself. {EDIT_CONFIG}",
        explains=NO_WAL,
        program="patroni",
        has_other_causes=True,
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
        "The last fatal error of PostgreSQL on {nodes}: {detail}.",
        f"Correct its cause there. The lines before it are in {PGDATA}/log.",
        explains=("replica", "patroni-error"),
        program="patroni",
    ),
    "nobody-writes": MistakeType(
        no_writer,
        "No server accepts writes, because etcd has no quorum. Read-only: {nodes}.",
        "Start etcd on the nodes where it has stopped. Patroni then elects a leader.",
        severity="critical",
        explains=("leader", "leader-read-only", "no-writer"),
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
        has_other_causes=True,
        explains=("patroni-error",),
    ),
}
