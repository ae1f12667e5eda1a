"""Save and restore snapshots of the lab together with the user's progress in the course.

A snapshot is also saved automatically before a lesson's first command, so that the lesson can be restarted.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from pghalab.course.definition import CourseDefinition
from pghalab.course.models import Course
from pghalab.course.parsing.discovery import read_chosen_definition
from pghalab.course.progress.progress import FILE_NAME, Progress
from pghalab.course.progress.tracker import to_position
from pghalab.lab.host.paths import lab_folder
from pghalab.lab.snapshots.store import CoursePosition, SnapshotInfo
from pghalab.lab.types import Conclusion, LabError, Report, report_nothing
from pghalab.lab.wait import Wait
from pghalab.session.backend import Backend, SessionLab
from pghalab.session.events import LabCommandFinished, SessionEvent
from pghalab.session.live_run import LiveRun
from pghalab.session.state import SessionState
from pghalab.session.task_runner import BackgroundTasks
from pghalab.session.undo import UndoPoint, open_history

if TYPE_CHECKING:
    from pghalab.course.running.runner import Runner

log = logging.getLogger(__name__)

DISABLE_VARIABLE = "PGHALAB_NO_SNAPSHOTS"
"""If this variable is set, no snapshot is saved automatically."""


async def restore_snapshot(lab: SessionLab, runner: Runner, name: str, report: Report) -> str:
    """Restore a snapshot or an undo point, with the progress that was saved with it; raises LabError.

    Return the id of the lesson at whose start the snapshot was taken, or an empty string.
    """
    point = open_history(runner).find(name)
    if point is not None:
        await restore_undo_point(lab, runner, point, report)
        return ""
    saved = next((snapshot for snapshot in await lab.snapshots() if snapshot.name == name), None)
    if saved is not None:
        await runner.save_undo("both")
    reopened: list[str] = []

    def reset_progress(snapshot: SnapshotInfo) -> None:
        if snapshot.place.done is not None:
            reopened.extend(_select_pages(runner.course, runner.tracker.reset_to(snapshot.place)))

    await lab.restore(name, report, on_start=reset_progress)
    if reopened:
        count = "1 step is" if len(reopened) == 1 else f"{len(reopened)} steps are"
        report(f"{count} marked as not done\n")
    return "" if saved is None else saved.before


async def restore_undo_point(
    lab: SessionLab, runner: Runner, point: UndoPoint, report: Report, snapshot: str = ""
) -> None:
    """Bring back the state before an operation; raises LabError. `snapshot` names a copy of the point's own."""
    path = open_history(runner).locate_progress(point.name)
    progress = Progress.load(path, read_only=True)
    if progress.notices or not path.exists():
        raise LabError(
            f"The progress of {point.name} is missing or damaged: {path}", fix="List others: pghalab snapshots"
        )
    if not point.has_snapshot:
        await runner.save_undo("progress")
        runner.tracker.replace_progress(progress)
    elif any(saved.name == point.name for saved in await lab.snapshots()):
        await runner.save_undo("both")
        # Until the data is back, the nodes may still have another cluster.
        progress.set_cluster("", "")
        await lab.restore(snapshot or point.name, report, on_start=lambda _: runner.tracker.replace_progress(progress))
    else:
        problem = f"Cannot bring back {point.describe()}, because its snapshot was deleted."
        raise LabError(problem, fix="List the others: pghalab snapshots", kind="not-found")
    report(Conclusion(f"Brought back {point.describe()}."))


def _select_pages(course: Course, step_ids: Sequence[str]) -> list[str]:
    """Return the step ids without those of hidden setup steps, which the user neither sees nor counts."""
    pages = {page.id for lesson in course.lessons for page in lesson.pages}
    setup_ids = {step.id for step in course.steps} - pages
    return [step_id for step_id in step_ids if step_id not in setup_ids]


def read_position(lab: SessionLab, before: str = "") -> CoursePosition:
    """Return the user's saved position in the course, for a lab that no console controls.

    `before` is the id of the lesson that is about to begin, if any.
    """
    progress = Progress.load(lab_folder(lab.settings.name) / FILE_NAME)
    with contextlib.suppress(LabError):  # A snapshot can be saved without a valid course.
        progress.course = (read_chosen_definition() or CourseDefinition()).id
    position = to_position(progress, before)
    # An unreadable progress file does not prove that nothing was done.
    return replace(position, done=None) if progress.notices else position


