"""Test the connections to each Patroni member from other nodes, as its clients and the other members make them.

A server that looks healthy from its own node can still listen on the wrong address, advertise a wrong one, or reject
logins. The results are cached until they expire or the state of the service changes.

The application is the sample client of the lessons, which logs in with its own database role. A peer is another Patroni
member. A result of `open` means that the connection works.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Final, Generic, TypeVar
from urllib.parse import urlsplit

from pghalab.cluster import http, login, patroni, postgres
from pghalab.cluster.member_config import MemberConfigReader
from pghalab.cluster.models import Connectivity
from pghalab.cluster.patroni import PatroniDcsReader
from pghalab.cluster.server_role import ServerRole
from pghalab.cluster.write_roles import WriteRoleTracker
from pghalab.lab.types import Lab, LabError, Node

API_TIMEOUT_SECONDS: Final = 4.0
RESULT_TTL_SECONDS: Final = 30.0
"""How long a result is cached. A reload, a restart, a promotion or a changed database role invalidates it earlier."""
RETRY_SECONDS: Final = 3.0
REJECTED_LOGIN_RETRY_SECONDS: Final = 60.0
"""The retry delay after a rejected login. It is long, because each rejection adds a line to the server's log."""
OPEN: Final = Connectivity("open")
UNKNOWN: Final = Connectivity("unknown")

Key = TypeVar("Key")
Attempt = tuple[Connectivity, float]
"""A result, and the seconds until the next attempt."""


def _classify_rejection(message: str, role: ServerRole | None, lab: Lab, server: Node) -> Connectivity:
    """Classify a rejected login of the lab's application by its cause.

    The result is `closed` if pg_hba.conf rejects all clients, and otherwise `limited`. The pg_hba.conf rules serve only
    to tell these cases apart, because `pg_hba_file_rules` shows the file instead of the loaded rules.
    """
    if postgres.HBA_REJECTION_TEXT in message and (role is None or role.rejects_clients(lab, server)):
        return Connectivity("closed", "pg_hba.conf rejects the clients")
    return Connectivity("limited", message)


async def _reach(client: Node, server: str, roles: WriteRoleTracker) -> login.LoginResult:
    """Return whether the node `client` reaches a server's port, without a login."""
    try:
        await postgres.probe(client, host=server)
    except (http.TimedOut, http.NodeUnreachable):
        return login.LoginResult("unknown")
    except LabError:
        is_running = await roles.answers_locally(server)
        return login.LoginResult("unreachable" if is_running else "unknown", f"port {postgres.PORT} is closed")
    return login.LoginResult("admitted")


async def log_in(client: Node, server: str, target: login.LoginTarget, roles: WriteRoleTracker) -> login.LoginResult:
    """Try to log in to `server` from the node `client`, and return the result.

    An unreachable server that does not answer on its own node either is stopping or slow, so the result is `unknown`.
    """
    answer = await login.attempt(client, target)
    if answer.result == "unreachable" and not await roles.answers_locally(server):
        return login.LoginResult("unknown")
    return answer


async def try_api(peer: Node, member: str, url: str) -> Connectivity:
    """Request the REST API `url` from the node `peer`. The result is `open` only if the expected `member` answers."""
    try:
        address = urlsplit(url)
        port = address.port or patroni.PORT
        reply = await http.get(
            peer, port, "/patroni", service="Patroni", host=address.hostname or "", timeout=API_TIMEOUT_SECONDS
        )
        name = reply.json()["patroni"]["name"]
    except (http.TimedOut, http.NodeUnreachable):
        return UNKNOWN
    except (LabError, ValueError, LookupError, TypeError):
        return Connectivity("closed", f"it is not at {url}")
    return OPEN if name == member else Connectivity("closed", f"{url} leads to another member")


@dataclass(frozen=True, slots=True)
class _Result:
    """The cached result of one connection test."""

    access: Connectivity
    basis: object
    """The state of the service at the time of the attempt. The result is invalid as soon as that state changes."""
    expires: float


class ConnectivityCache(Generic[Key]):
    """Caches the results of one kind of connection test. A key identifies the connection, such as by a node's name."""

    def __init__(self, get_basis: Callable[[Key], object], attempt: Callable[[Key], Awaitable[Attempt]]) -> None:
        """Create an empty cache. `attempt` tests the connection of a key.

        `get_basis` returns the state on which a result depends, so that a change invalidates the result. It returns
        None if there is nothing to test.
        """
        self._get_basis = get_basis
        self._attempt = attempt
        self._results: dict[Key, _Result] = {}

    def get(self, key: Key) -> Connectivity | None:
        """Return the cached result; None if the connection was not tested since the state of its service changed."""
        result = self._results.get(key)
        return result.access if result is not None and result.basis == self._get_basis(key) else None

    def is_due(self, key: Key) -> bool:
        """Return whether a connection can be tried, and its result is missing, unknown or outdated."""
        if self._get_basis(key) is None:
            return False
        return self.get(key) is None or time.monotonic() >= self._results[key].expires

    async def poll(self, key: Key) -> None:
        """Try a connection if it is due."""
        if self.is_due(key):
            basis = self._get_basis(key)
            access, seconds = await self._attempt(key)
            self._results[key] = _Result(access, basis, time.monotonic() + seconds)


