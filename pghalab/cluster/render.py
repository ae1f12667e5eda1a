"""Render the cluster as tables and as a headline, for the panes and for `status`."""

from __future__ import annotations

import time
from collections.abc import Sequence
from dataclasses import replace
from functools import lru_cache
from itertools import groupby
from typing import Any, Final

from pghalab.cluster.alerts import OF_LEADER
from pghalab.cluster.health import assess_cluster
from pghalab.cluster.health.etcd import describe_wait, has_stopped
from pghalab.cluster.health.nodes import are_all_silent
from pghalab.cluster.health.writes import describe_silent_leader
from pghalab.cluster.models import (
    MAX_KEPT_EVENTS,
    ClusterAlert,
    ClusterEvent,
    ClusterState,
    Etcd,
    EtcdEndpoint,
    EtcdView,
    NodeHealth,
    Nodes,
    OtherCluster,
    Patroni,
    PatroniMember,
    PatroniView,
    Reading,
    Service,
    WriterStatus,
    Writes,
)
from pghalab.cluster.primaries import describe_read_only_defaults, find_primaries, find_writers
from pghalab.cluster.tables import (
    Cell,
    Column,
    Line,
    TableView,
    Tone,
    fit_line,
    format_age,
    format_lsn,
    format_size,
    join_cells,
    measure_line,
    state_cell,
)
from pghalab.cluster.write_status import describe_writes, is_down
from pghalab.cluster.writers import HISTORY_SECONDS
from pghalab.text import format_count, join_words

_LEADERS: Final = ("Leader", "Standby Leader")
_DOWN = ("absent", "created", "exited", "foreign")
"""States of a container in which nothing of the lab runs."""
_CELLS_BY_ALERT: Final = {
    "sync-wait": Cell("writes on {nodes} are waiting for a standby", "bad", "bad", bold=True),
    "connections": Cell("{nodes} {be} refusing connections", "bad", "bad", bold=True),
    # Clients that are connected already may still write, so the line must not claim the opposite.
    "refusal": Cell("new clients cannot write to {nodes}", "bad", "bad", bold=True),
    "standby-source": Cell("{text}", "warn", "warn", bold=True),
    "replica": Cell("{nodes} {be} not receiving WAL", "warn", "warn"),
    "nofailover": Cell("no replica may take over", "warn", "warn"),
    "no-candidate": Cell("no replica can take over", "warn", "warn"),
    "paused": Cell("maintenance mode", "warn", "paused"),
    "login": Cell("the application cannot use {nodes}", "warn", "warn"),
    "rest-api": Cell("REST API of {nodes} unreachable", "warn", "warn"),
    "etcd-address": Cell("etcd on {nodes} unreachable", "warn", "warn"),
    "successor": Cell("a failover is at risk", "warn", "warn"),
    "other-cluster": Cell("{text}", "warn", "warn"),
    "archive": Cell("{nodes} cannot archive", "warn", "warn"),
    "delayed": Cell("all replicas are delayed", "warn", "warn"),
}
"""The alerts in the top line, without their causes. The cells of the nodes, etcd and the leader show the others."""


def explain_no_etcd(nodes: Nodes, *, taught: bool = True) -> str:
    """Return why the etcd pane is empty, and how to start etcd: in the course, if that is `taught` there."""
    rows = nodes.value or ()
    if _have_exited(rows):
        return NODES_STOPPED
    if silent := [row.name for row in rows if _is_silent(row, row.etcd)]:
        return f"Unknown: no answer from {join_words(silent)}."
    stopped = _all_stopped(nodes, [(row, row.etcd) for row in rows])
    if stopped and all(row.member is False for row in rows):
        return "etcd is not running yet. You start it in the course." if taught else "etcd is not running."
    state = "etcd is not running" if stopped else "No etcd member answers"
    with_data = [row.name for row in rows if row.member]
    if with_data:
        where = "every node" if len(with_data) == len(rows) else join_words(with_data)
        return f"{state}. Its data is on {where}: start the members again."
    return f"{state}. You start etcd in the course." if taught else f"{state}."


