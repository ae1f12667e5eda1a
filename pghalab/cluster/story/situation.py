"""Explain the present state of the cluster in one sentence, such as why no replica takes over.

The console shows the sentence below the story.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from pghalab.cluster.health.verdict import get_current_patroni_view
from pghalab.cluster.models import (
    ClusterState,
    FailoverObstacle,
    NodeHealth,
    PatroniMember,
    PatroniView,
)
from pghalab.cluster.primaries import (
    describe_fenced_primaries,
    find_committing_servers,
    find_primaries,
    find_writable_servers,
)
from pghalab.cluster.story.reasons import is_patroni_down, list_decisions
from pghalab.cluster.write_status import judge_writes
from pghalab.text import join_words

_PLURALS: Final = {
    FailoverObstacle.WATCHDOG_FAILED: "cannot use their required watchdog",
    FailoverObstacle.NOT_SYNCHRONOUS: "are not synchronous standbys",
    FailoverObstacle.TOO_FEW_VOTES: "would get too few votes for the quorum",
    FailoverObstacle.LAGGING: "lag by more than maximum_lag_on_failover",
}


@dataclass(frozen=True, slots=True)
class Situation:
    """The present state and its reason."""

    text: str
    inferred: bool = False
    is_failure: bool = True
    """The cluster lacks a working leader, or is about to."""


@dataclass(frozen=True, slots=True)
class _Reason:
    """Why members stay out of the election, worded to follow one member's name, and to follow several names."""

    singular: str
    plural: str


def explain_situation(cluster: ClusterState) -> Situation | None:
    """Return the most important fact about the cluster; None without a cluster, or if its state is unknown."""
    rows = cluster.nodes.value or ()
    last_view = cluster.patroni.value
    is_running = any(row.container == "running" for row in rows)
    if cluster.nodes.error or not is_running or last_view is None or not last_view.system_id:
        return None
    writers = find_writable_servers(rows)
    if len(find_committing_servers(rows)) > 1:
        return _explain_writers(cluster, find_committing_servers(rows))
    if len(writers) > 1:
        return Situation(f"{join_words(find_primaries(rows))} are primaries, but {describe_fenced_primaries(rows)}.")
    etcd = cluster.etcd.value
    if etcd is not None and etcd.members and not etcd.has_quorum and not etcd.unsure:
        return _explain_lost_quorum(cluster, writers)
    view = get_current_patroni_view(cluster)
    if view is None:
        return Situation("pghalab cannot read the leader key from etcd.")
    if view.leader is None:
        return _explain_free_key(cluster, view, writers)
    return _explain_held_key(cluster, view, view.leader)


def is_failing(cluster: ClusterState) -> bool:
    """Return whether the cluster lacks a working leader, or is about to."""
    situation = explain_situation(cluster)
    return situation is not None and situation.is_failure


def list_leader_candidates(cluster: ClusterState) -> list[str]:
    """Return the members that may yet take the free leader key."""
    view = get_current_patroni_view(cluster)
    if view is None or view.leader is not None or view.paused:
        return []
    return [member.name for member in view.members if member.answers and not _find_obstacle(cluster, view, member)]


def _explain_writers(cluster: ClusterState, writers: Sequence[str]) -> Situation:
    text = f"{join_words(writers)} {'both' if len(writers) == 2 else 'all'} accept writes"
    if unmanaged := [name for name in writers if is_patroni_down(name, cluster)]:
        return Situation(f"{text}: {_conjugate(unmanaged, 'has', 'have')} no Patroni to stop that.", inferred=True)
    return Situation(f"{text}.")


def _explain_lost_quorum(cluster: ClusterState, writers: Sequence[str]) -> Situation:
    if not writers:
        return Situation("etcd has no quorum, so no server can take or renew the leader key.")
    if _is_in_failsafe(cluster, writers[0]):
        return Situation(f"etcd has no quorum, but failsafe mode keeps {writers[0]} the leader.")
    if writers[0] not in find_committing_servers(cluster.nodes.value or ()):
        return Situation(f"etcd has no quorum, so {writers[0]} cannot renew its key.")
    return Situation(f"etcd has no quorum. {writers[0]} still accepts writes, but cannot renew its key.")


def _explain_free_key(cluster: ClusterState, view: PatroniView, writers: Sequence[str]) -> Situation:
    if view.paused:
        return Situation("The leader key is free, but maintenance mode prevents a failover.", inferred=True)
    if writers and _is_in_failsafe(cluster, writers[0]):
        return Situation(f"The key has expired, but failsafe mode keeps {writers[0]} the leader.")
    candidates = [member for member in view.members if member.answers]
    if not candidates:
        return Situation("The leader key is free, but no running Patroni is registered in etcd.")
    names_by_reason: dict[_Reason, list[str]] = {}
    for member in candidates:
        reason = _find_obstacle(cluster, view, member)
        if reason is None:
            return Situation("The leader key is free, and no server has taken it yet.")
        names_by_reason.setdefault(reason, []).append(member.name)
    reasons = [_conjugate(names, reason.singular, reason.plural) for reason, names in names_by_reason.items()]
    return Situation(f"No server takes over: {'; '.join(reasons)}.", inferred=True)


