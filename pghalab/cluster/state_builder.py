"""Build the immutable `ClusterState` from the answers that the monitor has collected. No node is queried here."""

from __future__ import annotations

import time
from collections.abc import Collection
from dataclasses import replace
from typing import Literal

from pghalab.cluster.collectors import Collectors
from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR, PATRONI_MARKER_PATH
from pghalab.cluster.health.etcd import describe_lost_quorum
from pghalab.cluster.models import ClusterState, Etcd, NodeHealth, Nodes, Patroni, Reading, Service, Source
from pghalab.cluster.polling import ServiceName
from pghalab.lab.types import LabError, Node


class StateBuilder:
    """Builds the readings of the nodes, of etcd and of Patroni."""

    def __init__(self, collectors: Collectors) -> None:
        self._collectors = collectors

    def build_state(self, previous: ClusterState) -> ClusterState:
        """Return `previous` with current readings of the nodes, etcd and Patroni."""
        return replace(previous, nodes=self.build_nodes(), etcd=self.build_etcd(), patroni=self.build_patroni())

    def build_nodes(self) -> Nodes:
        """Return the health of each node; no value until the engine has listed all containers."""
        containers = self._collectors.containers
        nodes = self._collectors.nodes
        reached = any(node.link == "up" for node in nodes.values())
        are_listed = containers.by_name.keys() >= nodes.keys()
        if not are_listed and not (containers.error and reached):
            # A container that was never listed is unknown, not absent.
            return Reading(None, containers.error, time.monotonic())
        rows = tuple(map(self._build_node_health, nodes.values()))
        if containers.error:
            return Reading(rows, containers.error, *containers.listed_at)
        return Reading(rows, None, time.monotonic())

    def _build_node_health(self, node: Node) -> NodeHealth:
        """Return a node's health. If its container is stopped, the state of its services is unknown."""
        collectors = self._collectors
        name = node.name
        state = collectors.services.state
        roles = collectors.roles
        config = collectors.configs.get(name)
        container = collectors.containers.by_name.get(name)
        runs = container is None or container.state == "running"
        role = roles.get_role(name) if runs else None
        writes = roles.answers.writes(name) if runs else None
        state_when_down: Service = "unknown" if collectors.services.is_data_node(name) else "none"
        assumed_state: Literal["running", "unknown"] = "running" if node.link == "up" else "unknown"
        return NodeHealth(
            name=name,
            container=container.state if container else assumed_state,
            address=container.address if container else node.address,
            ssh=node.link,
            etcd=state("etcd", name) if runs else "unknown",
            patroni=self._get_server_state("patroni", name) if runs else state_when_down,
            postgres=self._get_server_state("postgres", name) if runs else state_when_down,
            writes=writes,
            system_id=roles.system_ids.get(name, ""),
            member=collectors.data_dirs.has_path(ETCD_MEMBER_DIR, name) if runs else None,
            managed=collectors.data_dirs.has_path(PATRONI_MARKER_PATH, name) if runs else None,
            sync_wait=role.sync_wait if role is not None and writes else "",
            full=roles.is_full(name) if runs else False,
            archive_problem="" if role is None else role.archive_problem,
            own_address=node.address,
            firewall=collectors.firewall.rule(name),
            read_only_default=role is not None and role.read_only_default and bool(writes),
            source=roles.replication.source(name),
            stalled=name in roles.replication.stalled,
            receivers=roles.replication.receivers(name),
            refusal=self._describe_refusal(name) if runs and collectors.is_primary(name) else "",
            other_scope=collectors.data_dirs.get_other_scope(name),
            client_access=collectors.connectivity.clients.get(name),
            api_access=collectors.connectivity.api.get(name),
            replication_access=collectors.connectivity.replication.get(name),
            has_unloaded_edit=collectors.patroni.answers(name) and config.has_unloaded_edit,
            has_pre_promote=config.has_pre_promote or collectors.patroni.has_server_setting("pre_promote"),
            replay_hold="" if role is None else role.replay_hold,
            patroni_logins=collectors.peer_connectivity.get_login_connectivity(name),
            rewind_logins=collectors.peer_connectivity.get_rewind_connectivity(name),
            etcd_access=collectors.peer_connectivity.get_etcd_connectivity(name) if runs else None,
        )

    def _get_server_state(self, service: ServiceName, name: str) -> Service:
        """Return the state of Patroni or PostgreSQL. A database on the disk shows that they have run there."""
        state = self._collectors.services.state(service, name)
        return "stopped" if state == "none" and self._collectors.data_dirs.get_other_scope(name) else state

    def _describe_refusal(self, name: str) -> str:
        if disk := self._collectors.disks.full.get(name):
            return f"the disk {disk} is full"
        access = self._collectors.connectivity.clients.get(name)
        if access is not None and access.state == "closed":
            return access.reason
        return self._collectors.roles.describe_refusal(name)

    def build_etcd(self) -> Etcd:
        """Return etcd's members, and the nodes on which Patroni expects one."""
        reading = self._collectors.etcd.reading()
        if reading.value is None:
            return reading
        return replace(reading, value=replace(reading.value, configured=self._collectors.list_configured_etcd()))

    def build_patroni(self) -> Patroni:
        """Return Patroni's cluster, with the reason if its keys in etcd cannot be read."""
        collectors = self._collectors
        error = collectors.patroni.error
        view = collectors.etcd.reading().value
        running = any(collectors.services.state("etcd", name) == "running" for name in collectors.names)
        if not collectors.patroni.has_data and not (running and view is not None and view.members):
            # Before etcd runs, there is nothing that could have failed.
            return Reading(None, None, time.monotonic())
        return collectors.patroni.reading(None if error is None else self._describe_key_error(error))

    def _describe_key_error(self, error: LabError) -> str:
        if all(self._collectors.services.state("etcd", name) == "stopped" for name in self._collectors.names):
            return "etcd is not running on any node"
        view = self._collectors.etcd.reading().value
        if view is not None and view.leaderless and view.members and not view.unsure:
            return describe_lost_quorum(view)
        return f"cannot read Patroni's keys in etcd: {error.what}"

    def has_read_everything(self, sources: Collection[Source]) -> bool:
        """Return whether each service of each running node was polled, and Patroni's keys were read if possible.

        `sources` are those for which the monitor has a reading already.
        """
        collectors = self._collectors
        if collectors.containers.error is not None:
            return True
        stopped = collectors.list_stopped_nodes()
        view = collectors.etcd.reading().value
        running = [name for name, node in collectors.nodes.items() if name not in stopped and node.link != "refused"]
        answers = [
            collectors.services.failures(service, name) for service in ("patroni", "postgres") for name in running
        ]
        return (
            collectors.containers.by_name.keys() >= collectors.nodes.keys()
            and None not in answers
            and (not running or "etcd" in sources)
            and (collectors.patroni.dcs is not None or view is None or not view.has_quorum)
        )
