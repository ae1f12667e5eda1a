"""Decide whether the cluster accepts writes, from the reports of its servers and of the writers."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final, Literal

from pghalab.cluster.models import ClusterState, NodeHealth, WriterStatus
from pghalab.cluster.tables import Cell
from pghalab.text import join_words

OUTAGE_AFTER_SECONDS: Final = 2.0
"""Seconds without a confirmed row after which an outage is shown."""
DEFAULT_WRITER: Final = "writer"
"""The default name of a writer. The lessons call this writer the shop."""
_CELLS: Final = {
    "accepted": Cell("", "ok", "on"),
    "exempt": Cell("", "ok", "on"),
    "unknown": Cell("", "warn", "ask"),
    "refused": Cell("", "bad", "bad"),
    "stranded": Cell("", "bad", "bad"),
}


@dataclass(frozen=True, slots=True)
class WriteStatus:
    """Whether the cluster accepts writes."""

    state: Literal["accepted", "exempt", "unknown", "refused", "stranded"]
    """`exempt`: it is a standby cluster; `stranded`: a program cannot write, but the cluster is not the reason."""
    text: str


def is_down(writer: WriterStatus) -> bool:
    """Whether a writer runs, but its rows are not confirmed."""
    return writer.runs and writer.silent >= OUTAGE_AFTER_SECONDS


def get_writer_label(writer: WriterStatus) -> str:
    """Return the name that the lessons use for a writer."""
    return "shop" if writer.name == DEFAULT_WRITER else writer.name


def judge_writes(cluster: ClusterState) -> WriteStatus | None:
    """Return whether the shop can write, or could if it were running; None while there is no cluster to write to.

    The headline, the alerts and the exit status of `pghalab status` all use this result. Patroni's roles are ignored,
    because a leader that hangs accepts no writes.
    """
    running = [writer for writer in cluster.writes.value or () if writer.runs and not cluster.writes.error]
    servers = _judge_servers(cluster)
    if down := [writer for writer in running if is_down(writer)]:
        names = "the shop" if len(running) == 1 else join_words([get_writer_label(writer) for writer in down])
        text = f"{names} cannot write: down {min(writer.silent for writer in down):.0f} s"
        ready = {row.name for row in _list_servers(cluster) if _is_ready(row)}
        # A program that has not found the new leader proves nothing about that server.
        is_elsewhere = servers is None or servers.state == "exempt" or ready - {writer.server for writer in down}
        return WriteStatus("stranded" if is_elsewhere or down != running else "refused", text)
    # The shop notices a dead server only after a while.
    alive = {row.name for row in cluster.nodes.value or () if row.postgres == "running"}
    if used := sorted({writer.server for writer in running} & alive):
        subject = "the shop is writing" if len(running) == 1 else f"{len(running)} programs are writing"
        return WriteStatus("accepted", f"{subject} to {join_words(used)}")
    return servers


def describe_writes(cluster: ClusterState) -> Cell | None:
    """Return the result of `judge_writes` for a screen. The tone `bad` means that the shop cannot write."""
    status = judge_writes(cluster)
    return None if status is None else replace(_CELLS[status.state], text=status.text, bold=True)


def _judge_servers(cluster: ClusterState) -> WriteStatus | None:
    servers = _list_servers(cluster)
    if not servers or cluster.nodes.error:
        return None
    if names := [row.name for row in servers if _is_ready(row)]:
        return WriteStatus("accepted", f"{join_words(names)} {'accepts' if len(names) == 1 else 'accept'} writes")
    if cluster.patroni.value is not None and cluster.patroni.value.is_standby:
        return WriteStatus("exempt", "a standby cluster, which is read-only")
    if any(map(_may_be_ready, servers)):
        return WriteStatus("unknown", "no server is known to accept writes")
    return WriteStatus("refused", "no server accepts writes")


def _is_ready(row: NodeHealth) -> bool:
    """Whether a new client could write to a server."""
    is_doubtful = row.client_access is not None and row.client_access.state == "unknown"
    return _reports_writes(row) and not is_doubtful


def _reports_writes(row: NodeHealth) -> bool:
    return row.accepts_writes and not (row.sync_wait or row.full or row.refusal)


def _may_be_ready(row: NodeHealth) -> bool:
    """Whether a server may accept writes, as nothing proves otherwise. A node without any answer may only be slow."""
    if row.container not in ("running", "unknown"):
        return False
    is_node_silent = {row.etcd, row.patroni, row.postgres} <= {"no answer", "unknown"}
    return row.postgres == "unknown" or is_node_silent or _reports_writes(row)


def _list_servers(cluster: ClusterState) -> Sequence[NodeHealth]:
    """Return the servers of the lab's cluster; none before its database exists."""
    rows = [row for row in cluster.nodes.value or () if row.container not in ("absent", "foreign")]
    system_id = cluster.patroni.value.system_id if cluster.patroni.value is not None else ""
    if not system_id and not any(row.managed for row in rows):
        return ()
    return [row for row in rows if row.postgres != "none" and (not system_id or row.system_id in ("", system_id))]