def explain_no_cluster(nodes: Nodes, *, taught: bool = True) -> str:
    """Return why the Patroni pane is empty, and how to start Patroni: in the course, if that is `taught` there."""
    if _have_exited(nodes.value or ()):
        return NODES_STOPPED
    rows = [row for row in nodes.value or () if row.patroni != "none"]
    if silent := [row.name for row in rows if _is_silent(row, row.patroni)]:
        return f"Unknown: no answer from {join_words(silent)}."
    stopped = _all_stopped(nodes, [(row, row.patroni) for row in rows])
    if stopped and all(row.managed is False for row in rows):
        return "There is no Patroni cluster yet. You create it in the course." if taught else "Patroni is not running."
    with_data = [row.name for row in rows if row.managed]
    if with_data:
        state = "Patroni is not running" if stopped else "No Patroni cluster found"
        return f"{state}. Its data is on {join_words(with_data)}: start Patroni again."
    return f"No Patroni cluster found.{' You create it in the course.' if taught else ''}"


def _is_silent(row: NodeHealth, service: Service) -> bool:
    return row.container not in _DOWN and service in ("unknown", "no answer")


def _have_exited(rows: Sequence[NodeHealth]) -> bool:
    """Whether the containers of all nodes have stopped, so that their data cannot be checked."""
    return bool(rows) and all(row.container == "exited" for row in rows)


def _all_stopped(nodes: Nodes, services: Sequence[tuple[NodeHealth, str]]) -> bool:
    """Whether the service is known to be stopped on every node."""
    if nodes.error or not services:
        return False
    return all(row.container in _DOWN or state == "stopped" for row, state in services)


def build_headline(
    lab: str, cluster: ClusterState, lab_error: str = "", paused: bool = False, empty_text: str = "reading…"
) -> Line:
    """Return `lab pgha · ● the shop is writing to pgha1 · ● 5 of 5 nodes up · etcd 5 of 5 · ★ leader pgha1, …`.

    The statements that matter most are bold. An empty `lab` leaves its name out. `lab_error` is why the lab
    cannot be used, `empty_text` the text until the first reading.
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
    primaries = _primary_cells(rows)
    writes = describe_writes(cluster)
    # Two servers that accept writes are no good news.
    is_split = len(find_writers(rows)) > 1
    if writes is not None and not (is_split and writes.tone == "ok"):
        parts.append(writes)
    parts += primaries
    assessment = assess_cluster(cluster)
    parts += _alert_cells(assessment.alerts, rows)
    parts.append(_nodes_cell(rows))
    etcd = cluster.etcd.value
    patroni = cluster.patroni.value
    # A second cluster runs only while a lesson is about it, so a narrow line leaves it out later than the others.
    parts += map(_other_cell, list_other_clusters(cluster))
    if has_stopped(rows, etcd):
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
    """Return the statements of `build_headline` that the map does not put into words."""
    if cluster.nodes.error:
        return [Cell(cluster.nodes.error.splitlines()[0], "bad", "bad")]
    rows = cluster.nodes.value or ()
    alerts = [alert for alert in assess_cluster(cluster).alerts if alert.kind not in ("paused", "replica")]
    return [*_primary_cells(rows), *_alert_cells(alerts, rows)]


def _alert_cells(alerts: Sequence[ClusterAlert], rows: Sequence[NodeHealth]) -> list[Cell]:
    # A server that is still copying or starting is no news.
    idle = {row.name for row in rows if row.writes is None}
    shown = [alert for alert in alerts if alert.kind != "replica" or idle.isdisjoint(alert.nodes)]
    # While the leader changes, its replicas have nothing to receive.
    if any(alert.kind in OF_LEADER for alert in alerts):
        shown = [alert for alert in shown if alert.kind != "replica"]
    cells = []
    for kind, cell in _CELLS_BY_ALERT.items():
        if group := [alert for alert in shown if alert.kind == kind]:
            names = sorted(name for alert in group for name in alert.nodes)
            text = cell.text.format(nodes=join_words(names), be="is" if len(names) == 1 else "are", text=group[0].text)
            cells.append(replace(cell, text=text))
    return cells


def _primary_cells(rows: tuple[NodeHealth, ...]) -> Line:
    """Return the warning of a split brain, or of a primary that is read-only by default."""
    writing = find_writers(rows)
    primaries = find_primaries(rows)
    if len(writing) > 1:
        return (Cell(f"{len(writing)} SERVERS ACCEPT WRITES: {', '.join(writing)}", "bad", "bad", bold=True),)
    if read_only := describe_read_only_defaults(rows):
        count = f"{len(primaries)} primaries, " if len(primaries) > 1 else ""
        return (Cell(f"{count}{read_only}", "warn", "warn", bold=True),)
    return ()


def _nodes_cell(rows: tuple[NodeHealth, ...]) -> Cell:
    if all(node.container == "running" and node.ssh == "connecting" for node in rows):
        return Cell("connecting to the nodes", "warn", "half")
    if are_all_silent(rows):
        return Cell("the nodes do not answer", "warn", "ask")
    up = sum(node.container == "running" and node.ssh == "up" for node in rows)
    text = f"{up} of {len(rows)} nodes up"
    return Cell(text, "ok", "on") if up == len(rows) else Cell(text, "warn", "warn")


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
    failed = {name for alert in alerts if alert.kind in ("replica", "member") for name in alert.nodes}
    replicas = [member for member in view.members if member is not holder and member.name not in failed]
    streaming = sum(member.state == "streaming" and member.answers for member in replicas)
    role = "standby leader" if view.is_standby else "leader"
    return Cell(f"{role} {view.leader}{timeline}, {streaming} streaming", "warn" if failed else "ok", "star")


def list_other_clusters(cluster: ClusterState) -> list[OtherCluster]:
    """Return the clusters beside the lab's own, with the stopped servers that only their disks reveal."""
    view = cluster.patroni.value
    others = {other.scope: other for other in (view.others if view is not None else ())}
    answering = {member.host for other in others.values() for member in other.members}
    for row in cluster.nodes.value or ():
        # PostgreSQL can run there before Patroni takes it over.
        if row.other_scope and row.name not in answering and row.patroni == row.postgres == "stopped":
            other = others.get(row.other_scope, OtherCluster(row.other_scope, "", ()))
            members = (*other.members, PatroniMember(row.name, row.name, "", "stopped"))
            others[row.other_scope] = replace(other, members=tuple(sorted(members, key=lambda member: member.host)))
    return list(others.values())


