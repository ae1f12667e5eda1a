"""Reduce the cluster's state to the few facts on which a result in the "What if?" sandbox depends.

A result is reported once the cluster has become stable. Protection is how a new order is replicated: synchronously,
only asynchronously, or not at all.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

from pghalab.cluster.health import judge_health, replicas
from pghalab.cluster.health.verdict import get_current_patroni_view
from pghalab.cluster.models import ClusterState, NodeHealth, PatroniMember, WriterStatus
from pghalab.cluster.primaries import find_writable_servers
from pghalab.cluster.story.situation import list_leader_candidates
from pghalab.cluster.write_status import DEFAULT_WRITER, is_down
from pghalab.play.settings import Settings

Protection = Literal["synchronous", "asynchronous", "none", "unknown"]
"""How a new order is replicated: to a synchronous replica, only asynchronously, or not at all."""


@dataclass(frozen=True, slots=True)
class Observation:
    """The state of the cluster after an injected failure, and the signs that this state can still change."""

    leader: str | None
    """The holder of the leader key; empty if it is free, None while etcd has no quorum."""
    writable: tuple[str, ...]
    """The servers that accept writes, and do not wait for a replica that is gone."""
    is_taking_orders: bool
    """The shop's orders are being confirmed."""
    is_key_expiring: bool = False
    protection: Protection | None = None
    """None unless exactly one server is taking orders."""
    replicas: tuple[str, ...] = ()
    """The servers that are receiving the WAL of a writable one."""
    primaries: tuple[str, ...] = ()
    """The writable servers, and those whose commits are waiting."""
    managed: tuple[str, ...] = ()
    """The servers whose Patroni is running."""
    restarting: tuple[str, ...] = ()
    """The managed servers whose PostgreSQL is not running."""
    candidates: tuple[str, ...] = ()
    """The servers that may still acquire the free leader key, because nothing known rules them out."""
    etcd_term: int = 0
    """The Raft term of etcd, which grows with each election; 0 if unknown."""

    @property
    def outcome(self) -> tuple[object, ...]:
        """The facts that make up the outcome. When one changes, the wait for a stable result starts again."""
        return self.leader, self.writable, self.stuck, self.is_taking_orders, self.is_key_expiring

    @property
    def deposed(self) -> list[str]:
        """The primaries whose Patroni is running but does not hold the leader key."""
        return [name for name in self.primaries if name in self.managed and name != self.leader]

    @property
    def stuck(self) -> list[str]:
        """The old primaries that clients still reach but whose commits hang, while the leader accepts writes."""
        if self.leader not in self.writable:
            return []
        return [name for name in self.primaries if name not in self.writable]

    def lacks_protection(self, settings: Settings) -> bool:
        """Return whether new orders are not known to be as safe as on a healthy cluster with these settings."""
        return self.protection in ("none", "unknown") or (settings.synchronous and self.protection == "asynchronous")


def observe(cluster: ClusterState) -> Observation:
    """Return the `Observation` for a state of the cluster."""
    etcd = cluster.etcd.value
    # While the monitor changes to another member of etcd, its last view still has the holder.
    view = cluster.patroni.value if etcd is not None and etcd.has_quorum else None
    shop = find_shop(cluster)
    is_taking_orders = shop is not None and not is_down(shop)
    rows = cluster.nodes.value or ()
    writable = {row.name: row for row in rows if row.accepts_writes and not row.sync_wait}
    streaming = tuple(row.name for row in rows if row.source in writable and not row.stalled)
    managed = [row for row in rows if row.patroni in ("running", "starting")]
    protection = None
    if is_taking_orders and len(writable) == 1:
        (primary,) = writable.values()
        protection = _judge_protection(primary, streaming, rows)
    return Observation(
        leader=None if view is None else view.leader or "",
        writable=tuple(writable),
        is_taking_orders=is_taking_orders,
        is_key_expiring=view is not None and view.lease_left is not None,
        protection=protection,
        replicas=streaming,
        primaries=tuple(find_writable_servers(rows)),
        managed=tuple(row.name for row in managed),
        restarting=tuple(row.name for row in managed if row.postgres != "running"),
        candidates=tuple(list_leader_candidates(cluster)),
        etcd_term=0 if etcd is None else max((row.raft_term or 0 for row in etcd.endpoints), default=0),
    )


def _judge_protection(primary: NodeHealth, streaming: Sequence[str], rows: Sequence[NodeHealth]) -> Protection:
    """Return how the new orders of a primary are replicated: `synchronous`, `asynchronous`, `none` or `unknown`."""
    if any(receiver.is_sync for receiver in primary.receivers):
        return "synchronous"
    if streaming:
        return "asynchronous"
    silent = {row.name for row in rows if row.source is None and row.postgres != "stopped"}
    return "unknown" if any(receiver.node in silent for receiver in primary.receivers) else "none"


def find_shop(cluster: ClusterState) -> WriterStatus | None:
    """Return the status of the shop; None unless it is known to be running."""
    if cluster.writes.error:
        return None
    writers = cluster.writes.value or ()
    return next((writer for writer in writers if writer.name == DEFAULT_WRITER and writer.runs), None)


def find_leader(cluster: ClusterState) -> str:
    """Return the holder of the leader key; empty if it is free or unknown."""
    view = get_current_patroni_view(cluster)
    return "" if view is None else view.leader or ""


def list_replicas(cluster: ClusterState) -> list[PatroniMember]:
    """Return the replicas, the synchronous one first."""
    view = get_current_patroni_view(cluster)
    members = [] if view is None else replicas.list_replicas(view)
    return sorted(members, key=lambda member: member.role == "Replica")


def is_healthy(cluster: ClusterState) -> bool:
    """Return whether the cluster is known to be healthy, by the same rules as in `pghalab status`."""
    return judge_health(cluster) == "healthy"
