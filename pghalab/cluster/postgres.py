"""Connect to PostgreSQL on the nodes through SSH tunnels: run queries, test logins, read the replication role."""

from __future__ import annotations

import asyncio
import re
import struct
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakKeyDictionary

from pghalab.cluster import http
from pghalab.cluster.server_role import ROLE_QUERY, ServerRole, parse_role
from pghalab.cluster.services import find_services, get_last_services
from pghalab.image.node_programs import discovery
from pghalab.lab.speed import Deadline
from pghalab.lab.types import Lab, LabError, Node, Tunnel

if TYPE_CHECKING:
    import psycopg

PORT: Final = discovery.POSTGRES_PORT
LOOPBACK_HOSTS: Final = ("localhost", "127.0.0.1", "::1")
TIMEOUT_SECONDS: Final = 5.0
"""The timeout for connecting, and separately for the statement."""
MIN_CONNECT_TIMEOUT_SECONDS: Final = 2.0
CANCEL_TIMEOUT_SECONDS: Final = 1.0
"""Seconds to cancel a query that timed out; psycopg would wait up to 10 s."""
LOCK_TIMEOUT_SECONDS: Final = 0.2
"""Seconds to wait for a shared connection, so that a blocked query does not delay the others for longer."""
ROLE_TIMEOUT_SECONDS: Final = 1.5
"""The timeout of the query in `fetch_role`, which every server gets about once a second."""
MAX_LOGINS_AGE_SECONDS: Final = 5.0
"""How long the logins that were found on a node are used before they are read again."""
_SERVICE: Final = "PostgreSQL"
_PREFIX: Final = "PostgreSQL: "
_GSS_REQUEST: Final = struct.pack("!ii", 8, 80877104)
"""A request for GSSAPI encryption, which every server answers with one byte (PostgreSQL manual: Message Flow).

The server logs nothing if the client then leaves. After a request for TLS, it would log a failed handshake.
"""
_UNLOGGED: Final = "-c log_min_duration_statement=-1 -c log_statement=none"
"""Session options that turn off statement logging. On a busy machine, each poll would be logged as slow."""
_PREAMBLE: Final = re.compile(r"^(?:connection failed: )?(?:connection to server on .*? failed: )?", re.DOTALL)
PROBE_TIMEOUT_SECONDS: Final = 2.0
NOT_READY_TEXT: Final = "the database system is"
HBA_REJECTION_TEXT: Final = "pg_hba.conf"
"""Substrings of login errors: from a server that is starting or stopping, and from a rejection by pg_hba.conf."""
_AUTHENTICATION_FAILURES: Final = (HBA_REJECTION_TEXT, "authentication failed")
_OUT_OF_CONNECTIONS: Final = ("too many clients already", "remaining connection slots are reserved")


class LoginRefused(LabError):
    """The server refused the login; the text is its own message."""


_connections: WeakKeyDictionary[Node, psycopg.AsyncConnection[tuple[Any, ...]]] = WeakKeyDictionary()
"""The idle connection to the server of each node, for `fetch_role`.

A caller takes it out during its query, so that a second monitor, such as that of a diagnosis, cannot close it.
"""
_accepted_logins: WeakKeyDictionary[Node, discovery.Login] = WeakKeyDictionary()
"""The last login that each server has accepted. It is tried first, because the server logs each refusal."""


async def accepts_on_socket(node: Node) -> bool:
    """Return whether a server accepts connections on the node's Unix socket; False if the node cannot be asked."""
    try:
        result = await node.run("LC_ALL=C pg_isready", user="postgres", timeout=TIMEOUT_SECONDS)
    except LabError:
        return False
    return "accepting connections" in result.stdout


