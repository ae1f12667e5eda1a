"""Restart a lesson: return the lab to its start with the cleanup step, else from a snapshot, else on a new cluster.

The console, `reset`, `goto --start-over`, a talk and a class all use this plan. Each way ends with a preparation, so a
restart succeeds only if the lesson can begin.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from dataclasses import dataclass, replace

from pghalab.course.models import Course, Lesson, Step
from pghalab.course.progress.lesson_progress import (
    credit_rebuilt_lessons,
    find_building_lessons,
    is_unfinished,
    list_lasting_lessons,
    list_needed_lessons,
    needs_lab,
    uses_nodes,
)
from pghalab.course.progress.migration import migrate_position
from pghalab.course.running.repair import find_way_out
from pghalab.course.running.runner import Runner
from pghalab.lab.snapshots.store import NO_POSITION, SnapshotInfo
from pghalab.lab.types import DeclinedError, LabError, Report
from pghalab.session.backend import SessionLab
from pghalab.session.lab_tasks import prepare_lab, revert_lesson
from pghalab.suggested_commands import complete_commands
from pghalab.text import join_words

RESTART = "Restart lesson"
"""The name of the operation, on every button and in every title."""


@dataclass(frozen=True, slots=True)
class RestartPlan:
    """How a lesson is restarted. If one way fails, the next one follows."""

    lesson: Lesson
    cleanup: Step | None
    """The step that reverts the lesson's changes; None if it has none, or if the lab is beyond repair."""
    snapshot: SnapshotInfo | None
    """The newest snapshot of the lesson's start, if there is one."""

    @property
    def title(self) -> str:
        """The name of the operation with the lesson's number."""
        return f"{RESTART} {self.lesson.number}"

    @property
    def rebuilds(self) -> bool:
        """Whether a new cluster is the last way. Other lessons do not define the lab at their start."""
        return needs_lab(self.lesson) and uses_nodes(self.lesson)

    def describe(self, runner: Runner) -> str:
        """Return what will happen, and what stays done."""
        text = runner.names.adapt_text
        lesson = f"lesson {self.lesson.number}, “{text(self.lesson.title)}”"
        if self.cleanup is not None:
            way = f"The step “{text(self.cleanup.title)}” reverts the changes of {lesson}."
        elif self.snapshot is not None:
            at = time.strftime("%H:%M on %d %b", time.localtime(self.snapshot.made))
            way = f"pghalab restores the lab as it was at {at}, before {lesson}."
        elif self.rebuilds:
            way = f"pghalab builds a new cluster for {lesson}. That replaces all data and files on the nodes."
        else:
            way = f"pghalab resets the steps of {lesson}. The lab does not change."
        numbers = [str(other.number) for other in self._list_reopened(runner)]
        if not numbers:
            return f"{way} Your other lessons stay done."
        reopened = f"Lesson {numbers[0]} begins" if len(numbers) == 1 else f"Lessons {join_words(numbers)} begin"
        return f"{way} {reopened} again too, and the others stay done."

    def to_question(self, runner: Runner, problem: str = "") -> str:
        """Return the text of the dialog, after the problem that leads to it."""
        question = f"{self.title}? {self.describe(runner)} You can undo this."
        return f"{problem}\n\n{question}" if problem else question

    def _list_reopened(self, runner: Runner) -> list[Lesson]:
        """Return the other lessons in which the user's commands will no longer be done."""
        course = runner.course
        progress = runner.progress
        others = [other for other in course.lessons if other is not self.lesson]
        if self.cleanup is not None:
            return [other for other in others if is_unfinished(progress, other)]
        if self.snapshot is None and not self.rebuilds:
            return []
        kept = [*list_lasting_lessons(progress, course, self.lesson), *list_needed_lessons(course, self.lesson)]
        saved = migrate_position(self.snapshot.place, course).done if self.snapshot is not None else ()
        own = set(progress.done()).difference(progress.prepared(), saved or ())
        lost = (other for other in others if other not in kept)
        return [other for other in lost if any(step.kind.acts and step.id in own for step in other.steps)]


async def plan_restart(lab: SessionLab, course: Course, lesson: Lesson, *, is_broken: bool = False) -> RestartPlan:
    """Return the plan for a lesson; raises LabError. On a lab that `is_broken`, the cleanup step would only fail."""
    cleanup = course.step(lesson.end) if lesson.end and not is_broken else None
    snapshots = await lab.snapshots() if uses_nodes(lesson) else ()
    return RestartPlan(lesson, cleanup, _find_snapshot(course, lesson, snapshots))


def _find_snapshot(course: Course, lesson: Lesson, snapshots: Sequence[SnapshotInfo]) -> SnapshotInfo | None:
    """Return the newest snapshot from before a lesson, in which no later step of the build has run."""
    ahead = {step.id for other in _list_building_lessons_from(course, lesson) for step in other.steps if step.kind.acts}
    for snapshot in reversed(snapshots):
        done = migrate_position(snapshot.place, course).done
        if snapshot.before == lesson.id and done is not None and ahead.isdisjoint(done):
            return snapshot
    return None


async def restart_lesson(lab: SessionLab, runner: Runner, plan: RestartPlan, report: Report) -> RestartPlan:
    """Carry out a plan, and return what was left of it when it worked; raises LabError."""
    while True:
        try:
            await _try_first_way(lab, runner, plan, report)
            break
        except LabError as error:
            plan = await _plan_next_way(lab, plan, error)
            reason = "" if error.kind == "reported" else f"{error}\n"
            report(f"{reason}That did not work. Instead, {plan.describe(runner)}\n")
    runner.set_last_step(plan.lesson.steps[0].id)
    runner.tracker.save()
    return plan


