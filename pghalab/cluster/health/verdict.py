"""The answer to one question about the cluster's health."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from pghalab.cluster.models import Answer, ClusterAlert, ClusterState, Connectivity, PatroniView, Severity
from pghalab.text import join_words


@dataclass(frozen=True, slots=True)
class Verdict:
    """The observed problems, and the signs of health that could not be observed."""

    alerts: Sequence[ClusterAlert] = ()
    unknown: Sequence[str] = ()
    """Each has the form `whether pgha2 is receiving WAL`."""

    @property
    def answer(self) -> Answer:
        """No after any problem that is more than a notice; yes only if no sign is missing."""
        if any(alert.severity != "notice" for alert in self.alerts):
            return "no"
        return "unknown" if self.unknown else "yes"


def combine(verdicts: Iterable[Verdict]) -> Verdict:
    """Return the verdict that is yes only if all of these are."""
    alerts: list[ClusterAlert] = []
    unknown: list[str] = []
    for verdict in verdicts:
        alerts += verdict.alerts
        unknown += verdict.unknown
    return Verdict(alerts, unknown)


def warn(kind: str, text: str, *nodes: str) -> Verdict:
    """Return a no that makes the cluster degraded."""
    return Verdict([ClusterAlert(kind, "warning", text, nodes)])


def assess_connections(
    results: Mapping[str, Connectivity | None], kind: str, program: str, action: str, severity: Severity = "warning"
) -> Verdict:
    """Return whether a program can do something on all nodes. Those that fail for one reason share an alert."""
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


def get_current_view(cluster: ClusterState) -> PatroniView | None:
    """Return Patroni's cluster; None before it was created, or if its keys may be outdated."""
    view = cluster.patroni.value
    if view is None or not view.system_id or cluster.patroni.error:
        return None
    return view
