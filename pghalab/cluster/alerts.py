"""List the problems behind the answers of `health`: each cause once, the most severe first."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from pghalab.cluster.health import Assessment, assess_cluster, judge_health
from pghalab.cluster.health.etcd import has_stopped, list_silent_members
from pghalab.cluster.models import ClusterAlert, ClusterState, PatroniView, Severity

RANK: Final[dict[Severity, int]] = {"critical": 0, "warning": 1, "notice": 2}
"""Sort order: the most severe first."""

_OF_MACHINE: Final = ("node", "address", "firewall")
OF_LEADER: Final = ("leader", "leader-silent", "leader-read-only")
_WITHOUT_KEYS: Final = ("quorum", "etcd-waits", "etcd-unheard", "etcd-alarm")
"""Kinds of alerts that explain why Patroni cannot use its keys in etcd, and has no leader."""
_CAUSES_BY_KIND: Final[dict[str, tuple[str, ...]]] = {
    **dict.fromkeys((*OF_LEADER, "member", "nofailover", "paused"), _WITHOUT_KEYS),
    "no-writer": ("quorum", "etcd-alarm", *OF_LEADER, "read-only", "refusal", "sync-wait", "connections"),
    "replica": (*_WITHOUT_KEYS, *OF_LEADER, "refusal"),
    "no-candidate": (*_WITHOUT_KEYS, *OF_LEADER),
    "no-replica": (*_WITHOUT_KEYS, *OF_LEADER, *_OF_MACHINE, "member", "replica", "writers"),
    **dict.fromkeys(("rest-api", "etcd-address", "rewind"), ("address", "firewall")),
    "login": ("address", "firewall", "refusal", "read-only"),
    "successor": ("address", "firewall", "refusal", "replica"),
}
"""For a kind of alert, the kinds from which it follows, on whichever node."""


def find_alerts(cluster: ClusterState) -> tuple[ClusterAlert, ...]:
    """Return all problems, the most severe first.

    A problem that follows from another one is left out: the alert of the cause stands for both. If the cause lies on a
    node, such as a stopped Patroni, the alert of the cluster's problem names it.
    """
    assessment = assess_cluster(cluster)
    problems = assessment.alerts
    alerts = [alert for alert in problems if not _is_effect(alert, problems, cluster)]
    alerts = _merge_causes(alerts, cluster)
    alerts += _unseen_alerts(cluster, assessment)
    # Only several writers can cost data that was confirmed.
    return tuple(sorted(alerts, key=lambda alert: (RANK[alert.severity], alert.kind != "writers")))


def _is_effect(alert: ClusterAlert, problems: Sequence[ClusterAlert], cluster: ClusterState) -> bool:
    """Return whether another problem that is at least as severe explains this one."""
    causes = _CAUSES_BY_KIND.get(alert.kind, ())
    if any(other.kind in causes and RANK[other.severity] <= RANK[alert.severity] for other in problems):
        return True
    machines = {name for other in problems if other.kind in _OF_MACHINE for name in other.nodes}
    view = cluster.patroni.value
    if alert.kind == "replica" and view is not None and view.leader in machines:
        return True
    return alert.kind in ("replica", "etcd-member") and bool(alert.nodes) and machines.issuperset(alert.nodes)


def _merge_causes(alerts: Sequence[ClusterAlert], cluster: ClusterState) -> list[ClusterAlert]:
    """Return the alerts, with those of single nodes at the end of the cluster's problem that they cause."""
    merged = list(alerts)
    for alert in alerts:
        involved = _find_involved_nodes(alert, cluster)
        of_nodes = [other for other in merged if other.kind in _OF_MACHINE]
        of_nodes += [other for other in merged if other.kind == "member"]
        causes = [other for other in of_nodes if involved.issuperset(other.nodes)]
        if causes:
            text = "; ".join(part.text for part in (alert, *causes))
            merged[merged.index(alert)] = replace(alert, text=text)
            merged = [other for other in merged if other not in causes]
    return merged


def _find_involved_nodes(alert: ClusterAlert, cluster: ClusterState) -> set[str]:
    """Return the nodes whose failure can cause a problem of the cluster."""
    rows = cluster.nodes.value or ()
    etcd = cluster.etcd.value
    patroni = cluster.patroni.value
    if alert.kind in ("quorum", "etcd-unheard") and etcd is not None and not has_stopped(rows, etcd):
        return set(list_silent_members(etcd))
    if alert.kind == "leader" and patroni is not None:
        return {row.name for row in rows if row.postgres != "none" and row.system_id in ("", patroni.system_id)}
    return set(alert.nodes) if alert.kind == "leader-silent" else set()


def _unseen_alerts(cluster: ClusterState, assessment: Assessment) -> list[ClusterAlert]:
    """Return the sources that could not be read, or else the signs that the cluster lacks to count as healthy."""
    errors = {"Patroni": cluster.patroni.error, "nodes": cluster.nodes.error, "etcd": cluster.etcd.error}
    if any(alert.kind in _WITHOUT_KEYS for alert in assessment.alerts):
        del errors["Patroni"]
    texts = [f"{source}: {error.splitlines()[0]}" for source, error in errors.items() if error]
    answers = {verdict.answer for verdict in assessment.verdicts}
    if not texts and "no" not in answers and "unknown" in answers and judge_health(cluster) == "unknown":
        view = cluster.patroni.value
        if view is not None and not view.system_id and view.leader is None:
            return [_describe_missing_cluster(cluster, view)]
        signs = [verdict.unknown[0] for verdict in assessment.verdicts if verdict.unknown]
        texts = [f"it is unknown {sign}" for sign in signs]
    return [ClusterAlert("unseen", "notice", text) for text in texts]


def _describe_missing_cluster(cluster: ClusterState, view: PatroniView) -> ClusterAlert:
    """Return one alert in place of the five questions. Its nodes are those on which Patroni may have stopped."""
    # The key of a member stays for some time after a failed start.
    silent = {member.name for member in view.members}
    silent |= {row.name for row in cluster.nodes.value or () if row.patroni in ("unknown", "no answer")}
    is_running = any(member.answers for member in view.members)
    nodes = () if is_running else tuple(sorted(silent))
    return ClusterAlert("unseen", "notice", "etcd has no cluster of Patroni yet", nodes)
