"""Prepare the lab for a step of a presentation."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from contextlib import aclosing

from pghalab.course.events import StepEnded
from pghalab.course.models import Step
from pghalab.course.progress.lesson_progress import can_continue
from pghalab.course.running.runner import Runner
from pghalab.lab.types import Report
from pghalab.session.backend import Backend
from pghalab.session.lab_tasks import prepare_lab
from pghalab.session.session import Session

SNAPSHOT = "demo-start"
"""The snapshot that a repeated presentation restores; each such presentation replaces it."""
Callback = Callable[[], object]


class LabPreparation:
    """Runs one lab command at a time, and calls back when it has succeeded."""

    def __init__(
        self, session: Session, on_failure: Callable[[str], object], on_repair: Callable[[str], object]
    ) -> None:
        """`on_failure` is called with the reason if a command fails or cannot start, and `on_repair` with the reason
        for a repair before it begins."""
        self._session = session
        self._on_failure = on_failure
        self._on_repair = on_repair
        self.has_result = False
        """The command that the last presentation entered for the prepared step has succeeded."""
        self._callback: Callback | None = None

    @property
    def is_preparing(self) -> bool:
        """A lab command is running."""
        return self._callback is not None

    def prepare(self, step: Step, then: Callback, *, keeps_failure: bool = False, entered: float = 0.0) -> None:
        """Start what has stopped, end the unfinished lesson, and run the missing steps before a step.

        With `keeps_failure`, a failure that the lesson has caused stays. `entered` is as in `SavedPlace`.
        """

        async def command(backend: Backend, report: Report) -> None:
            runner = backend.runner
            lesson = backend.runner.course.lesson_of(step.id)
            is_done = bool(entered) and await _finish_interrupted_step(runner, step, entered)
            # The lab is prepared for the next step then, so that this one's failure counts.
            goal = lesson.steps[min(lesson.steps.index(step) + is_done, len(lesson.steps) - 1)]
            await prepare_lab(runner, goal.id, report, announce_repair=self._on_repair, keeps_failure=keeps_failure)
            self.has_result = is_done

        def start() -> bool:
            self._session.progress_actions.work_on(step.id)
            return self._session.task_runner.run_lab_command("Prepare the lab", command)

        self.has_result = False
        self._begin(start, then)

    def save(self, then: Callback) -> None:
        """Save the lab, replacing the snapshot of an earlier presentation."""
        self._begin(lambda: self._session.snapshot_controller.save(SNAPSHOT, replace_existing=True), then)

    def restore(self, then: Callback) -> None:
        """Restore the saved lab."""
        self._begin(lambda: self._session.snapshot_controller.restore(SNAPSHOT), then)

    def stop(self) -> None:
        """Stop the command without calling back."""
        if self._callback is not None:
            self._callback = None
            self._session.task_runner.stop()

    def _begin(self, start: Callable[[], bool], then: Callback) -> None:
        refusal = self._session.task_runner.refusal()
        self._callback = then
        if refusal or not start():
            self._end(refusal or "This is not possible now.")

    def ended(self) -> None:
        """Handle the end of the lab command."""
        outcome, failed = self._session.task_runner.lab_outcome()
        printed = [line.strip() for line in self._session.task_runner.lab_output.lines if line.strip()]
        reason = " ".join([outcome, *printed[-1:]]) if failed else ""
        # Later: the task runner is still busy while it publishes this event.
        asyncio.get_running_loop().call_soon(self._end, reason)

    def _end(self, reason: str) -> None:
        callback = self._callback
        self._callback = None
        if callback is None:
            return
        if reason:
            self._on_failure(reason)
        else:
            callback()


async def _finish_interrupted_step(runner: Runner, step: Step, entered: float) -> bool:
    """Wait for the checks of a step whose command was entered at this time, and return whether they pass."""
    lesson = runner.course.lesson_of(step.id)
    has_effect = bool(step.checks) and (step.disrupts or not step.reads_output)
    if not has_effect or not can_continue(runner.progress, runner.course, lesson):
        return False
    output = runner.get_output(step.id) or ""
    waited = max(0.0, time.time() - entered)
    async with aclosing(runner.judge(step.id, None, output, waited=waited)) as events:
        return any([isinstance(event, StepEnded) and event.outcome == "done" async for event in events])
