"""Derive the contents of the cluster map: the texts in each machine's box, and the replication links between them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final, Literal

from pghalab.cluster.models import ClusterState, NodeHealth, PatroniMember
from pghalab.cluster.primaries import find_committing_servers
from pghalab.cluster.tables import Cell, Tone
from pghalab.text import format_size

MAX_FIRST_ROW_MACHINES: Final = 3
"""The most machines in the first row. Further servers are in the second."""
MAX_SECOND_ROW_MACHINES: Final = 2
"""The most machines in the second row. Further ones are only in the tables."""
MIN_SHOWN_LAG_BYTES: Final = 100_000
"""The smallest replication lag that is shown. The servers are polled at different times, which looks like a small lag.
"""
NOTHING: Final = Cell("")
NO_MACHINE: Final = Cell("no machine", "quiet")
NO_DATABASE: Final = Cell("no database", "quiet")
POWER_OFF: Final = Cell("power off", "bad", "bad", bold=True)
SHORT_TEXTS: Final = {
    "standby leader": "standby",
    "quorum replica": "◆ quorum",
    "sync replica": "◆ sync",
    "has the key": "has key",
    "etcd is running": "etcd is up",
    "etcd is waiting": "etcd waiting",
    "etcd is stopped": "etcd stopped",
    "no database": "no DB",
    "✗ power off": "✗ off",
}
"""Abbreviations for the texts that are too long for a small box."""
_ROLES: Final = {
    "Leader": Cell("leader", "accent", bold=True),
    "Standby Leader": Cell("standby leader", "accent", bold=True),
    "Sync Standby": Cell("sync replica", "accent"),
    "Quorum Standby": Cell("quorum replica", "accent"),
}


@dataclass(frozen=True, slots=True)
class MapNode:
    """A node, as its box shows it."""

    name: str
    role: Cell
    """Its role in Patroni, or why it has none."""
    database: Cell = NOTHING
    """The state of its PostgreSQL, such as `read-write` or `streaming`."""
    star: Cell = NOTHING
    """A star if the node holds the leader key; otherwise empty."""
    scope: str = ""
    """The scope of its Patroni cluster, if that is not the lab's main cluster."""
    timeline: int | None = None
    is_cut_off: bool = False

    @property
    def tone(self) -> Tone:
        """The semantic colour of its box's border."""
        if self.is_cut_off or "bad" in (self.role.tone, self.database.tone):
            return "bad"
        return "accent" if self.star.tone == "accent" else "quiet"


@dataclass(frozen=True, slots=True)
class ReplicationLink:
    """A replication connection from the server `source` to the server `target`."""

    source: str
    target: str
    state: Literal["streaming", "copying", "stalled", "doubtful"]
    """`copying`: a base backup; `stalled`: no WAL arrives; `doubtful`: one end reports it, the other is silent."""


def list_machine_rows(cluster: ClusterState) -> list[list[MapNode]]:
    """Return the machines to draw, in up to two rows.

    The first row has the cluster's database servers. The second has the other nodes, but only while one of them runs a
    database or none of the servers has one.
    """
    rows = cluster.nodes.value or ()
    servers = rows[: min(cluster.data_nodes, MAX_FIRST_ROW_MACHINES)]
    others = rows[len(servers) :]
    in_use = [row for row in others if row.postgres != "none" or row.patroni != "none"]
    if in_use or not any(_has_database(row, cluster) for row in servers):
        shown = [*in_use, *(row for row in others if row not in in_use)][:MAX_SECOND_ROW_MACHINES]
        others = tuple(row for row in others if row in shown)
    else:
        others = ()
    return [[_describe_machine(row, cluster) for row in group] for group in (servers, others) if group]


def list_links(cluster: ClusterState) -> list[ReplicationLink]:
    """Return the replication links that PostgreSQL reports, at most one to each server."""
    rows = {row.name: row for row in cluster.nodes.value or ()}
    links = {link.target: link for link in _list_sender_only_links(rows)}
    for row in rows.values():
        # Patroni can report a promotion before the server itself was asked again.
        if row.source and not row.writes:
            links[row.name] = _build_link(row, row.source, cluster)
    return [link for link in links.values() if link.source in rows and link.source != link.target]