def _other_cell(cluster: OtherCluster) -> Cell:
    leader = cluster.leader
    if leader is None:
        return Cell(f"{cluster.scope}: no leader", "bad", "bad")
    role = "leader" if leader.role == "Leader" else "standby leader"
    streaming = sum(member.state == "streaming" for member in cluster.members if member is not leader)
    return Cell(f"{cluster.scope}: {role} {leader.name}, {streaming} streaming", "ok", "star")


NO_NODES: Final = "No nodes yet. Create them with the deploy step or in the lab menu (L)."
NODES_STOPPED: Final = "The nodes are stopped."
NO_EVENTS: Final = "No events yet. Changes of the cluster appear here."

NODE_COLUMNS: Final = (
    Column("Node"),
    Column("Container", 4),
    Column("Address", 6),
    Column("ssh", 5),
    Column("etcd", 3),
    Column("Patroni", 2),
    Column("PostgreSQL", 1),
)
ETCD_COLUMNS: Final = (
    Column("ENDPOINT"),
    Column("ID", 5),
    Column("VERSION", 7),
    Column("DB SIZE", 4, right=True),
    Column("IS LEADER", 1),
    Column("IS LEARNER", 8),
    Column("RAFT TERM", 2, right=True),
    Column("RAFT INDEX", 3, right=True),
    Column("RAFT APPLIED INDEX", 6, right=True),
    Column("ERRORS", 9),
)
PATRONI_COLUMNS: Final = (
    Column("Member"),
    Column("Host", 8),
    Column("Role", 1),
    Column("State", 2),
    Column("TL", 3, right=True),
    Column("Receive LSN", 6, right=True),
    Column("Lag", 7, right=True),
    Column("Replay LSN", 5, right=True),
    Column("Lag", 4, right=True),
    Column("Tags", 9),
    Column("Note", 9),
)


def build_tables(cluster: ClusterState) -> list[tuple[str, Reading[Any], TableView]]:
    """Return each source's title, reading and table; the writers only if there are any."""
    tables: list[tuple[str, Reading[Any], TableView]] = [
        ("Nodes", cluster.nodes, build_node_table(cluster)),
        ("etcd", cluster.etcd, build_etcd_table(cluster)),
        ("Patroni", cluster.patroni, build_patroni_table(cluster)),
    ]
    if cluster.writes.value:
        tables.append(("Writes", cluster.writes, build_writes(cluster.writes)))
    return tables


MIN_DETAIL_COLUMNS: Final = 44
"""The width below which the nodes have only their services."""
MIN_ROLE_COLUMNS: Final = 56
"""The width from which on the role of a member of another cluster fits beside the cluster's name."""


