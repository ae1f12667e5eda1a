"""The one definition of a healthy cluster: five questions, each with a module of its own.

A question is answered with yes only if its signs were observed. To catch another fault, ask which sign it lacks,
instead of adding a search for its cause. Causes belong to `course/diagnostics`.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from pghalab.cluster.health.etcd import assess_etcd
from pghalab.cluster.health.failover import assess_failover
from pghalab.cluster.health.nodes import are_all_silent, assess_nodes
from pghalab.cluster.health.replicas import assess_replicas
from pghalab.cluster.health.verdict import Verdict
from pghalab.cluster.health.writes import assess_writes
from pghalab.cluster.models import ClusterAlert, ClusterState

Health = Literal["healthy", "degraded", "broken", "unknown", "empty"]
"""The state of the whole cluster.

- `healthy`: all five answers are yes; `degraded`: one is no; `unknown`: one is unknown, and none is no.
- `broken`: no quorum, no leader, no writes or several writers.
- `empty`: no running node, or no cluster yet.
"""


@dataclass(frozen=True, slots=True)
class Assessment:
    """The five answers about a cluster."""

    writes: Verdict
    replicas: Verdict
    failover: Verdict
    etcd: Verdict
    nodes: Verdict

    @property
    def verdicts(self) -> tuple[Verdict, ...]:
        """All answers, in the order in which their problems are reported."""
        return self.etcd, self.writes, self.nodes, self.replicas, self.failover

    @property
    def alerts(self) -> list[ClusterAlert]:
        """All problems, including those that follow from others."""
        return [alert for verdict in self.verdicts for alert in verdict.alerts]


def assess_cluster(cluster: ClusterState) -> Assessment:
    """Return the five answers."""
    return Assessment(
        writes=assess_writes(cluster),
        replicas=assess_replicas(cluster),
        failover=assess_failover(cluster),
        etcd=assess_etcd(cluster),
        nodes=assess_nodes(cluster),
    )


def judge_health(cluster: ClusterState) -> Health:
    """Return the five answers as one word."""
    running = [row for row in cluster.nodes.value or () if row.container == "running"]
    if cluster.nodes.error or are_all_silent(running):
        return "unknown"
    if not running:
        return "empty"
    assessment = assess_cluster(cluster)
    if any(alert.severity == "critical" for alert in assessment.alerts):
        return "broken"
    if cluster.etcd.error or cluster.patroni.error:
        return "unknown"
    if cluster.patroni.value is None or not cluster.patroni.value.members:
        may_exist = any(row.patroni in ("unknown", "no answer") for row in running)
        return "unknown" if may_exist else "empty"
    if cluster.etcd.value is None:
        return "unknown"
    answers = {verdict.answer for verdict in assessment.verdicts}
    if "no" in answers:
        return "degraded"
    return "unknown" if "unknown" in answers else "healthy"
