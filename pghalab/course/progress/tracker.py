"""Change the saved progress, and keep the status of each step in line with it."""

from __future__ import annotations

import time
from collections.abc import Iterable
from dataclasses import replace
from typing import cast

from pghalab.course.events import CheckResult, CommandStarted
from pghalab.course.figures import Figures
from pghalab.course.models import Course, Lesson, Step
from pghalab.course.progress.exercises import note_solution
from pghalab.course.progress.lesson_progress import (
    find_exercise,
    has_ended,
    is_unfinished,
    list_lasting_lessons,
    list_required_commands,
    restore_progress,
)
from pghalab.course.progress.migration import migrate_position, migrate_steps
from pghalab.course.progress.own_measurements import keep_own_measurement, list_experiments
from pghalab.course.progress.progress import Progress
from pghalab.course.progress.step_status import StepStatus, StepStatuses
from pghalab.course.run import Run
from pghalab.course.steps import CommandTarget
from pghalab.lab.snapshots.store import CoursePosition
from pghalab.lab.types import User


class ProgressTracker:
    """Marks steps as done, resets them and reopens them. It never touches the lab."""

    def __init__(self, course: Course, progress: Progress) -> None:
        self.course = course
        self.progress = progress
        self.statuses = StepStatuses(course)
        self.preparing: set[str] = set()
        """The ids of the steps that pghalab is running now to prepare the lab for another step."""
        self.completed_by_checks: set[str] = set()
        """The steps that became done because their checks passed outside a run. It is not saved."""
        migrate_steps(progress, course)
        self._experiments = list_experiments(course)
        self.update_statuses()

    def update_statuses(self, *, keeps_results: bool = False) -> None:
        """Set each status from the saved progress. With `keeps_results`, an open step keeps its checks' results."""
        statuses = {}
        for step in self.course.steps:
            record = self.progress.record(step.id)
            if record.done:
                statuses[step.id] = StepStatus("done", at=record.at, prepared=record.prepared)
            elif not keeps_results or self.statuses[step.id].done:
                statuses[step.id] = StepStatus()
        self.statuses.update(statuses)

    def save(self) -> None:
        """Write the progress to disk, and update the statuses. Call this after steps were reset or reopened."""
        self.progress.save()
        self.update_statuses()

    def mark_done(self, step_id: str, results: tuple[CheckResult, ...] = ()) -> None:
        """Mark a step as done, with the results of its checks if it has any."""
        self.progress.mark_done(step_id, prepared=step_id in self.preparing)
        record = self.progress.record(step_id)
        if step_id not in self.preparing:
            record.by = ""
        self.statuses.update({step_id: StepStatus("done", results, time.time(), record.prepared)})

    def complete(self, step_id: str) -> None:
        """Mark a step as done that is only read or answered, and so has no checks."""
        self.course.step(step_id).kind.mark_completed(self.progress.record(step_id))
        self.mark_done(step_id)

    def reset(self, step_ids: Iterable[str]) -> None:
        """Reset the progress of some steps. The lab does not change."""
        self.progress.forget(step_ids)
        self.save()

    def reset_runs(self, lesson: Lesson) -> None:
        """Forget which steps of a lesson were run. Pages read and questions answered are kept."""
        self.progress.forget_runs(step.id for step in lesson.steps if step.kind.acts)
        self.save()

    def reopen(self, steps: Iterable[Step]) -> None:
        """Mark steps as not done because their effect is lost.

        If pghalab repeats the user's steps, they remain theirs.
        """
        self.progress.reopen(step.id for step in steps if step.kind.acts)
        self.save()

    def get_position(self, before: str = "") -> CoursePosition:
        """Return the progress to store with a snapshot; `before` is the id of the lesson that is about to begin."""
        return to_position(self.progress, before)

    def reset_to(self, position: CoursePosition) -> list[str]:
        """Return to the progress that was saved with a snapshot, and return the steps that are no longer done."""
        saved = migrate_position(position, self.course)
        steps = restore_progress(self.progress, self.course, saved.done or (), saved.last, saved.values, saved.prepared)
        self.save()
        return steps

    def reset_to_start(self, lesson: Lesson, position: CoursePosition) -> None:
        """Reset a lesson, and reopen the steps whose effect the data of `position` lacks although steps need it."""
        saved = migrate_position(position, self.course)
        lessons = list_lasting_lessons(self.progress, self.course, lesson)
        lasting = {step.id for other in lessons for step in other.steps}
        commands = {step.id for step in lesson.steps if step.kind.acts}
        self.progress.forget_runs(commands)
        done = set(saved.done or ()) - commands
        first = lesson.steps[0].id
        restore_progress(self.progress, self.course, done, first, saved.values, saved.prepared, lasting=lasting)
        self.save()

    def replace_progress(self, saved: Progress) -> None:
        """Return to a complete earlier progress, with its answers and measurements."""
        self.progress.replace_with(saved)
        self.progress.resets += 1
        migrate_steps(self.progress, self.course)
        self.save()

    def mark_cleanup_due(self, step: Step, at: float) -> None:
        """Mark the lesson's cleanup step as due again if `step` ran after it, at the time `at`."""
        lesson = self.course.lesson_of(step.id)
        if step.id != lesson.end and has_ended(self.progress, lesson) and at > self.progress.record(lesson.end).at:
            self.progress.record(lesson.end).is_due_again = True
            self.progress.save()

    def save_command(self, started: CommandStarted, redacted: str) -> None:
        """Save a step's command as it runs, because `{{leader}}` in the lesson may soon stand for another node.

        `redacted` is the command without its secrets.
        """
        if started.node:
            record = self.progress.record(started.step)
            record.ran_by = CommandTarget(started.node, cast(User, started.user)).who
            record.ran = redacted
            if not started.prepares:
                note_solution(self.progress, self.course.step(started.step))
            # After a crash, the next start must know that the lesson has begun.
            self.progress.save()

    def save_outcome(self, run: Run) -> None:
        """Mark the step of a finished run as done, or store the results of its failed checks."""
        if run.outcome == "already" and self.statuses[run.step].prepared:
            # `pghalab run` may reach a step that it ran earlier as a prerequisite, which then counts as the user's.
            self.mark_done(run.step, self.statuses[run.step].results)
        elif run.outcome == "done":
            self.mark_done(run.step, run.results)
            record = self.progress.record(run.step)
            figures = run.figures or Figures()
            record.outage = figures.outage
            record.lost = figures.lost
            record.ran_unattended = run.step in self.preparing
            if run.step in self._experiments:
                keep_own_measurement(self.progress, self._experiments[run.step])
            exercise = find_exercise(self.course, self.course.step(run.step))
            if exercise is not None and not self.progress.record(exercise.id).done:
                # The time of the exercise starts now, also if the step was done before.
                record.at = time.time()
            lesson = self.course.lesson_of(run.step)
            if lesson.own_cluster and run.step == lesson.end:
                self._reopen_swapped(lesson)
            self.progress.save()
        elif run.code == "checks":
            self.statuses.update({run.step: replace(self.statuses[run.step], results=run.results)})

    def note_swap(self, lesson: Lesson, *, is_swapped: bool) -> None:
        """Let the progress of a lesson with `own_cluster` match the cluster that the nodes have in place."""
        progress = self.progress
        first = lesson.steps[0].id
        if is_swapped and not is_unfinished(progress, lesson):
            progress.mark_done(first, prepared=True)
            progress.record(lesson.end).is_due_again = progress.record(lesson.end).done
            self.save()
        elif not is_swapped and progress.record(first).done:
            if not has_ended(progress, lesson):
                self.mark_done(lesson.end)
                progress.save()
            self._reopen_swapped(lesson)

    def _reopen_swapped(self, lesson: Lesson) -> None:
        """Reopen a lesson that has ended before the learner's own cluster was finished.

        It then continues with its first step, which brings that cluster back.
        """
        if not all(self.progress.record(step.id).done for step in list_required_commands(lesson)):
            self.reopen(step for step in lesson.steps if step.id != lesson.end)


def to_position(progress: Progress, before: str = "") -> CoursePosition:
    """Return the part of a progress that a snapshot stores."""
    return CoursePosition(before, progress.last, progress.done(), progress.values(), progress.prepared())
