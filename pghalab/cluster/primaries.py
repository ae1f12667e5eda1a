"""Find and describe the primaries of the lab's cluster."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence

from pghalab.cluster.models import NodeHealth
from pghalab.text import join_words


def find_writable_servers(nodes: Iterable[NodeHealth]) -> list[str]:
    """Return the servers of the lab's cluster that report that they accept writes."""
    rows = tuple(nodes)
    primaries = find_primaries(rows)
    return [row.name for row in rows if row.name in primaries and row.accepts_writes]


def find_committing_servers(rows: Sequence[NodeHealth]) -> list[str]:
    """Return the writable servers whose commits do not wait for a missing synchronous standby."""
    writable = find_writable_servers(rows)
    return [row.name for row in rows if row.name in writable and not row.sync_wait]


def find_primaries(nodes: Iterable[NodeHealth]) -> list[str]:
    """Return the servers of the lab's cluster that are not in recovery, including those that are read-only by default.

    If servers have different system identifiers, the cluster with the most writable servers counts. A server whose
    identifier is unknown belongs to it.
    """
    writing = [node for node in nodes if node.writes]
    ids = Counter(node.system_id for node in writing if node.system_id)
    cluster_id = max(ids, key=lambda system_id: ids[system_id]) if ids else ""
    return [node.name for node in writing if node.system_id in ("", cluster_id)]


def describe_split_brain(names: Sequence[str]) -> str:
    """Return `two servers accept writes: pgha1 and pgha2`."""
    return f"{'two' if len(names) == 2 else len(names)} servers accept writes: {' and '.join(names)}"


def describe_fenced_primaries(rows: Sequence[NodeHealth]) -> str:
    """Return why primaries confirm no writes, such as `pgha1 is read-only by default`; empty if all of them do.

    Commits that wait for a standby are left out if there is only one primary, because they have an alert of their own.
    """
    primaries = [row for row in rows if row.name in find_primaries(rows)]
    reasons = []
    if names := [row.name for row in primaries if row.read_only_default]:
        reasons.append(f"{join_words(names)} {'is' if len(names) == 1 else 'are'} read-only by default")
    waiting = [row.name for row in primaries if row.sync_wait and not row.read_only_default]
    if waiting and len(primaries) > 1:
        reasons.append(f"commits on {join_words(waiting)} hang")
    return ", and ".join(reasons)
