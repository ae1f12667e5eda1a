"""List the cluster's problems as alerts: each cause once, the most severe first.

The problems are those that keep an answer of the package `health` from being yes.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.health import Assessment, assess_cluster, judge_health
from pghalab.cluster.health.etcd import are_all_services_stopped, list_silent_members
from pghalab.cluster.models import ClusterAlert, ClusterState, PatroniView, Severity

RANK: Final[dict[Severity, int]] = {"critical": 0, "warning": 1, "notice": 2}
"""Sort order: the most severe first."""

_OF_MACHINE: Final = (AlertKind.NODE_DOWN, AlertKind.WRONG_ADDRESS, AlertKind.FIREWALL)
OF_LEADER: Final = (AlertKind.NO_LEADER, AlertKind.LEADER_SILENT, AlertKind.LEADER_READ_ONLY)
_WITHOUT_KEYS: Final = (
    AlertKind.NO_QUORUM,
    AlertKind.ETCD_FORMING,
    AlertKind.ETCD_QUORUM_UNKNOWN,
    AlertKind.ETCD_ALARM,
)
"""Kinds of alerts that explain why Patroni cannot use its keys in etcd, and has no leader."""
_CAUSES_BY_KIND: Final[dict[AlertKind, tuple[AlertKind, ...]]] = {
    **dict.fromkeys((*OF_LEADER, AlertKind.MEMBER_DOWN, AlertKind.NOFAILOVER, AlertKind.PAUSED), _WITHOUT_KEYS),
    AlertKind.NO_WRITABLE_SERVER: (
        AlertKind.NO_QUORUM,
        AlertKind.ETCD_ALARM,
        *OF_LEADER,
        AlertKind.READ_ONLY_DEFAULT,
        AlertKind.CLIENTS_REFUSED,
        AlertKind.SYNC_WAIT,
        AlertKind.CONNECTIONS_EXHAUSTED,
    ),
    AlertKind.REPLICA_NOT_STREAMING: (*_WITHOUT_KEYS, *OF_LEADER, AlertKind.CLIENTS_REFUSED),
    AlertKind.NO_CANDIDATE: (*_WITHOUT_KEYS, *OF_LEADER),
    AlertKind.NO_REPLICA: (
        *_WITHOUT_KEYS,
        *OF_LEADER,
        *_OF_MACHINE,
        AlertKind.MEMBER_DOWN,
        AlertKind.REPLICA_NOT_STREAMING,
        AlertKind.SPLIT_BRAIN,
    ),
    **dict.fromkeys(
        (AlertKind.REST_API_UNREACHABLE, AlertKind.ETCD_UNREACHABLE, AlertKind.REWIND_LOGIN),
        (AlertKind.WRONG_ADDRESS, AlertKind.FIREWALL),
    ),
    AlertKind.APPLICATION_LOGIN: (
        AlertKind.WRONG_ADDRESS,
        AlertKind.FIREWALL,
        AlertKind.CLIENTS_REFUSED,
        AlertKind.READ_ONLY_DEFAULT,
    ),
    AlertKind.FAILOVER_LOGIN: (
        AlertKind.WRONG_ADDRESS,
        AlertKind.FIREWALL,
        AlertKind.CLIENTS_REFUSED,
        AlertKind.REPLICA_NOT_STREAMING,
    ),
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
    alerts += _list_missing_information(cluster, assessment)
    # Only several writers can cost data that was confirmed.
    return tuple(sorted(alerts, key=lambda alert: (RANK[alert.severity], alert.kind != AlertKind.SPLIT_BRAIN)))


def _is_effect(alert: ClusterAlert, problems: Sequence[ClusterAlert], cluster: ClusterState) -> bool:
    """Return whether another problem that is at least as severe explains this one."""
    causes = _CAUSES_BY_KIND.get(alert.kind, ())
    if any(other.kind in causes and RANK[other.severity] <= RANK[alert.severity] for other in problems):
        return True
    machines = {name for other in problems if other.kind in _OF_MACHINE for name in other.nodes}
    view = cluster.patroni.value
    if alert.kind == AlertKind.REPLICA_NOT_STREAMING and view is not None and view.leader in machines:
        return True
    return (
        alert.kind in (AlertKind.REPLICA_NOT_STREAMING, AlertKind.ETCD_MEMBER_DOWN)
        and bool(alert.nodes)
        and machines.issuperset(alert.nodes)
    )


def _merge_causes(alerts: Sequence[ClusterAlert], cluster: ClusterState) -> list[ClusterAlert]:
    """Return the alerts, with each problem of a node merged into the problem of the cluster that it causes.

    The text of the node's alert is appended to that of the cluster's alert.
    """
    merged = list(alerts)
    for alert in alerts:
        involved = _find_involved_nodes(alert, cluster)
        of_nodes = [other for other in merged if other.kind in _OF_MACHINE]
        of_nodes += [other for other in merged if other.kind == AlertKind.MEMBER_DOWN]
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
    if (
        alert.kind in (AlertKind.NO_QUORUM, AlertKind.ETCD_QUORUM_UNKNOWN)
        and etcd is not None
        and not are_all_services_stopped(rows, etcd)
    ):
        return set(list_silent_members(etcd))
    if alert.kind == AlertKind.NO_LEADER and patroni is not None:
        return {row.name for row in rows if row.postgres != "none" and row.system_id in ("", patroni.system_id)}
    return set(alert.nodes) if alert.kind == AlertKind.LEADER_SILENT else set()


def _list_missing_information(cluster: ClusterState, assessment: Assessment) -> list[ClusterAlert]:
    """Return alerts about missing information: one for each source, such as etcd, that could not be read.

    If all were read but the cluster's health is still unknown, the alerts name the evidence that is missing.
    """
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
    return [ClusterAlert(AlertKind.UNKNOWN, "notice", text) for text in texts]


def _describe_missing_cluster(cluster: ClusterState, view: PatroniView) -> ClusterAlert:
    """Return the alert that etcd has no Patroni cluster yet, instead of one for each unanswered health question.

    The alert lists the nodes on which Patroni may have stopped.
    """
    # The key of a member stays for some time after a failed start.
    silent = {member.name for member in view.members}
    silent |= {row.name for row in cluster.nodes.value or () if row.patroni in ("unknown", "no answer")}
    is_running = any(member.answers for member in view.members)
    nodes = () if is_running else tuple(sorted(silent))
    return ClusterAlert(AlertKind.UNKNOWN, "notice", "etcd has no cluster of Patroni yet", nodes)
