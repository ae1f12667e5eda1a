"""Connect to PostgreSQL on the nodes: run queries, test logins, read a server's role."""

from __future__ import annotations

import asyncio
import logging
import re
import struct
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakKeyDictionary

from pghalab.cluster import hba, http
from pghalab.cluster.http import NoAnswer, NodeUnreachable
from pghalab.cluster.models import Receiver
from pghalab.cluster.polling import ServiceTracker
from pghalab.cluster.replication import ReplicationTracker
from pghalab.lab.host import environment
from pghalab.lab.types import Lab, LabError, Node, Tunnel

if TYPE_CHECKING:
    import psycopg

log = logging.getLogger(__name__)

PORT: Final = 5432
LOOPBACK_HOSTS: Final = ("localhost", "127.0.0.1", "::1")
TIMEOUT_SECONDS: Final = 5.0
"""Seconds for connecting, and again for the statement."""
CANCEL_TIMEOUT_SECONDS: Final = 1.0
"""Seconds to cancel a query that timed out; psycopg would wait up to 10 s."""
LOCK_TIMEOUT_SECONDS: Final = 0.2
"""Seconds to wait for a shared connection, so that a blocked query does not delay the others for longer."""
ROLE_TIMEOUT_SECONDS: Final = 1.5
"""Seconds for the role query, which every server gets about once a second."""
_SERVICE: Final = "PostgreSQL"
_PREFIX: Final = "PostgreSQL: "
_GSS_REQUEST: Final = struct.pack("!ii", 8, 80877104)
"""A request for GSSAPI encryption, which every server answers with one byte (PostgreSQL manual: Message Flow).

The server logs nothing if the client then leaves. After a request for TLS, it would log a failed handshake.
"""
_UNLOGGED: Final = "-c log_min_duration_statement=-1 -c log_statement=none"
"""On a busy machine, each poll would otherwise be logged as a slow statement."""
_PREAMBLE: Final = re.compile(r"^(?:connection failed: )?(?:connection to server on .*? failed: )?", re.DOTALL)
FIRST_PAUSE_SECONDS: Final = 1.0
MAX_PAUSE_SECONDS: Final = 15.0
"""Seconds before the next login after a refused one, as each writes a line into the server's log."""
PROBE_TIMEOUT_SECONDS: Final = 2.0
PROBE_EVERY: Final = 10.0
"""Seconds between two new connections to a primary. An open one still works while the postmaster hangs."""
WAL_POLL_SECONDS: Final = 0.25
FRESH_SECONDS: Final = 10.0
"""Seconds for which Patroni's answer about its server stays valid if pghalab cannot log in."""
APPLICATION_ROLE: Final = "bubba"
IS_CLIENT_ROLE: Final = f"rolname in (current_user, '{APPLICATION_ROLE}')"
"""Selects the roles of `pg_roles` as which the lab's clients write."""
READ_ONLY_SETTINGS: Final = """
    select setrole, setdatabase, split_part(setting, '=', 2)::boolean as is_on
      from pg_db_role_setting, unnest(setconfig) setting
     where starts_with(setting, 'default_transaction_read_only=')
       and setdatabase in (0, (select oid from pg_database where datname = current_database()))"""
"""Returns the defaults of roles and of the database. Only new sessions get them, so `current_setting` is outdated."""
ARCHIVING: Final = """
    current_setting('archive_mode') in ('always', case when pg_is_in_recovery() then 'always' else 'on' end),
    current_setting('archive_command') || current_setting('archive_library') <> '',
    extract(epoch from last_archived_time)::float8, extract(epoch from last_failed_time)::float8"""
