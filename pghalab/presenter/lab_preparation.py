"""Prepare the lab for a step of a presentation.

Preparing starts stopped services and runs the earlier steps that the step depends on. It runs in the background as a
lab command: a task that acts on the whole lab, such as saving a snapshot.

A lesson is unfinished until its last step has reverted its changes. A step's command is entered when the presentation
presses Enter after typing it in a shell.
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
Callback = Callable[[], object]
FailureCallback = Callable[[str], object]


@dataclass(frozen=True, slots=True)
class _Request:
    """A lab command, with its callbacks for success and failure."""

    start: Callable[[], bool]
    then: Callback
    on_failure: FailureCallback


class LabPreparation:
    """Runs one lab command at a time, and calls back when it has succeeded. A second one waits for the first."""

    def __init__(
        self,
        session: Session,
        confirmations: Confirmations,
        on_failure: FailureCallback,
        on_repair: Callable[[str], object],
    ) -> None:
        """`on_failure` is called with the reason if a command fails or cannot start.

        `on_repair` is called with the reason for a repair, before the repair begins.
        """
        self._session = session
        self._confirmations = confirmations
        self._on_failure = on_failure
        self._on_repair = on_repair
        self.has_result = False
        """The prepared step's command was entered earlier and has succeeded, so its result can be shown at once."""
        self._running: _Request | None = None
        self._waiting: _Request | None = None

    @property
    def is_preparing(self) -> bool:
        """A lab command is running."""
        return self._running is not None

    def prepare(
        self,
        step: Step,
        then: Callback,
        *,
        first: LabCommand | None = None,
        on_failure: FailureCallback | None = None,
        keeps_failure: bool = False,
        entered: float = 0.0,
    ) -> None:
        """Start stopped services, end the unfinished lesson and run the missing steps before a step; then call `then`.

        The lab command `first` runs before all that, and `on_failure` replaces the constructor's callback. With
        `keeps_failure`, a failure that the lesson has caused on purpose is not repaired. `entered` is when an
        interrupted presentation entered the step's command, as `time.time`, or 0 if it did not.
        """

        async def command(backend: Backend, report: Report) -> None:
            if first is not None:
                await first(backend, report)
            runner = backend.runner
            is_done = bool(entered) and await _finish_interrupted_step(runner, step, max(0.0, time.time() - entered))
            # If the step is done, prepare for the next one, so that a failure it has caused counts as intended.
            goal = _find_following(runner, step) if is_done else step
            await prepare_lab(runner, goal.id, report, announce_repair=self._on_repair, keeps_failure=keeps_failure)
            self.has_result = is_done

        self._begin(
            _Request(partial(self._start, "Prepare the lab", step, command), then, on_failure or self._on_failure)
        )

    def offer_rollback(self, lesson: Lesson) -> LabCommand:
        """Return a lab command that offers to roll the lab back to the start of a lesson, if the lab is past it."""

        async def command(backend: Backend, report: Report) -> None:
            if not await is_past_start(backend.runner, lesson):
                return
            if await self._confirmations.wait_for_answer(describe_rollback(self._session, lesson)):
                await roll_back(self._session, backend, lesson, report)

        return command

    def repair(self, step: Step, then: Callback, on_failure: FailureCallback, *, has_run: bool, is_done: bool) -> None:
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
                self._on_repair(" ".join(changes))
            if has_run and not is_done:
                # If the repair changed nothing, the checks have already timed out, so do not wait again.
                self.has_result = await _finish_interrupted_step(runner, step, 0.0 if changes else step.max_wait())
                if self.has_result:
                    return
            goal = _find_following(runner, step) if is_done else step
            is_repeated = (has_run and not is_done and step.disrupts) or await repeats_failure(runner, goal)
            if is_repeated and not await self._confirmations.wait_for_answer(REPEAT_FAILURE):
                raise DeclinedError(NOT_REPEATED)
            await prepare_lab(runner, goal.id, report, announce_repair=self._on_repair)
            self.has_result = is_done

        self._begin(_Request(partial(self._start, "Repair the lab", step, command), then, on_failure))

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
        self._on_repair(f"Lesson {lesson.number} starts over.")
        await self._session.replace_data(backend, plan, report)
        await prepare_lab(backend.runner, step.id, report)

    def _start(self, title: str, step: Step, command: LabCommand) -> bool:
        self.has_result = False
        self._session.progress_actions.work_on(step.id)
        return self._session.task_runner.run_lab_command(title, command)

    def save(self, then: Callback) -> None:
        """Save a snapshot of the lab, replacing that of an earlier presentation; then call `then`."""
        start = partial(self._session.snapshot_controller.save, SNAPSHOT, replace_existing=True)
        self._begin(_Request(start, then, self._on_failure))

    def restore(self, then: Callback) -> None:
        """Restore the snapshot that `save` has saved."""
        self._begin(_Request(partial(self._session.snapshot_controller.restore, SNAPSHOT), then, self._on_failure))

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
        if waiting is None and reason:
            request.on_failure(reason)
        elif waiting is None:
            request.then()
        elif reason:
            self._waiting = None
            waiting.on_failure(reason)
        else:
            self._begin_waiting()


def _find_following(runner: Runner, step: Step) -> Step:
    """Return the next step of the same lesson; for the last one, that step itself."""
    steps = runner.course.lesson_of(step.id).steps
    return steps[min(steps.index(step) + 1, len(steps) - 1)]


async def _finish_interrupted_step(runner: Runner, step: Step, waited: float) -> bool:
    """Wait for the checks of a step whose command was entered `waited` seconds ago, and return whether they pass."""
    lesson = runner.course.lesson_of(step.id)
    has_effect = bool(step.checks) and (step.disrupts or not step.reads_output)
    if not has_effect or not can_continue(runner.progress, runner.course, lesson):
        return False
    output = runner.get_output(step.id) or ""
    async with aclosing(runner.judge(step.id, None, output, waited=waited)) as events:
        return any([isinstance(event, StepEnded) and event.outcome == "done" async for event in events])
