"""The state of the cluster as a presentation shows it."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from pghalab.cluster.models import ClusterState
from pghalab.session.steps.story_visibility import is_failure_under_way

if TYPE_CHECKING:
    from pghalab.presenter.presentation import Presentation


@dataclass(frozen=True, slots=True)
class ShownCluster:
    """The cluster's state for the page on the projector.

    `has_story` is whether to show the story, the narrated log of Patroni's decisions during a failure.
    """

    cluster: ClusterState
    has_story: bool


def find_shown_cluster(presentation: Presentation) -> ShownCluster | None:
    """Return the cluster's present state or, if the presenter has gone back to an earlier page, its state then.

    Return None for a page from before this presentation's start, for which no state was captured.
    """
    history = presentation.history
    if history.back is not None and not presentation.cluster and not presentation.own_shell:
        return None if history.moment is None else ShownCluster(history.moment.cluster, history.moment.has_story)
    state = presentation.session.state
    cluster = hide_bootstrap_alarms(state.cluster)
    return ShownCluster(cluster, is_failure_under_way(state, cluster))


def is_bootstrapping(cluster: ClusterState) -> bool:
    """Return whether Patroni is creating the first leader of a new cluster."""
    view = cluster.patroni.value
    rows = cluster.nodes.value or ()
    if view is None or cluster.patroni.error or cluster.writes.value or len(view.members) > 1:
        return False
    # A replica, or a second database, belongs to a cluster that has had a leader.
    databases = [row for row in rows if row.system_id or row.managed]
    if any(row.writes is False for row in rows) or len(databases) > 1:
        return False
    if not any(row.patroni in ("starting", "running") for row in rows):
        return False
    if not view.system_id:
        return True
    # Patroni publishes the identifier before it takes the leader key, and nodes and etcd are polled separately.
    is_first_timeline = all(member.timeline in (None, 1) for member in view.members)
    return is_first_timeline and (view.leader is None or not any(row.system_id for row in rows))


def hide_bootstrap_alarms(cluster: ClusterState) -> ClusterState:
    """Return the state so that a cluster counts as initializing, not as failed, until it has its first leader."""
    view = cluster.patroni.value
    if view is None or not is_bootstrapping(cluster):
        return cluster
    rows = tuple(replace(row, managed=None) for row in cluster.nodes.value or ())
    return replace(
        cluster,
        nodes=replace(cluster.nodes, value=rows),
        patroni=replace(cluster.patroni, value=replace(view, system_id="")),
    )


def hide_countdown(cluster: ClusterState) -> ClusterState:
    """Return the state without the seconds until the leader key expires."""
    view = cluster.patroni.value
    if view is None or view.lease_left is None:
        return cluster
    return replace(cluster, patroni=replace(cluster.patroni, value=replace(view, lease_left=None)))
