"""The console's operations that repair the lab, go back, or save and remove snapshots.

A repair or a way back can be undone, and a failure leads to one way out.
"""

from __future__ import annotations

from dataclasses import replace

from pghalab.course.models import Lesson, Step
from pghalab.course.running.preparation import find_target_step
from pghalab.course.running.repair import find_repair_step, find_way_out
from pghalab.lab.types import Conclusion, DeclinedError, LabError, Report
from pghalab.session.backend import Backend
from pghalab.session.events import (
    ClusterUpdated,
    CommandTyped,
    ObstacleChanged,
    SessionEvent,
    StatesChanged,
    TaskStarted,
)
from pghalab.session.lab_tasks import finish_interrupted_step, open_preparation, retake_exercise, rewind_old_leader
from pghalab.session.lesson_restart import RestartPlan, restart_lesson
from pghalab.session.repair import REWIND, describe_open_problem, has_cluster_problem
from pghalab.session.snapshots import AutoSnapshots, restore_snapshot
from pghalab.session.state import FailedRepair, SessionState
from pghalab.session.steps.progress_actions import ProgressActions
from pghalab.session.task_runner import LabCommand, TaskRunner
from pghalab.session.undo import RESET_PROGRESS, UNDO, undoable

REPAIR = "Repair the lab"


