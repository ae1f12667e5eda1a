"""Record the user's position in the course, and what they read, answer and skip.

The position moves to another lesson only when the user works there, and not when they browse it.

The runner, which holds the saved progress, is available only once the lab is open.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import replace
from typing import TYPE_CHECKING

from pghalab.course.journal.journal import Answered, Estimated
from pghalab.course.models import Step
from pghalab.course.progress.course_progress import next_step
from pghalab.course.progress.exercises import note_solution
from pghalab.course.progress.step_status import StepStatus
from pghalab.course.run import Run
from pghalab.course.steps import ActionStep, QuestionStep, ReadStep
from pghalab.session.events import HintShown, RunFinished, SessionEvent, StatesChanged, StepOpened, TaskStarted
from pghalab.session.shells.command_tracker import CommandTracker
from pghalab.session.state import SessionState
from pghalab.session.steps.step_watcher import StepWatcher
from pghalab.session.task_runner import TaskRunner

if TYPE_CHECKING:
    from pghalab.course.running.runner import Runner


class ProgressActions:
    """Saves what the user does besides running commands, once the runner is available."""

    def __init__(
        self,
        state: SessionState,
        task_runner: TaskRunner,
        step_watcher: StepWatcher,
        command_tracker: CommandTracker,
    ) -> None:
        self._state = state
        self._task_runner = task_runner
        self._step_watcher = step_watcher
        self._command_tracker = command_tracker
        self._pending: list[Callable[[Runner], object]] = []
        """Actions from before the runner was available."""
        state.bus.listen(self._on_event)

    def apply_pending(self) -> None:
        """Apply the actions from before the runner was available."""
        pending = self._pending
        self._pending = []
        for action in pending:
            self._apply(action)

    def open_step(self, step_id: str) -> None:
        """Open a step and run its checks. The user's position follows only if it is already in the step's lesson."""
        self._state.shown = step_id
        self._apply(lambda runner: self._open_step(runner, step_id))
        self._step_watcher.check_soon()
        self._state.bus.publish(StepOpened(step_id))

    def _open_step(self, runner: Runner, step_id: str) -> None:
        if self._state.is_in_working_lesson(step_id):
            runner.progress.last = step_id
        runner.show_step(step_id)
        self._task_runner.restore_run(runner, step_id, runner.get_recorded_run(step_id))
        if step_id not in self._task_runner.runs:
            self._task_runner.restore_run(runner, step_id, _find_interrupted_run(runner, step_id))

    def set_position(self, step_id: str) -> None:
        """Save this step as the user's position."""

        def save(runner: Runner) -> None:
            runner.progress.last = step_id

        self._save(step_id, save)

    def work_on(self, step_id: str) -> None:
        """Move the user's position into a step's lesson: to the open step if it is there, else to `step_id`."""
        state = self._state
        if state.is_in_working_lesson(step_id):
            return
        current = state.current_step
        is_open = bool(current) and state.course.lesson_of(current) is state.course.lesson_of(step_id)
        self.set_position(current if is_open else step_id)

    def move_on(self, step_id: str, page_id: str) -> None:
        """Advance the user's position from a step to the next page, unless they are only browsing that lesson."""
        if self._state.find_return_position(step_id) is None:
            self.set_position(page_id)

    def _on_event(self, event: SessionEvent) -> None:
        """Move the user's position to the open lesson once they run a step, type its command, or answer a question."""
        state = self._state
        if state.backend is None or not state.shown:
            return
        match event:
            case TaskStarted() if state.running_step:
                is_work = state.course.lesson_of(state.running_step) is state.course.lesson_of(state.shown)
            case RunFinished(step=step):
                is_work = step == state.shown
            case StatesChanged(done=done) if state.shown in done:
                is_read = isinstance(state.course.step(state.shown).kind, ReadStep)
                is_work = not is_read and not state.statuses[state.shown].prepared
            case _:
                is_work = False
        if is_work:
            self.work_on(state.shown)

    def follow_route(self, route: str) -> None:
        """Choose a route, or the whole course if `route` is empty. A position outside the route moves onto it."""
        state = self._state
        state.route = route
        if not route or (place := state.next_step()) is None:
            return
        lesson, _ = place
        if lesson not in state.course.find_route(route):
            next_open = next_step(state.course, state.steps, "", state.skipped, route)
            if next_open is not None:
                _, step = next_open
                self.set_position(step.id)

    def mark_read(self, step_id: str) -> None:
        """Mark a step as read."""
        if not self._state.read_only and not self._state.is_done(step_id):
            self._save(step_id, lambda runner: runner.tracker.complete(step_id), done=True)

    def complete_page_on_leave(self, step: Step) -> None:
        """Mark a page as done when the user leaves it, if it has nothing to do.

        That applies to a text, and to the image build if pghalab has already run it. It also applies to a question that
        is left out because the user has already guessed the same number at an earlier step.
        """
        if isinstance(step.kind, ReadStep):
            self.mark_read(step.id)
            return
        is_built_image = step.kind == ActionStep("build") and self._state.statuses[step.id].prepared
        is_left_out = self._state.find_earlier_guess(step) is not None and not self._state.is_done(step.id)
        if is_built_image or is_left_out:
            self._save(step.id, lambda runner: runner.tracker.mark_done(step.id))

    def save_hints(self, step_id: str, count: int) -> None:
        """Save how many hints the user has seen for an exercise that is not done. The last one shows the solution."""

        def save(runner: Runner) -> None:
            step = runner.course.step(step_id)
            record = runner.progress.record(step_id)
            if step.kind.exercise and not record.done:
                record.hints = max(record.hints, count)
            if count >= len(step.hints):
                note_solution(runner.progress, step)

        self._save(step_id, save)
        self._state.bus.publish(HintShown(step_id, count))

    def skip(self, step_id: str) -> None:
        """Mark a step as skipped. Whether it counts as done still depends on its checks."""

        def save(runner: Runner) -> None:
            runner.progress.record(step_id).skipped = True

        self._save(step_id, save)

    def set_presented_question(self, step_id: str) -> None:
        """Hide the right answer to a question while the instructor presents it; an empty id ends that."""
        before = self._state.presented_question
        self._state.presented_question = step_id
        if before == step_id:
            return
        choice = self.get_answer(before) if before else None
        if choice is not None and not self._state.is_done(before):
            self._apply(lambda runner: _record_first_answer(runner, before))
            self.answer(before, choice)
        self._state.bus.publish(StatesChanged(frozenset((before, step_id))))

    def answer(self, step_id: str, choice: int) -> bool:
        """Answer a question, and return whether that completes it.

        Any choice completes a prediction, which a later step answers. Any other question needs the right choice, and is
        not completed while an instructor hides its answer.
        """
        hidden = self._state.hides_answer(step_id)
        question = self._state.course.step(step_id).kind
        is_prediction = isinstance(question, QuestionStep) and question.is_prediction
        if is_prediction and not hidden and self._state.is_done(step_id) and self.get_answer(step_id) is not None:
            # The user knows the answer, and only reads the explanation of another choice.
            return True
        right = isinstance(question, QuestionStep) and question.right == choice
        completes = is_prediction or (right and not hidden)

        def save(runner: Runner) -> None:
            record = runner.progress.record(step_id)
            if record.first_choice is None:
                record.first_choice = choice
            if completes:
                runner.tracker.complete(step_id)
            record.choice = choice
            if is_prediction or not hidden:
                runner.journal.append(Answered(step_id, choice, right))

        self._save(step_id, save, done=completes)
        if step_id == self._state.presented_question:
            # The answer may not have changed the step's status.
            self._state.bus.publish(StatesChanged(frozenset([step_id])))
        return completes

    def get_answer(self, step_id: str) -> int | None:
        """Return the last answer to a question; None if there is none or the lab is not open yet."""
        return self._state.get_record(step_id).choice

    def estimate(self, step_id: str, value: float) -> None:
        """Save the number that the user has guessed at an estimate step, which completes that step."""

        def save(runner: Runner) -> None:
            runner.progress.record(step_id).estimate = value
            runner.tracker.complete(step_id)
            runner.journal.append(Estimated(step_id, value))

        self._save(step_id, save, done=True)

    def forget_results(self, steps: Collection[str]) -> None:
        """Forget the runs, the typed commands and the check results of steps that were reset."""
        for step in steps:
            self._task_runner.runs.pop(step, None)
        self._command_tracker.forget(steps)
        self._state.bus.publish(StatesChanged(frozenset(steps)))

    def _apply(self, action: Callable[[Runner], object]) -> None:
        if self._state.backend is None:
            self._pending.append(action)
        elif not self._state.read_only:
            action(self._state.backend.runner)

    def _save(self, step_id: str, change: Callable[[Runner], object], *, done: bool = False) -> None:
        """Apply `change` and save the progress, or queue both until the lab is open.

        `done` means that the change completes the step, which is then shown as done even while the change is queued.
        """

        def change_and_save(runner: Runner) -> None:
            change(runner)
            runner.progress.save()

        self._apply(change_and_save)
        if self._state.backend is None and done:
            self._state.statuses.update({step_id: StepStatus("done")})


def _find_interrupted_run(runner: Runner, step_id: str) -> Run | None:
    """Return the last run of a step with its output, if it began and has no result, as when its console ended."""
    record = runner.progress.record(step_id)
    if record.done or not record.ran or step_id in runner.running:
        return None
    history = runner.read_history()
    runs = [run for run in history.commands if isinstance(run, Run) and run.step == step_id and not run.typed]
    if not runs or runs[-1].outcome not in (None, "stopped"):
        return None
    reason = "it was interrupted, but may have had its effect. Check the cluster before you run it again"
    return replace(runs[-1], output=history.output(runs[-1]), outcome="stopped", reason=reason)


def _record_first_answer(runner: Runner, step_id: str) -> None:
    """Add the user's first answer to a question to the journal (the lab's event log), if they have changed it since.

    Answers are not logged while the instructor hides the right one, so the first one would otherwise be missing.
    """
    record = runner.progress.record(step_id)
    question = runner.course.step(step_id).kind
    if isinstance(question, QuestionStep) and record.first_choice is not None and record.first_choice != record.choice:
        runner.journal.append(Answered(step_id, record.first_choice, record.first_choice == question.right))
