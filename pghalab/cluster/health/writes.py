"""Check that exactly one server accepts writes, and that a new client on another node can reach it."""

from __future__ import annotations

from collections.abc import Sequence

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.health.verdict import Verdict, combine, get_current_patroni_view, warn
from pghalab.cluster.models import ClusterAlert, ClusterState, NodeHealth, PatroniView, Severity
from pghalab.cluster.primaries import (
    describe_fenced_primaries,
    describe_split_brain,
    find_committing_servers,
    find_primaries,
)
from pghalab.cluster.write_status import judge_writes
from pghalab.text import join_words


def assess_writes(cluster: ClusterState) -> Verdict:
    """Assess whether clients can write to the leader and to no other server; return the problems and the unknowns.

    In a standby cluster, assess whether the standby leader is receiving WAL from its upstream instead.
    """
    rows = cluster.nodes.value or ()
    view = get_current_patroni_view(cluster)
    alerts = _outage_alerts(cluster)
    if view is not None:
        alerts += _leader_alerts(view, rows, "critical" if alerts else "warning")
    alerts += _writer_alerts(rows)
    alerts += _refusal_alerts(rows)
    leader = cluster.get_node(view.leader) if view is not None else None
    if view is None or leader is None:
        return Verdict(alerts, ["which server is the leader"])
    sign = _assess_source(leader, view.standby_source) if view.is_standby else _assess_clients(leader)
    return combine([Verdict(alerts), sign])


def _assess_clients(leader: NodeHealth) -> Verdict:
    access = leader.client_access
    if leader.accepts_writes and access is not None:
        if access.state == "open":
            return Verdict()
        if access.state == "limited":
            return warn(
                AlertKind.APPLICATION_LOGIN, f"the application cannot use {leader.name}: {access.reason}", leader.name
            )
    return Verdict(unknown=[f"whether a new client can write to {leader.name}"])


def _assess_source(leader: NodeHealth, source: str) -> Verdict:
    if leader.source and not leader.stalled:
        return Verdict()
    # An archive without new WAL looks like one that cannot be read.
    if leader.source is None or not source:
        return Verdict(unknown=[f"whether the standby leader {leader.name} is receiving WAL"])
    return warn(AlertKind.STANDBY_SOURCE, f"{leader.name} receives nothing from {source}", leader.name)


def _outage_alerts(cluster: ClusterState) -> list[ClusterAlert]:
    writes = judge_writes(cluster)
    # A lab whose nodes are all stopped is not broken.
    is_running = any(row.container == "running" for row in cluster.nodes.value or ())
    if writes is None or writes.state != "refused" or not is_running:
        return []
    leader = cluster.patroni.value.leader if cluster.patroni.value is not None else None
    return [ClusterAlert(AlertKind.NO_WRITABLE_SERVER, "critical", writes.text, (leader,) if leader else ())]


def _leader_alerts(view: PatroniView, rows: Sequence[NodeHealth], severity: Severity) -> list[ClusterAlert]:
    if view.leader is None:
        return [ClusterAlert(AlertKind.NO_LEADER, "critical", "the cluster has no leader")]
    holder = view.holder
    if holder is None or not holder.answers:
        is_writable = view.leader in find_committing_servers(rows)
        runs_alone = is_writable and any(row.name == view.leader and row.patroni == "stopped" for row in rows)
        text = _describe_leader_without_patroni(view) if runs_alone else describe_silent_leader(view)
        return [ClusterAlert(AlertKind.LEADER_SILENT, severity, text, (view.leader,))]
    if holder.writes is False and not view.is_standby:
        text = f"{view.leader} holds the leader key but is read-only"
        return [ClusterAlert(AlertKind.LEADER_READ_ONLY, severity, text, (view.leader,))]
    return []


def describe_silent_leader(view: PatroniView) -> str:
    """Return `pgha1 holds the leader key but does not answer; the key expires within 27 s`."""
    return f"{view.leader} holds the leader key but does not answer{_describe_expiry(view)}"


def _describe_leader_without_patroni(view: PatroniView) -> str:
    return f"the leader {view.leader} accepts writes, but its Patroni is not running{_describe_expiry(view)}"


def _describe_expiry(view: PatroniView) -> str:
    return f"; the key expires within {view.lease_left} s" if view.lease_left is not None else ""


def _writer_alerts(rows: Sequence[NodeHealth]) -> list[ClusterAlert]:
    """Return an alert if a cluster has several primaries.

    A primary with `default_transaction_read_only` counts too, because a client can override that setting.
    """
    primaries = find_primaries(rows)
    writing = find_committing_servers(rows)
    if len(primaries) < 2:
        return []
    text = describe_split_brain(writing) if len(writing) > 1 else f"{join_words(primaries)} are primaries"
    if fenced := describe_fenced_primaries(rows):
        text += f"; {fenced}"
    unmanaged = [row.name for row in rows if row.name in primaries and row.patroni == "stopped"]
    if unmanaged:
        text += f"; Patroni is not running on {join_words(unmanaged)}"
    return [ClusterAlert(AlertKind.SPLIT_BRAIN, "critical", text, tuple(primaries))]


def _refusal_alerts(rows: Sequence[NodeHealth]) -> list[ClusterAlert]:
    """Return the reasons why running servers refuse writes."""
    alerts = []
    for row in rows:
        # If there is another primary, the read-only default serves as fencing, and the alert about several primaries
        # mentions it.
        if row.read_only_default and find_primaries(rows) == [row.name]:
            text = f"{row.name} refuses writes: it is read-only by default"
            alerts.append(ClusterAlert(AlertKind.READ_ONLY_DEFAULT, "critical", text, (row.name,)))
        if row.refusal:
            text = f"clients cannot write to {row.name}: {row.refusal}"
            alerts.append(ClusterAlert(AlertKind.CLIENTS_REFUSED, "critical", text, (row.name,)))
        if row.sync_wait:
            text = f"writes on {row.name} are waiting for a synchronous standby: {row.sync_wait}"
            alerts.append(ClusterAlert(AlertKind.SYNC_WAIT, "critical", text, (row.name,)))
        if row.full:
            text = f"PostgreSQL on {row.name} refuses connections: max_connections is reached"
            severity: Severity = "warning" if row.writes is False else "critical"
            alerts.append(ClusterAlert(AlertKind.CONNECTIONS_EXHAUSTED, severity, text, (row.name,)))
    return alerts
