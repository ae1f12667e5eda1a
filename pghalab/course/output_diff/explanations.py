"""Explain why a line of a step's output differs from the expected one, for example because a node is down.

A row (`DiffRow`) pairs a printed line with the expected line. For a table, it also lists the cells that differ.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import chain

from pghalab.cluster.models import NodeHealth
from pghalab.course.output_diff.models import DiffRow, OutputDifference
from pghalab.course.output_diff.rules import ETCD_CLIENT_RETRY
from pghalab.course.templating import LabNames

_MAX_DIFFERENCE_CHARACTERS = 100
"""The most characters of a difference in a note."""
_NOT_RUNNING = {"stopped": "is not running", "none": "is not running", "no answer": "does not answer"}
_STATES = {
    "stopped": "PostgreSQL on {node} is not running",
    "starting": "PostgreSQL on {node} is starting; run this again in a few seconds",
    "running": "{node} is running but not streaming yet; run this again in a few seconds",
    "creating replica": "{node} is still copying the data; run this again later",
    "start failed": "PostgreSQL on {node} failed to start; check its log",
    "streaming": "{node} is already streaming",
    "in archive recovery": "{node} cannot reach the leader, so it is not streaming",
}
"""Explanations of a member's state."""
_ERRORS = {
    r"Failed to get the status of endpoint": "this member did not answer",
    r"context deadline exceeded|request timed out": (
        "etcd did not answer in time: it is not running there, or it has no quorum"
    ),
    r"connection refused": "the service is not running there",
    r"command not found": "the command was not found: check the spelling and the user",
    r"No such file or directory": ("the file does not exist: check the name, or whether an earlier step is missing"),
    r"Permission denied": "wrong user for this step, or wrong owner of a file",
    r"no pg_hba\.conf entry": "no rule in pg_hba.conf allows this user from this address",
    r"password authentication failed": "the server refused the password",
    r"Could not resolve hostname|could not translate host name": "no node with this name",
    r"already in use": "the port is in use: the service may already be running",
    r"has already been bootstrapped": "the cluster already has this member, but its data is missing",
    r"has the wrong ownership|must be (?:run|started) as|cannot be run as root": "started as the wrong user",
    r"recovery is in progress|read-only transaction": "this server is a replica, which does not accept writes",
}
"""Patterns of error messages, and their explanations."""


def explain_difference(row: DiffRow, names: LabNames, nodes: Sequence[NodeHealth]) -> DiffRow:
    """Return the row with a note if it differs and the cause is known."""
    if row.verdict == "same":
        return row
    pattern = rf"(?<![\w-]){re.escape(names.prefix)}[1-9]\d?\b"
    text = row.printed if row.printed is not None else row.expected
    node = re.search(pattern, row.about) or re.search(pattern, text or "")
    name = node[0] if node else ""
    notes = chain(_explain_node(row, name, nodes), _explain_cells(row, name), _explain_text(row), _explain_value(row))
    return replace(row, note=next(notes, ""))


def _explain_node(row: DiffRow, name: str, nodes: Sequence[NodeHealth]) -> Iterator[str]:
    """Explain a line by the state of its node."""
    health = next((node for node in nodes if node.name == name), None)
    if nodes and name and health is None:
        yield f"this lab has no node {name}"
    if health is None or row.verdict != "missing":
        return
    if health.container != "running":
        yield f"{name} is missing: its container is {health.container}"
    if row.table == "etcd" and health.etcd in _NOT_RUNNING:
        yield f"{name} is missing: its etcd {_NOT_RUNNING[health.etcd]}"
    if row.table == "patroni" and health.patroni in _NOT_RUNNING:
        yield f"{name} is missing: its Patroni {_NOT_RUNNING[health.patroni]}"


def _explain_cells(row: DiffRow, name: str) -> Iterator[str]:
    """Explain a differing role, state or error in the table of Patroni's or etcd's members."""
    for difference in row.differences:
        if difference.column in ("Role", "IS LEADER") and not difference.type:
            if difference.expected in ("Leader", "true"):
                yield "the cluster has no leader"
        elif difference.type == "elected":
            yield f"another {'member won the election' if row.table == 'etcd' else 'node is the leader'}, which is fine"
        elif difference.column == "ERRORS" and "no leader" in difference.printed:
            yield "this member has no leader: a majority of the members is not running, or they cannot reach each other"
        elif difference.column.lower() == "state" and difference.printed in _STATES:
            yield _STATES[difference.printed].format(node=name or "it")


def _explain_text(row: DiffRow) -> Iterator[str]:
    """Explain a known message, or name the parts that differ if they are short."""
    if ETCD_CLIENT_RETRY.search(row.printed or ""):
        yield "etcd elected a new leader and the client retried, which is fine"
    if row.verdict in ("differs", "extra"):
        yield from (note for pattern, note in _ERRORS.items() if re.search(pattern, row.printed or ""))
    differences = [difference for difference in row.differences if not difference.type]
    length = sum(len(difference.expected) + len(difference.printed) for difference in differences)
    # Two lines without a word in common are not versions of each other.
    is_related = not set((row.expected or "").split()).isdisjoint((row.printed or "").split())
    is_one_word = len((row.expected or "").split()) == 1
    if differences and length <= _MAX_DIFFERENCE_CHARACTERS and (is_related or is_one_word):
        yield ", ".join(map(_describe_difference, differences))


def _describe_difference(difference: OutputDifference) -> str:
    column = f"{difference.column}: " if difference.column else ""
    return f"{column}{_quote(difference.printed)} instead of {_quote(difference.expected)}"


def _quote(text: str) -> str:
    return f"`{text}`" if text else "nothing"


def _explain_value(row: DiffRow) -> Iterator[str]:
    """Explain a differing timeline or replication lag, both of which also vary in a healthy cluster."""
    for difference in row.differences:
        if difference.column == "TL" and difference.printed:
            yield "the timeline increases with each failover or switchover"
        elif difference.column == "Lag" and difference.printed.isdigit() and difference.printed != "0":
            yield "behind the leader at that moment; it returns to 0"
