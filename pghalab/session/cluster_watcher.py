"""Store and publish what the monitor reports about the cluster."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from dataclasses import replace
from functools import partial

from pghalab.cluster.models import Change, ClusterState
from pghalab.cluster.polling import SERVICES
from pghalab.session.backend import Backend, Watcher
from pghalab.session.events import ClusterSeen
from pghalab.session.state import SessionState
from pghalab.session.steps.fault_concealment import hide_causes
from pghalab.session.steps.lesson_writers import hide_other_writers


class ClusterWatcher:
    """Runs the monitor and publishes what it reports."""

    def __init__(self, state: SessionState) -> None:
        self._state = state
        self._monitor: Watcher | None = None

    async def run(self, backend: Backend) -> None:
        """Watch until cancelled; earlier events come from the journal."""
        # Imported here because the first screen does not need it.
        from pghalab.course.journal.reader import read_recent_events

        state = self._state
        if not state.cluster.events:
            earlier = await asyncio.to_thread(read_recent_events, backend.runner.journal)
            state.cluster = replace(state.cluster, events=earlier)
        definition = backend.runner.course.definition
        state.cluster = replace(state.cluster, taught=definition.has_builtin_lessons, data_nodes=definition.data_nodes)
        self._monitor = backend.monitor(partial(self._publish, backend), state.cluster)
        self._monitor.pause(state.paused)
        backend.runner.evaluator.on_processes = self._processes_listed
        await self._monitor.run()

    def refresh(self) -> None:
        """Poll the cluster now."""
        if self._monitor is not None:
            self._monitor.refresh()

    def pause(self, paused: bool) -> None:
        """Pause or resume polling and the panes."""
        self._state.paused = paused
        if self._monitor is not None:
            self._monitor.pause(paused)
        self._state.bus.publish(ClusterSeen(self._state.cluster, None))

    def _processes_listed(self, node: str, processes: Mapping[str, int]) -> None:
        """Pass a check's list of processes on to the monitor, so that the panes agree with it."""
        if self._monitor is not None:
            for service in SERVICES:
                self._monitor.report_process(node, service, runs=service in processes, age=processes.get(service, 0))

    def _publish(self, backend: Backend, cluster: ClusterState, change: Change) -> None:
        backend.runner.journal.record(cluster, change)
        if self._state.in_exercise:
            cluster = hide_causes(cluster)
        course, step = self._state.course, self._state.current_step
        if course is not None and step:
            cluster = hide_other_writers(cluster, course, backend.runner.progress, course.step(step))
        self._state.cluster = cluster
        self._state.publish_notices()
        self._state.bus.publish(ClusterSeen(cluster, change))