class AutoSnapshots:
    """Saves a snapshot before the first change in each lesson."""

    def __init__(self, state: SessionState, background: BackgroundTasks, running_command: Callable[[], str]) -> None:
        """`running_command` describes the command that is running in a shell; empty if there is none."""
        self._state = state
        self._background = background
        self._running_command = running_command
        self._saved_lessons: set[str] = set()
        self._task: asyncio.Task[None] | None = None
        """A snapshot that is being saved in the background."""
        self.saving: Wait | None = None
        """The title and progress of that snapshot, for the screen; None if none is being saved."""
        self._saving_lesson = ""
        self._declined_lesson = ""
        """The lesson whose snapshot the user has stopped. Its next step must not begin another one."""
        state.bus.listen(self._on_event)

    def _on_event(self, event: SessionEvent) -> None:
        if isinstance(event, LabCommandFinished):
            self._background.spawn(self._forget_removed(), "reading the snapshots")

    async def _forget_removed(self) -> None:
        """Forget the lessons whose snapshots were removed, alone or with the lab."""
        await self.wait()
        if self._state.backend is not None:
            # A snapshot that begins during the listing is not in it yet.
            saved = set(self._saved_lessons)
            with contextlib.suppress(LabError):
                snapshots = await self._state.backend.lab.snapshots()
                self._saved_lessons -= saved - {snapshot.before for snapshot in snapshots}

    def position(self, before: str = "") -> CoursePosition:
        """Return the user's position in the course; `before` is the lesson about to begin."""
        if self._state.backend is None:
            return CoursePosition(before, self._state.current_step)
        position = self._state.backend.runner.tracker.get_position(before)
        # A lesson can begin in a shell, before the user's saved position has moved to it.
        return replace(position, last=self._state.current_step) if before or not position.last else position

    def refusal(self) -> str:
        """Return why no snapshot can be saved now (a command is running), or an empty string."""
        command = self._running_command()
        return f"{command}. Wait for it to end." if command else ""

    def lab_restored(self, before: str) -> None:
        """Note a restore: each lesson needs a new snapshot, except `before`, at whose start the lab now is."""
        self._saved_lessons = {before} if before else set()
        self._declined_lesson = ""

    async def save_before_step(self, backend: Backend, run: LiveRun) -> None:
        """Save a snapshot before a step runs, if it is the first command of its lesson.

        If the snapshot cannot be saved, that is reported to the user, but no error is raised.
        """
        run.preparation = "saving a snapshot"
        try:
            await self.wait()
            if (lesson := self._lesson_to_save(run.step)) and self._state.course.step(run.step).kind.acts:
                await self._create(backend.lab, lesson)
        finally:
            run.preparation = ""

    def save_early(self, step_id: str) -> None:
        """Save a lesson's snapshot while its first pages are read, so that its first command need not wait.

        Call this when the lab is ready for the lesson. A lesson that the user is only browsing gets no snapshot.
        """
        if self._state.is_in_working_lesson(step_id) and not self.refusal():
            self.save_in_background(step_id)

    def save_in_background(self, step_id: str) -> None:
        """Begin to save the snapshot before a step's lesson, if it needs one.

        A user with a shell can begin the lesson at any time, so the snapshot cannot wait for its first step.
        """
        state = self._state
        if state.backend is None or state.read_only or self.saving is not None:
            return
        if lesson := self._lesson_to_save(step_id):
            self.saving = Wait("Saving a snapshot")
            creation = self._create(state.backend.lab, lesson, self.saving.report)
            self._task = self._background.spawn(creation, "saving a snapshot")
            self._task.add_done_callback(self._end_saving)
            self._saving_lesson = lesson

    def _end_saving(self, _: asyncio.Task[None]) -> None:
        self.saving = None

    def stop(self) -> None:
        """Cancel the snapshot that is being saved in the background. Its lesson then gets none."""
        # Cancel only once: a second cancellation would interrupt the cleanup.
        if self._task is not None and self.saving is not None and not self._task.cancelling():
            self.saving.title = "Stopping the snapshot"
            self._declined_lesson = self._saving_lesson
            self._task.cancel()

    async def wait(self) -> None:
        """Wait until no snapshot is being saved."""
        if self._task is not None and not self._task.done():
            await asyncio.wait([self._task])

    async def _create(self, lab: SessionLab, lesson: str, report: Report = report_nothing) -> None:
        state = self._state
        if refusal := self.refusal():
            state.bus.notice(f"No snapshot was saved before this lesson: {refusal}", "warning")
            return
        # Added first, so that a second task does not save another one. A failure is not repeated before each step.
        self._saved_lessons.add(lesson)
        try:
            # There is nothing to save unless all nodes are running.
            containers = await lab.containers()
            if not containers or {container.state for container in containers} != {"running"}:
                self._saved_lessons.discard(lesson)
                return
            if any(snapshot.origin and snapshot.before == lesson for snapshot in await lab.snapshots()):
                # The lab of a class was moved to this lesson, and still has the snapshot.
                return
            await lab.snapshot(report=report, place=self.position(lesson))
        except asyncio.CancelledError:
            self._saved_lessons.discard(lesson)
            raise
        except LabError as error:
            log.info("no snapshot before %s: %s", lesson, error)
            state.bus.notice(f"No snapshot was saved before this lesson: {error.what}", "warning")

    def _lesson_to_save(self, step_id: str) -> str:
        """Return the lesson of a step if nothing was done in it and it has no snapshot yet, else an empty string."""
        state = self._state
        if os.environ.get(DISABLE_VARIABLE):
            return ""
        lesson = state.course.lesson_of(step_id)
        if lesson.id == self._declined_lesson:
            return ""
        acting = [step.id for step in lesson.steps if step.kind.acts]
        begun = any(state.is_done(step) for step in acting)
        return "" if begun or not acting or lesson.id in self._saved_lessons else lesson.id