"""Columns from `pg_stat_archiver`: whether the server archives, and the arguments of `find_archive_problem`."""
ROLE_QUERY: Final = f"""
select pg_is_in_recovery(),
       system_identifier::text,
       current_setting('synchronous_standby_names'),
       current_setting('synchronous_commit') not in ('off', 'local'),
       case when current_setting('synchronous_standby_names') <> '' then
           (select coalesce(sourcefile, '') from pg_settings where name = 'synchronous_standby_names') else '' end,
       (select count(*) from pg_stat_replication where state = 'streaming' and sync_state in ('sync', 'quorum')),
       current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int
           - current_setting('reserved_connections')::int
           <= (select count(*) from pg_stat_activity where backend_type = 'client backend'),
       exists (select from pg_stat_activity where application_name = 'writer'),
       (select bool_or(coalesce((select is_on from ({READ_ONLY_SETTINGS}) settings where setrole in (0, pg_roles.oid)
                                  order by setrole desc, setdatabase desc limit 1),
                                current_setting('default_transaction_read_only')::boolean))
          from pg_roles where {IS_CLIENT_ROLE}),
       coalesce((select sender_host from pg_stat_wal_receiver where status = 'streaming'), ''),
       (select coalesce(json_agg(json_build_array(
                   host(client_addr), state = 'backup', sync_state in ('sync', 'quorum'))), '[]')
          from pg_stat_replication
         where client_addr is not null and application_name <> 'pghalab'
           and pid not in (select pid from pg_stat_activity where datid is not null)),
       (case when pg_is_in_recovery() then greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())
             else pg_current_wal_flush_lsn() end - '0/0')::int8,
       {ARCHIVING},
       case when not pg_is_in_recovery() then {hba.RULES} end,
       concat_ws(' ', pg_conf_load_time(), (select sum(xmin::text::int8) from pg_authid)),
       (select rolname::text from pg_authid where rolname = '{APPLICATION_ROLE}'),
       case when not pg_is_in_recovery() then ''
            when pg_is_wal_replay_paused() then 'the replay is paused'
            else coalesce('recovery_min_apply_delay = ' || nullif(current_setting('recovery_min_apply_delay'), '0'), '')
       end
from pg_control_system(), pg_stat_archiver
"""
"""Returns the server's role, the reasons why clients have to wait, and its replication, in one row.

A logical subscriber is connected to a database, and is left out. A replica that has just started reports the
beginning of its WAL segment as received, until new WAL arrives.
"""
_SYNC_STANDBYS: Final = re.compile(r"\s*(?:(?:any|first)\s+)?(\d+)\s*\(", re.IGNORECASE)
"""The number of standbys in `synchronous_standby_names` (PostgreSQL docs: ANY 2 (…), FIRST 2 (…), 2 (…))."""
NOT_READY: Final = "the database system is"
BY_RULES: Final = "pg_hba.conf"
"""Parts of the refusals by a server that starts or stops, and by its rules."""
_OUT_OF_CONNECTIONS: Final = ("too many clients already", "remaining connection slots are reserved")


class LoginRefused(LabError):
    """The server refused the login; the text is its own message."""


@dataclass(frozen=True, slots=True)
class Listener:
    """The first address and the port on which a server listens."""

    address: str = "*"
    port: int = PORT

    @property
    def local_host(self) -> str:
        """The host at which its own node reaches it."""
        return "localhost" if self.address in ("*", "0.0.0.0", "::") else self.address


DEFAULT_LISTENER: Final = Listener()


@dataclass(frozen=True, slots=True)
class ServerRole:
    """The role and condition of a server, as reported by itself."""

    writes: bool
    """The server accepts writes: it is not in recovery."""
    system_id: str
    """The database system identifier."""
    sync_wait: str = ""
    """The setting that makes every commit wait, and where it was set; empty if commits do not wait."""
    full: bool = False
    """All connections for clients are in use."""
    writer: bool = False
    """The program `writer` is connected."""
    archive_problem: str = ""
    """Why the server cannot archive its WAL; empty if it can, or if it does not have to."""
    read_only_default: bool = False
    """Transactions are read-only unless a client asks otherwise (`default_transaction_read_only`)."""
    source: str = ""
    """The host from which it streams the WAL; empty if there is none."""
    receivers: tuple[Receiver, ...] = ()
    """The servers that copy from it, by their addresses."""
    position: int | None = None
    """The end of the WAL that it has written or received, in bytes."""
    rules: tuple[hba.HbaRule, ...] = ()
    """The pg_hba.conf of a primary; empty if unknown."""
    has_application_role: bool = True
    access_version: str = ""
    """Changes with each reload or restart, and with each change of a role."""
    replay_hold: str = ""
    """Why a replica does not replay its WAL at once."""

    def rejects_clients(self, lab: Lab, server: Node) -> bool:
        """Return whether its rules admit no client from the other nodes."""
        clients = [node.address for node in lab.nodes.values() if node is not server]
        return bool(self.rules and clients) and not hba.admits_clients(self.rules, clients)


_connections: WeakKeyDictionary[Node, psycopg.AsyncConnection[tuple[Any, ...]]] = WeakKeyDictionary()
"""The open connection to the server of each node, for `fetch_role`."""


