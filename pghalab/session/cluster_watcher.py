"""Run the cluster monitor, store its reports in the session's state, and publish them as events.

Anything that would give away the answer to an exercise or a question is removed first. That includes the story.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial

from pghalab.cluster.models import Change, ClusterEvent, ClusterState
from pghalab.cluster.polling import SERVICES
from pghalab.course.journal.reader import read_recent_events
from pghalab.session.backend import Backend, ClusterStateSource
from pghalab.session.events import (
    ClusterUpdated,
    QuestionHidden,
    QuestionShown,
    SessionEvent,
    StatesChanged,
    StepOpened,
)
from pghalab.session.state import SessionState
from pghalab.session.steps.fault_concealment import hide_causes, hide_story
from pghalab.session.steps.lesson_writers import hide_other_writers, mark_stopped_writers
from pghalab.session.steps.story_visibility import is_story_secret


class ClusterWatcher:
    """Runs the monitor and publishes what it reports."""

    def __init__(self, state: SessionState, is_user_active: Callable[[], bool]) -> None:
        self._state = state
        self._is_user_active = is_user_active
        self._monitor: ClusterStateSource | None = None
        self._observed: ClusterState | None = None
        """The last state of the cluster, with nothing hidden."""
        self._is_audience_asked = False
        state.bus.listen(self._update_concealment)

    async def run(self, backend: Backend) -> None:
        """Watch until cancelled; earlier events come from the journal."""
        state = self._state
        cluster = self._observed or state.cluster
        if not cluster.events:
            earlier = await asyncio.to_thread(read_recent_events, backend.runner.journal)
            cluster = replace(cluster, events=earlier)
        definition = backend.runner.course.definition
        cluster = replace(cluster, taught=definition.has_builtin_lessons, data_nodes=definition.data_nodes)
        self._store(backend, cluster)
        self._monitor = backend.monitor(partial(self._publish, backend), cluster, self._is_user_active)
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
        self._state.bus.publish(ClusterUpdated(self._state.cluster, None))

    def _processes_listed(self, node: str, processes: Mapping[str, int]) -> None:
        """Report the services that a lesson's check has just found running or stopped on a node to the monitor.

        Otherwise the panes would contradict the check's result until the next poll.
        """
        if self._monitor is not None:
            for service in SERVICES:
                self._monitor.report_process(node, service, runs=service in processes, age=processes.get(service, 0))

    def _publish(self, backend: Backend, cluster: ClusterState, change: Change) -> None:
        backend.runner.journal.record(cluster, change)
        self._store(backend, cluster)
        shown = self._state.cluster
        if shown.hides_story and isinstance(change, ClusterEvent) and change.kind == "decision":
            return
        self._state.publish_notices()
        self._state.bus.publish(ClusterUpdated(shown, change))

    def _store(self, backend: Backend, cluster: ClusterState) -> None:
        """Give the session the part of the cluster's state that the user may see."""
        self._observed = cluster
        if self._state.in_exercise:
            cluster = hide_causes(cluster)
        elif self._is_story_secret:
            cluster = hide_story(cluster)
        course = self._state.course
        step = self._state.current_step
        if step:
            cluster = hide_other_writers(cluster, course, backend.runner.progress, course.step(step))
        self._state.cluster = self._mark_stopped_writers(cluster)
        if not self._state.critical_problems():
            self._state.failure_step = None
        elif self._state.failure_step is None:
            self._state.failure_step = self._state.shown

    def _mark_stopped_writers(self, cluster: ClusterState) -> ClusterState:
        state = self._state
        if not state.current_step:
            return cluster
        return mark_stopped_writers(cluster, state.course.lesson_of(state.current_step), state.statuses)

    @property
    def _is_story_secret(self) -> bool:
        return self._is_audience_asked or is_story_secret(self._state)

    def _update_concealment(self, event: SessionEvent) -> None:
        """Hide or show the story at once, and show that a step has stopped a writer.

        The next poll can be seconds away, and there are no polls while a recorded session is replayed.
        """
        if isinstance(event, (QuestionShown, QuestionHidden)):
            self._is_audience_asked = isinstance(event, QuestionShown)
        elif not isinstance(event, (StepOpened, StatesChanged)):
            return
        state = self._state
        if state.backend is None or self._observed is None:
            return
        has_same_writers = self._mark_stopped_writers(state.cluster).writes == state.cluster.writes
        if has_same_writers and self._is_story_secret == state.cluster.hides_story:
            return
        self._store(state.backend, self._observed)
        state.bus.publish(ClusterUpdated(state.cluster, None))
