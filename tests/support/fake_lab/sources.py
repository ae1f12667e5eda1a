"""etcd, Patroni and PostgreSQL of a lab in memory, by default with recorded answers."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR, PATRONI_MARKER_PATH
from pghalab.cluster.etcd import WAITING_TEXT
from pghalab.cluster.models import ClusterState, EtcdEndpoint, EtcdMember
from pghalab.lab.types import Lab, LabError, Node
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.node import FakeNode
from tests.support.fake_lab.recording import Login, recording

MOMENT = recording("three")


class FakeSources:
    """The answers of the services. The nodes decide which services run."""

    def __init__(self) -> None:
        self.etcd_leader = next(name for name, one in MOMENT.endpoints.items() if one.is_leader)
        self.also_leads = ""
        self.terms: dict[str, int] = {}
        """The Raft terms of nodes that differ from the others."""
        self.clusters: dict[str, str] = {}
        """The cluster ids of nodes whose member belongs to another cluster."""
        self.errors: dict[str, str] = {}
        self.members_of: dict[str, list[str]] = {}
        """The names in the member lists of nodes whose own differs."""
        self.silent: set[str] = set()
        """Nodes whose etcd and Patroni run but do not answer."""
        self.waiting: set[str] = set()
        """Nodes whose etcd has not joined a cluster that never had a majority."""
        self.sick: set[str] = set()
        """Nodes whose etcd cannot commit."""
        self.dcs: dict[str, str] = {}
        """Patroni's keys without their prefix."""
        self.own: dict[str, dict[str, str]] = {}
        """The keys that are not Patroni's, as each member has them itself, by node."""
        self.patronis: dict[str, dict[str, Any]] = {}
        """The status of each Patroni, by node."""
        self.rows: dict[tuple[str, str], list[tuple[Any, ...]]] = {}
        """The rows of queries, by node and a part of the query."""
        self.logins: dict[tuple[str, str], tuple[bool, str]] = {}
        """The results of logins with the right password, by source and target node."""
        self.wrong_password = next(said for login, said in MOMENT.logins.items() if not login.right)
        self.copies = True
        """Whether marker rows arrive on the replicas."""
        self.marker = ""
        self.asked: list[str] = []
        self.cluster = ClusterState()
        """The input of the health checks. By default, their answers are unknown."""

    async def cluster_state(self, lab: Lab, data_nodes: int) -> ClusterState:
        """Return the state of the whole cluster."""
        self.asked.append("cluster state")
        return self.cluster

    async def endpoint(self, node: Node) -> EtcdEndpoint:
        """Return the status of a member."""
        self.asked.append(f"endpoint {node.name}")
        if node.name in self.silent:
            raise LabError(f"etcd is not running on {node.name}")
        real = MOMENT.endpoints[node.name]
        cluster_id = self.clusters.get(node.name, real.cluster_id)
        if node.name in self.waiting:
            return EtcdEndpoint(node.name, real.endpoint, errors=WAITING_TEXT, cluster_id=cluster_id, waits=True)
        return replace(
            real,
            is_leader=node.name in (self.etcd_leader, self.also_leads),
            raft_term=self.terms.get(node.name, real.raft_term),
            errors=self.errors.get(node.name, real.errors),
            cluster_id=cluster_id,
        )

    async def aclose(self) -> None:
        """Do nothing: there are no connections."""

    async def members(self, node: Node) -> Sequence[EtcdMember]:
        """Return the member list of one member."""
        self.asked.append(f"members {node.name}")
        if node.name not in self.members_of:
            return MOMENT.members[node.name]
        return [
            EtcdMember(f"{number:016x}", name, (f"http://{name}:2380",), ())
            for number, name in enumerate(self.members_of[node.name], 1)
        ]

    async def health(self, node: Node) -> bool:
        """Return whether a member can commit."""
        return node.name not in self.sick

    async def keys(self, node: Node, prefix: str) -> Mapping[str, str]:
        """Return Patroni's keys."""
        self.asked.append(f"keys {node.name}")
        return {f"{prefix}{key}": value for key, value in self.dcs.items()}

    async def local_keys(self, node: Node, prefix: str) -> Mapping[str, str]:
        """Return the keys of one member; like the real client, it refuses an empty prefix."""
        if not prefix or node.name not in self.own:
            raise LabError(f"etcd on {node.name} refused: no such answer")
        return {key: value for key, value in self.own[node.name].items() if key.startswith(prefix)}

    async def patroni(self, node: Node) -> Mapping[str, Any]:
        """Return the status of a Patroni."""
        if node.name in self.silent:
            raise LabError(f"Patroni is not running on {node.name}")
        return self.patronis[node.name]

    async def query(self, lab: Lab, node: Node, sql: str, database: str) -> Sequence[tuple[Any, ...]]:
        """Return the rows of a query: those of the test, those of the marker, or the recorded ones."""
        self.asked.append(f"{node.name}: {sql}")
        if "insert into pghalab.marker" in sql:
            self.marker = sql.split("values ('")[1].split("'")[0]
            return [(self.marker,)]
        if self.marker and "from pghalab.marker" in sql:
            return [(self.marker if self.copies else "older",)]
        for (name, part), rows in self.rows.items():
            if name == node.name and part in sql:
                return rows
        if sql == "show default_transaction_read_only":
            return [("off",)]
        return MOMENT.rows.get((node.name, database, sql), [])

    async def login(
        self, lab: Lab, *, via: Node, to: Node, user: str, database: str, password: str
    ) -> tuple[bool, str]:
        """Return the result of a login."""
        right = password == lab.password
        if right and (via.name, to.name) in self.logins:
            return self.logins[(via.name, to.name)]
        if not right:
            return self.wrong_password
        return MOMENT.logins[Login(via.name, to.name, user, database, right)]


def cluster_of_three(lab: FakeLab, sources: FakeSources) -> None:
    """Start the recorded cluster: five etcd members, pgha1 is the leader, pgha2 and pgha3 stream."""
    lab.versions = MOMENT.versions
    for name, node in lab.nodes.items():
        node.processes |= MOMENT.processes(name)
        node.recorded = MOMENT.commands[name]
        node.traces = (ETCD_MEMBER_DIR, PATRONI_MARKER_PATH) if name in MOMENT.patroni else (ETCD_MEMBER_DIR,)
    sources.patronis = {name: dict(truth) for name, truth in MOMENT.patroni.items()}
    sources.dcs = dict(MOMENT.dcs)
    sources.own = {name: dict(keys) for name, keys in MOMENT.local_keys.items()}


def stop_server(node: FakeNode, sources: FakeSources) -> None:
    """End PostgreSQL on a replica whose Patroni keeps running."""
    del node.processes["postgres"]
    sources.patronis[node.name] = {"state": "start failed", "role": "replica"}


def promote(node: FakeNode, sources: FakeSources, system_id: str) -> None:
    """Make a server a primary of the cluster with this system identifier."""
    node.processes["walwriter"] = "postgres"
    node.lines["walwriter"] = "postgres: pgha_patroni_cluster: walwriter"
    sources.rows[node.name, "from pg_control_system() where"] = [(system_id,)]