async def fetch_role(
    lab: Lab, node: str, *, timeout: float = ROLE_TIMEOUT_SECONDS, listener: Listener = DEFAULT_LISTENER
) -> ServerRole:
    """Return a server's role; the connection stays open for the next call.

    Raises NodeUnreachable, ServiceNotRunning, NoAnswer or LoginRefused.
    """
    psycopg = _import_psycopg()
    lab_node = lab.nodes[node]
    tunnel = await http.open_tunnel(lab_node, listener.port, listener.local_host)
    existing = _connections.get(lab_node)
    if existing is not None:
        try:
            async with asyncio.timeout(timeout):
                answer = await _read_role(existing)
            # A session keeps the default that it got at its login, also after that was reset.
            if not answer.read_only_default:
                return answer
        except TimeoutError:
            await close_connection(lab_node)
            raise _timeout_error(lab_node, timeout) from None
        except psycopg.Error:
            pass  # the server may have closed the connection: try a new one
    await close_connection(lab_node)
    connection = await _connect(lab_node, tunnel, "postgres", "postgres", lab.password, timeout, options=_UNLOGGED)
    try:
        async with asyncio.timeout(timeout):
            answer = await _read_role(connection)
    except BaseException as error:
        await connection.close()
        if isinstance(error, TimeoutError):
            raise _timeout_error(lab_node, timeout) from None
        if isinstance(error, psycopg.Error):
            raise http.NoAnswer(f"PostgreSQL ended the connection: {str(error).strip()}", node=node) from error
        raise
    _connections[lab_node] = connection
    return answer


async def close_connection(node: Node) -> None:
    """Close the open connection to a node's server."""
    existing = _connections.pop(node, None)
    if existing is not None:
        await existing.close()


async def _read_role(connection: psycopg.AsyncConnection[tuple[Any, ...]]) -> ServerRole:
    cursor = await connection.execute(ROLE_QUERY.encode())
    row = await cursor.fetchone()
    assert row is not None
    return parse_role(row)


def parse_role(row: Sequence[Any]) -> ServerRole:
    """Return the role in the row of `ROLE_QUERY`."""
    in_recovery, system_id, names, waits, file, streaming, full, writer, read_only, *rest = row
    source, receivers, position, archives, has_command, archived, failed, *rest = rest
    rules, access_version, application_role, replay_hold = rest
    return ServerRole(
        writes=not in_recovery,
        system_id=system_id,
        sync_wait=find_sync_wait(names, file, streaming) if waits and not in_recovery else "",
        full=full,
        writer=writer,
        archive_problem=find_archive_problem(has_command, archived, failed) if archives else "",
        read_only_default=read_only,
        source=source,
        receivers=tuple(Receiver(*receiver) for receiver in receivers),
        position=position,
        rules=tuple(hba.HbaRule(*rule) for rule in rules or ()),
        has_application_role=application_role is not None,
        access_version=access_version,
        replay_hold=replay_hold,
    )


def _timeout_error(node: Node, timeout: float) -> LabError:
    if node.link != "up":
        return http.unreachable(node)
    return http.NoAnswer(f"PostgreSQL does not answer within {timeout:g} s", node=node.name)


async def query(
    lab: Lab, node: str, sql: str, *, database: str = "postgres", timeout: float = TIMEOUT_SECONDS
) -> list[tuple[Any, ...]]:
    """Run one statement as postgres on a node and return its rows, if any.

    Raises NodeUnreachable, ServiceNotRunning, NoAnswer, or LabError with the server's message.
    """
    connection = await _connect_as_postgres(lab, node, database, timeout)
    try:
        return await _execute(connection, node, sql, timeout)
    finally:
        await connection.close()


