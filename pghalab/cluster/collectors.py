"""The objects that query the nodes for the monitor, and cache the latest answers.

The monitor is the background task that polls the cluster. A collector queries one source, such as etcd, Patroni's REST
API or PostgreSQL.
"""

from __future__ import annotations

from pghalab.cluster.connectivity import ConnectivityProbe
from pghalab.cluster.containers import ContainerTracker
from pghalab.cluster.data_dirs import DataDirProbe
from pghalab.cluster.disks import DiskProbe
from pghalab.cluster.etcd import EtcdMemberReader
from pghalab.cluster.firewall import FirewallProbe
from pghalab.cluster.member_config import MemberConfigReader
from pghalab.cluster.patroni import PatroniDcsReader
from pghalab.cluster.peer_connectivity import PeerConnectivityProbe
from pghalab.cluster.polling import ServiceTracker
from pghalab.cluster.write_roles import WriteRoleTracker
from pghalab.lab.types import Lab


class Collectors:
    """One collector for each source of the cluster's state. `Monitor` polls them, and `StateBuilder` reads them.

    They belong to the nodes that the lab has now. If the nodes are replaced, the monitor creates new collectors.
    """

    def __init__(self, lab: Lab, data_nodes: int) -> None:
        """`data_nodes` is the number of nodes, from the first one on, on which the course runs PostgreSQL."""
        self.nodes = dict(lab.nodes)
        self.names = tuple(self.nodes)
        self.data_node_names = self.names[:data_nodes]
        self.other_node_names = self.names[data_nodes:]
        self.containers = ContainerTracker(lab)
        self.services = ServiceTracker(self.nodes, data_nodes)
        self.configs = MemberConfigReader(self.nodes)
        self.roles = WriteRoleTracker(lab, self.services)
        self.etcd = EtcdMemberReader(self.nodes, self.services)
        self.data_dirs = DataDirProbe(self.nodes, self.services)
        self.firewall = FirewallProbe(self.nodes)
        self.disks = DiskProbe(self.nodes)
        self.patroni = PatroniDcsReader(self.nodes, self.services, self.roles)
        self.connectivity = ConnectivityProbe(lab, data_nodes, self.roles, self.patroni, self.configs)
        self.peer_connectivity = PeerConnectivityProbe(self.nodes, self.roles, self.patroni, self.configs, self.etcd)

    def list_stopped_nodes(self) -> list[str]:
        """Return the nodes whose container is known to be stopped or paused."""
        stopped = {name for name, container in self.containers.by_name.items() if container.state != "running"}
        return [name for name in self.names if name in stopped]

    def forget_stopped_nodes(self) -> None:
        """Drop the cached answers of nodes that are stopped or paused."""
        for name in self.list_stopped_nodes():
            self.roles.forget(name)
            self.patroni.forget(name)
            self.firewall.forget(name)

    def list_members(self) -> list[str]:
        """Return the nodes that have a member key of Patroni in etcd."""
        return list(filter(self.patroni.get_member, self.names))

    def list_configured_etcd(self) -> tuple[str, ...]:
        """Return the nodes that the members' patroni.yaml lists as etcd hosts."""
        return self.configs.list_etcd_nodes(self.list_members())

    def is_primary(self, name: str) -> bool:
        """Return whether a node runs a primary of the lab's cluster.

        A standalone server on another node, such as a restored backup, accepts writes too, but does not count.
        """
        is_in_cluster = name in self.data_node_names or self.patroni.get_member(name) is not None
        return is_in_cluster and bool(self.roles.answers.writes(name))

    def may_listen_elsewhere(self, name: str) -> bool:
        """Return whether a node's PostgreSQL may be listening on another address or port than pghalab expects.

        That is the case if the expected port refuses connections, but the node's Patroni still reaches the server.
        """
        return self.services.state("postgres", name) in ("stopped", "unknown") and self.patroni.reaches_server(name)

    def find_cut_off_nodes(self) -> frozenset[str]:
        """Return the nodes that receive no WAL, or that other nodes cannot reach."""
        return self.roles.replication.stalled.union(filter(self.connectivity.has_failed, self.names))