async def _plan_next_way(lab: SessionLab, plan: RestartPlan, error: LabError) -> RestartPlan:
    """Return the plan without its first way, which has failed; raises `error` if no other way can help."""
    # The next way would only add to the load of a machine that is too slow.
    if isinstance(error, DeclinedError) or error.kind == "timeout" or not plan.rebuilds:
        raise error
    if plan.cleanup is not None and await find_way_out(lab, plan.lesson) == "restart":
        return replace(plan, cleanup=None)
    if plan.cleanup is None and plan.snapshot is not None:
        # A snapshot is saved before a lesson's first step, when the lab may have been broken already.
        return replace(plan, snapshot=None)
    raise error


async def _try_first_way(lab: SessionLab, runner: Runner, plan: RestartPlan, report: Report) -> None:
    lesson = plan.lesson
    if plan.cleanup is None and (plan.snapshot is not None or plan.rebuilds):
        await _replace_data(lab, runner, plan, report)
        return
    if plan.cleanup is not None:
        await revert_lesson(runner, lesson, report)
        await prepare_lab(runner, lesson.id, report, ends_lesson=True)
    await runner.save_undo("progress")
    runner.tracker.reset_runs(lesson)


async def _replace_data(lab: SessionLab, runner: Runner, plan: RestartPlan, report: Report) -> None:
    lesson = plan.lesson
    await runner.save_undo("both")
    if plan.snapshot is not None:
        await restore_lesson_start(lab, runner, lesson, plan.snapshot, report)
    else:
        # First, so that the next start does not claim the steps of a cluster that is gone.
        runner.tracker.reset_to_start(lesson, NO_POSITION)
        await lab.remove_data(report)
    # After `pghalab reset`, the snapshot of a lesson's start can have a finished cluster.
    if plan.snapshot is not None and plan.rebuilds and await is_past_start(runner, lesson):
        raise LabError(f"The snapshot {plan.snapshot.name} already has the results of this lesson.")
    await prepare_lab(runner, lesson.id, report, ends_lesson=True)
    credit_rebuilt_lessons(runner.progress, runner.course, lesson)


async def restore_lesson_start(
    lab: SessionLab, runner: Runner, lesson: Lesson, snapshot: SnapshotInfo, report: Report
) -> None:
    """Restore a snapshot of a lesson's start, and keep the progress that does not depend on the replaced data."""
    await lab.restore(snapshot.name, report, on_start=lambda _: runner.tracker.reset_to_start(lesson, snapshot.place))


async def advise_way_out(lab: SessionLab, runner: Runner, lesson: Lesson, *, has_restarted: bool = False) -> str:
    """Return the one thing to try after a command has failed to bring the lab to a lesson."""
    way_out = await find_way_out(lab, lesson)
    if way_out == "repeat":
        return "A node has stopped. Nothing is lost: run the same command again."
    if way_out == "doctor" or has_restarted:
        return complete_commands("To find the cause: pghalab doctor")
    plan = await plan_restart(lab, runner.course, lesson, is_broken=True)
    command = complete_commands(f"pghalab goto --start-over {lesson.id}")
    return f"If you cannot repair the lab, restart the lesson: {command}\n{plan.describe(runner)} You can undo that."


def has_progress_past_start(runner: Runner, lesson: Lesson) -> bool:
    """Return whether the saved progress shows that a lesson has changed the lab, and that this was not undone.

    For a lesson that builds the cluster, the changes of the later building lessons count too.
    """
    progress = runner.progress
    if lesson.end:
        return is_unfinished(progress, lesson)
    if building := _list_building_lessons_from(runner.course, lesson):
        return any(progress.record(step.id).done for other in building for step in _list_changes(other))
    # A step of another course can be done only because its checks always pass.
    records = (progress.record(step.id) for step in _list_changes(lesson))
    return any(record.done and record.ran for record in records)


async def is_past_start(runner: Runner, lesson: Lesson) -> bool:
    """Return whether the lab is past the start of a lesson, also if its progress was reset; raises LabError."""
    await runner.identity.forget_removed()
    await runner.follow_swap()
    if has_progress_past_start(runner, lesson):
        return True
    # The course's tests show that these checks fail at the start of their lesson. A failover can end the effect
    # of one of them, so two are checked.
    first_changes = [
        step for other in _list_building_lessons_from(runner.course, lesson) for step in _list_changes(other)[:1]
    ]
    results_by_step = await runner.check(step.id for step in first_changes[:2])
    return any(all(result.ok for result in results) for results in results_by_step.values())


def _list_building_lessons_from(course: Course, lesson: Lesson) -> Sequence[Lesson]:
    """If `lesson` is one of the lessons that build the cluster, return it and the later ones of these; else none."""
    building = find_building_lessons(course)
    return building[building.index(lesson) :] if lesson in building else ()


def _list_changes(lesson: Lesson) -> list[Step]:
    """Return a lesson's steps that are not optional and make a lasting change, which their checks can detect later."""
    required = (step for step in lesson.steps if step.kind.acts and not step.optional)
    return [step for step in required if step.checks and not step.reads_output and not step.disrupts]