class SharedConnections:
    """Runs queries over one connection to each database, as a login costs more than a query."""

    def __init__(self, lock_timeout: float = LOCK_TIMEOUT_SECONDS) -> None:
        self._lock_timeout = lock_timeout
        self._connections: dict[tuple[str, str], psycopg.AsyncConnection[tuple[Any, ...]]] = {}
        """The connections by node and database."""
        self._locks: dict[tuple[str, str], asyncio.Lock] = {}

    async def aclose(self) -> None:
        """Close the connections."""
        while self._connections:
            _, connection = self._connections.popitem()
            await connection.close()

    async def query(self, lab: Lab, node: str, sql: str, *, database: str = "postgres") -> list[tuple[Any, ...]]:
        """Do the same as `query`. If the connection does not become free in time, use another one."""
        lock = self._locks.setdefault((node, database), asyncio.Lock())
        try:
            async with asyncio.timeout(self._lock_timeout):
                await lock.acquire()
        except TimeoutError:
            return await query(lab, node, sql, database=database)
        try:
            existing = self._connections.get((node, database))
            if existing is not None:
                try:
                    return await _execute(existing, node, sql, TIMEOUT_SECONDS)
                except LabError:
                    if not existing.closed:
                        raise
                    # The server may have restarted since the last query.
            connection = await _connect_as_postgres(lab, node, database, TIMEOUT_SECONDS)
            self._connections[node, database] = connection
            return await _execute(connection, node, sql, TIMEOUT_SECONDS)
        finally:
            lock.release()


async def _connect_as_postgres(
    lab: Lab, node: str, database: str, timeout: float
) -> psycopg.AsyncConnection[tuple[Any, ...]]:
    lab_node = lab.nodes[node]
    tunnel = await http.open_tunnel(lab_node, PORT)
    return await _connect(lab_node, tunnel, "postgres", database, lab.password, timeout)


async def _execute(
    connection: psycopg.AsyncConnection[tuple[Any, ...]], node: str, sql: str, timeout: float
) -> list[tuple[Any, ...]]:
    psycopg = _import_psycopg()
    try:
        async with asyncio.timeout(timeout):
            cursor = await connection.execute(sql.encode())
            if not cursor.description:
                return []
            return [tuple(row) for row in await cursor.fetchall()]
    except TimeoutError:
        raise http.NoAnswer(f"PostgreSQL did not answer the query within {timeout:g} s", node=node) from None
    except psycopg.Error as error:
        raise LabError(f"PostgreSQL: {str(error).strip()}", node=node) from error


async def try_login(lab: Lab, *, via: str, to: str, user: str, database: str, password: str) -> tuple[bool, str]:
    """Log in to `to` from the node `via`, and return whether the server accepted the login, and its message if not.

    Raises NodeUnreachable, ServiceNotRunning or NoAnswer if the server did not decide.
    """
    lab_node = lab.nodes[via]
    tunnel = await http.open_tunnel(lab_node, PORT, host=to)
    try:
        connection = await _connect(lab_node, tunnel, user, database, password, TIMEOUT_SECONDS, server=to)
    except LoginRefused as error:
        return False, error.what.removeprefix(_PREFIX)
    await connection.close()
    return True, ""


async def probe(node: Node, *, timeout: float = PROBE_TIMEOUT_SECONDS, listener: Listener = DEFAULT_LISTENER) -> None:
    """Check that PostgreSQL answers on a node, without a login and without an entry in its log.

    Raises NodeUnreachable, ServiceNotRunning or NoAnswer.
    """
    tunnel = await http.open_tunnel(node, listener.port, listener.local_host)
    try:
        async with asyncio.timeout(timeout):
            reader, writer = await asyncio.open_unix_connection(tunnel.socket)
            try:
                writer.write(_GSS_REQUEST)
                if not await reader.read(1):
                    raise ConnectionError("it closed the connection")
            finally:
                writer.close()
    except TimeoutError:
        raise _timeout_error(node, timeout) from None
    except OSError as error:
        raise http.explain_failure(node, _SERVICE, tunnel.failure or error) from error


def _import_psycopg() -> Any:
    """Import psycopg without the user's `PG*` and `PSYCOPG_*` variables.

    PGTZ, PGDATESTYLE and PGGEQO would change every session, PGREQUIREAUTH or PGSSLNEGOTIATION could prevent the login,
    and PSYCOPG_IMPL the import.
    """
    environment.remove_prefixed("PG", "PSYCOPG_")
    import psycopg

    return psycopg


async def _connect(
    node: Node,
    tunnel: Tunnel,
    user: str,
    database: str,
    password: str,
    timeout: float,
    *,
    server: str = "",
    options: str = "",
) -> psycopg.AsyncConnection[tuple[Any, ...]]:
    """Connect over a tunnel through `node` to its own server, or to the `server` on another node.

    Raises NodeUnreachable, ServiceNotRunning, NoAnswer or LoginRefused.
    """
    psycopg = _import_psycopg()
    try:
        async with asyncio.timeout(timeout + 1):
            return await _open_connection(tunnel.socket, user, database, password, timeout, options)
    except TimeoutError:
        raise _timeout_error(node, timeout) from None
    except psycopg.OperationalError as error:
        raise _explain_connection_error(node, server or node.name, tunnel, error, timeout) from error


