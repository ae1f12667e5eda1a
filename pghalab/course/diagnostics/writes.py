"""Reasons why a leader that runs accepts no writes."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping, Sequence

from pghalab.cluster import postgres
from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.server_role import (
    IS_CLIENT_ROLE,
    READ_ONLY_SETTINGS,
    ROLE_QUERY,
    ServerRole,
    parse_role,
)
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.checks.program_logs import format_log_excerpt
from pghalab.course.diagnostics.base import (
    NO_WAL,
    DiagnosisContext,
    Failure,
    MistakeType,
    Symptom,
    is_patroni_server,
    on_servers,
)
from pghalab.course.diagnostics.fixes import EDIT_CONFIG, RESTART_PATRONI, format_commands
from pghalab.course.diagnostics.setting_sources import SettingSource, describe_setting_origin, read_settings
from pghalab.lab.types import LabError, Node

HANGS_AFTER_SECONDS = 10
"""Seconds after which a `restore_command` counts as hanging."""
_STARTUP = re.compile(r"^postgres: (?:\S+: )?startup\b")
_SHELL = re.compile(r"^sh -c (?:-- )?")
"""`_STARTUP` matches the startup process, and `_SHELL` the child shell in which it runs `restore_command`."""
_CLIENT = re.compile(r"^postgres: (?:\S+: )?(?!walsender )(\S+) \S+ (\[local\]|\S+(?=\(\d+\)))")
"""The title of a client's process, with its user and its host."""
_READ_ONLY_SOURCES = f"""select 'ALTER '
    || case when setrole = 0 and setdatabase <> 0 then 'DATABASE postgres'
            else 'ROLE ' || case when setrole = 0 then 'ALL' else setrole::regrole::text end
                 || case when setdatabase = 0 then '' else ' IN DATABASE postgres' end end
  from ({READ_ONLY_SETTINGS}) settings
 where is_on and (setrole = 0 or setrole in (select oid from pg_roles where {IS_CLIENT_ROLE}))
union all
select 'ALTER SYSTEM' from pg_file_settings
 where name = 'default_transaction_read_only' and sourcefile like '%/postgresql.auto.conf'"""


async def _read_leader_role(probe: ClusterProbe) -> tuple[Node, ServerRole | None]:
    """Return the leader's node and the role that its PostgreSQL reports; raises LabError.

    The role is None unless the server is a primary.
    """
    leader = await probe.leader()
    rows = await probe.query(leader, ROLE_QUERY)
    role = parse_role(rows[0]) if rows else None
    return leader, role if role is not None and role.writes else None


async def read_only_default(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect a leader whose transactions are read-only by default, with the statement that has set this."""
    leader, role = await _read_leader_role(context.probe)
    if role is None or not role.read_only_default:
        return []
    sources = await context.probe.query(leader, _READ_ONLY_SOURCES)
    if not sources:
        name = "default_transaction_read_only"
        setting = (await read_settings(context.probe, leader)).get(name)
        if setting is not None and setting.origin is SettingSource.SHARED:
            command = f"{EDIT_CONFIG} --force --pg {name}=null"
        else:
            command = await describe_setting_origin(context.probe, leader, name)
        return [Symptom((leader.name,), "the configuration", command)]
    (statement,) = sources[0]
    reset = f"-c 'set default_transaction_read_only = off' -c '{statement} RESET default_transaction_read_only'"
    command = f"Run this as postgres on {leader.name}: psql {reset} -c 'select pg_reload_conf()'"
    return [Symptom((leader.name,), statement, command)]


async def listens_elsewhere(probe: ClusterProbe, node: Node) -> str | None:
    """Detect a server that does not listen where the lab's clients connect; the detail is where it does."""
    if not any(map(is_patroni_server, await probe.processes(node))):
        return None
    server = (await probe.services(node)).postgres
    if server.port != postgres.PORT:
        return f"on port {server.port}, but the lab's clients use {postgres.PORT}"
    if not server.addresses or not set(server.addresses).issubset(postgres.LOOPBACK_HOSTS):
        return None
    return f"only on {', '.join(server.addresses)}, which other nodes cannot reach"


async def connections_used(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that all connection slots are in use; the detail is the client with the most connections."""
    try:
        rows = await probe.query(node, ROLE_QUERY)
        is_full = bool(rows) and parse_role(rows[0]).full
    except LabError as error:
        is_full = postgres.is_out_of_connections(error.what)
    if not is_full:
        return None
    # The titles of the processes need no connection.
    titles = [_CLIENT.match(process.line) for process in await probe.processes(node)]
    clients = Counter(f"{title[1]} from {title[2]}" for title in titles if title)
    if not clients:
        return ""
    client, count = clients.most_common(1)[0]
    return f": {client} has {count}"


async def restore_hangs(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect a `restore_command` that does not return; the detail is the command."""
    processes = await probe.processes(node)
    startup = next((process for process in processes if _STARTUP.match(process.line)), None)
    shells = [process for process in processes if _SHELL.match(process.line) and process.age >= HANGS_AFTER_SECONDS]
    if startup is None or not shells:
        return None
    _, output = await probe.command(node, f"pgrep -P {startup.pid}")
    children = output.split()
    command = next((_SHELL.sub("", shell.line) for shell in shells if str(shell.pid) in children), None)
    if command is None:
        return None
    return Symptom(
        (), format_log_excerpt(probe, command), await describe_setting_origin(probe, node, "restore_command")
    )


MISTAKES: Mapping[str, MistakeType] = {
    "read-only-default": MistakeType(
        Failure.WRITES,
        read_only_default,
        "The leader {nodes} refuses writes, because {detail} has set default_transaction_read_only.",
        "{command}",
        severity="critical",
        explains=(AlertKind.READ_ONLY_DEFAULT,),
    ),
    "server-listen": MistakeType(
        Failure.WRITES | Failure.REPLICAS | Failure.FAILOVER,
        on_servers(listens_elsewhere),
        "PostgreSQL on {nodes} listens {detail}.",
        "Under `postgresql` in patroni.yaml there, set `listen: 0.0.0.0:5432`, and the same port in `connect_address`. "
        + format_commands(
            "Patroni then needs a restart, which can change the leader. For that,", "{nodes}", RESTART_PATRONI
        ),
        explains=(AlertKind.CLIENTS_REFUSED, AlertKind.APPLICATION_LOGIN, AlertKind.FAILOVER_LOGIN),
        program="patroni",
        sections=(("postgresql", "listen"),),
    ),
    "connections-used": MistakeType(
        Failure.PATRONI | Failure.WRITES,
        on_servers(connections_used),
        "All connections of PostgreSQL on {nodes} are in use{detail}.",
        "Stop that client, or put a connection pool in front of the server.",
        severity="critical",
        explains=(AlertKind.CONNECTIONS_EXHAUSTED,),
    ),
    "restore-hangs": MistakeType(
        Failure.PATRONI | Failure.WRITES,
        on_servers(restore_hangs),
        "PostgreSQL on {nodes} is waiting for its restore_command, which hangs: {detail}",
        "{command} `ps axf` there shows the program for which it is waiting.",
        explains=(AlertKind.LEADER_READ_ONLY, AlertKind.NO_WRITABLE_SERVER, *NO_WAL),
    ),
}
