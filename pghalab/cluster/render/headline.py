"""Render the state of the cluster in one line."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.alerts import OF_LEADER
from pghalab.cluster.health import assess_cluster
from pghalab.cluster.health.etcd import are_all_services_stopped, describe_wait
from pghalab.cluster.health.nodes import are_all_unreachable
from pghalab.cluster.health.writes import describe_silent_leader
from pghalab.cluster.models import (
    ClusterAlert,
    ClusterState,
    EtcdView,
    NodeHealth,
    OtherCluster,
    PatroniView,
)
from pghalab.cluster.primaries import find_committing_servers
from pghalab.cluster.render.nodes import describe_primaries
from pghalab.cluster.render.patroni import list_other_clusters
from pghalab.cluster.tables import (
    Cell,
    Line,
    join_cells,
)
from pghalab.cluster.write_status import describe_writes
from pghalab.text import join_words

_CELLS_BY_ALERT: Final = {
    AlertKind.SYNC_WAIT: Cell("writes on {nodes} are waiting for a standby", "bad", "bad", bold=True),
    AlertKind.CONNECTIONS_EXHAUSTED: Cell("{nodes} {be} refusing connections", "bad", "bad", bold=True),
    # Clients that are connected already may still write, so the line must not claim the opposite.
    AlertKind.CLIENTS_REFUSED: Cell("new clients cannot write to {nodes}", "bad", "bad", bold=True),
    AlertKind.STANDBY_SOURCE: Cell("{text}", "warn", "warn", bold=True),
    AlertKind.REPLICA_NOT_STREAMING: Cell("{nodes} {be} not receiving WAL", "warn", "warn"),
    AlertKind.NOFAILOVER: Cell("no replica may take over", "warn", "warn"),
    AlertKind.NO_CANDIDATE: Cell("no replica can take over", "warn", "warn"),
    AlertKind.PAUSED: Cell("maintenance mode", "warn", "paused"),
    AlertKind.APPLICATION_LOGIN: Cell("the application cannot use {nodes}", "warn", "warn"),
    AlertKind.REST_API_UNREACHABLE: Cell("REST API of {nodes} unreachable", "warn", "warn"),
    AlertKind.ETCD_UNREACHABLE: Cell("etcd on {nodes} unreachable", "warn", "warn"),
    AlertKind.FAILOVER_LOGIN: Cell("a failover is at risk", "warn", "warn"),
    AlertKind.OTHER_CLUSTER: Cell("{text}", "warn", "warn"),
    AlertKind.ARCHIVE_FAILING: Cell("{nodes} cannot archive", "warn", "warn"),
    AlertKind.ALL_REPLICAS_DELAYED: Cell("all replicas are delayed", "warn", "warn"),
}
"""The short text for each kind of alert in the headline, without its cause.

The other kinds are covered by the cells for the nodes, etcd and the leader.
"""


def build_headline(
    lab: str, cluster: ClusterState, lab_error: str = "", paused: bool = False, empty_text: str = "reading…"
) -> Line:
    """Return `lab pgha · ● the shop is writing to pgha1 · ● 5 of 5 nodes up · etcd 5 of 5 · ★ leader pgha1, …`.

    The most important parts are bold. An empty `lab` leaves the lab's name out.
    `lab_error` is why the lab cannot be used, `paused` whether the display is paused, and `empty_text` the placeholder
    until the nodes were first polled.
    """
    parts = [Cell(f"lab {lab}")] if lab else []
    if paused:
        parts.append(Cell("display paused", "warn", "paused"))
    if lab_error:
        return join_cells([*parts, Cell(lab_error.splitlines()[0], "bad", "bad")])
    rows = cluster.nodes.value
    error = cluster.nodes.error
    if rows is None:
        return join_cells([*parts, Cell(error.splitlines()[0], "bad") if error else Cell(empty_text, "quiet")])
    if error:
        return join_cells([*parts, Cell(error.splitlines()[0], "bad", "bad")])
    if all(node.container in ("absent", "foreign") for node in rows):
        return join_cells([*parts, Cell("no nodes", "quiet")])
    primaries = describe_primaries(rows)
    writes = describe_writes(cluster)
    # In a split brain, do not present the accepted writes as good news.
    is_split = len(find_committing_servers(rows)) > 1
    if writes is not None and not (is_split and writes.tone == "ok"):
        parts.append(writes)
    parts += primaries
    assessment = assess_cluster(cluster)
    parts += _alert_cells(assessment.alerts, rows)
    parts.append(_nodes_cell(rows, cluster.patroni.value))
    etcd = cluster.etcd.value
    patroni = cluster.patroni.value
    # A second cluster runs only while a lesson is about it, so a narrow line leaves it out later than the others.
    parts += map(_other_cell, list_other_clusters(cluster))
    if are_all_services_stopped(rows, etcd):
        parts.append(Cell("etcd is not running", "bad", "bad"))
    elif etcd is not None and cluster.etcd.error:
        parts.append(Cell("etcd unknown", "warn", "ask"))
    elif etcd is not None:
        parts += _etcd_cells(etcd)
    if patroni is not None and patroni.exists:
        if cluster.patroni.error:
            parts.append(Cell("leader unknown", "warn", "ask"))
        else:
            parts.append(_leader_cell(patroni, assessment.alerts))
    return join_cells(parts)


def list_warnings(cluster: ClusterState) -> list[Cell]:
    """Return the headline's warnings that the cluster map does not show as text, for display next to the map."""
    if cluster.nodes.error:
        return [Cell(cluster.nodes.error.splitlines()[0], "bad", "bad")]
    rows = cluster.nodes.value or ()
    alerts = [
        alert
        for alert in assess_cluster(cluster).alerts
        if alert.kind not in (AlertKind.PAUSED, AlertKind.REPLICA_NOT_STREAMING)
    ]
    return [*describe_primaries(rows), *_alert_cells(alerts, rows)]


