"""The single definition of a healthy cluster: five questions, each answered with yes, no or unknown.

The questions are about writes, replicas, failover, etcd and nodes, and each has a module of that name. Start with
`assess_cluster` here, and with `verdict.py`. The answers are computed from a `ClusterState`, without any I/O.

An answer is yes only if there is positive evidence for it. To catch another fault, ask which evidence of health is
missing, instead of adding a search for its cause. Causes belong in `course/diagnostics`.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from pghalab.cluster.health.etcd import assess_etcd
from pghalab.cluster.health.failover import assess_failover
from pghalab.cluster.health.nodes import are_all_unreachable, assess_nodes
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
    """The answers to the five health questions about a cluster."""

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
    """Return the answers to the five health questions."""
    return Assessment(
        writes=assess_writes(cluster),
        replicas=assess_replicas(cluster),
        failover=assess_failover(cluster),
        etcd=assess_etcd(cluster),
        nodes=assess_nodes(cluster),
    )


def judge_health(cluster: ClusterState) -> Health:
    """Return the overall health of the cluster, which sums up the five answers."""
    running = [row for row in cluster.nodes.value or () if row.container == "running"]
    if cluster.nodes.error or are_all_unreachable(running):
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
