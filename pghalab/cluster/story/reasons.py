"""Find the reasons that Patroni does not log, in the leader key and the synchronous state."""

from __future__ import annotations

from pghalab.cluster.health.verdict import get_current_view
from pghalab.cluster.models import NOT_SYNCHRONOUS, ClusterState
from pghalab.cluster.story.decisions import Decision


def is_patroni_down(name: str, cluster: ClusterState) -> bool:
    """Return whether a node's Patroni is known to be stopped or silent."""
    row = cluster.get_node(name)
    if row is None:
        return False
    return row.patroni in ("stopped", "no answer") or row.container in ("paused", "exited")


def explain_waiting(leader: str, cluster: ClusterState) -> Decision | None:
    """Return why a replica takes no action although its leader has failed; None if it has not."""
    view = get_current_view(cluster)
    if view is None or view.leader != leader or view.paused or not is_patroni_down(leader, cluster):
        return None
    return Decision("waiting", f"waited, as {leader}'s key was still valid.", inferred=True)


def add_reason(decision: Decision, node: str, cluster: ClusterState) -> Decision:
    """Return the decision with its reason, if the cluster's state shows one."""
    view = get_current_view(cluster)
    if view is None or decision.id != "declined":
        return decision
    if any(member.name == node and member.failover_obstacle == NOT_SYNCHRONOUS for member in view.members):
        return Decision("not-synchronous", "could not take over: only a synchronous standby may.", inferred=True)
    return decision
