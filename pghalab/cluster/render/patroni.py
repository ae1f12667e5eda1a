"""Render the table of the Patroni members."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from pghalab.cluster.models import (
    ClusterState,
    OtherCluster,
    PatroniMember,
)
from pghalab.cluster.render.notes import add_reading_error, explain_no_cluster
from pghalab.cluster.tables import Cell, Column, TableView, fit_line, format_age, format_lsn, join_cells, state_cell
from pghalab.text import format_size

LEADER_ROLES: Final = ("Leader", "Standby Leader")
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


def build_patroni_table(cluster: ClusterState, width: int = 0) -> TableView:
    """Return a table like `patronictl list`, updated with the status that each node reports.

    `width` is the width of the pane, or 0 for no limit. Without a cluster, the table has only a line with the reason.
    """
    reading = cluster.patroni
    view = cluster.patroni.value
    others = tuple(row for other in list_other_clusters(cluster) for row in _other_rows(other))
    if view is None or not view.exists:
        if others:
            return TableView(add_reading_error(reading), PATRONI_COLUMNS, others)
        empty_text = Cell(explain_no_cluster(cluster.nodes, taught=cluster.taught), "quiet")
        return TableView(add_reading_error(reading, (empty_text,)), PATRONI_COLUMNS, ())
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
    return TableView(add_reading_error(reading, heading), PATRONI_COLUMNS, (*rows, *others))


def list_other_clusters(cluster: ClusterState) -> list[OtherCluster]:
    """Return the Patroni clusters with another scope, including stopped servers known only from their data."""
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


def _other_rows(cluster: OtherCluster) -> list[tuple[Cell, ...]]:
    """Return a heading and the members of a cluster with another scope."""
    text = f"{cluster.scope}, a separate cluster"
    if cluster.paused:
        text += " · maintenance mode"
    if cluster.system_id:
        text += f" ({cluster.system_id})"
    heading = Cell(text, bold=True)
    return [
        (heading,),
        *(_member_row(member, member.role in LEADER_ROLES, is_current=True) for member in cluster.members),
    ]


def _member_row(member: PatroniMember, holds_key: bool, is_current: bool) -> tuple[Cell, ...]:
    return (
        Cell(member.name, bold=True),
        Cell(member.host),
        role_cell(member, holds_key, is_current),
        _member_state_cell(member, holds_key),
        Cell("" if member.timeline is None else str(member.timeline)),
        Cell(format_lsn(member.receive_lsn)),
        _lag_cell(member.receive_lag),
        Cell(format_lsn(member.replay_lsn)),
        _lag_cell(member.replay_lag),
        Cell(member.tags, "warn" if member.nofailover else ""),
        Cell(", ".join(_list_notes(member, holds_key, is_current)), "warn"),
    )


def role_cell(member: PatroniMember, holds_key: bool, is_current: bool) -> Cell:
    """Return the member's role. A read-only server is shown as a replica, even if it holds the leader key.

    A standby leader is the exception. `is_current` is False if the leader key cannot be read, so that `holds_key` may
    be stale.
    """
    if not member.role:
        return Cell("–", "quiet")
    if member.writes and not holds_key:
        return Cell("Primary", "bad", "bad", bold=True) if is_current else Cell("Primary", "", "ask")
    if not holds_key:
        is_sync = member.role in ("Sync Standby", "Quorum Standby")
        return Cell(member.role, "accent", "sync") if is_sync else Cell(member.role, "", "on")
    if _is_demoted(member):
        return Cell("Replica", "", "on")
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
