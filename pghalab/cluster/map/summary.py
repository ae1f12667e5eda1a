"""Summarize the cluster for a screen without room for the map: one line, and more during writes or problems."""

from __future__ import annotations

from dataclasses import replace

from pghalab.cluster.map import legend
from pghalab.cluster.map.machines import NO_DATABASE, NO_MACHINE, MapNode, list_machine_rows
from pghalab.cluster.models import ClusterState, NodeHealth
from pghalab.cluster.tables import Cell, Line, fit_line, join_cells, measure_line
from pghalab.cluster.write_status import describe_writes
from pghalab.text import shorten_name

_TROUBLE = ("bad", "warn")


def draw_summary(cluster: ClusterState, width: int) -> Line:
    """Return `★ pgha1  ● pgha2  ● pgha3  etcd ●●●●●`. If that is too long, each node has only its number.

    ★ marks the leader, and the symbols after `etcd` stand for etcd's members.
    """
    machines = _list_servers(cluster)
    if all(machine.role == NO_MACHINE for machine in machines):
        return (Cell("no nodes", "quiet"),)
    members = [_mark_etcd(cluster, row) for row in cluster.nodes.value or ()]
    etcd = (Cell("etcd "), *members)
    line = (*(cell for machine in machines for cell in (_mark(machine), Cell(f" {machine.name}  "))), *etcd)
    if measure_line(line) <= width:
        return line
    numbers = ((_mark(machine), Cell(f" {shorten_name(machine.name, 2)}  ")) for machine in machines)
    return (*(cell for cells in numbers for cell in cells), *etcd)


def draw_activity(cluster: ClusterState, width: int) -> list[Line]:
    """Return lines for the sample workload's writes, an expiring or missing leader key, and current problems.

    A healthy cluster without a workload has none of these lines.
    """
    if cluster.nodes.value is None:
        return []
    lines: list[Line] = []
    if writers := legend.list_writers(cluster):
        lines += legend.draw_shop(cluster, writers, width, names_server=True)
    key = legend.draw_leader_key(cluster, width)
    if any(cell.tone in _TROUBLE for cell in key):
        lines.append(key)
    troubles = _list_troubles(cluster)
    writes = describe_writes(cluster)
    if not writers and writes is not None and writes.tone in _TROUBLE:
        troubles.insert(0, writes)
    if troubles:
        lines.append(fit_line(join_cells(troubles), width))
    return lines


def _list_servers(cluster: ClusterState) -> list[MapNode]:
    """Return the machines that have a database, or are meant to get one."""
    rows = cluster.nodes.value or ()
    names = {row.name for row in rows[: cluster.data_nodes]} | {row.name for row in rows if row.postgres != "none"}
    return [machine for row in list_machine_rows(cluster) for machine in row if machine.name in names]


def _mark(machine: MapNode) -> Cell:
    if machine.database == NO_DATABASE:
        return Cell("○", "quiet")
    if machine.tone == "bad":
        return Cell("✗", "bad")
    if "?" in (machine.role.text, machine.database.text):
        return Cell("?", "quiet")
    if not machine.database.text:
        return Cell("○", "quiet")
    if "warn" in (machine.role.tone, machine.database.tone):
        return Cell("◐", "warn")
    if machine.star.text:
        return machine.star
    return Cell("◆" if machine.role.tone == "accent" else "●", machine.database.tone)


def _mark_etcd(cluster: ClusterState, row: NodeHealth) -> Cell:
    if row.etcd == "stopped" and (cluster.etcd.value is None or cluster.etcd.error):
        # Without any member, only the node itself can answer.
        return Cell("✗", "bad") if row.member else Cell("○", "quiet")
    return legend.get_etcd_member_mark(cluster, row.name)


def _list_troubles(cluster: ClusterState) -> list[Cell]:
    """Return a short text for each abnormal state that the summary line shows only as a symbol, or not at all."""
    troubles = [cell for note in legend.list_notes(cluster) for cell in note]
    view = cluster.etcd.value
    quorum = legend.describe_etcd(cluster, brief=False)
    if view is not None and view.exists and (quorum.tone in _TROUBLE or view.alive < view.members):
        troubles.append(replace(quorum, text=f"etcd: {quorum.text}", mark=""))
    names_by_state: dict[Cell, list[str]] = {}
    for machine in _list_servers(cluster):
        for cell in (machine.role, machine.database):
            # A node without a database reports only its etcd, which has its own marks.
            if cell.tone in _TROUBLE and machine.database != NO_DATABASE:
                names_by_state.setdefault(cell, []).append(machine.name)
    return troubles + [Cell(f"{', '.join(names)}: {cell.text}", cell.tone) for cell, names in names_by_state.items()]
