"""Watch the wait of the open step, after the user has run it or typed a command for it."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Sequence
from functools import partial

from pghalab.course.diagnostics import Diagnosis
from pghalab.course.models import Step
from pghalab.course.running.runner import Runner
from pghalab.course.running.wait_watcher import FindCauses, WaitStatus, WaitWatcher, can_stall
from pghalab.course.steps import ActionStep
from pghalab.session.events import (
    CommandTyped,
    RunFinished,
    SessionEvent,
    StatesChanged,
    StepOpened,
    TaskStarted,
    WaitChanged,
)
from pghalab.session.live_run import LiveRun
from pghalab.session.repair import has_cluster_problem
from pghalab.session.state import SessionState
from pghalab.session.task_runner import BackgroundTasks, TaskRunner


class StepWait:
    """Keeps `SessionState.wait` current for one step at a time."""

    def __init__(self, state: SessionState, task_runner: TaskRunner) -> None:
        self._state = state
        self._task_runner = task_runner
        self._background = BackgroundTasks(state.bus)
        self._watcher: WaitWatcher | None = None
        self._step_id = ""
        self._attempt: LiveRun | None = None
        self._failures_by_step: Counter[str] = Counter()
        state.bus.listen(self._on_event)

    def follow(self, step: Step, find_causes: FindCauses | None = None) -> None:
        """Watch a step until it is done, or the user leaves it. `find_causes` replaces the console's search."""
        backend = self._state.backend
        if backend is None or self._state.recorded:
            return
        attempt = self._task_runner.runs.get(step.id)
        is_same_wait = step.id == self._step_id and attempt is self._attempt and find_causes is None
        if self._watcher is None or not is_same_wait:
            self.stop()
            self._step_id = step.id
            self._attempt = attempt
            find_causes = find_causes or partial(self._find_causes, backend.runner, step)
            self._watcher = WaitWatcher(backend.runner.evaluator, self._publish, find_causes, self._may_stall)
        self._background.cancel()
        self._background.spawn(self._watcher.run(), "watching the step")

    def stop(self) -> None:
        """Stop watching, and discard the status."""
        self._background.cancel()
        self._watcher = None
        self._step_id = ""
        self._show_failures(0)
        self._publish(None)

    async def close(self) -> None:
        """Stop watching, and wait until the last poll has ended."""
        tasks = self._background.cancel()
        self.stop()
        await asyncio.gather(*tasks, return_exceptions=True)

    def _on_event(self, event: SessionEvent) -> None:
        match event:
            case StepOpened(step=step) if step != self._step_id:
                self.stop()
            case StatesChanged(done=done) if self._step_id in done:
                self._failures_by_step.clear()
                self.stop()
            case TaskStarted() if self._task_runner.active is None:
                self.stop()
            case RunFinished(step=step) if step == self._step_id:
                self._count_failure(step)
            case CommandTyped():
                self._show_failures(0)
            case _:
                pass

    def _count_failure(self, step_id: str) -> None:
        run = self._task_runner.runs.get(step_id)
        if run is not None and run.outcome == "failed" and not run.typed:
            self._failures_by_step[step_id] += 1
            self._show_failures(self._failures_by_step[step_id])

    def _show_failures(self, count: int) -> None:
        if count != self._state.failed_runs:
            self._state.failed_runs = count
            self._state.bus.publish(WaitChanged())

    def _publish(self, status: WaitStatus | None) -> None:
        if status != self._state.wait:
            self._state.wait = status
            self._state.bus.publish(WaitChanged())

    def _may_stall(self) -> bool:
        """Return whether the step waits for the lab, and not for the learner, who may be thinking."""
        state = self._state
        run = self._task_runner.runs.get(self._step_id)
        if run is None or self._watcher is None or not state.is_due(self._step_id) or state.paused:
            return False
        # A quote could name the fault that the learner has to find.
        if state.in_exercise and run.typed:
            return False
        self._watcher.note_output(run.buffer.lines)
        self._watcher.note_results(run.results)
        # A typed command may have a typo, and one that has failed may only have to run again.
        if (run.typed or run.outcome == "failed") and not has_cluster_problem(state):
            return False
        if run.outcome in ("failed", "refused"):
            return not self._task_runner.busy
        return run.outcome is None and not run.waits_for_confirmation and can_stall(state.course.step(self._step_id))

    async def _find_causes(self, runner: Runner, step: Step, quiet_seconds: float) -> Sequence[Diagnosis] | None:
        state = self._state
        is_over = quiet_seconds > step.kind.timeout + step.max_wait()
        if is_over or state.is_done(step.id) or state.in_exercise:
            return None
        if isinstance(step.kind, ActionStep) or state.paused:
            return None
        if unresponsive := await runner.diagnostician.find_unresponsive(step):
            return unresponsive
        run = self._task_runner.runs.get(step.id)
        if run is not None and run.active and not run.results:
            return ()
        return await runner.diagnostician.find_wait_causes(step, quiet_seconds, is_typed=True)