def build_node_table(cluster: ClusterState, width: int = 0) -> TableView:
    """Return the container, address, SSH connection and services of every node, for a pane of `width` if it is set."""
    reading = cluster.nodes
    rows = cluster.nodes.value or ()
    if all(node.container == "absent" for node in rows):
        return TableView(_lines_above(reading, (Cell(NO_NODES, "quiet"),)), NODE_COLUMNS, ())
    writing = find_writers(rows)
    above = _lines_above(reading, *((cell,) for cell in _primary_cells(rows)))
    if 0 < width < MIN_DETAIL_COLUMNS:
        services = tuple(_narrow_node_row(row, cluster, len(writing)) for row in rows)
        return TableView(above, (NODE_COLUMNS[0], *NODE_COLUMNS[-3:]), services)
    brief = 0 < width < MIN_ROLE_COLUMNS
    return TableView(above, NODE_COLUMNS, tuple(_node_row(row, cluster, len(writing), brief) for row in rows))


def _node_row(node: NodeHealth, cluster: ClusterState, writing: int, brief: bool) -> tuple[Cell, ...]:
    return (
        Cell(node.name, bold=True),
        state_cell(node.container),
        Cell(node.address or "none", "bad", "bad") if node.moved else Cell(node.address or "none"),
        state_cell(node.ssh),
        _etcd_cell(node, cluster.etcd),
        _patroni_cell(node, cluster.patroni, brief),
        _postgres_cell(node, writing),
    )


def _narrow_node_row(node: NodeHealth, cluster: ClusterState, writing: int) -> tuple[Cell, ...]:
    """Return only the services: etcd as a mark, as its own pane has the words, and PostgreSQL without one."""
    etcd = _etcd_cell(node, cluster.etcd)
    return (
        Cell(node.name, bold=True),
        replace(etcd, text="") if etcd.mark else etcd,
        _patroni_cell(node, cluster.patroni, brief=True),
        replace(_postgres_cell(node, writing), mark=""),
    )


def _service_cell(service: Service, node: NodeHealth) -> Cell:
    """Return the state of a service. Nothing runs in a container that has stopped."""
    if service == "none":
        return Cell("–", "quiet")
    if node.container in _DOWN:
        return state_cell("stopped")
    if node.container == "paused":
        return state_cell("paused")
    return state_cell(service)


def _etcd_cell(node: NodeHealth, etcd: Etcd) -> Cell:
    """Return the role of a node's etcd, or its state if it has none."""
    view = etcd.value
    member = next((row for row in view.endpoints if row.node == node.name), None) if view is not None else None
    if node.etcd not in ("running", "waiting") or view is None or member is None or not member.runs or etcd.error:
        return _service_cell(node.etcd, node)
    if view.is_foreign(member):
        return Cell("other cluster", "bad", "bad")
    if member.waits:
        return _waiting_cell(view)
    if not member.follows:
        return Cell("no leader", "warn", "half")
    return Cell("leader" if member.is_leader else "member", "ok", "on")


def _waiting_cell(view: EtcdView) -> Cell:
    """Return the state of a member that answers other members but no clients: with a majority, it waits for nothing."""
    return state_cell("no answer" if view.has_quorum else "waiting")


def _patroni_cell(node: NodeHealth, patroni: Patroni, brief: bool) -> Cell:
    """Return the role of a node's Patroni, or its state if it has none.

    In another cluster, the role follows the cluster's name. If the text must be `brief`, only the mark shows the role.
    """
    view = patroni.value
    if node.patroni != "running" or view is None:
        return _service_cell(node.patroni, node)
    for other in view.others:
        for member in other.members:
            if member.host == node.name:
                role = _role_cell(member, member.role in _LEADERS, is_current=True)
                return replace(role, text=other.scope if brief else f"{other.scope} {role.text.lower()}", bold=False)
    for member in view.members:
        if member.name == node.name:
            role = _role_cell(member, member.name == view.leader, patroni.error is None)
            return replace(role, text=role.text.lower(), bold=False)
    return state_cell("running")


