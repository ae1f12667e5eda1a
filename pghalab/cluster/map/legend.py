"""Build the status lines around the boxes of the cluster map: the shop's writes, etcd and the leader key."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from pghalab.cluster.models import ClusterState, EtcdEndpoint, EtcdView, WriterStatus
from pghalab.cluster.render.patroni import list_other_clusters
from pghalab.cluster.render.writes import draw_sparkline
from pghalab.cluster.tables import Cell, Line, measure_line
from pghalab.cluster.write_status import describe_writes, get_writer_label, is_down
from pghalab.cluster.writers import HISTORY_SECONDS
from pghalab.text import format_count, one_line, truncate

LABEL_COLUMNS: Final = 5
"""The width of the labels `shop`, `etcd` and `key`, with the space after them."""
ETCD_LABEL: Final = Cell("etcd ", bold=True)
MAX_NAME_CHARACTERS: Final = 12
MAX_BAR_COLUMNS: Final = 30
DEFAULT_TTL: Final = 30
"""Patroni's default for `ttl`, in seconds."""


def list_writers(cluster: ClusterState) -> Sequence[WriterStatus]:
    """Return the writers that run, or else those that have just ended."""
    writers = cluster.writes.value or ()
    return [writer for writer in writers if writer.runs] or writers


def draw_shop(
    cluster: ClusterState, writers: Sequence[WriterStatus], width: int, *, names_server: bool = False
) -> list[Line]:
    """Return a line for each writer: a sparkline with one character a second, and the writer's status.

    With `names_server`, the status names the server to which it is writing. Without any writer, return one line on
    whether the cluster accepts writes, or none if there is no cluster.
    """
    if not writers:
        status = describe_writes(cluster)
        if status is None:
            return []
        cell = Cell(status.text, "quiet") if status.tone == "ok" else replace(status, bold=False)
        return [(cell,)]
    names = [truncate(get_writer_label(writer), MAX_NAME_CHARACTERS) for writer in writers]
    label = max(LABEL_COLUMNS - 1, *map(len, names)) + 1
    # With several writers, only the server's name shows which arrow belongs to which writer.
    facts = [_describe_writer(writer, names_server=names_server or len(writers) > 1) for writer in writers]
    # Reserve room for the outage text, so that the sparkline keeps its length when the writes stop.
    facts_width = max(len(" down 100 s"), *map(measure_line, facts))
    length = max(1, min(width - label - facts_width, HISTORY_SECONDS))
    return [
        (Cell(name.ljust(label), bold=True), *draw_sparkline(writer, length, "·"), *fact)
        for name, writer, fact in zip(names, writers, facts, strict=True)
    ]


def _describe_writer(writer: WriterStatus, *, names_server: bool) -> Line:
    if is_down(writer):
        return (Cell(f" down {writer.silent:.0f} s", "bad", bold=True),)
    lost = (Cell(f" {format_count(writer.lost, 'row')} lost", "bad", bold=True),) if writer.lost else ()
    if not writer.runs:
        return (Cell(" closed", "quiet"), *lost)
    if names_server and writer.server:
        return (Cell(f" → {writer.server}"), *lost)
    return lost or (Cell(f" {writer.rate} rows/s", "quiet"),)


def draw_etcd(cluster: ClusterState, *, brief: bool = False) -> Line:
    """Return a line with a status symbol for each etcd member, and the state of the quorum."""
    view = cluster.etcd.value
    state = describe_etcd(cluster, brief=brief)
    if view is None or not view.exists or cluster.etcd.error:
        return (ETCD_LABEL, state)
    gap = "" if brief else " "
    marks = [cell for row in view.endpoints for cell in (_mark_member(row, view), Cell(gap))]
    return (ETCD_LABEL, *marks, Cell(" "), state)


def describe_etcd(cluster: ClusterState, *, brief: bool) -> Cell:
    """Return etcd's quorum, or why it is not known."""
    view = cluster.etcd.value
    if view is None or not view.exists:
        return Cell("not running", "quiet")
    if cluster.etcd.error:
        return Cell("unknown", "warn", "ask")
    return _describe_quorum(view, brief=brief)


def get_etcd_member_mark(cluster: ClusterState, node: str) -> Cell:
    """Return the status symbol of a node's etcd member."""
    view = cluster.etcd.value
    if view is None or cluster.etcd.error:
        return Cell("?", "quiet")
    return next((_mark_member(row, view) for row in view.endpoints if row.node == node), Cell("○", "quiet"))


