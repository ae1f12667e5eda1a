"""Update saved progress for a course whose steps were renamed (lesson key `aliases`) or added (`added`) since.

After these functions, progress has only the ids of the current course.
"""

from __future__ import annotations

from dataclasses import replace
from itertools import takewhile
from pathlib import Path

from pghalab.course.models import Course, Lesson, Step
from pghalab.course.progress.progress import FILE_NAME, VERSION, Progress, Record
from pghalab.lab.snapshots.store import CoursePosition


def load_progress(folder: Path, course: Course, *, read_only: bool = False) -> Progress:
    """Return the progress in a lab's state folder, updated for a course; raises LabError like `Progress.load`."""
    progress = Progress.load(folder / FILE_NAME, read_only=read_only)
    migrate_steps(progress, course)
    return progress


def migrate_steps(progress: Progress, course: Course) -> None:
    """Make `course` the open course of the progress, and move the records of former steps to the current ones."""
    progress.course = course.definition.id
    last = course.to_current_id(progress.last)
    for step in course.steps:
        earlier = [progress.record(alias) for alias in step.aliases if progress.has_record(alias)]
        if step.kind.acts:
            # Reading a page that was merged into this step has not run its command.
            earlier = [record for record in earlier if not record.read and record.choice is None]
        if earlier and not progress.has_record(step.id):
            progress.put_back(step.id, _merge_records(step, earlier))
    if aliases := [alias for step in course.steps for alias in step.aliases if progress.has_record(alias)]:
        progress.forget(aliases)
    if progress.stored_version == 1:
        _mark_ready_made_cluster(progress, course)
    keep_finished_lessons(progress, course)
    if progress.stored_version == 1:
        last = _find_first_missing(progress, course, last)
    if last != progress.last:
        progress.last = last
    progress.stored_version = VERSION


def _find_first_missing(progress: Progress, course: Course, last: str) -> str:
    """Return the first command before the step `last` that the user has not run, or else `last`.

    Since version 1, the lessons that build the cluster have changed the order of their steps.
    """
    if not any(step.id == last for step in course.steps) or course.lesson_of(last).end:
        return last
    for step in takewhile(lambda step: step.id != last, course.lesson_of(last).steps):
        record = progress.record(step.id)
        is_required = step.kind.acts and not step.optional and not step.reads_output
        if is_required and not record.done and not record.skipped:
            return step.id
    return last


def migrate_position(position: CoursePosition, course: Course) -> CoursePosition:
    """Return the progress that a snapshot has stored, with the current step ids."""
    return replace(
        position,
        last=course.to_current_id(position.last),
        done=None if position.done is None else tuple(map(course.to_current_id, position.done)),
        values={course.to_current_id(step): values for step, values in position.values.items()},
        prepared=tuple(map(course.to_current_id, position.prepared)),
    )


def _merge_records(step: Step, earlier: list[Record]) -> Record:
    """Return the record of a step that replaces one or more earlier steps."""
    outputs = [record.output for record in earlier if record.output is not None]
    merged = replace(earlier[-1], read=False, right=False, choice=None, first_choice=None)
    merged.skipped = all(record.skipped for record in earlier)
    merged.output = "".join(outputs) if outputs else None
    merged.done = all(record.done for record in earlier)
    if not step.kind.acts and step.kind.is_still_completed(earlier[-1]):
        step.kind.mark_completed(merged)
        merged.done = True
    elif not step.kind.acts:
        # A question with other choices has no answer yet, but its lesson stays finished.
        merged.read = merged.done
    merged.at = merged.at if merged.done else 0.0
    merged.prepared = merged.done and all(record.prepared for record in earlier)
    return merged


def _mark_ready_made_cluster(progress: Progress, course: Course) -> None:
    """Mark the commands as prepared that have built the cluster for the first failure, if the user has done no more.

    Version 1 did not always record who had run a step.
    """
    first = course.first_failure
    done = [step for step in course.steps if progress.record(step.id).done]
    if first is None or progress.prepared() or not any(step.kind.acts and step in first.steps for step in done):
        return
    others = [step for step in done if step not in first.steps]
    built = {course.lesson_of(step.id).id for step in others if step.kind.acts}
    built_steps = [step for step in others if course.lesson_of(step.id).id in built]
    if all(step.kind.acts for step in built_steps):
        for step in built_steps:
            progress.record(step.id).prepared = True


def keep_finished_lessons(progress: Progress, course: Course) -> None:
    """Keep finished lessons finished after an update has added steps to them.

    New exercises are marked as skipped, so the user can still take them. Other new steps are marked as done, and so is
    each one that a finished step needs.
    """
    for lesson in course.lessons:
        if not _has_finished_original_steps(progress, lesson):
            continue
        added = [step for step in lesson.steps if step.added]
        if any(step.kind.acts and progress.record(step.id).done for step in added):
            _skip_later_additions(progress, lesson)
            continue
        finished_at = max(progress.record(step.id).at for step in lesson.steps)
        for step in added:
            record = progress.record(step.id)
            if step.kind.exercise:
                record.skipped = True
            elif not record.done:
                step.kind.mark_completed(record)
                progress.mark_done(step.id)
                record.at = finished_at
    _complete_split_steps(progress, course)


def _complete_split_steps(progress: Progress, course: Course) -> None:
    """Mark the added steps as done that a finished step needs, because its earlier version has done their work."""
    needed = {need for step in course.steps if progress.record(step.id).done for need in step.needs}
    for lesson in course.lessons:
        for step in lesson.steps:
            if step.added and step.id in needed and not progress.record(step.id).done:
                is_own = any(progress.record(other.id).is_users_work for other in lesson.steps)
                progress.mark_done(step.id, prepared=not is_own)


def _has_finished_original_steps(progress: Progress, lesson: Lesson) -> bool:
    """Return whether the user has done the commands that were not added, or in a lesson of only text, the pages."""
    deciding = [step for step in lesson.steps if step.kind.acts] or lesson.steps
    records = [progress.record(step.id) for step in deciding if not step.added and not step.optional]
    is_own = any(record.done and not record.prepared for record in records)
    return is_own and all(record.done or record.skipped for record in records)


def _skip_later_additions(progress: Progress, lesson: Lesson) -> None:
    """Mark the missing added steps as skipped, if the user has done those of an earlier update and ended the lesson.

    A user can pass over any command but a setup step. In version 1, which spans many updates, all commands count.
    """
    if not lesson.end or not progress.record(lesson.end).done or progress.record(lesson.end).prepared:
        return
    missing = [step for step in lesson.steps if step.added and not step.optional and not progress.record(step.id).done]
    commands = [step for step in missing if step.kind.acts and not progress.record(step.id).skipped]
    if commands and (progress.stored_version == 1 or all(step.kind.is_setup for step in commands)):
        for step in missing:
            progress.record(step.id).skipped = True