async def fetch_role(lab: Lab, node: str, *, timeout: float = ROLE_TIMEOUT_SECONDS) -> ServerRole:
    """Return a server's replication role and status. The connection stays open for the next call.

    Raises NodeUnreachable, ServiceNotRunning, NoAnswer or LoginRefused.
    """
    import psycopg

    lab_node = lab.nodes[node]
    http.require_ssh_connection(lab_node)
    if (existing := _connections.pop(lab_node, None)) is not None:
        # The server may have closed the connection.
        with suppress(psycopg.Error):
            answer = await _read_role_and_keep(existing, lab_node, timeout)
            # A session keeps the `default_transaction_read_only` of its login even after a reset, so confirm it with a
            # new connection.
            if not answer.read_only_default:
                return answer
    connection = await _connect_as_superuser(lab, node, "postgres", timeout, _UNLOGGED)
    try:
        return await _read_role_and_keep(connection, lab_node, timeout)
    except psycopg.Error as error:
        raise http.NoAnswer(f"PostgreSQL ended the connection: {str(error).strip()}", node=node) from error


async def _read_role_and_keep(
    connection: psycopg.AsyncConnection[tuple[Any, ...]], node: Node, timeout: float
) -> ServerRole:
    """Return a server's role, and store the connection for the next call. After an error, it is closed instead."""
    try:
        async with http.enforce_timeout(node, _SERVICE, timeout):
            answer = await _read_role(connection)
    except BaseException:
        await connection.close()
        raise
    await close_connection(node)
    _connections[node] = connection
    return answer


async def close_connection(node: Node) -> None:
    """Close the idle connection to a node's server."""
    existing = _connections.pop(node, None)
    if existing is not None:
        await existing.close()


async def _read_role(connection: psycopg.AsyncConnection[tuple[Any, ...]]) -> ServerRole:
    cursor = await connection.execute(ROLE_QUERY.encode())
    row = await cursor.fetchone()
    assert row is not None
    return parse_role(row)


async def query(
    lab: Lab, node: str, sql: str, *, database: str = "postgres", timeout: float = TIMEOUT_SECONDS
) -> list[tuple[Any, ...]]:
    """Run one statement as the superuser on a node and return its rows, if any.

    Raises NodeUnreachable, ServiceNotRunning, NoAnswer, or LabError with the server's message.
    """
    connection = await _connect_as_superuser(lab, node, database, timeout)
    try:
        return await _execute(connection, lab.nodes[node], sql, timeout)
    finally:
        await connection.close()


class SharedConnections:
    """Runs queries over one cached connection for each node and database, as a login costs more than a query."""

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
        """Run a statement like the module's `query`. If the shared connection stays busy, open a temporary one."""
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
                    return await _execute(existing, lab.nodes[node], sql, TIMEOUT_SECONDS)
                except LabError:
                    if not existing.closed:
                        raise
                    # The server may have restarted since the last query.
            connection = await _connect_as_superuser(lab, node, database, TIMEOUT_SECONDS)
            self._connections[node, database] = connection
            return await _execute(connection, lab.nodes[node], sql, TIMEOUT_SECONDS)
        finally:
            lock.release()


async def _find_logins(node: Node, timeout: float) -> discovery.NodeServices:
    """Return the node's services with their logins. Raises TimedOut if they are unknown, because a guess is refused."""
    last = get_last_services(node)
    if last.postgres.is_running:
        return await find_services(node, MAX_LOGINS_AGE_SECONDS, timeout) or last
    # Before the server's start, the node may have had no patroni.yaml.
    services = await find_services(node, 0.0, max(timeout, TIMEOUT_SECONDS))
    if services is None:
        http.require_ssh_connection(node)
        raise http.TimedOut(f"the login for {_SERVICE} could not be read", node=node.name)
    return services


