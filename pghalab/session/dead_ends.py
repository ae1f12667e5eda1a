"""Notice dead ends, so that the console can offer to start the lesson over: a failed repair, or a stalled step."""

from __future__ import annotations

import asyncio
from dataclasses import replace

from pghalab.course.models import Lesson
from pghalab.course.running import stall
from pghalab.course.running.stall import Stall, StallWatch, can_stall
from pghalab.lab.types import LabError
from pghalab.session.backend import Backend
from pghalab.session.events import (
    ClusterUpdated,
    CommandTyped,
    ObstacleChanged,
    SessionEvent,
    StatesChanged,
    TaskStarted,
)
from pghalab.session.live_run import LiveRun
from pghalab.session.repair import has_cluster_problem
from pghalab.session.state import FailedRepair, SessionState
from pghalab.session.task_runner import TaskRunner

STALLED_SAMPLE_SECONDS = 15.0
"""Seconds between two observations of a cluster that has stalled already. The learner may have left."""


class DeadEndWatcher:
    """Keeps `SessionState.failed_repair` and `SessionState.stall` current."""

    def __init__(self, state: SessionState, task_runner: TaskRunner) -> None:
        self._state = state
        self._task_runner = task_runner
        self._had_problem = False
        """Whether the cluster has shown a problem since the repair failed."""
        self._watched: LiveRun | None = None
        state.bus.listen(self._on_event)

    def note_failed_repair(self, lesson: Lesson, error: LabError, *, can_start_over: bool) -> None:
        """Remember a failed repair until the problem is gone, a step is done, or another task starts."""
        self._had_problem = has_cluster_problem(self._state)
        self._state.failed_repair = FailedRepair(self._task_runner.lab_command, lesson, error.what, can_start_over)

    def _on_event(self, event: SessionEvent) -> None:
        state = self._state
        if isinstance(event, CommandTyped) and state.failed_repair is not None:
            state.failed_repair = replace(state.failed_repair, may_retry=True)
        if not isinstance(event, (TaskStarted, StatesChanged, ClusterUpdated, ObstacleChanged)):
            return
        if state.stall is not None and self._find_open_attempt() is not self._watched:
            self._show_stall(None)
        if state.failed_repair is None:
            return
        has_problem = has_cluster_problem(state)
        has_advanced = isinstance(event, StatesChanged) and state.shown in event.done and self._acts(state.shown)
        if isinstance(event, TaskStarted) or has_advanced or (self._had_problem and not has_problem):
            state.failed_repair = None
            state.bus.publish(ObstacleChanged())
        self._had_problem = has_problem

    def _acts(self, step_id: str) -> bool:
        return self._state.course.step(step_id).kind.acts

    async def run(self, backend: Backend) -> None:
        """Watch the cluster while the open step's command has run without completing the step, until cancelled."""
        watch = StallWatch(backend.runner.evaluator)
        while True:
            await asyncio.sleep(stall.SAMPLE_SECONDS if self._state.stall is None else STALLED_SAMPLE_SECONDS)
            attempt = self._find_open_attempt()
            if attempt is not self._watched:
                self._watched = attempt
                watch = StallWatch(backend.runner.evaluator)
                self._show_stall(None)
            if attempt is None:
                continue
            watch.note_output(attempt.buffer.lines)
            watch.note_results(attempt.results)
            result = await watch.check()
            self._show_stall(result if self._find_open_attempt() is attempt else None)

    def _find_open_attempt(self) -> LiveRun | None:
        """Return the run of the open step if it has failed or is still waiting."""
        state = self._state
        run = self._task_runner.runs.get(state.shown)
        if run is None or not state.is_due(state.shown) or state.recorded or state.paused:
            return None
        # A quote could name the fault that the learner has to find.
        if state.in_exercise and run.typed:
            return None
        if run.outcome in ("failed", "refused"):
            return None if self._task_runner.busy else run
        is_waiting = run.outcome is None and not run.waits_for_confirmation
        return run if is_waiting and can_stall(state.course.step(state.shown)) else None

    def _show_stall(self, result: Stall | None) -> None:
        if result != self._state.stall:
            self._state.stall = result
            self._state.bus.publish(ObstacleChanged())