def _build_link(row: NodeHealth, source: str, cluster: ClusterState) -> ReplicationLink:
    """Return the link that a replica reports to its upstream server `source`."""
    if row.stalled:
        return ReplicationLink(source, row.name, "stalled")
    answers = any(other.name == source and other.source is not None for other in cluster.nodes.value or ())
    return ReplicationLink(source, row.name, "streaming" if answers else "doubtful")


def _list_sender_only_links(rows: dict[str, NodeHealth]) -> Iterator[ReplicationLink]:
    """Yield the links that only the sending server reports, because the receiving server cannot answer."""
    for row in rows.values():
        for receiver in row.receivers:
            target = rows.get(receiver.node)
            # A backup program on a node takes a base backup, too, but it makes no server there.
            if target is not None and target.source is None and target.postgres != "none":
                yield ReplicationLink(row.name, target.name, "copying" if receiver.is_copy else "doubtful")


def _find_member(name: str, cluster: ClusterState) -> tuple[str, PatroniMember | None]:
    """Return the scope of a node's Patroni cluster (empty for the lab's main cluster), and its member there."""
    view = cluster.patroni.value
    if view is None:
        return "", None
    for other in view.others:
        for member in other.members:
            if member.host == name:
                return other.scope, member
    return "", next((member for member in view.members if member.name == name), None)


def _has_database(row: NodeHealth, cluster: ClusterState) -> bool:
    """Whether a database runs on the node, or is known to be on its disk."""
    runs = row.postgres in ("running", "starting") or row.patroni in ("running", "starting")
    is_known = bool(row.system_id) if row.managed is None else row.managed
    return runs or is_known or bool(row.other_scope) or _find_member(row.name, cluster)[1] is not None


def _describe_machine(row: NodeHealth, cluster: ClusterState) -> MapNode:
    scope, member = _find_member(row.name, cluster)
    if cells := _describe_node(row, cluster):
        role, database = cells
    else:
        role = _describe_role(row, member, cluster, is_own=not scope)
        database = _describe_database(row, member, cluster)
    star = _draw_star(row.name, member if scope else None, cluster)
    if cluster.nodes.error:
        role, database, star = (replace(cell, tone="quiet", bold=False) for cell in (role, database, star))
    timeline = member.timeline if member is not None and member.answers else None
    return MapNode(row.name, role, database, star, scope or row.other_scope, timeline, bool(row.firewall))


def _draw_star(name: str, other: PatroniMember | None, cluster: ClusterState) -> Cell:
    """Return the star that marks the holder of the leader key, or an empty cell for any other node.

    If the node belongs to a Patroni cluster other than the lab's main one, `other` is its member there.
    """
    if other is not None:
        return Cell("★", "accent") if other.role.endswith("Leader") else NOTHING
    if cluster.patroni.value is None or cluster.patroni.value.leader != name:
        return NOTHING
    return Cell("☆", "quiet") if cluster.patroni.error else Cell("★", "accent")


def _describe_node(row: NodeHealth, cluster: ClusterState) -> tuple[Cell, Cell] | None:
    """Return a state and a detail for the box of a machine that is down, unreachable or without a running database.

    Return None for any other machine: its box shows the roles of Patroni and PostgreSQL.
    """
    if row.container in ("absent", "foreign"):
        return NO_MACHINE, NOTHING
    if row.container == "paused":
        return Cell("frozen", "bad", "paused", bold=True), NOTHING
    if row.container == "exited":
        return POWER_OFF, NOTHING
    if row.ssh != "up":
        # One text for all states of the connection, which change with every attempt.
        return Cell("connecting" if row.ssh != "refused" else "no login", "warn"), Cell("?", "quiet")
    if row.postgres == "none" or not _has_database(row, cluster):
        if "no answer" in (row.postgres, row.patroni):
            # A tunnel accepts every connection, so a timeout does not prove that there is a server.
            return Cell("no answer", "warn"), Cell("?", "quiet")
        etcd = _describe_etcd(row, cluster)
        return (etcd, NO_DATABASE) if etcd else (Cell("empty", "quiet"), NOTHING)
    if row.postgres == "stopped" and row.patroni in ("stopped", "none"):
        return Cell("stopped", "bad", "bad", bold=True), NOTHING
    return None


