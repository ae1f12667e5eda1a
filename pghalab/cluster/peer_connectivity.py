"""Test the connections that Patroni and etcd would open after a failure, with their current credentials and URLs.

A connection that is open already proves nothing, because it survives a changed password or address.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from pghalab.cluster import curl, login, postgres
from pghalab.cluster.connectivity import (
    OPEN,
    REJECTED_LOGIN_RETRY_SECONDS,
    RESULT_TTL_SECONDS,
    RETRY_SECONDS,
    UNKNOWN,
    Attempt,
    ConnectivityCache,
    log_in,
)
from pghalab.cluster.etcd import EtcdMemberReader
from pghalab.cluster.member_config import MemberConfigReader
from pghalab.cluster.models import Connectivity
from pghalab.cluster.patroni import DcsMember, PatroniDcsReader
from pghalab.cluster.write_roles import WriteRoleTracker
from pghalab.lab.types import Node
from pghalab.text import join_words

LOGIN_RESULT_TTL_SECONDS: Final = 300.0
"""How long a successful login is cached. This is long, because three members have up to 13 logins to test.

A reload, a restart, a promotion or a changed database role invalidates the result earlier.
"""
_NO_FREE_SENDER: Final = "max_wal_senders"
_CLIENT_PATH: Final = "/v3/cluster/member/list"
_PEER_PATH: Final = "/raft/probing"
"""Each of these URL paths exists on only one of etcd's two ports, and a request to it has no side effects."""


@dataclass(frozen=True, slots=True)
class _LoginPath:
    """A login of the Patroni on `client` to the PostgreSQL on `server`."""

    client: str
    server: str
    target: login.LoginTarget


def _select_worst(results: Iterable[Connectivity | None]) -> Connectivity:
    """Return the first failed connection test; else `UNKNOWN` if a result is unknown or None; else `OPEN` (success)."""
    tried = [result or UNKNOWN for result in results]
    failure = next((result for result in tried if result.state == "closed"), None)
    return failure or (UNKNOWN if UNKNOWN in tried else OPEN)


