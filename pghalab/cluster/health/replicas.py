"""Is each replica receiving WAL from the leader, either directly or through cascading replication?"""

from __future__ import annotations

from collections.abc import Sequence

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.health.verdict import Verdict, combine, get_current_patroni_view, warn
from pghalab.cluster.models import Answer, ClusterAlert, ClusterState, NodeHealth, PatroniMember, PatroniView
from pghalab.text import join_words


def assess_replicas(cluster: ClusterState) -> Verdict:
    """Return whether all replicas are receiving the leader's WAL."""
    view = get_current_patroni_view(cluster)
    if view is None or view.leader is None:
        return Verdict(unknown=["whether the replicas are following a leader"])
    replicas = list_replicas(view)
    verdicts = [assess_replica(cluster, member, view.leader) for member in replicas]
    return combine([*verdicts, _note_delays(cluster, replicas)])


def list_replicas(view: PatroniView) -> list[PatroniMember]:
    """Return the members that should replicate from the leader: all others, except any that is also a primary."""
    return [member for member in view.members if member.name != view.leader and not member.writes]


def assess_replica(cluster: ClusterState, member: PatroniMember, leader: str) -> Verdict:
    """Return whether a member is receiving the leader's WAL, according to its Patroni and to the servers."""
    if not member.answers:
        return Verdict(unknown=[f"whether {member.name} is receiving WAL"])
    if member.state == "running":
        return warn(AlertKind.REPLICA_NOT_STREAMING, f"{member.name} is running but not streaming", member.name)
    if member.state != "streaming":
        return warn(
            AlertKind.REPLICA_NOT_STREAMING, f"{member.name} is not streaming (state: {member.state})", member.name
        )
    answer, reason = trace_replication_chain(cluster, member.name, leader)
    if answer == "unknown":
        return Verdict(unknown=[f"whether {member.name} is receiving WAL: {reason}"])
    if answer == "no":
        return warn(
            AlertKind.REPLICA_NOT_STREAMING, f"{member.name} is not receiving the leader's WAL: {reason}", member.name
        )
    return Verdict()


def trace_replication_chain(cluster: ClusterState, replica: str, leader: str) -> tuple[Answer, str]:
    """Return whether a replica's chain of upstream servers delivers WAL from the leader, and the reason if not."""
    chain: list[str] = []
    name = replica
    while name != leader:
        row = cluster.get_node(name)
        if row is None or row.source is None:
            return "unknown", f"PostgreSQL on {name} could not be asked"
        if reason := _describe_break(row, chain):
            return "no", reason
        chain.append(name)
        name = _find_source(cluster, name, row.source)
    return "yes", ""


def _describe_break(row: NodeHealth, chain: Sequence[str]) -> str:
    """Return why a server passes none of the leader's WAL to its downstream servers in `chain`; empty if it may."""
    if row.name in chain:
        ring = sorted(chain[chain.index(row.name) :])
        return f"{join_words(ring)} copy from each other" if len(ring) > 1 else f"{row.name} copies from itself"
    if not row.source:
        return f"it copies from {row.name}, which has no source" if chain else "it has no source"
    if row.stalled:
        return f"nothing arrives from {row.source}"
    return ""


def _find_source(cluster: ClusterState, name: str, host: str) -> str:
    """Return the node that `host` stands for, which the server `name` reports as its upstream.

    If `host` is an alias, only `pg_stat_replication` on the sending server reveals the node.
    """
    if cluster.get_node(host) is not None:
        return host
    for row in cluster.nodes.value or ():
        if any(receiver.node == name for receiver in row.receivers):
            return row.name
    return host


def _note_delays(cluster: ClusterState, replicas: Sequence[PatroniMember]) -> Verdict:
    """Return a notice if replay is delayed or paused on all replicas. A promotion still replays all received WAL."""
    names = tuple(member.name for member in replicas)
    holds = {row.replay_hold for row in cluster.nodes.value or () if row.name in names}
    if not holds or "" in holds:
        return Verdict()
    text = f"all replicas are delayed, so a failover must replay their WAL first: {'; '.join(sorted(holds))}"
    return Verdict([ClusterAlert(AlertKind.ALL_REPLICAS_DELAYED, "notice", text, names)])
