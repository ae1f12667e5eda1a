"""Poll the checks of the step on the screen until they pass, and check whether its lesson can begin.

Polling detects a step that the user completes in any terminal.

A lesson can begin when the cluster meets its precondition and no other lesson is unfinished.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Callable
from dataclasses import dataclass

from pghalab.cluster.models import ClusterEvent, ClusterState
from pghalab.course.checks import CHECKS
from pghalab.course.events import explain
from pghalab.course.models import Lesson, Step
from pghalab.course.progress.lesson_progress import has_begun, needs_lab
from pghalab.course.progress.step_status import StepStatus
from pghalab.course.running.evaluator import is_node_slow
from pghalab.course.running.preconditions import find_precondition
from pghalab.course.steps import WaitStep
from pghalab.lab.polling import Backoff, sleep_after_attempt
from pghalab.session.backend import Backend
from pghalab.session.events import (
    ClusterUpdated,
    LabCommandFinished,
    ObstacleChanged,
    RunFinished,
    SessionEvent,
)
from pghalab.session.repair import find_later_build
from pghalab.session.state import SessionState
from pghalab.session.steps.setup_steps import list_due_setup_steps
from pghalab.session.task_runner import TaskRunner

OPEN_STEP_INTERVAL = 2.0
"""Seconds between two checks of the open step while it is not done. Some commands change it without an event."""
IDLE_FACTOR = 10.0
"""While nothing happens, the interval is this many times as long, because each check starts programs on the nodes."""
MAX_PAUSE_SECONDS = 20.0
"""Longest pause in seconds after a check."""
MAX_LATE_EFFECT_SECONDS = 600.0
"""How long a step is checked again after its command while the nodes answer slowly, even if the user moves on."""


@dataclass(frozen=True, slots=True)
class _Attempt:
    """The time at which a step's command ended, saved while its effect is still unknown."""

    ended_at: float
    resets: int
    """How often the progress had been reset before the attempt. A later reset voids the attempt."""


