"""The saved progress of whole lessons: whether one has begun or ended, and which one is unfinished."""

from __future__ import annotations

from collections.abc import Callable, Collection

from pghalab.course.definition import BUILTIN, get_course_id
from pghalab.course.models import Course, Lesson, Step
from pghalab.course.progress.progress import KeptValues, Progress
from pghalab.course.steps import ActionStep, WaitStep

FIRST_BUILT = "deploy"
"""The first of the lessons in which users build a cluster."""
LAST_BUILT = "replication"


def list_required_commands(lesson: Lesson) -> list[Step]:
    """Return the steps with a command without which a lesson is not done."""
    return [
        step for step in lesson.steps if step.kind.acts and not step.optional and not isinstance(step.kind, WaitStep)
    ]


def has_begun(progress: Progress, lesson: Lesson) -> bool:
    """Return whether a step of a lesson was run on this cluster, and the cluster still exists."""
    if progress.cluster_removed:
        return False
    records = [progress.record(step.id) for step in lesson.steps if step.kind.acts and step.id != lesson.end]
    return any(record.done or record.ran or record.exit_status is not None for record in records)


def has_ended(progress: Progress, lesson: Lesson) -> bool:
    """Return whether a lesson has put everything back. Its steps are done, but their effects are gone."""
    if not lesson.end:
        return False
    end = progress.record(lesson.end)
    return end.done and not end.is_due_again


def is_unfinished(progress: Progress, lesson: Lesson) -> bool:
    """Return whether a lesson was begun, and its last step has not put everything back yet."""
    return bool(lesson.end) and has_begun(progress, lesson) and not has_ended(progress, lesson)


def find_unfinished_lesson(progress: Progress, course: Course) -> Lesson | None:
    """Return the first unfinished lesson. There can be a second one after a lesson has gained an `end`."""
    return next((lesson for lesson in course.lessons if is_unfinished(progress, lesson)), None)


def can_continue(progress: Progress, course: Course, lesson: Lesson) -> bool:
    """Return whether the lab can still be as the steps of a lesson left it: it has not ended, and no other began."""
    return not has_ended(progress, lesson) and find_unfinished_lesson(progress, course) in (None, lesson)


def describe_unfinished_lesson(lesson: Lesson, course: Course, text: Callable[[str], str]) -> str:
    """Return which lesson is unfinished, and the step that ends it; `text` fills in the lab's names."""
    return text(f"Lesson {lesson.number} is unfinished: “{course.step(lesson.end).title}” puts everything back")


def find_exercise(course: Course, step: Step) -> Step | None:
    """Return the exercise to repair what a step has broken, which is the step after it."""
    steps = course.lesson_of(step.id).steps
    index = steps.index(step) + 1
    return steps[index] if index < len(steps) and steps[index].kind.exercise else None


def find_cause(course: Course, step: Step) -> Step | None:
    """Return the last disruption or stage work before a step. Until then, the step may have nothing to do."""
    steps = course.lesson_of(step.id).steps
    earlier = reversed(steps[: steps.index(step)])
    return next((other for other in earlier if (other.disrupts or other.kind.is_setup) and not other.optional), None)


def find_building_lessons(course: Course) -> tuple[Lesson, ...]:
    """Return the lessons in which users build the cluster; none if the course leaves out the first or the last."""
    ids = [lesson.id for lesson in course.lessons]
    if not {FIRST_BUILT, LAST_BUILT} <= set(ids):
        return ()
    return course.lessons[ids.index(FIRST_BUILT) : ids.index(LAST_BUILT) + 1]


def list_lasting_steps(progress: Progress, course: Course, before: str = "") -> set[str]:
    """Return the steps that can stay done on other data, which is built up to the lesson `before`, or is empty.

    No lesson relies on their effect, or the data has it.
    """
    building = find_building_lessons(course)
    built = _list_lessons_before(course, before)

    def lasts(lesson: Lesson) -> bool:
        if lesson.end:
            return not is_unfinished(progress, lesson)
        # A lesson of another course may have changed the cluster for good.
        builds = lesson in building or get_course_id(lesson.id) != BUILTIN
        return not builds or lesson in built

    return {step.id for lesson in filter(lasts, course.lessons) for step in lesson.steps}


