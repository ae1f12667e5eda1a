"""Decide whether the cluster accepts writes, from what its servers and the shop report."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from pghalab.cluster.models import ClusterState, NodeHealth, WriterStatus
from pghalab.cluster.tables import Cell
from pghalab.text import join_words

SILENT: Final = 2.0
"""Seconds without a confirmed row after which an outage is shown."""
DEFAULT_WRITER: Final = "writer"
"""The name of a writer that was started without one. The lessons call it the shop."""


def is_down(writer: WriterStatus) -> bool:
    """Whether a writer runs, but its rows are not confirmed."""
    return writer.runs and writer.silent >= SILENT


def name_writer(writer: WriterStatus) -> str:
    """Return the name that the lessons use for a writer."""
    return "shop" if writer.name == DEFAULT_WRITER else writer.name


def describe_writes(cluster: ClusterState) -> Cell | None:
    """Return whether the shop can write, or would if it ran; None while there is no cluster to write to.

    The tone `bad` means that it cannot. The roles do not count: a leader that hangs accepts nothing.
    """
    running = [writer for writer in cluster.writes.value or () if writer.runs and not cluster.writes.error]
    if down := [writer for writer in running if is_down(writer)]:
        names = "the shop" if len(running) == 1 else join_words([name_writer(writer) for writer in down])
        seconds = min(writer.silent for writer in down)
        return Cell(f"{names} cannot write: down {seconds:.0f} s", "bad", "bad", bold=True)
    # The shop notices a dead server only after a while.
    alive = {row.name for row in cluster.nodes.value or () if row.postgres == "running"}
    if servers := sorted({writer.server for writer in running} & alive):
        subject = "the shop writes" if len(running) == 1 else f"{len(running)} programs write"
        return Cell(f"{subject} to {join_words(servers)}", "ok", "on", bold=True)
    return _describe_servers(cluster)


def _describe_servers(cluster: ClusterState) -> Cell | None:
    servers = _list_servers(cluster)
    if not servers or cluster.nodes.error:
        return None
    if names := [row.name for row in servers if row.accepts_writes and not row.sync_wait and not row.full]:
        return Cell(f"{join_words(names)} {'accepts' if len(names) == 1 else 'accept'} writes", "ok", "on", bold=True)
    if cluster.patroni.value is not None and cluster.patroni.value.is_standby:
        return Cell("a standby cluster, which is read-only", "ok", "on", bold=True)
    if any(row.container in ("running", "unknown") and row.postgres == "unknown" for row in servers):
        return Cell("no server is known to accept writes", "warn", "ask", bold=True)
    return Cell("no server accepts writes", "bad", "bad", bold=True)


def _list_servers(cluster: ClusterState) -> Sequence[NodeHealth]:
    """Return the servers of the lab's cluster; none before its database exists."""
    rows = [row for row in cluster.nodes.value or () if row.container not in ("absent", "foreign")]
    system_id = cluster.patroni.value.system_id if cluster.patroni.value is not None else ""
    if not system_id and not any(row.managed for row in rows):
        return ()
    return [row for row in rows if row.postgres != "none" and (not system_id or row.system_id in ("", system_id))]
