"""Publish the monitor's readings and events as a new `ClusterState`, without repeating unchanged readings."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import replace
from typing import Any

from pghalab.cluster.intervals import REFRESH_AGE_SECONDS
from pghalab.cluster.models import MAX_KEPT_EVENTS, ClusterEvent, ClusterState, Publish, Reading, Source
from pghalab.cluster.state_builder import StateBuilder


class StatePublisher:
    """Keeps the last published state, and calls `publish` with each new one.

    The first readings are published together, because a state with only some of them would look like an outage.
    """

    def __init__(self, state: ClusterState, publish: Publish, on_activity: Callable[[], None]) -> None:
        """`on_activity` is called for each event and each change of a node, but not for counters and WAL positions."""
        self.state = state
        self._publish = publish
        self._on_activity = on_activity
        self._first_readings: dict[Source, Reading[Any]] | None = {}
        """The readings that are held back until every source has answered once; None afterwards."""

    def reset(self, builder: StateBuilder) -> None:
        """Switch to `builder`, which assembles the readings for the lab's current set of nodes.

        Call this before the first reading, and whenever the lab has new nodes.
        """
        self._builder = builder
        self._published_at: dict[Source, float] = {}

    def publish_event(self, event: ClusterEvent) -> None:
        """Append an event to the state, which keeps the last `MAX_KEPT_EVENTS`."""
        self._on_activity()
        self.state = replace(self.state, events=(*self.state.events, event)[-MAX_KEPT_EVENTS:])
        self._publish(self.state, event)

    def publish_first_readings(self) -> None:
        """Publish the readings that are held back, even if some sources have not answered yet."""
        readings = self._first_readings or {}
        self._first_readings = None
        changed: dict[str, Any] = {str(source): reading for source, reading in readings.items()}
        self.state = replace(self.state, **changed)
        for source in readings:
            self._published_at[source] = time.monotonic()
            self._publish(self.state, source)

    def publish_reading(self, source: Source, reading: Reading[Any]) -> None:
        """Publish the latest value of a source, if it has changed or was last published some seconds ago."""
        if self._first_readings is not None:
            self._first_readings[source] = reading
            if self._builder.has_read_everything(self._first_readings):
                self._first_readings |= {"nodes": self._builder.build_nodes(), "patroni": self._builder.build_patroni()}
                self.publish_first_readings()
            return
        last = self.state.readings[source]
        now = time.monotonic()
        is_recent = now - self._published_at.get(source, float("-inf")) < REFRESH_AGE_SECONDS
        has_changed = (last.value, last.error) != (reading.value, reading.error)
        if is_recent and not has_changed:
            return
        # The other sources have counters and WAL positions that grow all the time. Their real changes cause events.
        if has_changed and source == "nodes":
            self._on_activity()
        self._published_at[source] = now
        changed: dict[str, Any] = {source: reading}
        self.state = replace(self.state, **changed)
        self._publish(self.state, source)