def credit_own_steps(progress: Progress, course: Course, before: str) -> None:
    """Mark the user's reopened steps as done, now that the cluster is built up to the lesson `before` again.

    A preparation does not repeat all of them: it leaves out disruptions, and steps that only print.
    """
    steps = (step for lesson in _list_lessons_before(course, before) if not lesson.end for step in lesson.steps)
    for step in steps:
        if progress.record(step.id).was_own:
            progress.mark_done(step.id)


def _list_lessons_before(course: Course, lesson_id: str) -> tuple[Lesson, ...]:
    ids = [lesson.id for lesson in course.lessons]
    return course.lessons[: ids.index(lesson_id)] if lesson_id in ids else ()


def forget_cluster(progress: Progress, course: Course) -> None:
    """Reset the progress of a lab whose data was deleted. The image is not a part of that data."""
    builds = [step.id for step in course.steps if isinstance(step.kind, ActionStep) and step.kind.action == "build"]
    restore_progress(progress, course, [step for step in builds if progress.record(step).done], "", {})


def restore_progress(
    progress: Progress,
    course: Course,
    done: Collection[str],
    last: str,
    values: KeptValues,
    prepared: Collection[str] = (),
    *,
    lasting: Collection[str] | None = None,
) -> list[str]:
    """Reset the progress of a lab that gets other data, and return the steps that were done and are forgotten.

    Every change of the data ends here. Afterwards, a command is done only if it is in `done`, the steps that made the
    new data. Their ids may be those of an earlier release. Pages read and questions answered are kept.

    If the user continues the course on the new data, `lasting` has the result of `list_lasting_steps`. These steps stay
    as they are. The others are opened, but remain the user's work.
    """
    saved = course.update_saved_ids(done)
    read = {step.id for step in course.steps if not step.kind.acts}
    place = "".join(course.to_current_ids([last]))
    keep: set[str] = set()
    if lasting is not None:
        keep = {step.id for step in course.steps}
        progress.reopen(keep.difference(saved, read, lasting))
    reopened = progress.reset_to(saved - read, place, values, course.update_saved_ids(prepared), keep)
    keep_finished_lessons(progress, course)
    return [step for step in reopened if not progress.record(step).done]


def _offer_new_setup_steps(progress: Progress, lesson: Lesson) -> None:
    """Keep a lesson finished that has gained stage work again, after the user did its earlier additions."""
    if not lesson.end or not progress.record(lesson.end).done or progress.record(lesson.end).prepared:
        return
    required = [step for step in lesson.steps if step.kind.acts and not step.optional]
    missing = [step for step in required if not (progress.record(step.id).done or progress.record(step.id).skipped)]
    knows_additions = any(step.added and progress.record(step.id).done for step in required)
    if knows_additions and all(step.added and step.kind.is_setup for step in missing):
        for step in missing:
            progress.record(step.id).skipped = True


def keep_finished_lessons(progress: Progress, course: Course) -> None:
    """Keep each lesson finished that was finished before it gained steps. Its new exercises are only offered."""
    for lesson in course.lessons:
        _offer_new_setup_steps(progress, lesson)
        added = [step for step in lesson.steps if step.added]
        earlier = [step for step in lesson.steps if step.kind.acts and not step.added and not step.optional]
        if not earlier or any(step.kind.acts and progress.record(step.id).done for step in added):
            continue
        records = [progress.record(step.id) for step in earlier]
        is_own = any(record.done and not record.prepared for record in records)
        if not is_own or not all(record.done or record.skipped for record in records):
            continue
        for step in added:
            if step.kind.exercise:
                progress.record(step.id).skipped = True
            else:
                step.kind.mark_completed(progress.record(step.id))
                progress.mark_done(step.id)


def list_needed_steps(progress: Progress, lesson: Lesson) -> list[Step]:
    """Return the steps of an unfinished lesson that have run, and whose effect a later step still needs."""
    if not is_unfinished(progress, lesson):
        return []
    steps = [step for step in lesson.steps if step.needed_until and not progress.record(step.needed_until).done]
    return [step for step in steps if progress.record(step.id).done or progress.record(step.id).ran]
