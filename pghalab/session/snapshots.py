"""Save and restore snapshots of the lab together with the user's progress in the course.

A snapshot is also saved automatically before a lesson's first command, so that the lesson can be restarted.

Commands such as `pghalab restore` use the `*_without_console` functions.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import time
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from functools import partial

from pghalab.course.definition import CourseDefinition
from pghalab.course.journal import Journal
from pghalab.course.journal.journal import record_lab_command
from pghalab.course.models import Course, Lesson, Step
from pghalab.course.parsing.discovery import read_chosen_definition
from pghalab.course.parsing.loader import load_course
from pghalab.course.progress.lesson_progress import restore_progress as restore_saved_progress
from pghalab.course.progress.migration import load_progress, migrate_position
from pghalab.course.progress.progress import FILE_NAME, Progress
from pghalab.lab.host.paths import lab_folder
from pghalab.lab.snapshots.store import CoursePosition, SnapshotInfo
from pghalab.lab.types import LabError, Report, report_nothing
from pghalab.lab.wait import Wait
from pghalab.session.backend import Backend, SessionLab
from pghalab.session.events import LabCommandFinished, SessionEvent
from pghalab.session.live_run import LiveRun
from pghalab.session.state import SessionState
from pghalab.session.steps.progress_actions import ProgressActions
from pghalab.session.task_runner import BackgroundTasks, TaskRunner

log = logging.getLogger(__name__)

DISABLE_VARIABLE = "PGHALAB_NO_SNAPSHOTS"
"""If this variable is set, no snapshot is saved automatically."""
NO_SNAPSHOT = "There is no snapshot from before this lesson"


async def restore(
    lab: SessionLab, name: str, restore_progress: Callable[[CoursePosition], Sequence[str]], report: Report
) -> None:
    """Restore a snapshot and the progress saved with it.

    `restore_progress` restores the progress and returns the ids of the visible steps that are no longer done.
    """
    reopened: dict[str, None] = {}

    def begin(snapshot: SnapshotInfo) -> None:
        if snapshot.place.done is not None:
            reopened.update(dict.fromkeys(restore_progress(snapshot.place)))

    await lab.restore(name or None, report, on_start=begin)
    if reopened:
        count = "1 step is" if len(reopened) == 1 else f"{len(reopened)} steps are"
        report(f"{count} marked as not done\n")


def _select_pages(course: Course, step_ids: Sequence[str]) -> list[str]:
    """Return the step ids without those of hidden setup steps, which the user neither sees nor counts."""
    pages = {page.id for lesson in course.lessons for page in lesson.pages}
    setup_ids = {step.id for step in course.steps} - pages
    return [step_id for step_id in step_ids if step_id not in setup_ids]


async def save_without_console(
    lab: SessionLab, report: Report = report_nothing, *, name: str | None = None, remove: bool = False
) -> None:
    """Save or remove a snapshot of a lab that no console controls, with the saved progress."""
    await lab.snapshot(name, report, remove=remove, place=read_position(lab))


def read_position(lab: SessionLab, before: str = "") -> CoursePosition:
    """Return the user's saved position in the course, for a lab that no console controls.

    `before` is the id of the lesson that is about to begin, if any.
    """
    progress = Progress.load(lab_folder(lab.settings.name) / FILE_NAME)
    with contextlib.suppress(LabError):  # A snapshot can be saved without a valid course.
        progress.course = (read_chosen_definition() or CourseDefinition()).id
    # An unreadable progress file does not prove that nothing was done.
    done = None if progress.notices else progress.done()
    return CoursePosition(before, progress.last, done, progress.values(), progress.prepared())


async def restore_without_console(lab: SessionLab, report: Report = report_nothing, *, name: str | None = None) -> None:
    """Restore a snapshot of a lab that no console controls, and record it in the journal."""

    def restore_progress(position: CoursePosition) -> Sequence[str]:
        course = load_course()
        progress = load_progress(lab_folder(lab.settings.name), course)
        position = migrate_position(position, course)
        steps = restore_saved_progress(
            progress, course, position.done or (), position.last, position.values, position.prepared
        )
        progress.save()
        return _select_pages(course, steps)

    snapshots = await lab.snapshots()
    name = name or (snapshots[-1].name if snapshots else "")
    journal = Journal(lab_folder(lab.settings.name) / "journal")
    await record_lab_command(journal, f"Restore {name}", restore(lab, name, restore_progress, report))


@dataclass(frozen=True, slots=True)
class LessonRestart:
    """The effect of restarting a lesson."""

    lesson: Lesson
    snapshot: SnapshotInfo | None
    """The newest snapshot from before the lesson, if there is one."""
    others: tuple[Lesson, ...] = ()
    """Other lessons in which something was done since that snapshot."""

    @property
    def end(self) -> Step | None:
        """The step that reverts the lesson's changes, so that no snapshot is needed; None if the lesson has none."""
        return next((step for step in self.lesson.steps if step.id == self.lesson.end), None)

    def describe(self, text: Callable[[str], str]) -> str:
        """Return what will happen and what will be lost, for the confirmation; `text` fills node names into a text."""
        title = f"“{text(self.lesson.title)}”"
        if self.end is not None:
            return (
                f"The last step, “{text(self.end.title)}”, puts back what {title} has changed. Then the lesson begins "
                "again. Other lessons do not change."
            )
        if self.snapshot is None:
            return f"{NO_SNAPSHOT}, so the changes that {title} made in the lab remain. You can reset its progress."
        at = time.strftime("%H:%M on %d %b", time.localtime(self.snapshot.made))
        lost = "Later changes in the lab are lost"
        if self.others:
            names = ", ".join(f"“{text(lesson.title)}”" for lesson in self.others[:3])
            more = f" and {len(self.others) - 3} more" if len(self.others) > 3 else ""
            lost += f", including those of {names}{more}"
        return (
            f"This restores the lab as it was at {at}, before {title} (snapshot {self.snapshot.name}). {lost}. Texts "
            "you read and questions you answered still count."
        )


