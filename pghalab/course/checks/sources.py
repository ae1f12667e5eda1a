"""The network requests to etcd, Patroni and PostgreSQL that `ClusterProbe` makes for the checks."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from pghalab.cluster import etcd, patroni, postgres
from pghalab.cluster.models import ClusterState, EtcdEndpoint, EtcdMember
from pghalab.cluster.monitor import Monitor
from pghalab.lab.types import Lab, Node


class ProbeSources:
    """Sends the requests with the clients in `pghalab.cluster`. Tests replace this class with a fake."""

    def __init__(self) -> None:
        self._connections = postgres.SharedConnections()

    async def aclose(self) -> None:
        """Close the connections to PostgreSQL."""
        await self._connections.aclose()

    async def cluster_state(self, lab: Lab, data_nodes: int) -> ClusterState:
        """Return the state from which the cluster's health is judged."""
        return await Monitor(lab, cluster=ClusterState(data_nodes=data_nodes)).poll_once()

    async def endpoint(self, node: Node) -> EtcdEndpoint:
        """Return the status of a node's etcd member. Its field `waits` is true until etcd has had its first quorum."""
        return (await etcd.fetch_member(node))[0]

    async def members(self, node: Node) -> Sequence[EtcdMember]:
        """Return the member list of the etcd member on a node."""
        return await etcd.fetch_members(node)

    async def health(self, node: Node) -> bool:
        """Return whether the etcd member on a node can commit."""
        return await etcd.check_health(node)

    async def keys(self, node: Node, prefix: str) -> Mapping[str, str]:
        """Return the keys below a prefix with a linearizable read through this node's member, which needs a quorum."""
        return await etcd.get_prefix(node, prefix)

    async def local_keys(self, node: Node, prefix: str) -> Mapping[str, str]:
        """Return the keys below a prefix with a serializable read from this node's member, which needs no quorum."""
        return await etcd.get_prefix(node, prefix, serializable=True)

    async def patroni(self, node: Node) -> Mapping[str, Any]:
        """Return the answer to `GET /patroni` of a node."""
        return await patroni.fetch_status(node)

    async def query(self, lab: Lab, node: Node, sql: str, database: str) -> Sequence[tuple[Any, ...]]:
        """Run a query as the superuser on a node and return its rows."""
        return await self._connections.query(lab, node.name, sql, database=database)

    async def login(
        self, lab: Lab, *, via: Node, to: Node, user: str, database: str, password: str
    ) -> tuple[bool, str]:
        """Return whether a new connection between two nodes is accepted, and the server's error if not."""
        return await postgres.try_login(lab, via=via.name, to=to.name, user=user, database=database, password=password)
