"""Render the table of the nodes and their services."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from pghalab.cluster.models import (
    ClusterState,
    Etcd,
    NodeHealth,
    Patroni,
    Service,
)
from pghalab.cluster.primaries import describe_fenced_primaries, find_committing_servers, find_primaries
from pghalab.cluster.render.etcd import waiting_cell
from pghalab.cluster.render.notes import DOWN_STATES, add_reading_error
from pghalab.cluster.render.patroni import LEADER_ROLES, role_cell
from pghalab.cluster.tables import (
    Cell,
    Column,
    Line,
    TableView,
    state_cell,
)

NO_NODES: Final = "No nodes yet. Create them with the deploy step or in the lab menu (L)."
NODE_COLUMNS: Final = (
    Column("Node"),
    Column("Container", 4),
    Column("Address", 6),
    Column("ssh", 5),
    Column("etcd", 3),
    Column("Patroni", 2),
    Column("PostgreSQL", 1),
)
MIN_DETAIL_COLUMNS: Final = 44
"""In a narrower pane, the table shows only the nodes' services."""
MIN_ROLE_COLUMNS: Final = 56
"""The minimum width for showing both the scope and the role of a member of another Patroni cluster."""


def build_node_table(cluster: ClusterState, width: int = 0) -> TableView:
    """Return a table with the container, address, SSH connection and services of every node.

    `width` is the width of the pane, or 0 for no limit.
    """
    reading = cluster.nodes
    rows = cluster.nodes.value or ()
    if all(node.container == "absent" for node in rows):
        return TableView(add_reading_error(reading, (Cell(NO_NODES, "quiet"),)), NODE_COLUMNS, ())
    writing = find_committing_servers(rows)
    above = add_reading_error(reading, *((cell,) for cell in describe_primaries(rows)))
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
    """Return a row with only the services, for a narrow pane.

    etcd has only its status symbol, because the etcd pane has the text. PostgreSQL has only its text.
    """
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
    if node.container in DOWN_STATES:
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
        return waiting_cell(view)
    if not member.follows:
        return Cell("no leader", "warn", "half")
    return Cell("leader" if member.is_leader else "member", "ok", "on")


def _patroni_cell(node: NodeHealth, patroni: Patroni, brief: bool) -> Cell:
    """Return the role of a node's Patroni, or its state if it has none.

    For a member of another cluster, the text is that cluster's scope and then the role. With `brief`, only the status
    symbol shows that role.
    """
    view = patroni.value
    if node.patroni != "running" or view is None:
        return _service_cell(node.patroni, node)
    for other in view.others:
        for member in other.members:
            if member.host == node.name:
                role = role_cell(member, member.role in LEADER_ROLES, is_current=True)
                return replace(role, text=other.scope if brief else f"{other.scope} {role.text.lower()}", bold=False)
    for member in view.members:
        if member.name == node.name:
            role = role_cell(member, member.name == view.leader, patroni.error is None)
            return replace(role, text=role.text.lower(), bold=False)
    return state_cell("running")


def _postgres_cell(node: NodeHealth, writing: int) -> Cell:
    if node.full:
        return state_cell("full")
    if node.writes is None:
        return _service_cell(node.postgres, node)
    if node.read_only_default:
        return Cell("read-only", "warn", "warn")
    if node.writes and writing > 1 and not node.sync_wait:
        return Cell("read-write", "bad", "bad", bold=True)
    if node.sync_wait:
        return state_cell("writes wait")
    if node.refusal:
        return Cell("no writes", "bad", "bad")
    return state_cell("read-write" if node.writes else "read-only")


def describe_primaries(rows: tuple[NodeHealth, ...]) -> Line:
    """Return the warning of a split brain, or of a primary that confirms no writes."""
    writing = find_committing_servers(rows)
    primaries = find_primaries(rows)
    if len(writing) > 1:
        return (Cell(f"{len(writing)} SERVERS ACCEPT WRITES: {', '.join(writing)}", "bad", "bad", bold=True),)
    if fenced := describe_fenced_primaries(rows):
        count = f"{len(primaries)} primaries, " if len(primaries) > 1 else ""
        return (Cell(f"{count}{fenced}", "warn", "warn", bold=True),)
    return ()