class PeerConnectivityProbe:
    """Tests the logins of each Patroni, and the advertised URLs of each etcd member, and caches the results."""

    def __init__(
        self,
        nodes: Mapping[str, Node],
        roles: WriteRoleTracker,
        members: PatroniDcsReader,
        configs: MemberConfigReader,
        etcd: EtcdMemberReader,
    ) -> None:
        self._nodes = nodes
        self._roles = roles
        self._members = members
        self._configs = configs
        self._etcd = etcd
        self._logins = ConnectivityCache(self._get_server_state, self._try_login)
        self._failsafe = ConnectivityCache(self._get_failsafe_state, self._try_failsafe)
        self._addresses = ConnectivityCache(self._get_etcd_state, self._try_etcd)

    def get_login_connectivity(self, name: str) -> Connectivity | None:
        """Return whether a node's Patroni can log in to its local PostgreSQL and to each possible leader.

        Return None if it is not a working member. Also return None if its passwords are unknown and no other login has
        failed.
        """
        if not self._is_working(name):
            return None
        if not self._configs.get(name).server_host:
            return UNKNOWN
        results = list(map(self._logins.get, self._list_logins(name)))
        if self._get_failsafe_state(name) is not None:
            results.append(self._failsafe.get(name))
        worst = _select_worst(results)
        return None if worst == OPEN and self._configs.get(name).superuser is None else worst

    def get_rewind_connectivity(self, name: str) -> Connectivity | None:
        """Return whether a node's pg_rewind can log in to each failover candidate; None if there is nothing to test."""
        routes = self._list_rewinds(name)
        return _select_worst(map(self._logins.get, routes)) if routes else None

    def get_etcd_connectivity(self, name: str) -> Connectivity | None:
        """Return whether an etcd member answers at its advertised URLs; None if there is nothing to test."""
        return None if self._get_etcd_state(name) is None else self._addresses.get(name) or UNKNOWN

    def is_due(self, name: str) -> bool:
        """Return whether any connection of a node is due for a test: its cached result is missing or outdated."""
        routes = (*self._list_logins(name), *self._list_rewinds(name))
        return any(map(self._logins.is_due, routes)) or self._failsafe.is_due(name) or self._addresses.is_due(name)

    async def poll(self, name: str) -> None:
        """Try the connections of a node that are due."""
        routes = (*self._list_logins(name), *self._list_rewinds(name))
        by_server = [[route for route in routes if route.server == server] for server in self._nodes]
        await asyncio.gather(
            *map(self._poll_sequentially, by_server), self._failsafe.poll(name), self._addresses.poll(name)
        )

    async def _poll_sequentially(self, routes: Sequence[_LoginPath]) -> None:
        # Sequentially, because a node has few SSH sessions for probes, and a server may have few free connections.
        for route in routes:
            await self._logins.poll(route)

    def _is_working(self, name: str) -> bool:
        return self._members.answers(name) and self._members.get_member(name) is not None

    def _list_others(self, name: str) -> list[DcsMember]:
        """Return the other members whose Patroni answers."""
        names = [other for other in self._nodes if other != name and self._members.answers(other)]
        return list(filter(None, map(self._members.get_member, names)))

    def _uses_pg_rewind(self, name: str) -> bool:
        """As in Patroni, the file overrides the dynamic configuration."""
        in_file = self._configs.get(name).uses_pg_rewind
        return self._members.has_server_setting("use_pg_rewind") if in_file is None else in_file

    # Patroni to PostgreSQL

    def _list_logins(self, name: str) -> list[_LoginPath]:
        if not self._is_working(name):
            return []
        config = self._configs.get(name)
        routes = []
        if config.superuser is not None and config.server_host:
            # With `localhost`, the first error of psql would be about IPv6.
            host = config.server_host.replace("localhost", "127.0.0.1")
            routes.append(_LoginPath(name, name, replace(config.superuser, host=host, port=config.server_port)))
        # Patroni also tries the replication login on its own server, but a failover works without that.
        if config.replication is not None:
            for member in self._list_others(name):
                if member.name == self._members.leader or not member.nofailover:
                    routes.append(_route_to(name, member, config.replication))
        return routes

    def _list_rewinds(self, name: str) -> list[_LoginPath]:
        account = self._configs.get(name).rewind
        if account is None or not self._is_working(name) or not self._uses_pg_rewind(name):
            return []
        replicas = [member for member in self._list_others(name) if member.name != self._members.leader]
        return [_route_to(name, member, account) for member in replicas if not member.nofailover]

    def _get_server_state(self, route: _LoginPath) -> object:
        return self._roles.get_login_state(route.server)

    async def _try_login(self, route: _LoginPath) -> Attempt:
        target = route.target
        role = self._roles.get_role(route.server)
        # A delayed replica has the current password only after its promotion.
        is_delayed = role is not None and role.replay_hold and route.server != route.client
        # The login would appear as a replica in the leader's pg_stat_replication. The replicas have the same password.
        if is_delayed or (target.replicates and route.server == self._members.leader):
            target = replace(target, sends_password=False)
        answer = await log_in(self._nodes[route.client], route.server, target, self._roles)
        if answer.result == "admitted":
            return OPEN, LOGIN_RESULT_TTL_SECONDS
        # On a busy machine, one of so many logins can time out.
        if answer.result == "unknown" or login.TIMED_OUT in answer.message:
            return UNKNOWN, 0.0
        # The other members' probes may have taken the last free WAL sender.
        if _NO_FREE_SENDER in answer.message:
            return UNKNOWN, RETRY_SECONDS
        # Without the name of the server, the members that lack the same password share one alert.
        reason = answer.message
        if "password authentication" not in reason:
            reason += f" (as {target.user} on {route.server})"
        return Connectivity(
            "closed", reason
        ), REJECTED_LOGIN_RETRY_SECONDS if answer.result == "rejected" else RETRY_SECONDS

    # Patroni to Patroni

    def _get_failsafe_state(self, name: str) -> object:
        """Return the state on which the failsafe test depends; None unless the node is the leader in that mode."""
        dcs = self._members.dcs
        identity = self._configs.get(name).api_identity
        if dcs is None or not dcs.has_failsafe_mode or name != self._members.leader or identity is None:
            return None
        others = self._list_others(name)
        return identity, [(member.api_url, self._roles.get_login_state(member.name)) for member in others]

    async def _try_failsafe(self, name: str) -> Attempt:
        """Return whether all other members accept the leader's credentials for `POST /failsafe`.

        The request has no body, so it has no effect. Patroni authenticates before it reads the body, so any HTTP status
        except 401 and 403 means that the login worked.
        """
        identity = self._configs.get(name).api_identity
        assert identity is not None
        for member in self._list_others(name):
            url = f"{member.api_url.removesuffix('/patroni')}/failsafe"
            response = await curl.post(self._nodes[name], url, identity)
            if response is None or not response.status:
                return UNKNOWN, RETRY_SECONDS
            if response.status in (401, 403):
                reason = f"the REST API of {member.name} rejects it with HTTP {response.status}, so failsafe_mode fails"
                return Connectivity("closed", reason), RESULT_TTL_SECONDS
        return OPEN, RESULT_TTL_SECONDS

    # Patroni to etcd, and etcd to etcd

    def _get_etcd_state(self, name: str) -> object:
        return self._etcd.get_working_member(name) if self._list_others(name) else None

    async def _try_etcd(self, name: str) -> Attempt:
        """Return whether any other node reaches an etcd member at its advertised client URL, and at its peer URL.

        One success for each is enough: if only one node fails, that node is cut off itself.
        """
        member = self._etcd.get_working_member(name)
        assert member is not None
        clients = [other.name for other in self._list_others(name)]
        for kind, urls, path in (("client", member.client_urls, _CLIENT_PATH), ("peer", member.peer_urls, _PEER_PATH)):
            is_there = await self._find_etcd(name, clients, [url + path for url in urls])
            if is_there:
                continue
            # Since its last answer, the member may have stopped or got another URL, which invalidates this result.
            self._etcd.invalidate_member_list()
            if is_there is None or not await self._etcd.poll(name):
                return UNKNOWN, 0.0
            return Connectivity("closed", f"it is not at its advertised {kind} URL {join_words(urls)}"), RETRY_SECONDS
        return OPEN, RESULT_TTL_SECONDS

    async def _find_etcd(self, name: str, clients: Sequence[str], urls: Sequence[str]) -> bool | None:
        """Return whether any of the `clients` reaches this node's etcd at any of the `urls`; None if unknown."""
        responses = []
        for client in clients:
            for url in urls:
                response = await curl.post(self._nodes[client], url, self._configs.get(client).etcd_identity)
                if response is not None and response.address == self._nodes[name].address and response.status != 404:
                    return True
                responses.append(response)
        return None if None in responses or not responses else False


def _route_to(client: str, member: DcsMember, account: login.LoginTarget) -> _LoginPath:
    return _LoginPath(client, member.name, replace(account, host=member.host, port=member.port or postgres.PORT))
