"""The session: one console's connection to one lab, independent of any screen.

Screens call it and listen to its events.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Coroutine
from pathlib import Path
from typing import TYPE_CHECKING, Any

from pghalab.cluster.alerts import find_alerts
from pghalab.course.definition import BUILTIN
from pghalab.course.diagnostics.lab_diagnosis import to_findings
from pghalab.course.models import Lesson, Step
from pghalab.course.parsing.file_watch import INTERVAL, FileWatch
from pghalab.course.parsing.loader import load_course
from pghalab.course.progress.lesson_progress import has_ended
from pghalab.course.progress.migration import migrate_steps
from pghalab.course.progress.step_status import StepStatuses
from pghalab.course.running.failure_causes import find_causes
from pghalab.course.steps import CommandTarget
from pghalab.lab.doctor import check_machine
from pghalab.lab.host.files import disk_full_error
from pghalab.lab.settings import load_settings
from pghalab.lab.types import DoctorFinding, LabError, User
from pghalab.session.backend import Backend, Connect
from pghalab.session.cluster_watcher import ClusterWatcher
from pghalab.session.connection import connect as connect_lab
from pghalab.session.events import ControlChanged, CourseRead, LabErrorChanged, LabOpened
from pghalab.session.failover_watcher import FailoverWatcher
from pghalab.session.operations import LabOperations
from pghalab.session.shells.command_tracker import CommandTracker
from pghalab.session.shells.ipc_server import IpcServer
from pghalab.session.shells.open_shells import Shells
from pghalab.session.snapshots import AutoSnapshots
from pghalab.session.state import SessionState
from pghalab.session.step_wait import StepWait
from pghalab.session.steps.progress_actions import ProgressActions
from pghalab.session.steps.setup_steps import SetupStepQueue
from pghalab.session.steps.step_command import StepCommand, find_command, find_shell_location
from pghalab.session.steps.step_watcher import StepWatcher
from pghalab.session.task_runner import BackgroundTasks, TaskRunner

if TYPE_CHECKING:
    from pghalab.course.diagnostics import Diagnosis

log = logging.getLogger(__name__)

RETRY_SECONDS = 5.0
"""Seconds between two attempts to reach the container engine."""
CONTROL_INTERVAL = 1.0
"""Seconds between two checks whether another console still controls the lab."""
TAKEOVER_WINDOW_SECONDS = 60.0
"""Seconds after its start within which a read-only console takes control as soon as the other console closes.