def _find_obstacle(cluster: ClusterState, view: PatroniView, member: PatroniMember) -> _Reason | None:
    """Return why a member stays out of the election; None if no persistent reason is known."""
    if member.nofailover:
        return _Reason("has the tag nofailover", "have the tag nofailover")
    decisions = list_decisions(cluster, member.name)
    last = next((event for event in decisions if event.decision != "no-answer"), None)
    if last is None:
        return None
    if last.decision in ("no-etcd", "demoted-no-etcd"):
        return _Reason("cannot reach etcd", "cannot reach etcd")
    if last.decision == "no-watchdog":
        return _Reason("has no usable watchdog", "have no usable watchdog")
    if last.decision == "old-timeline":
        return _Reason("has an old timeline", "have an old timeline")
    if last.decision == "behind":
        registered = {other.name for other in view.members}
        for row in cluster.nodes.value or ():
            # A server that is ahead and has etcd will take the key itself.
            if row.name in last.evidence.split() and row.name not in registered and row.patroni == "running":
                lag = f"less WAL than {row.name}, which cannot reach etcd"
                return _Reason(f"has {lag}", f"have {lag}")
    # The old leader may compete although it is not a synchronous standby, so the rule counts only after a refusal.
    if member.failover_obstacle and last.decision in ("not-synchronous", "lagging", "declined"):
        return _Reason(member.failover_obstacle, _PLURALS[member.failover_obstacle])
    return None


def _explain_held_key(cluster: ClusterState, view: PatroniView, leader: str) -> Situation | None:
    row = cluster.get_node(leader)
    if row is None:
        return None
    if _is_in_failsafe(cluster, leader) and row.writes:
        return Situation(f"{leader} cannot reach etcd, but failsafe mode keeps it the leader.")
    if is_patroni_down(leader, cluster) or view.lease_left is not None:
        return _explain_expiring_key(view, row)
    if row.postgres in ("stopped", "starting", "no answer"):
        return Situation(
            f"PostgreSQL on {leader} is down, but no replica takes over while its key is valid.", inferred=True
        )
    if view.is_standby:
        return Situation(f"{leader} is the standby leader, which is read-only.", is_failure=False)
    if row.writes is None:
        return Situation(f"{leader} holds the leader key. Its state is not known.", is_failure=False)
    if not row.accepts_writes:
        return Situation(f"{leader} holds the leader key, but does not accept writes.")
    return _explain_replication(cluster, view, row)


def _explain_expiring_key(view: PatroniView, leader: NodeHealth) -> Situation:
    replicas = [member.name for member in view.members if member.name != leader.name and member.answers]
    if leader.patroni == "stopped" and leader.accepts_writes and not leader.sync_wait:
        return Situation(f"{leader.name} still accepts writes, but no Patroni is renewing its key.", inferred=True)
    if view.paused or not replicas:
        return Situation(f"{leader.name} is not renewing its key.", inferred=True)
    return Situation(f"{_conjugate(replicas, 'is', 'are')} waiting for {leader.name}'s key to expire.", inferred=True)


def _explain_replication(cluster: ClusterState, view: PatroniView, leader: NodeHealth) -> Situation:
    rows = cluster.nodes.value or ()
    stalled = [row.name for row in rows if row.stalled]
    synchronous = [member.name for member in view.members if member.role == "Sync Standby"]
    if blocking := [name for name in synchronous if name in stalled]:
        return Situation(
            f"Commits on {leader.name} are waiting, because no WAL reaches {join_words(blocking)}.", inferred=True
        )
    if leader.sync_wait:
        return Situation(f"Commits on {leader.name} are waiting for a synchronous standby.")
    if stalled:
        return Situation(f"{leader.name} accepts writes, but they do not reach {join_words(stalled, 'or')}.")
    writes = judge_writes(cluster)
    if writes is not None and writes.state == "stranded":
        return Situation(f"{leader.name} accepts writes, but the application is not using it yet.", is_failure=False)
    etcd = cluster.etcd.value
    if etcd is not None and etcd.has_quorum and not etcd.can_lose and etcd.alive < etcd.members:
        text = f"{leader.name} is the leader: {etcd.alive} of {etcd.members} etcd members are still a quorum."
        return Situation(text, is_failure=False)
    streaming = [row.name for row in rows if row.source == leader.name] or ["no replica"]
    return Situation(
        f"{leader.name} is the leader, and {_conjugate(streaming, 'is', 'are')} streaming.", is_failure=False
    )


def _is_in_failsafe(cluster: ClusterState, name: str) -> bool:
    """Return whether a node's last decision was to stay the leader without etcd."""
    decisions = list_decisions(cluster, name)
    return bool(decisions) and decisions[0].decision == "failsafe" and not is_patroni_down(name, cluster)


def _conjugate(names: Sequence[str], singular: str, plural: str) -> str:
    return f"{join_words(names)} {singular if len(names) == 1 else plural}"