async def _open_connection(
    socket: Path, user: str, database: str, password: str, timeout: float, options: str = ""
) -> psycopg.AsyncConnection[tuple[Any, ...]]:
    return await _connection_class().connect(
        host=str(socket.parent),
        port=int(socket.suffix[1:]),
        user=user,
        dbname=database,
        password=password,
        passfile="",
        options=options,
        gssencmode="disable",
        target_session_attrs="any",
        application_name="pghalab",
        connect_timeout=max(2, round(timeout)),
        autocommit=True,
    )


@cache
def _connection_class() -> type[psycopg.AsyncConnection[tuple[Any, ...]]]:
    """Return psycopg's connection, which waits less for a frozen server after a timeout."""
    psycopg = _import_psycopg()

    class Connection(psycopg.AsyncConnection[tuple[Any, ...]]):  # type: ignore[misc, name-defined]
        async def cancel_safe(self, *, timeout: float = CANCEL_TIMEOUT_SECONDS) -> None:
            """Cancel the running query, or else close the connection."""
            try:
                await super().cancel_safe(timeout=min(timeout, CANCEL_TIMEOUT_SECONDS))
            except psycopg.Error:
                self.pgconn.finish()
                raise

    return Connection


def _explain_connection_error(
    node: Node, server: str, tunnel: Tunnel, error: psycopg.OperationalError, timeout: float
) -> LabError:
    import psycopg

    message = _server_message(error)
    if message.startswith(("FATAL:", "ERROR:")):
        return LoginRefused(f"{_PREFIX}{message}", node=server)
    if isinstance(error, psycopg.errors.ConnectionTimeout) or "timeout expired" in message:
        return http.NoAnswer(f"PostgreSQL does not answer within {timeout:g} s", node=server)
    reason = (message.splitlines() or [type(error).__name__])[0]
    return http.explain_failure(node, _SERVICE, tunnel.failure or OSError(0, reason), server=server)


def _server_message(error: psycopg.OperationalError) -> str:
    return _PREAMBLE.sub("", str(error).strip(), count=1).strip()


def find_sync_wait(names: str, file: str, streaming: int) -> str:
    """Return the setting that makes every commit wait, and where it was set; empty if enough standbys confirm commits.

    `names` is `synchronous_standby_names`, set in `file`; `streaming` is the number of synchronous standbys.
    """
    match = _SYNC_STANDBYS.match(names)
    required = int(match[1]) if match else 1
    if not names.strip() or streaming >= required:
        return ""
    sources = {"postgresql.auto.conf": "ALTER SYSTEM", "postgresql.conf": "Patroni's configuration"}
    file_name = file.rpartition("/")[2]
    source = sources.get(file_name, file or "the server")
    return f"synchronous_standby_names = '{names}', set by {source}"


def find_archive_problem(has_command: bool, archived: float | None, failed: float | None) -> str:
    """Return why a server with `archive_mode` archives no WAL, and since when; empty if the last attempt succeeded.

    `archived` and `failed` are the times of the last successful and the last failed attempt (`time.time`).
    """
    if not has_command:
        return "archive_command is empty"
    if failed is None or (archived is not None and archived > failed):
        return ""
    since = "" if archived is None else f" since {time.strftime('%Y-%m-%d %H:%M', time.localtime(archived))}"
    return f"every attempt{since} has failed"


def is_out_of_connections(message: str) -> bool:
    """Whether the server refused a login because all connections are in use."""
    return any(text in message for text in _OUT_OF_CONNECTIONS)


@dataclass(frozen=True, slots=True)
class RoleAnswer:
    """Whether a server accepts writes; times are `time.monotonic`."""

    writes: bool
    since: float
    """When the first of the equal answers in a row arrived."""
    asked: float
    """When the newest request was sent."""