The other console was just being closed in that case. Later the user may prefer to stay read-only, and is asked.
"""


class Session:
    """Everything a console knows (`state`) and does; runs in one event loop and never touches a widget."""

    def __init__(self, state: SessionState, *, connect: Connect | None = None, lessons: Path | None = None) -> None:
        self.state = state
        self.bus = self.state.bus
        self._background = BackgroundTasks(self.bus)
        self.cluster_watcher = ClusterWatcher(self.state, self._is_user_active)
        self.auto_snapshots = AutoSnapshots(
            self.state, self._background, running_command=lambda: self.command_tracker.describe_running_command()
        )
        self.task_runner = TaskRunner(self.state, self.cluster_watcher, self.auto_snapshots.save_before_step)
        self.step_watcher = StepWatcher(
            self.state, self.task_runner, self._is_user_active, self.auto_snapshots.save_early
        )
        self._failover_watcher = FailoverWatcher(self.state, self.task_runner)
        self.step_wait = StepWait(self.state, self.task_runner)
        self.command_tracker = CommandTracker(
            self.state, self.task_runner, self.step_watcher, self._background, self.cluster_watcher
        )
        self.progress_actions = ProgressActions(self.state, self.task_runner, self.step_watcher, self.command_tracker)
        self.setup_steps = SetupStepQueue(self.state, self.task_runner, self.progress_actions.open_step)
        self.operations = LabOperations(self.state, self.task_runner, self.auto_snapshots, self.progress_actions)
        self.shells = Shells(self.state, self._background, self.command_tracker)
        self.ipc_server = IpcServer(self.command_tracker.create_parser)
        self._connect = connect or connect_lab
        self._lessons = lessons
        self._started_at = time.monotonic()
        self._taking_over = False
        self._reopening: asyncio.Task[None] | None = None

    def _is_user_active(self) -> bool:
        """Return whether a task is running, or a shell is in use."""
        return self.task_runner.busy or self.command_tracker.is_shell_in_use

    # Opening and closing

    async def open(self) -> None:
        """Read the course and connect to the lab, retrying until it succeeds."""
        if not self.state.is_course_loaded:
            await self.read_course()
        while self.state.backend is None:
            try:
                await self._open_backend()
            except (LabError, OSError) as error:
                problem = error if isinstance(error, LabError) else disk_full_error(error)
                if problem is None:
                    raise
                self._set_lab_error(problem)
                await asyncio.sleep(RETRY_SECONDS)

    async def read_course(self) -> None:
        """Read the lessons; raises LabError."""
        self.state.course = await asyncio.to_thread(load_course, self._lessons)
        self.state.use_statuses(StepStatuses(self.state.course))
        self.state.mark_notices_published()
        self.bus.publish(CourseRead())

    async def reload_course(self) -> None:
        """Read the lessons again, after an author has saved one.

        If they have new mistakes, report the first one and keep the old lessons.
        """
        state = self.state
        before = state.course
        course = await asyncio.to_thread(load_course, self._lessons)
        if problems := [problem for problem in course.problems if problem not in before.problems]:
            self.bus.notice(f"The saved course has mistakes. {problems[0]}", "warning")
            return
        course = course.with_stand_ins(before)
        state.course = course
        if (backend := state.backend) is not None:
            backend.runner = backend.runner.with_course(course)
            state.use_statuses(backend.runner.statuses)
            self.step_watcher.check_soon()
        else:
            state.use_statuses(StepStatuses(course))
        self.bus.publish(CourseRead())

    async def watch_course(self) -> None:
        """Reload the lessons whenever an author saves one, until cancelled. The built-in course does not change."""
        if self.state.course.definition.id == BUILTIN:
            return
        watch = FileWatch(self.state.course.definition.path.parent)
        changed = False
        while True:
            await asyncio.sleep(INTERVAL)
            changed = await asyncio.to_thread(watch.has_changed) or changed
            if changed and not self.task_runner.busy:
                changed = False
                await self.reload_course()

    async def _open_backend(self) -> None:
        state = self.state
        backend = await self._connect(state.lab_name, state.course)
        state.backend = backend
        state.read_only_reason = backend.read_only_reason
        self.progress_actions.apply_pending()
        state.mark_notices_published()
        state.use_statuses(backend.runner.statuses)
        self.bus.publish(LabOpened())
        self._background.spawn(self.cluster_watcher.run(backend), "watch")
        self._background.spawn(self._keep_open(backend), "open")
        self._background.spawn(self.step_watcher.run(backend), "checking the open step")
        self._background.spawn(self._failover_watcher.run(backend), "watching for a failover")
        self._background.spawn(self.watch_course(), "watching the lessons")
        if backend.read_only_reason:
            self._background.spawn(self._wait_for_other_console(backend), "waiting for the controlling console")
        else:
            self._background.spawn(self._take_control(backend), "taking control")
            if backend.folder is not None:
                # Also without an engine: the presenter's notes and viewers need no lab.
                self._background.spawn(self._serve_ipc(backend.folder), "connections of other programs")

    async def _keep_open(self, backend: Backend) -> None:
        while True:
            try:
                await backend.lab.open()
            except LabError as error:
                self._set_lab_error(error)
                await asyncio.sleep(RETRY_SECONDS)
            else:
                self._set_lab_error(None)
                self.state.publish_notices()
                await backend.runner.recognise_cluster()
                await backend.runner.save_versions()
                self.step_watcher.check_soon()
                return

    async def _take_control(self, backend: Backend) -> None:
        """Take the lab's lock once the container engine is running; reopen read-only if another console has it."""
        # An engine does not announce its start.
        while (has_control := await asyncio.to_thread(backend.take_control)) is None:  # noqa: ASYNC110
            await asyncio.sleep(RETRY_SECONDS)
        if not has_control:
            self._spawn_reopening(self._reopen(), "opening read-only")

    def _spawn_reopening(self, coroutine: Coroutine[Any, Any, None], name: str) -> None:
        # Reopening cancels the other background tasks.
        self._reopening = BackgroundTasks(self.bus).spawn(coroutine, name)

    async def _serve_ipc(self, folder: Path) -> None:
        """Accept connections from other processes: shells, the presenter's notes, and the audience's web server."""
        try:
            await self.ipc_server.serve(folder)
        except OSError as error:
            log.warning("cannot accept connections from other terminals", exc_info=True)
            self.bus.notice(
                f"Commands typed in other terminals do not count: {disk_full_error(error) or error}", "warning"
            )

    async def _wait_for_other_console(self, backend: Backend) -> None:
        """Wait until the console that controls the lab closes.

        If it closes within `TAKEOVER_WINDOW_SECONDS` of this console's start, take control. Otherwise, only notify the
        user that they can take control.
        """
        # There is no notification when another process releases a file lock.
        while await asyncio.to_thread(backend.is_controlled):
            await asyncio.sleep(CONTROL_INTERVAL)
            await asyncio.to_thread(backend.runner.progress.reload)
            migrate_steps(backend.runner.progress, backend.runner.course)
            backend.runner.tracker.update_statuses(keeps_results=True)
        if time.monotonic() - self._started_at < TAKEOVER_WINDOW_SECONDS:
            self._spawn_reopening(self._take_over_when_idle(), "taking control")
            return
        self.state.read_only_reason = "The other console was closed. Press T to take control."
        self.bus.notice(self.state.read_only_reason)
        self.bus.publish(ControlChanged())

    async def _take_over_when_idle(self) -> None:
        """Take control once the running task has ended, unless that is under way already."""
        await self.task_runner.wait()
        if not self._taking_over:
            await self.take_over()

    async def take_over(self) -> None:
        """Take control of the lab, or stay read-only if another console controls it."""
        state = self.state
        if self._taking_over or state.backend is None:
            self.bus.notice(str(state.lab_error or "The lab is still being opened."))
            return
        if not state.read_only:
            self.bus.notice("This console already controls the lab.")
            return
        self._taking_over = True
        try:
            await self._reopen()
        finally:
            self._taking_over = False
        message = (
            f"Still read-only. {state.read_only_reason}" if state.read_only else "This console now controls the lab."
        )
        self.bus.notice(message)

    async def _reopen(self) -> None:
        """Close and open the lab again, with control if no other console has it."""
        await self.close()
        self.state.backend = None
        self.state.read_only_reason = ""
        await self.open()

    def _set_lab_error(self, error: LabError | None) -> None:
        if str(error) != str(self.state.lab_error):
            self.state.lab_error = error
            self.bus.publish(LabErrorChanged())

    async def close(self) -> None:
        """Stop running tasks, close the lab, and give up control of it."""
        reopening = self._reopening
        if reopening is not None and reopening is not asyncio.current_task() and not reopening.done():
            reopening.cancel()
            await asyncio.wait({reopening})
        if not self.task_runner.stopping:
            self.task_runner.stop()
        self._background.cancel()
        await self.task_runner.wait()
        await self.step_wait.close()
        # A task that ends may start another: closing a shell schedules checks.
        while tasks := self._background.cancel():
            await asyncio.wait(tasks)
        backend = self.state.backend
        if backend is not None:
            try:
                await backend.lab.close()
            except (LabError, OSError):
                log.exception("closing the lab")
            backend.release_control()

    def describe_pending_cleanup(self, lesson: Lesson) -> str:
        """Describe the unfinished lesson's last step, which has to run before `lesson`; empty if there is none."""
        unfinished = self.state.find_blocking_lesson(lesson)
        if unfinished is None:
            return ""
        end = self.state.course.step(unfinished.end)
        return self.state.text(
            f"Lesson {unfinished.number}, “{unfinished.title}”, is unfinished. Its last step runs first: "
            f"“{end.title}”.\n\n{end.prose}"
        ).rstrip()

    def has_ended(self, lesson: Lesson) -> bool:
        """Return whether a lesson's last step has reverted its changes, so that the lesson can only be restarted."""
        return self.state.backend is not None and has_ended(self.state.backend.runner.progress, lesson)

    async def describe_finished_step(self, step: Step) -> str:
        """Return when a step was done, and which of its checks fails now."""
        status = self.state.statuses[step.id]
        backend = self.state.backend
        done = f"Done at {time.strftime('%H:%M', time.localtime(status.at))}" if status.at else "Done"
        lost = await backend.runner.find_lost_result(step.id) if backend is not None else ""
        return f"{done}, but now: {self.state.text(lost)}." if lost else f"{done}."

    # Queries of the screens

    async def fetch_target(self, step: Step) -> CommandTarget:
        """Query the cluster and return the command that a step would run now, with its node and user.

        Raises LabError if a value that it needs, such as the leader's name, cannot be determined.
        """
        if self.state.backend is None:
            raise self.state.lab_error or LabError("the lab is not open yet.")
        return await self.state.backend.runner.fetch_target(step)

    def get_command(self, step: Step) -> StepCommand:
        """Return the command that a step has run, or the one that it would run now."""
        return find_command(
            self.state, step, self.task_runner.runs.get(step.id), self.command_tracker.find_running(step)
        )

    def get_shell_location(self, step: Step) -> tuple[str, User] | None:
        """Return the node and user of a step's shell; None if the step has no single node, or if that is unknown."""
        return find_shell_location(
            self.state, step, self.task_runner.runs.get(step.id), self.command_tracker.find_running(step)
        )

    async def diagnose(self, step_id: str) -> tuple[Diagnosis, ...]:
        """Return the known problems of a step: typed in the wrong shell, a missing prerequisite, common mistakes.

        Empty before the lab is open.
        """
        if (backend := self.state.backend) is None:
            return ()
        # This takes seconds, in which the user may type the command again.
        causes = await find_causes(backend.runner, step_id)
        return (*self.command_tracker.find_misplaced(step_id), *self.command_tracker.find_mistyped(step_id), *causes)

    async def run_doctor(self, *, with_machine: bool = True) -> list[DoctorFinding]:
        """Return the findings of `pghalab doctor` for the lab, and optionally for this machine; raises LabError.

        The lab is left out during an exercise in which the user has to find a fault.
        """
        facts = list(await check_machine(load_settings(self.state.lab_name))) if with_machine else []
        if (backend := self.state.backend) is not None and not self.state.in_exercise:
            survey = await backend.runner.diagnose_lab()
            facts += to_findings(survey, find_alerts(self.state.cluster))
        return facts
