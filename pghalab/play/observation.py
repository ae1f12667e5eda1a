"""The few facts about the cluster on which a result depends."""

from __future__ import annotations

from dataclasses import dataclass

from pghalab.cluster.health import judge_health, replicas
from pghalab.cluster.health.verdict import get_current_view
from pghalab.cluster.models import ClusterState, PatroniMember, WriterStatus
from pghalab.cluster.write_status import DEFAULT_WRITER, is_down


@dataclass(frozen=True, slots=True)
class Observation:
    """The cluster has settled when these no longer change."""

    leader: str | None
    """The holder of the leader key; empty if it is free, None while etcd has no quorum."""
    writable: tuple[str, ...]
    """The servers that accept writes, and do not wait for a replica that is gone."""
    is_selling: bool
    """The shop's orders are being confirmed."""
    is_key_expiring: bool = False


def observe(cluster: ClusterState) -> Observation:
    """Return the facts of a state."""
    etcd = cluster.etcd.value
    # While the monitor changes to another member of etcd, its last view still has the holder.
    view = cluster.patroni.value if etcd is not None and etcd.has_quorum else None
    shop = find_shop(cluster)
    return Observation(
        leader=None if view is None else view.leader or "",
        writable=tuple(row.name for row in cluster.nodes.value or () if row.accepts_writes and not row.sync_wait),
        is_selling=shop is not None and not is_down(shop),
        is_key_expiring=view is not None and view.lease_left is not None,
    )


def find_shop(cluster: ClusterState) -> WriterStatus | None:
    """Return the status of the shop; None unless it is known to be running."""
    if cluster.writes.error:
        return None
    writers = cluster.writes.value or ()
    return next((writer for writer in writers if writer.name == DEFAULT_WRITER and writer.runs), None)


def find_leader(cluster: ClusterState) -> str:
    """Return the holder of the leader key; empty if it is free or unknown."""
    view = get_current_view(cluster)
    return "" if view is None else view.leader or ""


def list_replicas(cluster: ClusterState) -> list[PatroniMember]:
    """Return the replicas, the synchronous one first."""
    view = get_current_view(cluster)
    members = [] if view is None else replicas.list_replicas(view)
    return sorted(members, key=lambda member: member.role == "Replica")


def is_healthy(cluster: ClusterState) -> bool:
    """Return whether `pghalab status` would exit with 0."""
    return judge_health(cluster) == "healthy"
