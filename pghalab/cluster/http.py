"""Send HTTP requests to services on a node through SSH tunnels, and classify why a service does not answer."""

from __future__ import annotations

import json
import logging
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any, Final
from weakref import WeakKeyDictionary

from pghalab.lab.speed import Deadline
from pghalab.lab.types import ErrorKind, LabError, Node, Tunnel

log = logging.getLogger(__name__)

MAX_BODY_BYTES: Final = 8 * 1024 * 1024
"""The size limit of a response body; a longer one is an error."""

_use_tls: WeakKeyDictionary[Node, dict[tuple[str, int], bool]] = WeakKeyDictionary()
"""Whether the service at a host and port used TLS for its last response."""


class ServiceNotRunning(LabError):
    """The node refused the connection on each of its addresses: nothing listens on the service's port."""

    kind: ErrorKind = "not-running"


class NoAnswer(LabError):
    """The service did not answer: the request timed out, or the connection failed without being refused."""

    kind: ErrorKind = "no-answer"


class TimedOut(NoAnswer):
    """The request timed out, so the service may only be slow."""


class PortClosed(NoAnswer):
    """The service has a process, but refuses connections: it is starting, uses another port, or is firewalled."""


class NodeUnreachable(LabError):
    """The node itself cannot be reached; `kind` has the reason if it is known."""

    kind: ErrorKind = "unreachable"


@dataclass(frozen=True, slots=True)
class HttpReply:
    """An HTTP response."""

    status: int
    body: bytes
    headers: Mapping[str, str] = field(default_factory=dict)
    """Header names are not case-sensitive."""

    def json(self) -> Any:
        """Return the parsed JSON body; raises ValueError."""
        return json.loads(self.body)


def require_ssh_connection(node: Node) -> None:
    """Raise NodeUnreachable if there is no SSH connection to the node."""
    if node.link != "up":
        raise unreachable(node)


def unreachable(node: Node) -> NodeUnreachable:
    """Return the NodeUnreachable error to raise for a node without an SSH connection, with the reason if known."""
    return NodeUnreachable(node.link_reason or f"no connection to {node.name}", node=node.name)


async def open_tunnel(node: Node, port: int, host: str = "", *, tls: bool = False) -> Tunnel:
    """Return an SSH tunnel through the node to a port, reusing an open one; raises NodeUnreachable."""
    require_ssh_connection(node)
    try:
        return await node.tunnel(port, host, tls=tls)
    except LabError as error:
        raise NodeUnreachable(error.what, node=node.name, fix=error.fix, kind=error.kind) from error


@asynccontextmanager
async def enforce_timeout(node: Node, service: str, timeout: float, *, server: str = "") -> AsyncIterator[None]:
    """Cancel a request at its timeout, which is longer on a slow machine; raises TimedOut or NodeUnreachable.

    `server` is the node with the service, if the connection leads from `node` to another one.
    """
    deadline = Deadline(timeout, node.speed)
    try:
        async with deadline.enforce():
            yield
    except TimeoutError:
        require_ssh_connection(node)
        raise TimedOut(f"{service} does not answer {deadline.describe()}", node=server or node.name) from None


async def get(node: Node, port: int, path: str, *, service: str, host: str = "", timeout: float = 2.0) -> HttpReply:
    """Return the response of a service on a node.

    `service` is its name in errors, `host` another node on which it runs. Raises NodeUnreachable, ServiceNotRunning
    or NoAnswer. `timeout` is extended on a slow machine.
    """
    import aiohttp

    tunnel = await open_tunnel(node, port, host)
    use_tls = _use_tls.setdefault(node, {})
    tls = use_tls.get((host, port), False)
    try:
        async with enforce_timeout(node, service, timeout):
            try:
                return await _get(node, port, host, path, tls=tls)
            except aiohttp.ClientConnectionError:
                if tunnel.failure is not None:
                    raise
                # A service that has begun or stopped to use TLS closes the connection.
                reply = await _get(node, port, host, path, tls=not tls)
                use_tls[host, port] = not tls
                return reply
    except (aiohttp.ClientError, OSError) as error:
        log.debug("%s:%s%s: %r", node.name, port, path, error)
        raise explain_failure(node, service, tunnel.failure or error) from error


async def _get(node: Node, port: int, host: str, path: str, *, tls: bool) -> HttpReply:
    import aiohttp

    tunnel = await open_tunnel(node, port, host, tls=tls)
    # Patroni closes each connection after its response, so none is kept.
    async with (
        aiohttp.ClientSession(connector=aiohttp.UnixConnector(str(tunnel.socket), force_close=True)) as session,
        session.get(f"http://{host or node.name}:{port}{path}", allow_redirects=False) as response,
    ):
        body = bytearray()
        async for data in response.content.iter_any():
            body += data
            if len(body) > MAX_BODY_BYTES:
                raise OSError(0, f"it is longer than {MAX_BODY_BYTES} bytes")
        return HttpReply(response.status, bytes(body), response.headers)


def explain_failure(node: Node, service: str, error: Exception, *, server: str | None = None) -> LabError:
    """Return the error for a failed connection; only a refused connection suggests that the service is not running.

    `server` is the node with the service, if the connection leads from `node` to another one.
    """
    name = server or node.name
    if node.link != "up":
        return unreachable(node)
    if isinstance(error, ConnectionRefusedError):
        return ServiceNotRunning(f"{service} is not running on {name}")
    message = getattr(error, "strerror", None) or getattr(error, "message", None) or error
    lines = str(message).strip().splitlines()
    return NoAnswer(f"{service} gave no answer: {lines[0] if lines else type(error).__name__}", node=name)