class StepWatcher:
    """Runs the checks of the open step."""

    def __init__(
        self,
        state: SessionState,
        task_runner: TaskRunner,
        is_user_active: Callable[[], bool],
        on_ready: Callable[[str], object],
    ) -> None:
        """`on_ready` is called with the open step's id when its lesson can begin, but has not begun yet."""
        self._state = state
        self._task_runner = task_runner
        self._is_user_active = is_user_active
        self._on_ready = on_ready
        self._changed = asyncio.Event()
        """Something may have completed the open step."""
        self._checking = asyncio.Lock()
        self._checked_lesson = ""
        """The lesson whose precondition was checked since the last change of the cluster."""
        self._answered_lesson = ""
        """The lesson to which `SessionState.obstacle` refers."""
        self._awaited_step = ""
        """The step whose command has ended, and whose effect may still appear."""
        self._awaited_until = 0.0
        self._undecided_steps: dict[str, _Attempt] = {}
        """The steps whose command has ended, until a check with timely answers shows whether it had its effect."""
        self._last_cluster: object = None
        state.bus.listen(self._on_event)

    def _on_event(self, event: SessionEvent) -> None:
        match event:
            case RunFinished(step=step_id, outcome="failed"):
                run = self._task_runner.runs.get(step_id)
                if run is not None and run.code == "checks":
                    self._note_attempt(step_id)
                self.check_soon()
            case RunFinished() | LabCommandFinished():
                self.check_soon()
            case ClusterUpdated(cluster, change):
                previous = self._last_cluster
                self._last_cluster = _summarise_cluster(cluster)
                # Commands in other terminals show up here first.
                if previous != self._last_cluster or isinstance(change, ClusterEvent):
                    self.check_soon()
            case _:
                pass

    def check_soon(self) -> None:
        """Check the open step and its lesson as soon as possible."""
        self._checked_lesson = ""
        self._changed.set()

    async def check_now(self, step_id: str) -> None:
        """Run the checks of a step, and return when that is done."""
        backend = self._state.backend
        if backend is None or self._state.read_only:
            return
        async with self._checking:
            if not await self._passes_too_early(backend, step_id):
                await backend.runner.evaluate(step_id)
        self._state.publish_notices()

    async def _passes_too_early(self, backend: Backend, step_id: str) -> bool:
        """Return whether a step's checks pass only because there is nothing to repair yet.

        That happens if the step repairs a fault, and the earlier step that causes this fault has not run.
        """
        runner = backend.runner
        step = runner.course.step(step_id)
        if step.reads_output or self._state.find_missing_cause(step) is None:
            return False
        return all(result.ok for result in (await runner.check([step.id]))[step.id])

    def command_ended(self, step: Step) -> None:
        """Note that a typed command may complete this step soon.

        Until the step's timeout, even its checks with side effects are polled.
        """
        self._awaited_step = step.id
        self._awaited_until = time.monotonic() + step.max_wait()
        self._note_attempt(step.id)
        self.check_soon()

    def _note_attempt(self, step_id: str) -> None:
        if self._state.backend is not None:
            self._undecided_steps[step_id] = _Attempt(time.monotonic(), self._state.backend.runner.progress.resets)

    async def check_undecided_steps(self, backend: Backend) -> None:
        """Check the steps again whose result is still unknown because a node or the machine was slow."""
        for step_id in list(self._undecided_steps):
            if self._state.paused or self._task_runner.busy or step_id in self._state.judged_steps:
                continue
            if not self._is_undecided(backend, step_id):
                del self._undecided_steps[step_id]
            elif not self._is_checked_anyway(step_id):
                await self.check_now(step_id)

    def _is_checked_anyway(self, step_id: str) -> bool:
        return step_id == self._state.shown and _can_recheck(self._state.course.step(step_id))

    def _is_undecided(self, backend: Backend, step_id: str) -> bool:
        state = self._state
        runner = backend.runner
        attempt = self._undecided_steps[step_id]
        # An author may have removed the step meanwhile.
        step = next((step for step in runner.course.steps if step.id == step_id), None)
        if step is None or state.is_done(step_id) or attempt.resets != runner.progress.resets:
            return False
        if time.monotonic() - attempt.ended_at >= MAX_LATE_EFFECT_SECONDS:
            return False
        lesson = runner.course.lesson_of(step_id)
        if list_due_setup_steps(state, lesson, step) or state.find_blocking_lesson(lesson) is not None:
            return False
        if self._is_checked_anyway(step_id):
            return True
        is_late = is_node_slow(state.statuses[step_id].results, runner.evaluator.links())
        return is_late or (runner.lab.speed.was_slow and _can_recheck(step))

    async def run(self, backend: Backend) -> None:
        """Check the open step when something may have completed it, and at intervals, until cancelled."""
        backoff = Backoff(backend.lab.speed, IDLE_FACTOR, lambda: self._is_user_active() or self._expects_effect())
        intervals = 0
        while True:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(OPEN_STEP_INTERVAL):
                    await self._changed.wait()
            intervals += 1
            if self._changed.is_set():
                backoff.reset()
            elif intervals < backoff.get_factor():
                continue
            intervals = 0
            # While a step runs, its checks would see an intermediate state.
            await self._task_runner.wait()
            self._changed.clear()
            began = time.monotonic()
            await self.check_open_step(backend)
            await self.check_undecided_steps(backend)
            # A learner waits for the next check, so the pause is short.
            await sleep_after_attempt(began, 0, MAX_PAUSE_SECONDS, factor=1)

    def _expects_effect(self) -> bool:
        """Return whether the open step may finish by itself: its command just ended, or it only waits for a state."""
        shown = self._state.shown
        if shown == self._awaited_step and time.monotonic() < self._awaited_until:
            return True
        return bool(shown) and isinstance(self._state.course.step(shown).kind, WaitStep)

    async def check_open_step(self, backend: Backend) -> None:
        """Check the open step if that can complete it, and find out whether its lesson can begin."""
        state = self._state
        if not state.shown or state.paused or state.lab_error is not None:
            return
        step = state.course.step(state.shown)
        if state.read_only:
            await self._observe(backend, step)
            return
        lesson = state.course.lesson_of(state.shown)
        # Before its setup steps, the checks of an exercise pass because nothing is broken yet.
        may_check = _can_recheck(step) or self._expects_effect() or step.kind.exercise
        can_be_done = may_check and not list_due_setup_steps(state, lesson, step)
        # The changes of an unfinished lesson could complete steps that were never run.
        if can_be_done and not state.is_done(step.id) and state.find_blocking_lesson(lesson) is None:
            await self.check_now(step.id)
        if lesson.id != self._checked_lesson:
            self._checked_lesson = lesson.id
            obstacle = await self._find_obstacle(backend, lesson)
            if obstacle is None:
                # The next round asks again. Until then, the last answer for this lesson stays.
                self._checked_lesson = ""
                obstacle = state.obstacle if lesson.id == self._answered_lesson else ""
            elif not obstacle and self._is_current() and _is_at_start(backend, lesson):
                self._on_ready(step.id)
            self._answered_lesson = lesson.id
            lacks_image = await self._lacks_image(backend, lesson)
            if (obstacle, lacks_image) != (state.obstacle, state.lacks_image):
                state.obstacle = obstacle
                state.lacks_image = lacks_image
                state.bus.publish(ObstacleChanged())

    async def _observe(self, backend: Backend, step: Step) -> None:
        """Update the goals of a step in a read-only console. Only the controlling console can complete the step."""
        state = self._state
        is_set_up = not list_due_setup_steps(state, state.course.lesson_of(step.id), step)
        if state.is_done(step.id) or not is_set_up or not _can_recheck(step) or state.find_missing_cause(step):
            return
        results = (await backend.runner.check([step.id]))[step.id]
        if not state.is_done(step.id):
            state.statuses.update({step.id: StepStatus(results=results)})

    def _is_current(self) -> bool:
        """Return whether the result of the last check is still valid: nothing has happened since it began."""
        return bool(self._checked_lesson) and not self._task_runner.busy

    async def _lacks_image(self, backend: Backend, lesson: Lesson) -> bool:
        """Return whether the node image is known to be missing, if the next command is a later lesson's image build."""
        build = find_later_build(self._state.course, lesson)
        if build is None or self._state.is_done(build.id) or self._state.without_engine or self._state.recorded:
            return False
        results = (await backend.runner.check([build.id]))[build.id]
        return any(result.verdict == "fails" for result in results)

    async def _find_obstacle(self, backend: Backend, lesson: Lesson) -> str | None:
        """Return why a lesson cannot begin yet; empty if it can, or if it has begun.

        Return None while the precondition cannot be evaluated because the nodes have not answered.
        """
        # The menu or another terminal may have created new nodes. A running task may be about to replace them.
        if not self._task_runner.busy:
            await backend.runner.recognise_cluster()
            await backend.runner.follow_swap()
        if (unfinished := self._state.find_blocking_lesson(lesson)) is not None:
            return self._state.text(f"The lesson “{unfinished.title}” is unfinished")
        condition = find_precondition(self._state.course, lesson)
        if condition is None or has_begun(backend.runner.progress, lesson):
            return ""
        results = await backend.runner.check_condition(condition)
        if not results:
            return ""
        if self._state.without_engine:
            # No answer will come, and the user needs the offer of the recording.
            return explain(results[0])
        return next((explain(result) for result in results if result.known), None)


def _is_at_start(backend: Backend, lesson: Lesson) -> bool:
    return needs_lab(lesson) and not has_begun(backend.runner.progress, lesson)


def _can_recheck(step: Step) -> bool:
    """Return whether a step's checks can change from outside and have no side effects."""
    if all(spec.reads_output for spec in step.checks):
        return False
    return not any(CHECKS[spec.name].has_side_effects for spec in step.checks if spec.name in CHECKS)


def _summarise_cluster(cluster: ClusterState) -> object:
    """Return the services and roles for change detection, without numbers that change all the time."""
    etcd = cluster.etcd.value
    patroni = cluster.patroni.value
    return (
        cluster.nodes.value,
        etcd and [(row.node, row.runs, row.follows, row.is_leader) for row in etcd.endpoints],
        patroni and [patroni.leader, *((row.name, row.role, row.state, row.timeline) for row in patroni.members)],
    )