async def _connect_as_superuser(
    lab: Lab, name: str, database: str, timeout: float, options: str = ""
) -> psycopg.AsyncConnection[tuple[Any, ...]]:
    """Log in as the node's Patroni does, or else in another way; raises the error of the first attempt."""
    node = lab.nodes[name]
    services = await _find_logins(node, timeout)
    logins = sorted(services.list_logins(lab.password), key=lambda login: login != _accepted_logins.get(node))
    errors: list[LabError] = []
    for login in logins:
        tunnel = await http.open_tunnel(node, login.port, login.host if login.uses_socket else "")
        try:
            connection = await _connect(node, tunnel, login.user, database, login.password, timeout, options=options)
        except LoginRefused as error:
            if not any(text in error.what for text in _AUTHENTICATION_FAILURES):
                raise
            errors.append(error)
        except http.ServiceNotRunning as error:
            errors.append(error)
        else:
            _accepted_logins[node] = login
            return connection
    raise next((error for error in errors if isinstance(error, LoginRefused)), errors[0])


async def _execute(
    connection: psycopg.AsyncConnection[tuple[Any, ...]], node: Node, sql: str, timeout: float
) -> list[tuple[Any, ...]]:
    import psycopg

    deadline = Deadline(timeout, node.speed)
    try:
        async with deadline.enforce():
            cursor = await connection.execute(sql.encode())
            if not cursor.description:
                return []
            return [tuple(row) for row in await cursor.fetchall()]
    except TimeoutError:
        raise http.NoAnswer(f"PostgreSQL did not answer the query {deadline.describe()}", node=node.name) from None
    except psycopg.Error as error:
        raise LabError(f"PostgreSQL: {str(error).strip()}", node=node.name) from error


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


async def probe(node: Node, *, timeout: float = PROBE_TIMEOUT_SECONDS, host: str = "") -> None:
    """Check that PostgreSQL answers on a node, or from there on `host`, without a login or an entry in its log.

    Raises NodeUnreachable, ServiceNotRunning or NoAnswer.
    """
    tunnel = await http.open_tunnel(node, PORT if host else get_last_services(node).postgres.port, host)
    try:
        async with http.enforce_timeout(node, _SERVICE, timeout, server=host):
            reader, writer = await asyncio.open_unix_connection(tunnel.socket)
            try:
                writer.write(_GSS_REQUEST)
                if not await reader.read(1):
                    raise ConnectionError("it closed the connection")
            finally:
                writer.close()
    except OSError as error:
        raise http.explain_failure(node, _SERVICE, tunnel.failure or error, server=host) from error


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
    import psycopg

    try:
        async with http.enforce_timeout(node, _SERVICE, max(timeout, MIN_CONNECT_TIMEOUT_SECONDS), server=server):
            return await _open_connection(tunnel.socket, user, database, password, options)
    except psycopg.OperationalError as error:
        raise _explain_connection_error(node, server or node.name, tunnel, error) from error


async def _open_connection(
    socket: Path, user: str, database: str, password: str, options: str = ""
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
        autocommit=True,
    )


@cache
def _connection_class() -> type[psycopg.AsyncConnection[tuple[Any, ...]]]:
    """Return a subclass of psycopg's connection with a shorter timeout for cancelling a query on a frozen server."""
    import psycopg

    class Connection(psycopg.AsyncConnection[tuple[Any, ...]]):
        async def cancel_safe(self, *, timeout: float = CANCEL_TIMEOUT_SECONDS) -> None:
            """Cancel the running query, or else close the connection."""
            try:
                await super().cancel_safe(timeout=min(timeout, CANCEL_TIMEOUT_SECONDS))
            except psycopg.Error:
                self.pgconn.finish()
                raise

    return Connection


def _explain_connection_error(node: Node, server: str, tunnel: Tunnel, error: psycopg.OperationalError) -> LabError:
    message = _server_message(error)
    if message.startswith(("FATAL:", "ERROR:")):
        return LoginRefused(f"{_PREFIX}{message}", node=server)
    reason = (message.splitlines() or [type(error).__name__])[0]
    return http.explain_failure(node, _SERVICE, tunnel.failure or OSError(0, reason), server=server)


def _server_message(error: psycopg.OperationalError) -> str:
    return _PREAMBLE.sub("", str(error).strip(), count=1).strip()


def is_out_of_connections(message: str) -> bool:
    """Whether the server refused a login because all connections are in use."""
    return any(text in message for text in _OUT_OF_CONNECTIONS)