def _postgres_cell(node: NodeHealth, writing: int) -> Cell:
    if node.full:
        return state_cell("full")
    if node.writes is None:
        return _service_cell(node.postgres, node)
    if node.read_only_default:
        return Cell("read-only", "warn", "warn")
    if node.writes and writing > 1:
        return Cell("read-write", "bad", "bad", bold=True)
    if node.sync_wait:
        return state_cell("writes wait")
    if node.refusal:
        return Cell("no writes", "bad", "bad")
    return state_cell("read-write" if node.writes else "read-only")


def build_etcd_table(cluster: ClusterState, width: int = 0) -> TableView:
    """Return the `endpoint status` of every member and the quorum, for a pane of `width` if it is set.

    Without a member, return why there is none.
    """
    reading = cluster.etcd
    view = cluster.etcd.value
    if view is None or not view.exists:
        empty_text = Cell(explain_no_etcd(cluster.nodes, taught=cluster.taught), "quiet")
        return TableView(_lines_above(reading, (empty_text,)), ETCD_COLUMNS, ())
    counts = _describe_counts(view)
    lines: list[Line] = [(Cell(counts), _quorum_cell(view))]
    if counts and 0 < width < measure_line(lines[0]):
        lines = [(Cell(f"{view.alive} of {view.members} alive, "), _quorum_cell(view))]
    foreign = [row.node for row in view.endpoints if view.is_foreign(row)]
    if foreign:
        lines.append((Cell(f"in another cluster: {', '.join(foreign)}", "bad", "bad", bold=True),))
    rows = tuple(_endpoint_row(row, view) for row in view.endpoints)
    return TableView(_lines_above(reading, *lines), ETCD_COLUMNS, rows)


def _describe_counts(view: EtcdView) -> str:
    return f"members {view.members}, majority {view.majority}, alive {view.alive}, " if view.members else ""


def _quorum_cell(view: EtcdView) -> Cell:
    if view.waits:
        return Cell(describe_wait(view).removeprefix("is "), "warn", "half", bold=True)
    if view.unsure:
        return Cell("quorum unknown: other members do not answer", "warn", "ask", bold=True)
    if not view.has_quorum:
        missing = view.majority - view.alive
        return Cell(f"NO QUORUM, {missing} more needed" if missing > 0 else "NO LEADER", "bad", "bad", bold=True)
    if view.alarms:
        return Cell(f"rejects writes: {', '.join(view.alarms)}", "bad", "bad", bold=True)
    if view.can_lose == 0:
        return Cell("can still lose 0", "warn", bold=True)
    return Cell(f"can still lose {view.can_lose}", "ok")


def _endpoint_row(member: EtcdEndpoint, view: EtcdView) -> tuple[Cell, ...]:
    def cell(value: object) -> Cell:
        return Cell("-", "quiet") if value is None else Cell(str(value))

    if view.is_foreign(member):
        leader = Cell("other cluster", "bad", "bad")
    elif member.waits:
        leader = _waiting_cell(view)
    elif member.refused:
        leader = state_cell("stopped")
    elif member.raft_term is None:
        leader = Cell("no answer", "bad", "bad")
    elif member.is_leader:
        leader = Cell("true", "ok", "on", bold=True)
    else:
        leader = Cell("false", "", "off")
    return (
        Cell(member.endpoint, bold=True),
        cell(member.member_id),
        cell(member.version),
        cell(None if member.db_size is None else format_size(member.db_size)),
        leader,
        cell(None if member.is_learner is None else str(member.is_learner).lower()),
        cell(member.raft_term),
        cell(member.raft_index),
        cell(member.raft_applied_index),
        _errors_cell(member),
    )


def _errors_cell(member: EtcdEndpoint) -> Cell:
    if member.waits:
        return Cell(member.errors, "warn")
    return Cell(member.errors, "quiet" if member.refused else "bad")