def _alert_cells(alerts: Sequence[ClusterAlert], rows: Sequence[NodeHealth]) -> list[Cell]:
    # A server that is still taking its base backup or starting needs no warning.
    idle = {row.name for row in rows if row.writes is None}
    shown = [alert for alert in alerts if alert.kind != AlertKind.REPLICA_NOT_STREAMING or idle.isdisjoint(alert.nodes)]
    # While the leader changes, its replicas have nothing to receive.
    if any(alert.kind in OF_LEADER for alert in alerts):
        shown = [alert for alert in shown if alert.kind != AlertKind.REPLICA_NOT_STREAMING]
    cells = []
    for kind, cell in _CELLS_BY_ALERT.items():
        if group := [alert for alert in shown if alert.kind == kind]:
            names = sorted(name for alert in group for name in alert.nodes)
            text = cell.text.format(nodes=join_words(names), be="is" if len(names) == 1 else "are", text=group[0].text)
            cells.append(replace(cell, text=text))
    return cells


def _nodes_cell(rows: tuple[NodeHealth, ...], view: PatroniView | None) -> Cell:
    if all(node.container == "running" and node.ssh == "connecting" for node in rows):
        return Cell("connecting to the nodes", "warn", "half")
    if are_all_unreachable(rows):
        return Cell("the nodes do not answer", "warn", "ask")
    up = sum(node.container == "running" and node.ssh == "up" for node in rows)
    text = f"{up} of {len(rows)} nodes up"
    if up < len(rows):
        return Cell(text, "warn", "warn")
    # Beside a stopped server on the map, a green count of the machines would read as good news.
    if stopped := sum(_lacks_patroni(row, view) for row in rows):
        return Cell(f"{text}, {stopped} without Patroni", "warn", "warn")
    return Cell(text, "ok", "on")


def _lacks_patroni(row: NodeHealth, view: PatroniView | None) -> bool:
    """Return whether Patroni is stopped on a node that has a database of the cluster."""
    if row.patroni != "stopped":
        return False
    if view is not None and any(member.name == row.name for member in view.members):
        return True
    # After a member's key has expired, it takes a moment to check its disk.
    return bool(row.system_id) if row.managed is None else row.managed


def _etcd_cells(view: EtcdView) -> list[Cell]:
    if view.waits:
        return [Cell(f"etcd {describe_wait(view)}", "warn", "half")]
    if not view.members:
        return []
    count = f"etcd {view.alive} of {view.members}"
    if view.unsure:
        return [Cell(f"{count} answer, quorum unknown", "warn", "ask")]
    if not view.has_quorum:
        problem = "NO QUORUM" if view.alive < view.majority else "NO LEADER"
        return [Cell(f"{count}, {problem}", "bad")]
    if view.alarms:
        return [Cell(f"{count}, rejects writes: {view.alarms[0]}", "bad", "bad")]
    if view.removed and view.alive == view.members:
        return [Cell(f"{count}, quorum, {len(view.removed)} removed", "warn")]
    return [Cell(f"{count}, quorum", "ok" if view.alive == view.members else "warn")]


def _leader_cell(view: PatroniView, alerts: Sequence[ClusterAlert]) -> Cell:
    holder = view.holder
    if view.leader is None:
        # The first node takes the leader key only after the bootstrap.
        return Cell("no leader", "bad", "bad") if view.system_id else Cell("cluster is initializing", "warn", "half")
    if holder is None or not holder.answers:
        expires = f"the key of {view.leader} expires in {view.lease_left} s"
        return Cell(describe_silent_leader(view) if view.lease_left is None else expires, "warn", "warn", bold=True)
    if holder.writes is False and not view.is_standby:
        return Cell(f"{view.leader} holds the leader key but is read-only", "warn", "warn")
    timeline = f", timeline {holder.timeline}" if holder.timeline else ""
    failed = {
        name
        for alert in alerts
        if alert.kind in (AlertKind.REPLICA_NOT_STREAMING, AlertKind.MEMBER_DOWN)
        for name in alert.nodes
    }
    replicas = [member for member in view.members if member is not holder and member.name not in failed]
    streaming = sum(member.state == "streaming" and member.answers for member in replicas)
    role = "standby leader" if view.is_standby else "leader"
    return Cell(f"{role} {view.leader}{timeline}, {streaming} streaming", "warn" if failed else "ok", "star")


def _other_cell(cluster: OtherCluster) -> Cell:
    leader = cluster.leader
    if leader is None:
        return Cell(f"{cluster.scope}: no leader", "bad", "bad")
    role = "leader" if leader.role == "Leader" else "standby leader"
    streaming = sum(member.state == "streaming" for member in cluster.members if member is not leader)
    return Cell(f"{cluster.scope}: {role} {leader.name}, {streaming} streaming", "ok", "star")
