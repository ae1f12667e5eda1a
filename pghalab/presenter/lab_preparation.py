"""Prepare or repair the lab for a step of a presentation, in the background.

Preparing starts stopped services, and runs the earlier steps that the step depends on.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from contextlib import aclosing
from dataclasses import dataclass
from functools import partial

from pghalab.course.events import StepEnded
from pghalab.course.models import Lesson, Step
from pghalab.course.progress.lesson_progress import can_continue
from pghalab.course.running.in_place_repair import repair_in_place, repeats_failure
from pghalab.course.running.runner import Runner
from pghalab.lab.types import DeclinedError, LabError, Report
from pghalab.presenter.confirmation import Confirmation, Confirmations
from pghalab.presenter.pages import is_typed
from pghalab.presenter.position import Phase
from pghalab.presenter.rollback import describe_rollback, is_past_start, roll_back
from pghalab.session.backend import Backend
from pghalab.session.events import LabCommandFinished, RunFinished, SessionEvent
from pghalab.session.lab_tasks import prepare_lab
from pghalab.session.session import Session
from pghalab.session.start_over import can_start_over, plan_start_over
from pghalab.session.task_runner import LabCommand

SNAPSHOT = "demo-start"
"""The snapshot that a looping presentation restores before each round; each looping presentation replaces it."""
REPEAT_FAILURE = Confirmation(
    "The lab cannot be repaired in place for this step.\n\nContinue? That causes this lesson's failure again.",
    "Repeat the failure",
)
NOT_REPEATED = "The lesson's failure was not repeated, so the lab does not fit this step."
UNKNOWN_RESULT = (
    "The last presentation ended while this step's command was running, so its result is unknown. "
    "Check the cluster. Press `a` to run the command again."
)
OnEnd = Callable[[Phase, str], object]
"""Gets the phase in which the step can be shown, with the problem if that is one of `STOPS`."""


@dataclass(frozen=True, slots=True)
class _Request:
    start: Callable[[], bool]
    on_end: OnEnd


class LabPreparation:
    """Runs one lab command at a time, and calls back at its end. A second one waits, and replaces that callback."""

    def __init__(self, session: Session, confirmations: Confirmations, on_change: Callable[[], object]) -> None:
        """`on_change` is called when a repair begins."""
        self._session = session
        self._confirmations = confirmations
        self._on_change = on_change
        self.repair_reason = ""
        """Why the last command has repaired the cluster; empty if it has not."""
        self.has_snapshot = False
        self._phase: Phase = "text"
        """The phase that the running command reports if it succeeds."""
        self._running: _Request | None = None
        self._waiting: _Request | None = None

    @property
    def is_preparing(self) -> bool:
        """A lab command is running."""
        return self._running is not None

    def prepare(
        self,
        step: Step,
        on_end: OnEnd,
        *,
        first: LabCommand | None = None,
        keeps_failure: bool = False,
        entered: float = 0.0,
        saves: bool = False,
    ) -> None:
        """Start stopped services, end the unfinished lesson and run the missing steps before a step.

        The lab command `first` runs before all that. With `keeps_failure`, a failure that the lesson has caused on
        purpose is not repaired. `entered` is when an interrupted presentation entered the step's command, as
        `time.time`, or 0 if it did not. With `saves`, the first preparation that succeeds ends with a snapshot.
        """

        async def command(backend: Backend, report: Report) -> None:
            if first is not None:
                await first(backend, report)
            runner = backend.runner
            is_done = bool(entered) and await _finish_interrupted_step(runner, step, max(0.0, time.time() - entered))
            # If the step is done, prepare for the next one, so that a failure it has caused counts as intended.
            goal = _find_following(runner, step) if is_done else step
            await prepare_lab(runner, goal.id, report, announce_repair=self._announce, keeps_failure=keeps_failure)
            if is_done:
                self._phase = "result"
            elif entered and is_typed(step) and not _has_lasting_effect(step):
                self._phase = "failed"

        def end(phase: Phase, problem: str) -> None:
            if saves and not problem and not self.has_snapshot:
                self._save(on_end)
            else:
                on_end(phase, problem)

        self._begin(_Request(partial(self._start, "Prepare the lab", step, command), end))

    def offer_rollback(self, lesson: Lesson) -> LabCommand:
        """Return a lab command that offers to roll the lab back to the start of a lesson, if the lab is past it."""

        async def command(backend: Backend, report: Report) -> None:
            if not await is_past_start(backend.runner, lesson):
                return
            if await self._confirmations.wait_for_answer(describe_rollback(self._session, lesson)):
                await roll_back(self._session, backend, lesson, report)

        return command

    def repair(self, step: Step, on_end: OnEnd, *, has_run: bool, is_done: bool) -> None:
        """Repair the lab without repeating steps, by starting stopped services and ending maintenance mode.

        If that is not enough, prepare the lab for the step, but ask before the lesson's deliberate failure is caused
        again. If that fails too, offer to start the lesson over. `has_run` means that the step's command was entered,
        and `is_done` that it has also succeeded.
        """

        async def command(backend: Backend, report: Report) -> None:
            try:
                await repair(backend.runner, report)
            except DeclinedError:
                raise
            except LabError as error:
                await self._offer_start_over(backend, step, error, report)

        async def repair(runner: Runner, report: Report) -> None:
            changes = await repair_in_place(runner, step, lambda line: report(f"{line}\n"), has_run=has_run)
            if changes:
                self._announce(" ".join(changes))
            # If the repair changed nothing, the checks have already timed out, so do not wait again.
            waited = 0.0 if changes else step.max_wait()
            if has_run and not is_done and await _finish_interrupted_step(runner, step, waited):
                self._phase = "result"
                return
            goal = _find_following(runner, step) if is_done else step
            is_repeated = (has_run and not is_done and step.disrupts) or await repeats_failure(runner, goal)
            if is_repeated and not await self._confirmations.wait_for_answer(REPEAT_FAILURE):
                raise DeclinedError(NOT_REPEATED)
            await prepare_lab(runner, goal.id, report, announce_repair=self._announce)
            self._phase = "result" if is_done else "text"

        self._begin(_Request(partial(self._start, "Repair the lab", step, command), on_end))

    async def _offer_start_over(self, backend: Backend, step: Step, failure: LabError, report: Report) -> None:
        """After a failed repair, replace the lab's data and prepare it for the step. Raises `failure` after a no."""
        state = self._session.state
        lesson = state.course.lesson_of(step.id)
        if not await can_start_over(backend.lab, lesson):
            raise failure
        plan = await plan_start_over(backend.lab, state.course, lesson)
        problem = failure.what.partition("\n")[0]
        question = f"The repair has failed. {problem}\n\nStart over? {plan.describe(state.text)}"
        if not await self._confirmations.wait_for_answer(Confirmation(question, "Start over")):
            raise failure
        self._announce(f"Lesson {lesson.number} starts over.")
        await self._session.replace_data(backend, plan, report)
        await prepare_lab(backend.runner, step.id, report)

    def _announce(self, repair_reason: str) -> None:
        self.repair_reason = repair_reason
        self._on_change()

    def _start(self, title: str, step: Step, command: LabCommand) -> bool:
        self._session.progress_actions.work_on(step.id)
        return self._session.task_runner.run_lab_command(title, command)

    def _save(self, on_end: OnEnd) -> None:
        def end(phase: Phase, problem: str) -> None:
            self.has_snapshot = not problem
            on_end(phase, problem)

        self._begin(_Request(partial(self._session.snapshot_controller.save, SNAPSHOT, replace_existing=True), end))

    def restore(self, on_end: OnEnd) -> None:
        """Restore the snapshot that `prepare` has saved."""
        self._begin(_Request(partial(self._session.snapshot_controller.restore, SNAPSHOT), on_end))

    def stop(self) -> None:
        """Stop the running lab command, without calling its callbacks."""
        self._waiting = None
        if self._running is not None:
            self._running = None
            self._session.task_runner.stop()

    def _begin(self, request: _Request) -> None:
        task_runner = self._session.task_runner
        # A step that is being stopped ends in a moment.
        if self._running is not None or (task_runner.busy and task_runner.stopping):
            self._waiting = request
            return
        refusal = task_runner.refusal()
        self._running = request
        self._phase = "text"
        self.repair_reason = ""
        if refusal or not request.start():
            self._end(refusal or "This is not possible now.")

    def handle(self, event: SessionEvent) -> None:
        """React to a session event: call back when our lab command has ended, or start one that was waiting."""
        task_runner = self._session.task_runner
        # Later: the task runner is still busy while it publishes these events.
        call_soon = asyncio.get_running_loop().call_soon
        if isinstance(event, LabCommandFinished) and self._running is not None:
            outcome, failed = task_runner.lab_outcome()
            printed = [line.strip() for line in task_runner.lab_output.lines if line.strip()]
            call_soon(self._end, " ".join([outcome, *printed[-1:]]) if failed else "")
        elif isinstance(event, (RunFinished, LabCommandFinished)) and self._running is None:
            call_soon(self._begin_waiting)

    def _begin_waiting(self) -> None:
        request = self._waiting
        self._waiting = None
        if request is not None:
            self._begin(request)

    def _end(self, reason: str) -> None:
        request = self._running
        waiting = self._waiting
        self._running = None
        if request is None:
            return
        if reason:
            self._waiting = None
            self.repair_reason = ""
            (waiting or request).on_end("unprepared", reason)
        elif waiting is None:
            request.on_end(self._phase, UNKNOWN_RESULT if self._phase == "failed" else "")
        else:
            self._begin_waiting()


def _find_following(runner: Runner, step: Step) -> Step:
    """Return the next step of the same lesson; for the last one, that step itself."""
    steps = runner.course.lesson_of(step.id).steps
    return steps[min(steps.index(step) + 1, len(steps) - 1)]


def _has_lasting_effect(step: Step) -> bool:
    """Return whether the checks can tell without a step's output that its command has run."""
    return bool(step.checks) and (step.disrupts or not step.reads_output)


async def _finish_interrupted_step(runner: Runner, step: Step, waited: float) -> bool:
    """Wait for the checks of a step whose command was entered `waited` seconds ago, and return whether they pass."""
    lesson = runner.course.lesson_of(step.id)
    if not _has_lasting_effect(step) or not can_continue(runner.progress, runner.course, lesson):
        return False
    output = runner.get_output(step.id) or ""
    async with aclosing(runner.judge(step.id, None, output, waited=waited)) as events:
        return any([isinstance(event, StepEnded) and event.outcome == "done" async for event in events])
