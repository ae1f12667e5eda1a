"""Explain why a table is empty or out of date."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from pghalab.cluster.models import (
    NodeHealth,
    Nodes,
    Reading,
    Service,
)
from pghalab.cluster.patroni import PREFIX
from pghalab.cluster.tables import (
    Cell,
    Line,
)
from pghalab.text import join_words

DOWN_STATES = ("absent", "created", "exited", "foreign")
"""The container states in which none of the lab's services can be running."""
NODES_STOPPED: Final = "The nodes are stopped."


def explain_no_etcd(nodes: Nodes, *, taught: bool = True) -> str:
    """Return why the etcd pane is empty, and how to start etcd.

    Set `taught` if the course's lessons set up etcd, so that the text may refer to the course.
    """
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
    """Return why the Patroni pane is empty, and how to start Patroni.

    Set `taught` if the course's lessons set up Patroni, so that the text may refer to the course.
    """
    if _have_exited(nodes.value or ()):
        return NODES_STOPPED
    rows = [row for row in nodes.value or () if row.patroni != "none"]
    if silent := [row.name for row in rows if _is_silent(row, row.patroni)]:
        return f"Unknown: no answer from {join_words(silent)}."
    if running := [row.name for row in rows if row.patroni == "running"]:
        return f"Patroni is running on {join_words(running)}, but no member was found in etcd under {PREFIX}."
    stopped = _all_stopped(nodes, [(row, row.patroni) for row in rows])
    if stopped and all(row.managed is False for row in rows):
        return "There is no Patroni cluster yet. You create it in the course." if taught else "Patroni is not running."
    with_data = [row.name for row in rows if row.managed]
    if with_data:
        state = "Patroni is not running" if stopped else "No Patroni cluster found"
        return f"{state}. Its data is on {join_words(with_data)}: start Patroni again."
    return f"No Patroni cluster found.{' You create it in the course.' if taught else ''}"


def _is_silent(row: NodeHealth, service: Service) -> bool:
    return row.container not in DOWN_STATES and service in ("unknown", "no answer")


def _have_exited(rows: Sequence[NodeHealth]) -> bool:
    """Whether the containers of all nodes have stopped, so that their data cannot be checked."""
    return bool(rows) and all(row.container == "exited" for row in rows)


def _all_stopped(nodes: Nodes, services: Sequence[tuple[NodeHealth, str]]) -> bool:
    """Whether the service is known to be stopped on every node."""
    if nodes.error or not services:
        return False
    return all(row.container in DOWN_STATES or state == "stopped" for row, state in services)


def add_reading_error(reading: Reading[Any], *lines: Line) -> tuple[Line, ...]:
    """Return the `lines` to show above a table, followed by the error if the last poll of its data failed.

    `reading` has the table's data and that error. If it has an error and no data, only the error is returned.
    """
    if reading.error is None:
        return lines
    if reading.value is None:
        return ((Cell(reading.error, "bad"),),)
    return (*lines, (Cell(reading.error, "warn", "warn"),))