def build_patroni_table(cluster: ClusterState, width: int = 0) -> TableView:
    """Return `patronictl list` with each node's own status, for a pane of `width` if it is set.

    Without a cluster, return why there is none.
    """
    reading = cluster.patroni
    view = cluster.patroni.value
    others = tuple(row for other in list_other_clusters(cluster) for row in _other_rows(other))
    if view is None or not view.exists:
        if others:
            return TableView(_lines_above(reading), PATRONI_COLUMNS, others)
        empty_text = Cell(explain_no_cluster(cluster.nodes, taught=cluster.taught), "quiet")
        return TableView(_lines_above(reading, (empty_text,)), PATRONI_COLUMNS, ())
    is_current = reading.error is None
    parts = [Cell(f"{view.scope} ({view.system_id or 'initializing'})")]
    if is_current and view.leader is None and view.system_id:
        parts.append(Cell("NO LEADER", "bad", "bad", bold=True))
    elif is_current and view.leader is not None and view.holder is None:
        parts.append(Cell(f"{view.leader} holds the leader key but is not a member", "warn", "warn", bold=True))
    elif not is_current and view.leader is not None:
        parts.append(Cell(f"{view.leader} held the leader key {format_age(reading.age)} ago", "warn", "ask"))
    elif view.lease_left is not None:
        # In the table, a narrow pane would hide it.
        parts.append(Cell(f"the leader key expires within {view.lease_left} s", "warn", "warn", bold=True))
    if view.paused:
        parts.append(Cell("maintenance mode", "warn", "paused", bold=True))
    rows = tuple(_member_row(member, member.name == view.leader, is_current) for member in view.members)
    heading = fit_line(join_cells(parts), width) if width else join_cells(parts)
    return TableView(_lines_above(reading, heading), PATRONI_COLUMNS, (*rows, *others))


def _other_rows(cluster: OtherCluster) -> list[tuple[Cell, ...]]:
    """Return a heading and the members of a cluster with another scope."""
    text = f"{cluster.scope}, a separate cluster"
    if cluster.paused:
        text += " · maintenance mode"
    if cluster.system_id:
        text += f" ({cluster.system_id})"
    heading = Cell(text, bold=True)
    return [(heading,), *(_member_row(member, member.role in _LEADERS, is_current=True) for member in cluster.members)]


def _member_row(member: PatroniMember, holds_key: bool, is_current: bool) -> tuple[Cell, ...]:
    return (
        Cell(member.name, bold=True),
        Cell(member.host),
        _role_cell(member, holds_key, is_current),
        _member_state_cell(member, holds_key),
        Cell("" if member.timeline is None else str(member.timeline)),
        Cell(format_lsn(member.receive_lsn)),
        _lag_cell(member.receive_lag),
        Cell(format_lsn(member.replay_lsn)),
        _lag_cell(member.replay_lag),
        Cell(member.tags, "warn" if member.nofailover else ""),
        Cell(", ".join(_list_notes(member, holds_key, is_current)), "warn"),
    )


def _role_cell(member: PatroniMember, holds_key: bool, is_current: bool) -> Cell:
    """Return the member's role; a read-only server is no leader, even if it holds the leader key."""
    if not member.role:
        return Cell("–", "quiet")
    if member.writes and not holds_key:
        return Cell("Primary", "bad", "bad", bold=True) if is_current else Cell("Primary", "", "ask")
    if not holds_key:
        is_sync = member.role in ("Sync Standby", "Quorum Standby")
        return Cell(member.role, "accent", "sync") if is_sync else Cell(member.role, "", "off")
    if _is_demoted(member):
        return Cell("Replica", "", "off")
    if not is_current:
        return Cell("Primary", "quiet", "past star") if member.writes else Cell("unknown", "quiet", "ask")
    if not member.answers:
        return Cell(member.role, "warn", "warn", bold=True)
    return Cell(member.role, "accent", "star", bold=True)


def _is_demoted(holder: PatroniMember) -> bool:
    """Whether the holder of the leader key is read-only but should accept writes."""
    return holder.writes is False and holder.role != "Standby Leader"


def _member_state_cell(member: PatroniMember, holds_key: bool) -> Cell:
    if not member.answers:
        return Cell("no answer", "warn", "warn") if holds_key else Cell("no answer", "bad", "bad")
    leads = holds_key and not _is_demoted(member)
    if member.state == "running" and not leads and not member.writes:
        return Cell("running", "warn", "half")
    return state_cell(member.state)


def _list_notes(member: PatroniMember, holds_key: bool, is_current: bool) -> list[str]:
    notes = []
    if holds_key and is_current and _is_demoted(member):
        notes.append("holds the leader key but is read-only")
    if member.writes and not holds_key and is_current:
        notes.append("is a primary without the leader key")
    if member.pending_restart:
        notes.append("pending restart")
    if not member.answers:
        notes.append("does not answer")
        if holds_key and is_current:
            notes.append("holds the leader key")
    elif member.state == "running" and not holds_key and not member.writes:
        notes.append("not streaming")
    return notes


