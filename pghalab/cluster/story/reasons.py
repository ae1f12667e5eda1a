"""Infer the reasons for Patroni's decisions that it does not log, from the leader key and the replication state."""

from __future__ import annotations

from dataclasses import replace

from pghalab.cluster.health.verdict import get_current_patroni_view
from pghalab.cluster.models import ClusterEvent, ClusterState, FailoverObstacle, PatroniView
from pghalab.cluster.primaries import find_writable_servers
from pghalab.cluster.story.decisions import Decision


def is_patroni_down(name: str, cluster: ClusterState) -> bool:
    """Return whether a node's Patroni is known to be stopped or not answering."""
    row = cluster.get_node(name)
    if row is None:
        return False
    return row.patroni in ("stopped", "no answer") or row.container in ("paused", "exited")


def list_decisions(cluster: ClusterState, name: str) -> list[ClusterEvent]:
    """Return the decisions in a node's Patroni log, newest first, without unknown messages and etcd retries."""
    events = reversed(cluster.events)
    return [event for event in events if event.node == name and event.decision not in ("unknown", "etcd-retry")]


def _has_made_failsafe_call(name: str, cluster: ClusterState) -> bool:
    """Return whether a node has sent `POST /failsafe` to the other members since it lost etcd."""
    decisions = (event.decision for event in list_decisions(cluster, name))
    last = next((decision for decision in decisions if decision not in ("demoted-no-etcd", "no-etcd")), "")
    return last in ("failsafe", "failsafe-failed")


def explain_waiting(leader: str, cluster: ClusterState) -> Decision | None:
    """Return why a replica takes no action although its `leader` has failed; None if that leader has not failed."""
    view = get_current_patroni_view(cluster)
    if view is None or view.paused:
        return None
    if view.leader is None and _has_made_failsafe_call(leader, cluster):
        return Decision("failsafe-wait", f"left the key free: {leader}'s failsafe call lasts one ttl.", inferred=True)
    if view.leader != leader or not is_patroni_down(leader, cluster):
        return None
    return Decision("waiting", f"waited, as {leader}'s key was still valid.", inferred=True)


def add_reason(decision: Decision, node: str, cluster: ClusterState) -> Decision:
    """Return the decision with its reason, if the cluster's state shows one."""
    view = get_current_patroni_view(cluster)
    if view is None:
        return decision
    if decision.id == "outrun" and (winner := _find_winner(node, view, cluster)):
        return replace(decision, text=f"tried to take the key, but {winner} got it.", inferred=True)
    if decision.id == "behind" and (source := _find_writing_source(node, cluster)):
        # Patroni reads its own position first, and asks the others afterwards.
        reason = f"{source} was still sending WAL, so each replica could see the other ahead."
        return replace(decision, text=f"{decision.text} {reason}", inferred=True)
    is_excluded = any(
        member.name == node and member.failover_obstacle is FailoverObstacle.NOT_SYNCHRONOUS for member in view.members
    )
    if decision.id == "declined" and is_excluded:
        return Decision("not-synchronous", "could not take over: only a synchronous standby may.", inferred=True)
    return decision


def _find_winner(loser: str, view: PatroniView, cluster: ClusterState) -> str:
    """Return the node that won the leader race against `loser`.

    The result is empty if none has, or if `view`, Patroni's cluster state, may still name the failed leader.
    """
    if view.leader is None or view.leader == loser or view.lease_left is not None:
        return ""
    return "" if is_patroni_down(view.leader, cluster) else view.leader


def _find_writing_source(node: str, cluster: ClusterState) -> str:
    """Return the primary from which a replica is receiving WAL; empty if there is none."""
    row = cluster.get_node(node)
    if row is None or row.stalled or not row.source:
        return ""
    return row.source if row.source in find_writable_servers(cluster.nodes.value or ()) else ""
