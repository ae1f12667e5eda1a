"""Build what the cluster monitor publishes."""

from __future__ import annotations

from dataclasses import replace
from typing import Any, Literal

from pghalab.cluster.models import Change, ClusterEvent, ClusterState, Reading, Source

Update = tuple[Source, Reading[Any]] | tuple[Literal["event"], ClusterEvent]
"""A new reading of a source, or an event."""


def apply(update: Update, cluster: ClusterState | None = None) -> tuple[ClusterState, Change]:
    """Return the state after an update, and the change; `cluster` is the state before."""
    cluster = cluster or ClusterState()
    if update[0] == "event":
        return replace(cluster, events=(*cluster.events, update[1])), update[1]
    changed: dict[str, Any] = {update[0]: update[1]}
    return replace(cluster, **changed), update[0]


def to_update(cluster: ClusterState, change: Change) -> Update:
    """Return the update that led to a state."""
    if isinstance(change, ClusterEvent):
        return "event", change
    assert change is not None
    return change, cluster.readings[change]