def _lag_cell(count: int | None) -> Cell:
    if count is None:
        return Cell("")
    return Cell("0", "ok") if count == 0 else Cell(format_size(count), "warn")


MIN_RATE_SHARE: Final = 0.75
"""The part of its rate from which on a writer counts as on time: the figures of single seconds vary."""
MIN_STRIP_SECONDS: Final = 20
"""The least number of seconds that are shown beside other facts."""


def build_events(events: Sequence[ClusterEvent]) -> TableView:
    """Return a line for each event, the newest first."""
    lines = tuple(_event_line(event) for event in reversed(events))
    return TableView(lines or ((Cell(NO_EVENTS, "quiet"),),), (), ())


# The panes ask for all events with every poll.
@lru_cache(MAX_KEPT_EVENTS)
def _event_line(event: ClusterEvent) -> Line:
    clock = time.strftime("%H:%M:%S", time.localtime(event.at))
    return (
        Cell(f"{clock} ", "quiet"),
        Cell("✓ ", "ok") if event.good else Cell("✗ ", "bad"),
        Cell(f"{event.kind:<8} ", "quiet"),
        Cell(event.sentence),
    )


def build_writes(reading: Writes, width: int = 0) -> TableView:
    """Return two lines for a single writer, or one for each of several, at most `width` columns wide if it is set.

    Each has a strip with a character a second: `█` all rows accepted, `▄` fewer than the rate, `×` none.
    """
    writers = reading.value or ()
    width = width or 1000
    if len(writers) == 1:
        (writer,) = writers
        lines = [draw_seconds(writer, min(width, HISTORY_SECONDS)), describe_writer(writer)]
    else:
        lines = _writer_lines(writers, width)
    return TableView(_lines_above(reading, *lines), (), ())


def _writer_lines(writers: Sequence[WriterStatus], width: int) -> list[Line]:
    """Return a line for each writer, with as many facts as fit. The strips are aligned."""
    names = max((len(writer.name) for writer in writers), default=0)
    for count in (4, 3, 2, 1):
        facts = [describe_writer(writer, count) for writer in writers]
        longest = max((measure_line(line) for line in facts), default=0)
        space = width - names - longest - 4
        if space >= MIN_STRIP_SECONDS:
            break
    length = max(1, min(space, HISTORY_SECONDS))
    return [
        (Cell(writer.name.ljust(names + 2), bold=True), *draw_seconds(writer, length), Cell("  "), *line)
        for writer, line in zip(writers, facts, strict=True)
    ]


def draw_seconds(writer: WriterStatus, length: int, before: str = " ") -> Line:
    """Return a character for each of the last seconds, aligned to the right; `before` fills the rest."""
    seconds = [_mark_second(rows, writer.rate) for rows in writer.per_second[-length:]]
    cells = [Cell(mark * len(list(group)), tone) for (mark, tone), group in groupby(seconds)]
    return Cell(before * (length - len(seconds)), "quiet"), *cells


def _mark_second(rows: int, rate: int) -> tuple[str, Tone]:
    if not rows:
        return "×", "bad"
    return ("▄", "warn") if rows < int(rate * MIN_RATE_SHARE) else ("█", "ok")


def describe_writer(writer: WriterStatus, count: int = 4) -> Line:
    """Return the first `count` facts: the server that accepts the rows, the lost rows, the longest gap, the rate."""
    outage = is_down(writer)
    if not writer.runs:
        facts = [Cell("writer stopped", "quiet", "off")]
    elif outage:
        facts = [Cell(f"no row accepted for {writer.silent:.0f} s", "bad", "bad", bold=True)]
    else:
        facts = [Cell(f"{writer.server} is accepting rows", "ok", "on")]
    if writer.lost is not None:
        text = f"{format_count(writer.lost, 'row')} lost"
        facts.append(Cell(text, "bad", "bad", bold=True) if writer.lost else Cell(text, "ok"))
    if not outage or writer.gap > writer.silent:
        facts.append(Cell(f"longest gap {writer.gap:.1f} s"))
    facts.append(Cell(f"{writer.rate} rows/s"))
    return join_cells(facts[:count])


def _lines_above(reading: Reading[Any], *lines: Line) -> tuple[Line, ...]:
    """Return the lines above a table, and last the error if the data is out of date."""
    if reading.error is None:
        return lines
    if reading.value is None:
        return ((Cell(reading.error, "bad"),),)
    return (*lines, (Cell(reading.error, "warn", "warn"),))