def _mark_member(row: EtcdEndpoint, view: EtcdView) -> Cell:
    if row.follows and not view.is_foreign(row):
        return Cell("●", "ok")
    if row.runs and not view.is_foreign(row) and not view.has_quorum:
        return Cell("◐", "warn")
    # While the cluster is founded, a member that has not started yet is no fault.
    is_expected = view.has_joined(row.node) or row.node in view.removed
    return Cell("✗", "bad") if is_expected else Cell("○", "quiet")


def _describe_quorum(view: EtcdView, *, brief: bool) -> Cell:
    if view.waits:
        is_counted = not brief and view.alive < view.majority
        return Cell(f"no majority: {view.alive} up, {view.majority} needed" if is_counted else "waiting", "warn")
    if view.unsure:
        return Cell("quorum unknown", "warn")
    if not view.has_quorum:
        if view.alive >= view.majority:
            return Cell("no leader", "bad", bold=True)
        return Cell("NO QUORUM" if brief else f"NO QUORUM, {view.majority} needed", "bad", bold=True)
    if view.alarms:
        return Cell("rejects writes", "bad", bold=True)
    return Cell("quorum" if brief else f"quorum, can lose {view.can_lose}", "quiet" if view.can_lose else "warn")


def draw_leader_key(cluster: ClusterState, width: int) -> Line:
    """Return the holder of the leader key, and its countdown if it is not renewed; empty without a cluster."""
    view = cluster.patroni.value
    label = Cell("key".ljust(LABEL_COLUMNS), bold=True)
    if view is None or not view.exists:
        return ()
    if cluster.patroni.error:
        return (label, Cell("unknown, cannot read it from etcd", "warn", "ask"))
    if view.leader is None:
        return (label, Cell("free: no leader", "bad", bold=True) if view.system_id else Cell("free", "quiet"))
    holder = (label, Cell(view.leader, "accent", "star"))
    if view.lease_left is None:
        return (*holder, Cell(" holds the leader key", "quiet"))
    ttl = max(view.ttl or DEFAULT_TTL, view.lease_left, 1)
    length = max(0, min(width - measure_line(holder) - len(f"  expires in {ttl} s"), MAX_BAR_COLUMNS))
    left = round(length * view.lease_left / ttl)
    bar = (Cell(f" {'█' * left}", "warn"), Cell("░" * (length - left), "quiet")) if length else ()
    return (*holder, *bar, Cell(f" expires in {view.lease_left} s", "warn", bold=True))


def draw_leader_keys(cluster: ClusterState, width: int) -> list[Line]:
    """Return the line of the leader key. With several clusters, each has a line that names it."""
    own = draw_leader_key(cluster, width)
    view = cluster.patroni.value
    others = list_other_clusters(cluster)
    if view is None or not own or not others:
        return [own] if own else []
    # An error or a countdown needs the whole line.
    if not cluster.patroni.error and view.lease_left is None:
        own = _draw_leader("key", view.scope, view.leader, width)
    lines = [own]
    for other in others:
        leader = None if other.leader is None else other.leader.host
        lines.append(_draw_leader("", other.scope, leader, width))
    return lines


def _draw_leader(label: str, scope: str, leader: str | None, width: int) -> Line:
    holder = Cell(leader, "accent", "star") if leader else Cell("no leader", "bad", bold=True)
    room = max(1, width - LABEL_COLUMNS - len(": ") - measure_line((holder,)))
    return (Cell(label.ljust(LABEL_COLUMNS), bold=True), Cell(f"{truncate(one_line(scope), room)}: ", "quiet"), holder)


def list_notes(cluster: ClusterState) -> list[Line]:
    """Return a line for each warning that has no room in a box: a blocking firewall rule, and maintenance mode."""
    notes: list[Line] = []
    if names := [row.name for row in cluster.nodes.value or () if row.firewall]:
        # Several names would not fit. Their boxes are dashed.
        nodes = names[0] if len(names) == 1 else f"{len(names)} nodes"
        notes.append((Cell(f"a firewall rule cuts off {nodes}", "bad", "bad"),))
    if cluster.patroni.value is not None and cluster.patroni.value.paused:
        notes.append((Cell("maintenance mode: no failover", "warn", "paused"),))
    return notes