class RoleAnswers:
    """Stores the servers' answers and finds those that are too old to be compared with the others."""

    def __init__(self) -> None:
        self._answers: dict[str, RoleAnswer] = {}

    def record(self, node: str, writes: bool, asked: float, answered: float) -> None:
        """Store whether a server accepts writes, unless a newer answer is stored."""
        old = self._answers.get(node)
        if old is not None and asked < old.asked:
            return
        since = old.since if old is not None and old.writes == writes else answered
        self._answers[node] = RoleAnswer(writes, since, asked)

    def forget(self, node: str) -> None:
        """Drop a server's answer."""
        self._answers.pop(node, None)

    def is_fresh(self, node: str) -> bool:
        """Whether a server's answer is only seconds old."""
        return node in self._answers and time.monotonic() - self._answers[node].asked < FRESH_SECONDS

    def find_outdated(self) -> list[str]:
        """Return the servers that reported to accept writes before another server began to.

        They must be asked again: in a switchover the old leader's last answer is older than the new leader's first one.
        """
        writing = {node: answer for node, answer in self._answers.items() if answer.writes}
        return [
            node
            for node, answer in writing.items()
            if any(other.since > answer.asked for name, other in writing.items() if name != node)
        ]

    def writes(self, node: str) -> bool | None:
        """Whether the server accepts writes; None if unknown."""
        answer = self._answers.get(node)
        if answer is None or (answer.writes and node in self.find_outdated()):
            return None
        return answer.writes