def plan_restart(
    course: Course, lesson: Lesson, done: Collection[str], snapshots: Sequence[SnapshotInfo]
) -> LessonRestart:
    """Return the effect of restarting a lesson, given the finished steps and the snapshots."""
    snapshot = next((snapshot for snapshot in reversed(snapshots) if snapshot.before == lesson.id), None)
    if snapshot is None:
        return LessonRestart(lesson, None)
    since = set(done) - set(migrate_position(snapshot.place, course).done or ())
    others = [
        other
        for other in course.lessons
        if other.id != lesson.id and any(step.id in since and step.kind.acts for step in other.steps)
    ]
    return LessonRestart(lesson, snapshot, tuple(others))


class SnapshotController:
    """Saves and restores snapshots for a console; shows a notice if that is not possible now."""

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

    def refusal_to_save(self) -> str:
        """Return why no snapshot can be saved now, or an empty string."""
        return self._task_runner.refusal() or self._auto_snapshots.refusal()

    async def snapshots(self) -> Sequence[SnapshotInfo]:
        """Return the lab's snapshots, oldest first; raises LabError."""
        return await self._require_backend().lab.snapshots()

    async def plan_restart(self) -> LessonRestart:
        """Return the effect of restarting the open lesson, or the next one; raises LabError."""
        state = self._state
        backend = self._require_backend()
        if state.current_step:
            lesson = state.course.lesson_of(state.current_step)
        elif (place := state.next_step()) is not None:
            lesson, _ = place
        else:
            raise LabError("No lesson is open.", fix="Open the lesson to restart.")
        return plan_restart(state.course, lesson, backend.runner.progress.done(), await backend.lab.snapshots())

    def _require_backend(self) -> Backend:
        """Return the open lab; raises LabError if no operation can start now, such as while a step is running."""
        refusal = self._task_runner.refusal()
        if refusal or self._state.backend is None:
            raise LabError(refusal)
        return self._state.backend

    def save(self, name: str, *, replace_existing: bool = False) -> bool:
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

    def restore(self, name: str) -> bool:
        """Restore a snapshot and the progress saved with it."""
        return self._task_runner.run_lab_command(
            f"Restore {name}",
            lambda backend, report: restore(backend.lab, name, partial(self._restore_progress, backend), report),
        )

    def restore_lesson(self, name: str, lesson: Lesson, keep: Collection[str]) -> bool:
        """Start `restore_before` as a background task, and return whether it has started."""
        return self._task_runner.run_lab_command(
            f"Restore {name}", lambda backend, report: self.restore_before(backend, name, lesson, keep, report)
        )

    async def restore_before(
        self, backend: Backend, name: str, lesson: Lesson, keep: Collection[str], report: Report
    ) -> None:
        """Restore the snapshot from before a lesson; raises LabError. Finished steps in `keep` stay done."""

        def restore_progress(position: CoursePosition) -> Sequence[str]:
            now = self._auto_snapshots.position()
            done = (*(position.done or ()), *(step for step in now.done or () if step in keep))
            values = {**now.values, **position.values}
            return self._restore_progress(backend, replace(position, last=lesson.steps[0].id, done=done, values=values))

        await restore(backend.lab, name, restore_progress, report)

    def remove(self, name: str) -> bool:
        """Remove a snapshot."""
        return self._task_runner.run_lab_command(
            f"Remove snapshot {name}", lambda backend, report: backend.lab.snapshot(name, report, remove=True)
        )

    def _restore_progress(self, backend: Backend, position: CoursePosition) -> Sequence[str]:
        runner = backend.runner
        position = migrate_position(position, runner.course)
        steps = runner.tracker.reset_to(position.done or (), position.last, position.values, position.prepared)
        self._auto_snapshots.lab_restored(position.before)
        # Failed runs of other steps are undone too.
        open_steps = [step for step, state in runner.statuses.states.items() if state == "todo"]
        self._progress_actions.forget_results(open_steps)
        return _select_pages(runner.course, steps)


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
        progress = self._state.backend.runner.progress
        # A lesson can begin in a shell, before the user's saved position has moved to it.
        last = self._state.current_step if before or not progress.last else progress.last
        return CoursePosition(before, last, progress.done(), progress.values(), progress.prepared())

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