def _describe_etcd(row: NodeHealth, cluster: ClusterState) -> Cell | None:
    """Return the state of a machine's etcd; None if it has never run there, or is unknown."""
    view = cluster.etcd.value
    if row.etcd == "stopped" and view is not None and view.has_joined(row.name):
        return Cell("etcd is stopped", "bad")
    return {"running": Cell("etcd is running", "ok"), "waiting": Cell("etcd is waiting", "warn")}.get(row.etcd)


def _describe_role(row: NodeHealth, member: PatroniMember | None, cluster: ClusterState, *, is_own: bool) -> Cell:
    if row.patroni in ("stopped", "none"):
        # Outside the lab's cluster, a server without Patroni is no fault.
        return Cell("no Patroni", "bad" if row.managed or member is not None else "quiet")
    if row.patroni == "no answer":
        return Cell("no answer", "warn")
    if member is None:
        return Cell("?" if row.patroni == "unknown" else "not joined", "quiet")
    if is_own and cluster.patroni.error:
        # Without the key, only the server's own role is known.
        if row.writes is None:
            return Cell("?", "quiet")
        return Cell("primary" if row.writes else "replica", "quiet")
    if member.role == "Leader" and row.writes is False:
        return Cell("has the key", "warn")
    if member.role == "Replica" and row.writes:
        return Cell("primary", "warn")
    return _ROLES.get(member.role, Cell("replica"))


def _describe_database(row: NodeHealth, member: PatroniMember | None, cluster: ClusterState) -> Cell:
    state = member.state if member is not None and member.answers else ""
    receivers = [receiver for other in cluster.nodes.value or () for receiver in other.receivers]
    is_copied = row.writes is None and any(receiver.is_copy and receiver.node == row.name for receiver in receivers)
    if is_copied or state == "creating replica":
        return Cell("copying", "warn", "half")
    if row.postgres == "no answer":
        return Cell("hangs", "bad", "bad", bold=True)
    if row.full:
        return Cell("full", "bad", "bad", bold=True)
    if row.writes:
        return _describe_primary(row, find_committing_servers(cluster.nodes.value or ()))
    if row.writes is False:
        return _describe_standby(row, member, cluster)
    if state.endswith("failed") or state == "crashed":
        return Cell("failed", "bad", "bad", bold=True)
    if state.startswith(("starting", "restarting", "initializing", "running custom")) or row.postgres == "starting":
        return Cell("starting", "warn", "half")
    if state == "stopping":
        return Cell("stopping", "warn", "half")
    if row.postgres == "running" and row.patroni == "none":
        return Cell("running")
    # Its Patroni runs, and is about to start it.
    return Cell("stopped", "warn", "off") if row.postgres == "stopped" else Cell("?", "quiet")


def _describe_primary(row: NodeHealth, writers: Sequence[str]) -> Cell:
    if row.read_only_default:
        return Cell("read-only", "warn")
    if row.sync_wait:
        return Cell("writes wait", "bad", bold=True)
    if row.refusal:
        return Cell("no writes", "bad", bold=True)
    if len(writers) > 1 and row.name in writers:
        return Cell("READ-WRITE", "bad", bold=True)
    return Cell("read-write", "ok")


def _describe_standby(row: NodeHealth, member: PatroniMember | None, cluster: ClusterState) -> Cell:
    if row.source is None:
        return Cell("read-only")
    if not row.source:
        return Cell("no source", "warn")
    state = _build_link(row, row.source, cluster).state
    if state == "stalled":
        return Cell("stalled", "bad", "bad")
    if state != "streaming":
        return Cell("waiting", "warn")
    lag = None if member is None else member.replay_lag
    if lag is not None and lag >= MIN_SHOWN_LAG_BYTES:
        return Cell(f"lag {format_size(lag)}", "warn")
    return Cell("streaming", "ok")
