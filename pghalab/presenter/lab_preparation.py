"""Prepare or repair the lab for a step of a presentation, in the background.

Preparing starts stopped services, and runs the earlier steps that the step depends on.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from pghalab.course.models import Lesson, Step
from pghalab.course.progress.lesson_progress import needs_lab
from pghalab.course.running.repair import find_following, find_way_out
from pghalab.course.running.runner import Runner
from pghalab.lab.types import DeclinedError, LabError, Report
from pghalab.presenter.confirmation import Confirmation, Confirmations
from pghalab.presenter.pages import is_typed
from pghalab.presenter.position import Phase
from pghalab.session.backend import Backend
from pghalab.session.events import LabCommandFinished, RunFinished, SessionEvent
from pghalab.session.lab_tasks import finish_interrupted_step, has_lasting_effect, open_preparation, prepare_lab
from pghalab.session.lesson_restart import RESTART, RestartPlan, is_past_start, plan_restart
from pghalab.session.operations import REPAIR
from pghalab.session.session import Session
from pghalab.session.task_runner import LabCommand
from pghalab.session.undo import UndoPoint, UndoPolicy

SNAPSHOT = "demo-start"
"""The snapshot that a looping presentation restores before each round; each looping presentation replaces it."""
UNDO_ADVICE = "To undo this, press `u`."
REPEAT_FAILURE = (
    "The lab cannot be repaired in place for this step.\n\nContinue? That causes this lesson's failure again."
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
        self._consoles_policy = session.task_runner.undo_policy
        session.task_runner.undo_policy = UndoPolicy(UNDO_ADVICE, self._confirm)

    def close(self) -> None:
        """Stop the running lab command, and let the console ask its own questions again."""
        self.stop()
        self._session.task_runner.undo_policy = self._consoles_policy

    async def _confirm(self, question: str) -> bool:
        return await self._confirmations.wait_for_answer(Confirmation(question, "Continue"))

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
        entered: float = 0.0,
        saves: bool = False,
    ) -> None:
        """Start stopped services, end the unfinished lesson and run the missing steps before a step.

        The lab command `first` runs before all that. `entered` is when an interrupted presentation entered the step's
        command, as `time.time`, or 0 if it did not. With `saves`, the first preparation that succeeds ends with a
        snapshot.
        """

        async def command(backend: Backend, report: Report) -> None:
            if first is not None:
                await first(backend, report)
            runner = backend.runner
            is_done = bool(entered) and await finish_interrupted_step(runner, step, max(0.0, time.time() - entered))
            # If the step is done, prepare for the next one, so that a failure it has caused counts as intended.
            goal = find_following(runner.course.lesson_of(step.id), step) if is_done else step
            with open_preparation(runner, goal.id, report, announce_repair=self._announce) as preparation:
                await preparation.prepare()
            if is_done:
                self._phase = "result"
            elif entered and is_typed(step) and not has_lasting_effect(step):
                self._phase = "failed"

        def end(phase: Phase, problem: str) -> None:
            if saves and not problem and not self.has_snapshot:
                self._save(on_end)
            else:
                on_end(phase, problem)

        self._begin(_Request(partial(self._start, "Prepare the lab", step, command), end))

    def offer_restart(self, lesson: Lesson) -> LabCommand:
        """Return a lab command that offers to restart a lesson, if the lab is past its start."""

        async def command(backend: Backend, report: Report) -> None:
            if await is_past_start(backend.runner, lesson) and (plan := await self.ask_to_restart(backend, lesson)):
                await self._session.operations.carry_out(backend, plan, report)

        return command

    async def ask_to_restart(self, backend: Backend, lesson: Lesson, failure: str = "") -> RestartPlan | None:
        """Return the plan for a lesson if the presenter agrees to it. `failure` is that of a repair, if any."""
        plan = await plan_restart(backend.lab, backend.runner.course, lesson, is_broken=bool(failure))
        problem = failure or f"The lab is past the start of lesson {lesson.number}, so its pages would not match."
        is_agreed = await self._confirmations.wait_for_answer(
            Confirmation(plan.to_question(backend.runner, problem), RESTART)
        )
        return plan if is_agreed else None

    def repair(self, step: Step, on_end: OnEnd, *, has_run: bool, is_done: bool) -> None:
        """Repair the lab, and prepare it for the step. If that fails, offer to restart the lesson.

        `has_run` means that the step's command was entered, and `is_done` that it has also succeeded.
        """
        lesson = self._session.state.course.lesson_of(step.id)
        goal = find_following(lesson, step) if is_done else step
        is_interrupted = has_run and not is_done

        async def repair(runner: Runner, report: Report) -> None:
            with open_preparation(
                runner, goal.id, report, announce_repair=self._announce, confirm_repeat=self._confirm
            ) as preparation:
                if needs_lab(lesson):
                    await preparation.repair(has_run=is_interrupted)
                # If the repair changed nothing, the checks have already timed out, so do not wait again.
                waited = 0.0 if preparation.has_worked else step.max_wait()
                if is_interrupted and await finish_interrupted_step(runner, step, waited):
                    self._phase = "result"
                    return
                if is_interrupted and step.disrupts and not await self._confirm(REPEAT_FAILURE):
                    raise DeclinedError(NOT_REPEATED)
                await preparation.prepare()
            self._phase = "result" if is_done else "text"

        async def command(backend: Backend, report: Report) -> None:
            try:
                await repair(backend.runner, report)
            except DeclinedError:
                raise
            except LabError as error:
                if await find_way_out(backend.lab, lesson) != "restart":
                    raise
                failure = f"The repair has failed. {error.what.splitlines()[0]}"
                plan = await self.ask_to_restart(backend, lesson, failure)
                if plan is None:
                    raise
                self._announce(f"Lesson {lesson.number} begins again.")
                await self._session.operations.carry_out(backend, plan, report)
                await prepare_lab(backend.runner, step.id, report)

        self._begin(_Request(partial(self._start, REPAIR, step, command), on_end))

    def undo(self, point: UndoPoint, on_end: OnEnd) -> None:
        """Bring back the state of an undo point."""
        self._begin(_Request(partial(self._session.operations.restore, point.name, is_undo=True), on_end))

    def _announce(self, repair_reason: str) -> None:
        self.repair_reason = repair_reason
        self._on_change()

    def _start(self, title: str, step: Step, command: LabCommand) -> bool:
        self._session.progress_actions.work_on(step.id)
        return self._session.operations.run_undoable(title, command)

    def _save(self, on_end: OnEnd) -> None:
        def end(phase: Phase, problem: str) -> None:
            self.has_snapshot = not problem
            on_end(phase, problem)

        self._begin(_Request(partial(self._session.operations.save_snapshot, SNAPSHOT, replace_existing=True), end))

    def restore(self, on_end: OnEnd) -> None:
        """Restore the snapshot that `prepare` has saved."""
        # A round has only the presentation's own changes, whose undo points would displace those of the user.
        self._begin(_Request(partial(self._session.operations.restore, SNAPSHOT, can_undo=False), on_end))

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
            conclusion = task_runner.lab_conclusion
            printed = [line.strip() for line in task_runner.lab_output.lines if line.strip() not in conclusion]
            if conclusion and not failed:
                self._session.bus.notice(f"{outcome}. {conclusion}", "warning")
            call_soon(self._end, " ".join([outcome, *printed[-1:], conclusion]).strip() if failed else "")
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
