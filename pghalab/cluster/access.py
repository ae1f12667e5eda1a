"""Connect to each member from other nodes, as its clients and the other members do.

A server that is fine from the inside can listen on the wrong address, or announce one.
"""

from __future__ import annotations

import asyncio
import re
import shlex
import time
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, Literal
from urllib.parse import urlsplit

from pghalab.cluster import http, patroni, postgres
from pghalab.cluster.models import Access
from pghalab.cluster.patroni import PatroniDcsReader
from pghalab.cluster.postgres import ServerRole, WriteRoleTracker
from pghalab.lab.types import Lab, LabError, Node

CONNECT_TIMEOUT_SECONDS: Final = 4
COMMAND_TIMEOUT_SECONDS: Final = 10.0
VALID_SECONDS: Final = 30.0
"""A reload, a restart, a promotion and a change of the application's role cause a new attempt before that."""
RETRY_SECONDS: Final = 3.0
LOGGED_RETRY_SECONDS: Final = 60.0
"""The pause after a rejected login, which writes a line into the server's log."""
_NO_CONNECTION: Final = 2
"""An exit status of psql."""
_PREAMBLE: Final = re.compile(r"^psql: error: (?:connection to server at .*? failed: )?")
_UNKNOWN: Final = Access("unknown")


@dataclass(frozen=True, slots=True)
class Login:
    """The result of one attempt to log in."""

    result: Literal["admitted", "rejected", "unreachable", "unknown"]
    """`rejected` is the server's own decision."""
    message: str = ""


def list_clients(nodes: Mapping[str, Node], data_nodes: int, server: str) -> list[Node]:
    """Return the nodes from which to try a server: the application's, and then another server for comparison."""
    ordered = list(nodes.values())
    clients = []
    for group in (ordered[data_nodes:], ordered[:data_nodes]):
        clients += [node for node in group if node.name != server and node.link == "up"][:1]
    return clients if len(ordered) > 1 else ordered


def build_login_command(server: str, *, has_role: bool = True) -> str:
    """Return the command that logs in as the application, for `parse_login`. It runs no statement.

    It needs psql on a node, because libpq uses no TLS on the socket of a tunnel. If the role does not exist, the client
    leaves when it is asked for a password, which the server does not log.
    """
    target = (
        f"host={server} port={postgres.PORT} user={postgres.APPLICATION_ROLE} dbname=postgres application_name=pghalab"
        f" target_session_attrs=any connect_timeout={CONNECT_TIMEOUT_SECONDS}"
    )
    if not has_role:
        target += " passfile=/nonexistent"
    return f"runuser -u postgres -- psql -Xw {shlex.quote(target)} -c '\\echo admitted' 2>&1"


def parse_login(exit_status: int, output: str, *, has_role: bool = True) -> Login:
    """Return the result of `build_login_command`."""
    lines = output.splitlines()
    if exit_status == 0 and "admitted" in lines:
        return Login("admitted")
    errors = [_PREAMBLE.sub("", line) for line in lines if _PREAMBLE.match(line)]
    if exit_status != _NO_CONNECTION or not errors:
        return Login("unknown")
    message = errors[0]
    # The server's own state has these two, and shows at once when they end.
    if postgres.NOT_READY in message or postgres.is_out_of_connections(message):
        return Login("unknown")
    if "no password supplied" in message:
        return Login("rejected", "the client has no password") if has_role else Login("admitted")
    if message.startswith("FATAL:"):
        return Login("rejected", message.removeprefix("FATAL:").strip())
    return Login("unreachable", message)


def judge_rejection(login: Login, role: ServerRole | None, lab: Lab, server: Node) -> Access:
    """Return whether a rejected login stands for all clients, for the application, or only for a missing role.

    The rules only tell these apart, because `pg_hba_file_rules` shows the file instead of the loaded rules.
    """
    if postgres.BY_RULES in login.message and (role is None or role.rejects_clients(lab, server)):
        return Access("closed", "pg_hba.conf rejects the clients")
    if role is not None and not role.has_application_role:
        return Access("open")
    return Access("limited", login.message)


async def try_login(client: Node, server: str, *, has_role: bool) -> Login:
    """Log in to a server as the application."""
    try:
        output = await client.run(build_login_command(server, has_role=has_role), timeout=COMMAND_TIMEOUT_SECONDS)
    except LabError as error:
        return Login("unknown", error.what)
    return parse_login(output.exit_status, output.stdout, has_role=has_role)


async def try_api(peer: Node, member: str, url: str) -> Access:
    """Return whether this very member answers a peer at the address of its REST API."""
    try:
        address = urlsplit(url)
        port = address.port or patroni.PORT
        reply = await http.get(
            peer, port, "/patroni", service="Patroni", host=address.hostname or "", timeout=CONNECT_TIMEOUT_SECONDS
        )
        name = reply.json()["patroni"]["name"]
    except (http.TimedOut, http.NodeUnreachable):
        return _UNKNOWN
    except (LabError, ValueError, LookupError, TypeError):
        return Access("closed", f"it is not at {url}")
    return Access("open") if name == member else Access("closed", f"{url} leads to another member")


