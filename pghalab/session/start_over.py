"""Start a lesson over when the lab cannot be repaired: from the lesson's snapshot, or else on a new cluster."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass

from pghalab.course.models import Course, Lesson
from pghalab.course.progress.lesson_progress import (
    credit_reopened_steps,
    has_ended,
    list_surviving_steps,
    needs_lab,
    restore_progress,
)
from pghalab.course.progress.migration import migrate_position
from pghalab.course.running.runner import Runner
from pghalab.lab.snapshots.store import CoursePosition, SnapshotInfo
from pghalab.lab.types import Lab, LabError, Report
from pghalab.session.backend import SessionLab
from pghalab.session.home.cluster_rebuild import find_snapshot
from pghalab.session.lab_tasks import prepare_lab
from pghalab.suggested_commands import complete_commands

FIND_CAUSE = "To find the cause: pghalab doctor"


@dataclass(frozen=True, slots=True)
class StartOver:
    """The plan for starting a lesson over."""

    lesson: Lesson
    snapshot: SnapshotInfo | None
    """The newest snapshot from the lesson's start, if there is one."""

    def describe(self, text: Callable[[str], str]) -> str:
        """Return what will happen and what will be lost; `text` fills node names into a text."""
        lesson = f"lesson {self.lesson.number}, “{text(self.lesson.title)}”"
        rest = "The lesson begins again. Your earlier lessons and your snapshots stay."
        if self.snapshot is None:
            return f"pghalab builds a new cluster for {lesson}. All data and files on the nodes are lost. {rest}"
        at = time.strftime("%H:%M on %d %b", time.localtime(self.snapshot.made))
        return (
            f"pghalab restores the lab as it was at {at}, before {lesson}. Later changes on the nodes are lost. "
            f"If that snapshot is broken too, it builds a new cluster without your data. {rest}"
        )


async def can_start_over(lab: Lab, lesson: Lesson) -> bool:
    """Return whether new data can help. It cannot if the engine, the image or the nodes themselves are missing."""
    try:
        states = {container.state for container in await lab.containers()}
    except LabError:
        return False
    return needs_lab(lesson) and states <= {"running", "paused", "exited"}


async def plan_start_over(lab: SessionLab, course: Course, lesson: Lesson) -> StartOver:
    """Return the plan for a lesson; raises LabError."""
    return StartOver(lesson, find_snapshot(course, lesson, await lab.snapshots()))


async def advise_way_out(lab: SessionLab, runner: Runner, lesson: Lesson) -> str:
    """Return the command that starts a lesson over, with its effect; the doctor's if that cannot help."""
    if not await can_start_over(lab, lesson):
        return complete_commands(FIND_CAUSE)
    plan = await plan_start_over(lab, runner.course, lesson)
    command = complete_commands(f"pghalab goto --start-over {lesson.id}")
    return f"If you cannot repair the lab, run: {command}\n{plan.describe(runner.names.adapt_text)}"


async def start_over(lab: SessionLab, runner: Runner, plan: StartOver, report: Report) -> bool:
    """Bring the lab to a lesson's start, and return whether it came from the snapshot; raises LabError."""
    lesson = plan.lesson
    is_restored = plan.snapshot is not None and await _try_snapshot(lab, runner, lesson, plan.snapshot, report)
    if not is_restored:
        report("Building a new cluster.\n")
        # First, so that the next start does not claim the steps of a cluster that is gone.
        _reset_progress(runner, lesson, CoursePosition(), built_before="")
        await lab.remove_data(report)
        await prepare_lab(runner, lesson.id, report, ends_lesson=True)
    credit_reopened_steps(runner.progress, runner.course, lesson.id)
    runner.set_last_step(lesson.steps[0].id)
    runner.tracker.save()
    return is_restored


async def _try_snapshot(
    lab: SessionLab, runner: Runner, lesson: Lesson, snapshot: SnapshotInfo, report: Report
) -> bool:
    """Restore a snapshot, and return whether the lesson can begin on it."""

    def reset_progress(_: SnapshotInfo) -> None:
        _reset_progress(runner, lesson, snapshot.place, built_before=lesson.id)

    try:
        await lab.restore(snapshot.name, report, on_start=reset_progress)
        await prepare_lab(runner, lesson.id, report, ends_lesson=True)
    except LabError as error:
        # A snapshot is saved before a lesson's first step, when the lab may have been broken already.
        reason = "" if error.kind == "reported" else f" {error.what}"
        report(f"The snapshot {snapshot.name} does not work.{reason}\n")
        return False
    return True


def _reset_progress(runner: Runner, lesson: Lesson, position: CoursePosition, *, built_before: str) -> None:
    """Reset the progress to the data of `position`, in which the cluster is built up to the lesson `built_before`."""
    progress = runner.progress
    lasting = list_surviving_steps(progress, runner.course, built_before)
    if not has_ended(progress, lesson):
        lasting.difference_update(step.id for step in lesson.steps)
    first = lesson.steps[0].id
    position = migrate_position(position, runner.course)
    restore_progress(
        progress, runner.course, position.done or (), first, position.values, position.prepared, lasting=lasting
    )
    runner.tracker.save()