class LabOperations:
    """Starts lab commands. Each method returns False, with a notice, if that is not possible now."""

    def __init__(
        self,
        state: SessionState,
        task_runner: TaskRunner,
        auto_snapshots: AutoSnapshots,
        progress_actions: ProgressActions,
    ) -> None:
        self._state = state
        self._task_runner = task_runner
        self._auto_snapshots = auto_snapshots
        self._progress_actions = progress_actions
        self._had_problem = False
        """Whether the cluster has shown a problem since the repair failed."""
        state.bus.listen(self._forget_failed_repair)

    def prepare(self, place: str = "", title: str = "Prepare the lab", *, ends_lesson: bool = False) -> bool:
        """Prepare the lab for the lesson or step with the id `place`, by default for the open step.

        With `ends_lesson`, the user has agreed that the last step of the unfinished lesson runs first.
        """
        if self._task_runner.request_backend() is None:
            return False
        place = place or self._state.current_step
        if not place:
            self._state.bus.notice("No step is open. Open the step for which to prepare the lab.", "warning")
            return False
        goal = find_target_step(self._state.course, place)

        async def prepare(backend: Backend, report: Report) -> None:
            ask = self._task_runner.ask
            with open_preparation(backend.runner, place, report, ends_lesson=ends_lesson, confirm_repeat=ask) as work:
                await work.prepare()

        # The user may read on meanwhile, so their position moves now and not when the lab is ready.
        self._progress_actions.work_on(goal.id)
        return self._run_repair(title, self._state.course.lesson_of(goal.id), prepare)

    def repair(self) -> bool:
        """Repair the lab for the open step, or for the unfinished lesson."""
        state = self._state
        opened = self._task_runner.request_backend()
        if opened is None:
            return False
        step = find_repair_step(opened.runner, state.current_step)
        has_run = step.id in self._task_runner.runs or state.is_done(step.id)
        problem = describe_open_problem(state)

        async def repair(backend: Backend, report: Report) -> None:
            runner = backend.runner
            with open_preparation(runner, step.id, report, confirm_repeat=self._task_runner.ask) as preparation:
                await preparation.repair(has_run=has_run and step.kind.acts)
            if preparation.has_worked:
                # Running it again would cause a second failure.
                if has_run and step.disrupts and not state.is_done(step.id):
                    await finish_interrupted_step(runner, step, 0.0)
                return
            if problem:
                # A quote could name the fault that the learner has to find.
                quotes = () if state.in_exercise else await runner.quote_stuck_programs()
                raise LabError("\n".join([f"{problem}, and pghalab has found nothing to start.", *quotes]))
            apart = ", apart from the lesson's own failure" if preparation.faults.failures else ""
            report(Conclusion(f"Nothing needs a repair: no node or service has stopped{apart}."))

        return self._run_repair(REPAIR, state.course.lesson_of(step.id), repair)

    def rewind_old_leader(self) -> bool:
        """Let an old leader rejoin, even if that drops commits."""
        opened = self._task_runner.request_backend()
        if opened is None:
            return False
        lesson = self._state.course.lesson_of(find_repair_step(opened.runner, self._state.current_step).id)
        return self._run_repair(REWIND, lesson, lambda backend, report: rewind_old_leader(backend.runner, report))

    def retake_exercise(self, exercise: Step) -> bool:
        """Set up a finished exercise again. The user has agreed that any unfinished lesson ends first."""
        lesson = self._state.course.lesson_of(exercise.id)
        has_started = self._run_repair(
            "Prepare the exercise", lesson, lambda backend, report: retake_exercise(backend.runner, exercise, report)
        )
        if has_started:
            self._progress_actions.forget_results([exercise.id])
            self._progress_actions.set_position(exercise.id)
        return has_started

    def restart_lesson(self, plan: RestartPlan) -> bool:
        """Return the lab to the start of a lesson."""

        async def restart(backend: Backend, report: Report) -> None:
            await self.carry_out(backend, plan, report)

        return self._run_repair(plan.title, plan.lesson, restart, is_last_resort=True)

    async def carry_out(self, backend: Backend, plan: RestartPlan, report: Report) -> None:
        """Restart a lesson, as a part of a lab command; raises LabError."""
        self._progress_actions.forget_results([step.id for step in plan.lesson.steps])
        saved_start = ""
        try:
            plan = await restart_lesson(backend.lab, backend.runner, plan, report)
            saved_start = "" if plan.snapshot is None else plan.lesson.id
            # The preparation has just found the lab ready.
            self._state.obstacle = ""
        finally:
            self._forget_replaced_lab(saved_start)

    def refusal_to_save(self) -> str:
        """Return why no snapshot can be saved now, or an empty string."""
        return self._task_runner.refusal() or self._auto_snapshots.refusal()

    def save_snapshot(self, name: str, *, replace_existing: bool = False) -> bool:
        """Save a snapshot, named after the time if `name` is empty."""
        if refusal := self.refusal_to_save():
            self._state.bus.notice(refusal, "warning")
            return False
        position = self._auto_snapshots.position()

        async def save(backend: Backend, report: Report) -> None:
            if replace_existing and any(snapshot.name == name for snapshot in await backend.lab.snapshots()):
                await backend.lab.snapshot(name, report, remove=True)
            await backend.lab.snapshot(name or None, report, place=position)

        return self._task_runner.run_lab_command("Snapshot", save)

    def remove_snapshot(self, name: str) -> bool:
        """Remove a snapshot."""
        return self._task_runner.run_lab_command(
            f"Remove snapshot {name}", lambda backend, report: backend.lab.snapshot(name, report, remove=True)
        )

    def restore(self, name: str, *, is_undo: bool = False, can_undo: bool = True) -> bool:
        """Restore a snapshot or an undo point, and the progress that was saved with it."""

        async def restore(backend: Backend, report: Report) -> None:
            saved_start = ""
            try:
                saved_start = await restore_snapshot(backend.lab, backend.runner, name, report)
            finally:
                self._forget_replaced_lab(saved_start)

        return self.run_undoable(UNDO if is_undo else f"Restore {name}", restore, restores=name, can_undo=can_undo)

    def _forget_replaced_lab(self, saved_start: str) -> None:
        self._auto_snapshots.lab_restored(saved_start)
        # Failed runs of other steps are undone too.
        steps = self._state.course.steps
        self._progress_actions.forget_results([step.id for step in steps if not self._state.is_done(step.id)])

    def reset_progress(self) -> bool:
        """Reset the progress of the whole course, without changing the lab."""

        async def reset(backend: Backend, report: Report) -> None:
            steps = [step.id for step in self._state.course.steps]
            await backend.runner.save_undo("progress")
            backend.runner.tracker.reset(steps)
            self._progress_actions.forget_results(steps)
            report(Conclusion("The progress was reset. The lab was not changed."))

        return self.run_undoable(RESET_PROGRESS, reset)

    def run_undoable(self, title: str, command: LabCommand, *, restores: str = "", can_undo: bool = True) -> bool:
        """Start a lab command that saves an undo point before it replaces anything."""
        policy = replace(self._task_runner.undo_policy, is_enabled=can_undo)

        async def run(backend: Backend, report: Report) -> None:
            await self._auto_snapshots.wait()
            async with undoable(backend.lab, backend.runner, title, report, policy, restores=restores):
                await command(backend, report)

        return self._task_runner.run_lab_command(title, run)

    def _run_repair(self, title: str, lesson: Lesson, command: LabCommand, *, is_last_resort: bool = False) -> bool:
        """Start a lab command after whose failure the console offers a way out."""
        is_repeated = self._state.failed_repair is not None

        async def repair(backend: Backend, report: Report) -> None:
            try:
                await command(backend, report)
            except DeclinedError:
                raise
            except LabError as error:
                way_out = await find_way_out(backend.lab, lesson)
                if way_out == "restart" and error.kind == "timeout" and not is_repeated:
                    way_out = "repeat"
                elif way_out == "restart" and is_last_resort:
                    way_out = "doctor"
                self._had_problem = has_cluster_problem(self._state)
                self._state.failed_repair = FailedRepair(title, lesson, error.what, way_out)
                raise

        return self.run_undoable(title, repair)

    def _forget_failed_repair(self, event: SessionEvent) -> None:
        """Withdraw the way out once the problem is gone, or the user has done something else."""
        state = self._state
        if state.failed_repair is None:
            return
        if not isinstance(event, (TaskStarted, CommandTyped, StatesChanged, ClusterUpdated, ObstacleChanged)):
            return
        has_problem = has_cluster_problem(state)
        is_solved = self._had_problem and not has_problem
        self._had_problem = has_problem
        is_done = isinstance(event, StatesChanged) and state.shown in event.done
        has_advanced = is_done and state.course.step(state.shown).kind.acts
        if is_solved or has_advanced or isinstance(event, (TaskStarted, CommandTyped)):
            state.failed_repair = None
            state.bus.publish(ObstacleChanged())