@dataclass(frozen=True, slots=True)
class _Result:
    access: Access
    basis: object
    """The state of the service at the attempt. The result is void in any other."""
    expires: float


class AccessProbe:
    """Stores whether the clients reach each member's PostgreSQL, and the other members its Patroni."""

    def __init__(self, lab: Lab, data_nodes: int, roles: WriteRoleTracker, members: PatroniDcsReader) -> None:
        self._lab = lab
        self._data_nodes = data_nodes
        self._roles = roles
        self._members = members
        self._logins: dict[str, _Result] = {}
        self._apis: dict[str, _Result] = {}

    def get_client_access(self, name: str) -> Access | None:
        """Return whether a new client reaches a server; None if it was not tried in its present state."""
        return _get_valid(self._logins.get(name), self._get_login_basis(name))

    def get_api_access(self, name: str) -> Access | None:
        """Return whether another member reaches a Patroni; None if its present address was not tried."""
        return _get_valid(self._apis.get(name), self._get_api_url(name))

    def has_failed(self, name: str) -> bool:
        """Return whether the last attempt to reach a service of this node did not succeed."""
        results = (self.get_client_access(name), self.get_api_access(name))
        return any(access is not None and access.state != "open" for access in results)

    def is_due(self, name: str) -> bool:
        """Return whether `poll` would try a node."""
        is_login_due = _is_due(self._logins.get(name), self._get_login_basis(name))
        return is_login_due or _is_due(self._apis.get(name), self._get_api_url(name))

    async def poll(self, name: str, stopped: Collection[str]) -> None:
        """Try the services of a node whose results are outdated, from nodes that are not `stopped`."""
        await asyncio.gather(self._poll_login(name, stopped), self._poll_api(name))

    def _get_login_basis(self, name: str) -> object | None:
        """Return the facts on which a login depends; None unless the node has a running server of the cluster."""
        writes = self._roles.answers.writes(name)
        if writes is None or self._members.get_member(name) is None:
            return None
        role = self._roles.get_role(name)
        return writes, self._roles.is_full(name), role and role.access_version

    def _get_api_url(self, name: str) -> str | None:
        """Return the address that a member announces; None unless it and another one answer on their own nodes."""
        member = self._members.get_member(name)
        if member is None or not self._members.answers(name) or not self._list_peers(name):
            return None
        return member.api_url

    def _list_peers(self, name: str) -> list[Node]:
        others = [node for node in self._lab.nodes.values() if node.name != name]
        return [node for node in others if self._members.answers(node.name) and self._members.get_member(node.name)]

    async def _poll_login(self, name: str, stopped: Collection[str]) -> None:
        basis = self._get_login_basis(name)
        if not _is_due(self._logins.get(name), basis):
            return
        clients = [node for node in list_clients(self._lab.nodes, self._data_nodes, name) if node.name not in stopped]
        access, seconds = await self._try_clients(name, clients)
        self._logins[name] = _Result(access, basis, time.monotonic() + seconds)

    async def _try_clients(self, name: str, clients: Sequence[Node]) -> tuple[Access, float]:
        """Return whether the clients reach a server, and the seconds until the next attempt."""
        role = self._roles.get_role(name)
        failures: list[str] = []
        for client in clients:
            login = await try_login(client, name, has_role=role is None or role.has_application_role)
            if login.result == "rejected":
                return judge_rejection(login, role, self._lab, self._lab.nodes[name]), LOGGED_RETRY_SECONDS
            if login.result == "admitted" and failures:
                return Access("limited", failures[0]), RETRY_SECONDS
            if login.result == "admitted":
                return Access("open"), VALID_SECONDS
            # A server that does not answer on its own node either is stopping or slow.
            if login.result == "unreachable" and await self._roles.answers_locally(name):
                failures.append(f"{login.message} (from {client.name})")
        if not failures or len(failures) < len(clients):
            return _UNKNOWN, LOGGED_RETRY_SECONDS if self._roles.is_full(name) else RETRY_SECONDS
        return Access("closed", failures[0]), RETRY_SECONDS

    async def _poll_api(self, name: str) -> None:
        url = self._get_api_url(name)
        if url is None or not _is_due(self._apis.get(name), url):
            return
        access = await self._try_peers(name, url)
        seconds = VALID_SECONDS if access.state == "open" else RETRY_SECONDS
        self._apis[name] = _Result(access, url, time.monotonic() + seconds)

    async def _try_peers(self, name: str, url: str) -> Access:
        """Return whether any peer reaches a member. A peer that alone fails is cut off itself."""
        results = []
        for peer in self._list_peers(name):
            access = await try_api(peer, name, url)
            if access.state == "open":
                return access
            results.append(access)
        # It may have stopped since its last answer.
        if _UNKNOWN in results or not await self._members.poll(name):
            return _UNKNOWN
        return results[0]


def _get_valid(result: _Result | None, basis: object | None) -> Access | None:
    return result.access if result is not None and result.basis == basis else None


def _is_due(result: _Result | None, basis: object | None) -> bool:
    if basis is None:
        return False
    return result is None or result.basis != basis or time.monotonic() >= result.expires
