"""SSH port forwarding from local Unix sockets to services on a node. A socket's path survives a reconnect."""

from __future__ import annotations

import asyncio
import logging
import re
import ssl
from collections.abc import Awaitable, Callable
from functools import cache
from itertools import count
from pathlib import Path
from typing import TYPE_CHECKING, TypeAlias, TypeVar

from pghalab.image.node_programs.discovery import list_local_hosts
from pghalab.lab.host.ipc import create_socket_folder
from pghalab.lab.ssh.remote_process import build_socket_relay_command
from pghalab.lab.types import LabError

if TYPE_CHECKING:
    import asyncssh

CHUNK_BYTES = 64 * 1024

_REFUSED = re.compile(r"refused|^connect(ion)? failed$|\[Errno (61|111)\]", re.IGNORECASE)
"""Messages of SSH servers for a refused connection.

OpenSSH returns the system's message, or "Connection failed" if the connection fails at once. Within the node,
the latter always means refused. asyncssh returns the error number of Linux or macOS.
"""

_create_folder = cache(create_socket_folder)
"""Returns the folder for all sockets of this process, and creates it once. A killed process leaves it behind."""
_numbers = count(1)
T = TypeVar("T")
_log = logging.getLogger(__name__)


_Reader: TypeAlias = "asyncio.StreamReader | asyncssh.SSHReader[bytes]"
_Writer: TypeAlias = "asyncio.StreamWriter | asyncssh.SSHWriter[bytes]"
Connection: TypeAlias = tuple[_Reader, _Writer]


class SshTunnel:
    """A local Unix socket whose connections are forwarded to a service. It implements the `Tunnel` protocol."""

    def __init__(self, connect: Callable[[], Awaitable[Connection]], socket: Path) -> None:
        """`connect` opens the other end of a connection, and raises LabError or OSError."""
        self._connect = connect
        self._server: asyncio.Server | None = None
        self._connections: set[asyncio.Task[None]] = set()
        self.socket = socket
        self.failure: Exception | None = None

    async def open(self) -> None:
        """Listen on the socket; raises OSError."""
        self._server = await asyncio.start_unix_server(self._accept, self.socket)

    async def close(self) -> None:
        """Remove the socket and close the connections."""
        if self._server:
            self._server.close()
            self.socket.unlink(missing_ok=True)
        for task in list(self._connections):
            task.cancel()
        await asyncio.gather(*self._connections, return_exceptions=True)

    def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.create_task(self._forward(reader, writer))
        self._connections.add(task)
        task.add_done_callback(self._connections.discard)

    async def _forward(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            far_reader, far_writer = await self._connect()
        except (LabError, OSError) as error:
            _log.debug("%s: no connection: %s", self.socket, error)
            self.failure = error
            writer.transport.abort()
            return
        except asyncio.CancelledError:
            writer.transport.abort()
            raise
        self.failure = None
        pumps = [asyncio.create_task(_pump(reader, far_writer)), asyncio.create_task(_pump(far_reader, writer))]
        try:
            # No client closes its own direction only, so the end of one direction is the end of the connection.
            await asyncio.wait(pumps, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for pump in pumps:
                pump.cancel()
            for end in await asyncio.gather(*pumps, return_exceptions=True):
                if isinstance(end, Exception):
                    _log.debug("%s: a connection ended: %s", self.socket, end)
            far_writer.close()
            writer.close()


async def _pump(source: _Reader, sink: _Writer) -> None:
    while data := await source.read(CHUNK_BYTES):
        sink.write(data)
        await sink.drain()


class Tunnels:
    """The tunnels of a node."""

    def __init__(self, connect: Callable[[str, int], Awaitable[Connection]], address: str) -> None:
        """`connect` opens a connection from the node at `address` to a host and port; it raises LabError or OSError."""
        self._connect = connect
        self._local_hosts = list_local_hosts(address)
        self._tunnels: dict[tuple[str, int, bool], SshTunnel] = {}
        self._opening = asyncio.Lock()

    async def open(self, host: str, port: int, *, tls: bool) -> SshTunnel:
        """Return the tunnel to a port of a host, and open it first if necessary; raises LabError.

        An empty `host` is the node itself. With `tls`, the tunnel encrypts the connection to the service.
        """
        async with self._opening:
            plain = await self._open((host, port, False), lambda: self._connect_to_service(host, port))
            if not tls:
                return plain
            return await self._open((host, port, True), lambda: connect_with_tls(plain.socket))

    async def _connect_to_service(self, host: str, port: int) -> Connection:
        if host:
            return await self._connect(host, port)
        loopback, address = self._local_hosts
        try:
            return await self._connect(loopback, port)
        except ConnectionRefusedError:
            return await self._connect(address, port)

    async def _open(self, key: tuple[str, int, bool], connect: Callable[[], Awaitable[Connection]]) -> SshTunnel:
        if key not in self._tunnels:
            try:
                # libpq finds a socket only by such a name.
                tunnel = SshTunnel(connect, Path(_create_folder().name, f".s.PGSQL.{next(_numbers)}"))
                await tunnel.open()
            except OSError as error:
                raise LabError(f"cannot create a socket in /tmp: {error.strerror}.") from error
            self._tunnels[key] = tunnel
        return self._tunnels[key]

    async def close(self) -> None:
        """Close the tunnels and remove their sockets."""
        # A poll may be opening another one.
        async with self._opening:
            for tunnel in self._tunnels.values():
                await tunnel.close()
            self._tunnels.clear()


async def wait_for_channel(connection: asyncssh.SSHClientConnection, opening: Awaitable[T]) -> T:
    """Return the result of a call that opens a session or another channel; raises asyncssh.Error or OSError."""
    try:
        return await opening
    except (AttributeError, AssertionError) as error:
        # If the connection closes just then, asyncssh 2.24 cleans the channel up, and then continues to open it.
        if not connection.is_closed():
            raise
        raise ConnectionAbortedError(0, "SSH connection closed") from error


async def open_channel(connection: asyncssh.SSHClientConnection, host: str, port: int) -> Connection:
    """Open a connection from a node to a host and port; raises ConnectionRefusedError or another OSError.

    As in libpq, a host that begins with a slash is the directory of PostgreSQL's Unix socket.
    """
    import asyncssh

    try:
        if host.startswith("/"):
            return await _open_socket_relay(connection, f"{host}/.s.PGSQL.{port}")
        return await wait_for_channel(connection, connection.open_connection(host, port, encoding=None))
    except asyncssh.Error as error:
        reason = (error.reason or "").strip()
        refused = isinstance(error, asyncssh.ChannelOpenError) and error.code == asyncssh.OPEN_CONNECT_FAILED
        if refused and (not reason or _REFUSED.search(reason)):
            raise ConnectionRefusedError from error
        raise OSError(0, reason or type(error).__name__) from error


async def _open_socket_relay(connection: asyncssh.SSHClientConnection, path: str) -> Connection:
    opening = connection.open_session(build_socket_relay_command(path), encoding=None)
    writer, reader, _ = await wait_for_channel(connection, opening)
    try:
        if not await reader.read(1):
            raise ConnectionRefusedError
    except BaseException:
        writer.close()
        raise
    return reader, writer


async def connect_with_tls(socket: Path) -> Connection:
    """Connect with TLS to the service behind a tunnel; raises OSError.

    The certificate is not verified: SSH has proven the node's identity.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return await asyncio.open_unix_connection(socket, ssl=context, server_hostname="")