class WriteRoleTracker:
    """Polls the servers' roles without filling their logs."""

    def __init__(self, lab: Lab, services: ServiceTracker, listeners: Mapping[str, Listener]) -> None:
        """`listeners` has the current address of each server, as far as it is known."""
        self._listeners = listeners
        self._lab = lab
        self._services = services
        self._next_login: dict[str, float] = {}
        self._pauses: dict[str, float] = {}
        self.answers = RoleAnswers()
        self.replication = ReplicationTracker(lab.nodes)
        self.system_ids: dict[str, str] = {}
        """The last known database system identifier of each server."""
        self._roles: dict[str, ServerRole] = {}
        """The last role of each server that answers."""
        self._full: set[str] = set()
        """Servers that refused the last login because all connections are in use."""
        self._next_probe: dict[str, float] = {}
        self._silences: dict[str, tuple[float, float]] = {}
        """The start and the end of the latest timeouts in a row. They continue while Patroni keeps answering."""
        self._patroni_answers: dict[str, float] = {}
        """When each node's Patroni last reported the role."""

    async def poll(self, name: str, *, timeout: float = ROLE_TIMEOUT_SECONDS) -> bool:
        """Ask one server; return whether to ask it again soon."""
        node = self._lab.nodes[name]
        asked = time.monotonic()
        try:
            is_due = self.answers.writes(name) and asked >= self._next_probe.get(name, 0.0)
            if is_due or self._services.state("postgres", name) != "running" or asked < self._next_login.get(name, 0.0):
                # Cheaper than a login, and not logged by the server.
                await probe(node, timeout=max(timeout, PROBE_TIMEOUT_SECONDS), listener=self._get_listener(name))
                self._next_probe[name] = asked + PROBE_EVERY
            if asked < self._next_login.get(name, 0.0):
                self._services.mark_answered("postgres", name)
                return True
            role = await fetch_role(self._lab, name, timeout=timeout, listener=self._get_listener(name))
        except LoginRefused as error:
            self._delay_login(name, error)
            return True
        except LabError as error:
            self._record_failure(name, error, asked)
            return self._services.is_data_node(name) and not isinstance(error, (NoAnswer, NodeUnreachable))
        self._pauses.pop(name, None)
        self._services.mark_answered("postgres", name)
        self.system_ids[name] = role.system_id
        self._roles[name] = role
        self.replication.record(name, role.source, role.receivers, role.position, asked)
        self._forget_refusals(name)
        self.answers.record(name, role.writes, asked, time.monotonic())
        return True

    async def answers_locally(self, name: str) -> bool:
        """Return whether a server answers a new connection from its own node in time."""
        try:
            await probe(self._lab.nodes[name], listener=self._get_listener(name))
        except LabError:
            return False
        return True

    async def wait_for_wal(self) -> None:
        """Ask each server that is behind its source again, until it has received more WAL or counts as stalled."""

        async def wait(name: str, position: int) -> None:
            while await self.poll(name, timeout=TIMEOUT_SECONDS):
                if self.replication.find_behind().get(name) != position:
                    return
                await asyncio.sleep(WAL_POLL_SECONDS)

        await asyncio.gather(*(wait(name, position) for name, position in self.replication.find_behind().items()))

    def _get_listener(self, name: str) -> Listener:
        return self._listeners.get(name, DEFAULT_LISTENER)

    def get_role(self, name: str) -> ServerRole | None:
        """Return the last answer of a server; None if it does not answer, or refuses pghalab."""
        return self._roles.get(name)

    def find_unanswered(self) -> list[str]:
        """Return the servers that have not answered themselves, but run according to Patroni, or may be slow."""
        return [
            name
            for name in self._lab.nodes
            if (self.answers.writes(name) is not None or name in self._silences)
            and name not in {*self._roles, *self._next_login}
        ]

    def sync_wait(self, name: str) -> str:
        """Return the setting that makes every commit on this server wait; empty if unknown or if none waits."""
        answer = self._roles.get(name)
        return answer.sync_wait if answer is not None and self.answers.writes(name) else ""

    def has_read_only_default(self, name: str) -> bool:
        """Whether this server is a primary whose transactions are read-only by default."""
        answer = self._roles.get(name)
        return answer is not None and answer.read_only_default and bool(self.answers.writes(name))

    def describe_refusal(self, name: str) -> str:
        """Return a reason if this server keeps leaving new connections from its own node unanswered."""
        since, until = self._silences.get(name, (0.0, 0.0))
        return "new connections get no answer" if until - since >= TIMEOUT_SECONDS else ""

    def archive_problem(self, name: str) -> str:
        """Return why this server cannot archive its WAL; empty if unknown or if it can."""
        answer = self._roles.get(name)
        return answer.archive_problem if answer is not None else ""

    def get_login_state(self, name: str) -> object:
        """Return the facts on which a login depends; None unless the server answers and has a free connection."""
        writes = self.answers.writes(name)
        if writes is None or self.is_full(name):
            return None
        role = self.get_role(name)
        return (writes,) if role is None else (writes, role.access_version, role.read_only_default)

    def is_full(self, name: str) -> bool:
        """Whether all connections for clients are in use."""
        answer = self._roles.get(name)
        return name in self._full or (answer is not None and answer.full)

    def has_writer(self) -> bool:
        """Whether the program `writer` is connected to a server."""
        return any(role.writer for role in self._roles.values())

    def update_from_patroni(self, name: str, writes: bool, system_id: str, asked: float) -> None:
        """Store the role that a node's Patroni has just read from its PostgreSQL."""
        self._services.mark_answered("postgres", name)
        since, until = self._silences.get(name, (0.0, 0.0))
        # If Patroni was silent too, the whole machine was frozen, and the timeouts prove nothing about the present.
        if until - since >= TIMEOUT_SECONDS and until - self._patroni_answers.get(name, since) >= TIMEOUT_SECONDS:
            del self._silences[name]
        self._patroni_answers[name] = time.monotonic()
        self.answers.record(name, writes, asked, time.monotonic())
        self.system_ids[name] = system_id

    def forget(self, name: str) -> None:
        """Drop the state of a server whose node has stopped."""
        self.answers.forget(name)
        self._forget_role(name)
        self._forget_refusals(name)

    def _forget_role(self, name: str) -> None:
        self.replication.forget(name)
        self._roles.pop(name, None)

    def _forget_refusals(self, name: str) -> None:
        self._full.discard(name)
        self._silences.pop(name, None)

    def _delay_login(self, name: str, error: LabError) -> None:
        """Delay the next login: the server is starting, or its pg_hba.conf or the password is wrong."""
        pause = min(MAX_PAUSE_SECONDS, 2 * self._pauses.get(name, FIRST_PAUSE_SECONDS / 2))
        self._pauses[name] = pause
        log.debug("%s: %s; the next login in %g s", name, error.what, pause)
        self._next_login[name] = time.monotonic() + pause
        self._services.mark_answered("postgres", name)
        self._forget_role(name)
        self._forget_refusals(name)
        # A server that refuses pghalab may accept the writes of others.
        if NOT_READY in error.what or not self.answers.is_fresh(name):
            self.answers.forget(name)
        if is_out_of_connections(error.what):
            self._full.add(name)

    def _record_failure(self, name: str, error: LabError, asked: float) -> None:
        self._next_login.pop(name, None)
        self._pauses.pop(name, None)
        self._next_probe.pop(name, None)
        since, _ = self._silences.pop(name, (asked, asked))
        if self._services.mark_failed("postgres", name, error):
            self.forget(name)
        if isinstance(error, NoAnswer):
            self._silences[name] = since, time.monotonic()
