"""Render the list of the cluster's events."""

from __future__ import annotations

import time
from collections.abc import Sequence
from functools import lru_cache
from typing import Final

from pghalab.cluster.models import (
    MAX_KEPT_EVENTS,
    ClusterEvent,
)
from pghalab.cluster.tables import (
    Cell,
    Line,
    TableView,
)

NO_EVENTS: Final = "No events yet. Changes of the cluster appear here."


def build_events(events: Sequence[ClusterEvent]) -> TableView:
    """Return a line for each event, the newest first."""
    lines = tuple(_event_line(event) for event in reversed(events))
    return TableView(lines or ((Cell(NO_EVENTS, "quiet"),),), (), ())


# The panes ask for all events with every poll.
@lru_cache(MAX_KEPT_EVENTS)
def _event_line(event: ClusterEvent) -> Line:
    clock = time.strftime("%H:%M:%S", time.localtime(event.at))
    return (
        Cell(f"{clock} ", "quiet"),
        Cell("✓ ", "ok") if event.good else Cell("✗ ", "bad"),
        Cell(f"{event.kind:<8} ", "quiet"),
        Cell(event.sentence),
    )