class ConnectivityProbe:
    """Tests each member for the connections that a leader must accept: clients, replication and its REST API."""

    def __init__(
        self, lab: Lab, data_nodes: int, roles: WriteRoleTracker, members: PatroniDcsReader, configs: MemberConfigReader
    ) -> None:
        self._lab = lab
        self._data_nodes = data_nodes
        self._roles = roles
        self._members = members
        self._configs = configs
        self.clients = ConnectivityCache(self._get_server_state, self._try_clients)
        self.replication = ConnectivityCache(self._get_replica_state, self._try_replication)
        self.api = ConnectivityCache(self._get_api_url, self._try_peers)
        self._checks = (self.clients, self.replication, self.api)

    def has_failed(self, name: str) -> bool:
        """Return whether the last attempt to reach a service of this node did not succeed."""
        return any(check.get(name) not in (None, OPEN) for check in self._checks)

    def is_due(self, name: str) -> bool:
        """Return whether a connection test of this node is due, so that `poll` would run it."""
        return any(check.is_due(name) for check in self._checks)

    async def poll(self, name: str) -> None:
        """Run the connection tests of a node that are due, in parallel."""
        await asyncio.gather(*(check.poll(name) for check in self._checks))

    def _get_server_state(self, name: str) -> object:
        return None if self._members.get_member(name) is None else self._roles.get_login_state(name)

    def _get_replica_state(self, name: str) -> object:
        state = self._get_server_state(name)
        target = self._get_replication_target(name)
        if state is None or target is None or self._roles.answers.writes(name) or not self._list_peers(name):
            return None
        return state, target

    def _get_replication_target(self, name: str) -> login.LoginTarget | None:
        member = self._members.get_member(name)
        user = self._configs.get(name).replication_user
        if member is None or not user:
            return None
        return login.LoginTarget(member.host, user, member.port or postgres.PORT, replicates=True, sends_password=False)

    def _get_api_url(self, name: str) -> str | None:
        """Return a member's advertised REST API URL; None unless its Patroni and that of a peer answer locally."""
        member = self._members.get_member(name)
        if member is None or not self._members.answers(name) or not self._list_peers(name):
            return None
        return member.api_url

    def _list_peers(self, name: str) -> list[Node]:
        others = [node for node in self._lab.nodes.values() if node.name != name]
        return [node for node in others if self._members.answers(node.name) and self._members.get_member(node.name)]

    async def _try_clients(self, name: str) -> Attempt:
        """Return whether the application reaches a server, and could write there after a promotion.

        Until the cluster has a role for the application, only the server's port is tested.
        """
        role = self._roles.get_role(name)
        if role is not None and role.read_only_default and not role.writes:
            return Connectivity("closed", "it is read-only by default"), RESULT_TTL_SECONDS
        application_role = self._roles.find_application_role(name)
        if application_role is None:
            return UNKNOWN, RETRY_SECONDS
        clients = login.list_clients(self._lab.nodes, self._data_nodes, name)
        failures: list[str] = []
        for client in clients:
            if application_role:
                answer = await log_in(client, name, login.build_application_login(name, application_role), self._roles)
            else:
                answer = await _reach(client, name, self._roles)
            if answer.result == "rejected":
                return _classify_rejection(
                    answer.message, role, self._lab, self._lab.nodes[name]
                ), REJECTED_LOGIN_RETRY_SECONDS
            if answer.result == "admitted" and failures:
                return Connectivity("limited", failures[0]), RETRY_SECONDS
            if answer.result == "admitted":
                return OPEN, RESULT_TTL_SECONDS
            if answer.result == "unreachable":
                failures.append(f"{answer.message} (from {client.name})")
        if failures and len(failures) == len(clients):
            return Connectivity("closed", failures[0]), RETRY_SECONDS
        return UNKNOWN, 0.0

    async def _try_replication(self, name: str) -> Attempt:
        """Return whether any other member could stream from a replica, at the replica's advertised address."""
        target = self._get_replication_target(name)
        assert target is not None
        if target.host in postgres.LOOPBACK_HOSTS:
            return Connectivity("closed", f"it announces {target.host}"), RESULT_TTL_SECONDS
        answers = []
        for peer in self._list_peers(name):
            answer = await log_in(peer, name, target, self._roles)
            if answer.result == "admitted":
                return OPEN, RESULT_TTL_SECONDS
            if answer.result == "rejected":
                return Connectivity("closed", answer.message), REJECTED_LOGIN_RETRY_SECONDS
            answers.append(answer)
        if all(answer.result == "unreachable" for answer in answers):
            return Connectivity("closed", answers[0].message), RETRY_SECONDS
        return UNKNOWN, 0.0

    async def _try_peers(self, name: str) -> Attempt:
        """Return whether any other member reaches this member's REST API.

        One success is enough: if only one peer fails, that peer is cut off itself.
        """
        url = self._get_api_url(name)
        assert url is not None
        results = []
        for peer in self._list_peers(name):
            access = await try_api(peer, name, url)
            if access == OPEN:
                return access, RESULT_TTL_SECONDS
            results.append(access)
        # The member's Patroni may have stopped since its last answer.
        if UNKNOWN in results or not await self._members.poll(name):
            return UNKNOWN, 0.0
        return results[0], RETRY_SECONDS
