"""Render the table of the etcd members."""

from __future__ import annotations

from typing import Final

from pghalab.cluster.health.etcd import describe_wait
from pghalab.cluster.models import (
    ClusterState,
    EtcdEndpoint,
    EtcdView,
)
from pghalab.cluster.render.notes import add_reading_error, explain_no_etcd
from pghalab.cluster.tables import Cell, Column, Line, TableView, measure_line, state_cell
from pghalab.text import format_size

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


def build_etcd_table(cluster: ClusterState, width: int = 0) -> TableView:
    """Return a table like `etcdctl endpoint status`, below a line about the quorum.

    `width` is the width of the pane, or 0 for no limit. Without any member, the table has only a line with the reason.
    """
    reading = cluster.etcd
    view = cluster.etcd.value
    if view is None or not view.exists:
        empty_text = Cell(explain_no_etcd(cluster.nodes, taught=cluster.taught), "quiet")
        return TableView(add_reading_error(reading, (empty_text,)), ETCD_COLUMNS, ())
    counts = _describe_counts(view)
    lines: list[Line] = [(Cell(counts), _quorum_cell(view))]
    if counts and 0 < width < measure_line(lines[0]):
        lines = [(Cell(f"{view.alive} of {view.members} alive, "), _quorum_cell(view))]
    foreign = [row.node for row in view.endpoints if view.is_foreign(row)]
    if foreign:
        lines.append((Cell(f"in another cluster: {', '.join(foreign)}", "bad", "bad", bold=True),))
    rows = tuple(_endpoint_row(row, view) for row in view.endpoints)
    return TableView(add_reading_error(reading, *lines), ETCD_COLUMNS, rows)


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
        leader = waiting_cell(view)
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


def waiting_cell(view: EtcdView) -> Cell:
    """Return the state of a member that answers its peers but no clients.

    That is `waiting` while etcd has no quorum. With a quorum, there is nothing to wait for, so it is `no answer`.
    """
    return state_cell("no answer" if view.has_quorum else "waiting")
