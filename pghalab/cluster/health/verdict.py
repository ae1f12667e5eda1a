"""The answer to one question about the cluster's health (yes, no or unknown), and helpers for building it.

An alert's severity is `critical`, `warning` or, for mere information, `notice`.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.models import Answer, ClusterAlert, ClusterState, Connectivity, PatroniView, Severity
from pghalab.text import join_words


@dataclass(frozen=True, slots=True)
class Verdict:
    """The answer to one health question: the observed problems, and the aspects that could not be observed."""

    alerts: Sequence[ClusterAlert] = ()
    unknown: Sequence[str] = ()
    """Each has the form `whether pgha2 is receiving WAL`."""
    is_unbuilt: bool = False
    """The question is about a part of the cluster that was never built. That is no fault, so it needs only a notice."""

    @property
    def answer(self) -> Answer:
        """`no` for an unbuilt part or an alert above a notice; otherwise `unknown` if an aspect is, or else `yes`."""
        if self.is_unbuilt or any(alert.severity != "notice" for alert in self.alerts):
            return "no"
        return "unknown" if self.unknown else "yes"


def combine(verdicts: Iterable[Verdict]) -> Verdict:
    """Merge verdicts into one, whose answer is yes only if all of their answers are."""
    alerts: list[ClusterAlert] = []
    unknown: list[str] = []
    is_unbuilt = False
    for verdict in verdicts:
        alerts += verdict.alerts
        unknown += verdict.unknown
        is_unbuilt |= verdict.is_unbuilt
    return Verdict(alerts, unknown, is_unbuilt)


def warn(kind: AlertKind, text: str, *nodes: str) -> Verdict:
    """Return a verdict with one warning about `nodes`. Its answer is no, which makes the cluster degraded."""
    return Verdict([ClusterAlert(kind, "warning", text, nodes)])


def assess_connections(
    results: Mapping[str, Connectivity | None],
    kind: AlertKind,
    program: str,
    action: str,
    severity: Severity = "warning",
) -> Verdict:
    """Turn the results of a connection test, by node, into a verdict.

    `program` and `action` are the words of the message, as in `Patroni on pgha1 cannot log in again: REASON`. Nodes
    that fail for the same reason share one alert of this `kind` and `severity`. A result of None is ignored.
    """
    nodes_by_reason: dict[str, list[str]] = {}
    unknown = []
    for name, access in results.items():
        if access is not None and access.state == "closed":
            nodes_by_reason.setdefault(access.reason, []).append(name)
        elif access is not None and access.state == "unknown":
            unknown.append(f"whether {program} on {name} can {action}")
    alerts = [
        ClusterAlert(kind, severity, f"{program} on {join_words(names)} cannot {action}: {reason}", tuple(names))
        for reason, names in nodes_by_reason.items()
    ]
    return Verdict(alerts, unknown)


def get_current_patroni_view(cluster: ClusterState) -> PatroniView | None:
    """Return the state of the Patroni cluster; None before its bootstrap, or if its keys from etcd may be stale."""
    view = cluster.patroni.value
    if view is None or not view.system_id or cluster.patroni.error:
        return None
    return view
