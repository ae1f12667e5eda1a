"""The progress of whole lessons: which have begun or ended, and what stays done when the lab's data is replaced.

A lesson can name a cleanup step (`Lesson.end`) that reverts its changes. From its first command until that step, the
lesson is *unfinished*.

To *reopen* a step is to mark it as not done because its effect is gone, while remembering that the user had done it.
"""

from __future__ import annotations

from collections.abc import Callable, Collection

from pghalab.course.models import Course, Lesson, Step
from pghalab.course.progress.migration import keep_finished_lessons
from pghalab.course.progress.progress import CapturedValues, Progress
from pghalab.course.steps import ActionStep, WaitStep, is_page

FIRST_BUILT = "deploy"
"""The first of the lessons in which users build a cluster."""
LAST_BUILT = "replication"


def needs_lab(lesson: Lesson) -> bool:
    """Return whether a lesson needs a lab. The first lessons do not, and work without an engine."""
    return bool(lesson.begins_with or lesson.needs)


def list_required_commands(lesson: Lesson) -> list[Step]:
    """Return the steps that a lesson requires and that act on the lab, except those that only wait."""
    return [
        step for step in lesson.steps if step.kind.acts and not step.optional and not isinstance(step.kind, WaitStep)
    ]


def has_begun(progress: Progress, lesson: Lesson) -> bool:
    """Return whether the lesson has run a step that acts on the lab, and the cluster has not been removed since.

    The cleanup step does not count.
    """
    if progress.cluster_removed:
        return False
    records = [progress.record(step.id) for step in lesson.steps if step.kind.acts and step.id != lesson.end]
    return any(record.done or record.ran or record.exit_status is not None for record in records)


def has_ended(progress: Progress, lesson: Lesson) -> bool:
    """Return whether a lesson's cleanup step has reverted its changes.

    Its steps stay done, but their effects are gone.
    """
    if not lesson.end:
        return False
    end = progress.record(lesson.end)
    return end.done and not end.is_due_again


def is_unfinished(progress: Progress, lesson: Lesson) -> bool:
    """Return whether a lesson has begun, and has a cleanup step that has not reverted its changes yet."""
    return bool(lesson.end) and has_begun(progress, lesson) and not has_ended(progress, lesson)


def find_unfinished_lesson(progress: Progress, course: Course) -> Lesson | None:
    """Return the first unfinished lesson, or None.

    There can be several if an update has added a cleanup step to one.
    """
    return next((lesson for lesson in course.lessons if is_unfinished(progress, lesson)), None)


def records_swap(lesson: Lesson) -> bool:
    """Return whether a lesson swaps the clusters with `swap-cluster`, which records on the nodes which is in place."""
    return lesson.own_cluster and "swap-cluster" in lesson.steps[0].kind.target.command


def is_swapped(progress: Progress, course: Course) -> bool:
    """Return whether the learner's own cluster is in place. `ClusterIdentity.follow_swap` keeps that current."""
    lessons = (lesson for lesson in course.lessons if lesson.own_cluster)
    return any(is_unfinished(progress, lesson) and progress.record(lesson.steps[0].id).done for lesson in lessons)


def can_continue(progress: Progress, course: Course, lesson: Lesson) -> bool:
    """Return whether a lesson's effects may still be in the lab: it has not ended, and no other one is unfinished."""
    return not has_ended(progress, lesson) and find_unfinished_lesson(progress, course) in (None, lesson)


def describe_unfinished_lesson(lesson: Lesson, course: Course, text: Callable[[str], str]) -> str:
    """Return which lesson is unfinished, and the step that ends it; `text` fills in the lab's names."""
    return text(f"Lesson {lesson.number} is unfinished: “{course.step(lesson.end).title}” puts everything back")


def find_exercise(course: Course, step: Step) -> Step | None:
    """Return the next step if it is an exercise, in which the user repairs what `step` has broken; otherwise None."""
    steps = course.lesson_of(step.id).steps
    index = steps.index(step) + 1
    return steps[index] if index < len(steps) and steps[index].kind.exercise else None


def find_cause(course: Course, step: Step) -> Step | None:
    """Return the last required step before `step` that injects a fault or is a setup step; None if there is none.

    Until that step has run, `step` may have nothing to do.
    """
    steps = course.lesson_of(step.id).steps
    earlier = reversed(steps[: steps.index(step)])
    return next((other for other in earlier if (other.disrupts or other.kind.is_setup) and not other.optional), None)


def find_building_lessons(course: Course) -> tuple[Lesson, ...]:
    """Return the lessons in which users build the cluster; none if the course lacks `FIRST_BUILT` or `LAST_BUILT`."""
    ids = [lesson.id for lesson in course.lessons]
    if not {FIRST_BUILT, LAST_BUILT} <= set(ids):
        return ()
    return course.lessons[ids.index(FIRST_BUILT) : ids.index(LAST_BUILT) + 1]


def list_needed_lessons(course: Course, lesson: Lesson) -> list[Lesson]:
    """Return the lessons that a lesson builds on, directly or through others."""
    needed = set(lesson.needs)
    while more := {need for other in course.lessons if other.id in needed for need in other.needs} - needed:
        needed |= more
    return [other for other in course.lessons if other.id in needed]


def uses_nodes(lesson: Lesson) -> bool:
    """Return whether a lesson runs something on the nodes, or creates them."""
    return any(step.kind.acts and step.kind != ActionStep("build") for step in lesson.steps)


def list_lasting_lessons(progress: Progress, course: Course, restarted: Lesson) -> list[Lesson]:
    """Return the lessons whose progress stays when the lab gets the data of the start of the lesson `restarted`.

    Those are the lessons that have left nothing on the nodes which any step still needs.
    """
    earlier = course.lessons[: course.lessons.index(restarted)]
    needed = {need for lesson in course.lessons for need in lesson.needs}

    def lasts(lesson: Lesson) -> bool:
        if lesson.end:
            return not is_unfinished(progress, lesson)
        is_finished = all(progress.record(step.id).done for step in list_required_commands(lesson))
        return not uses_nodes(lesson) or (is_finished and lesson in earlier and lesson.id not in needed)

    return [lesson for lesson in course.lessons if lesson is not restarted and lasts(lesson)]


def credit_rebuilt_lessons(progress: Progress, course: Course, lesson: Lesson) -> None:
    """Mark the user's reopened steps as done again in the lessons that were rebuilt for `lesson`.

    The rebuild alone does not complete all of them, because it skips steps that inject a fault or only print.
    """
    steps = (step for other in list_needed_lessons(course, lesson) if not other.end for step in other.steps)
    for step in steps:
        if progress.record(step.id).was_own:
            progress.mark_done(step.id)


def forget_cluster(progress: Progress, course: Course) -> None:
    """Reset the progress of a lab whose data was deleted. The step that builds the image stays done."""
    builds = [step.id for step in course.steps if isinstance(step.kind, ActionStep) and step.kind.action == "build"]
    restore_progress(progress, course, [step for step in builds if progress.record(step).done], "", {})


def restore_progress(
    progress: Progress,
    course: Course,
    done: Collection[str],
    last: str,
    values: CapturedValues,
    prepared: Collection[str] = (),
    *,
    lasting: Collection[str] | None = None,
) -> list[str]:
    """Reset the progress of a lab whose data is replaced, and return the steps that are no longer done.

    Every replacement of the data goes through this function. Afterwards, a step that acts on the lab is done only if it
    is in `done`, the steps that produced the new data. Steps that only show a text or ask a question stay done.
    `last` is the user's new position, `values` are the values that steps
    captured from their output, and `prepared` are the steps in `done` that pghalab ran.

    If the user continues the course on the new data, pass the steps of `list_lasting_lessons` as `lasting`. Those
    steps stay as they are. The others are reopened, but are remembered as the user's work.
    """
    saved = set(done)
    read = {step.id for step in course.steps if not step.kind.acts}
    place = last if course.find_step(last) else ""
    keep: set[str] = set()
    if lasting is not None:
        keep = {step.id for step in course.steps}
        progress.reopen(keep.difference(saved, read, lasting))
    reopened = progress.reset_to(saved - read, place, values, prepared, keep)
    keep_finished_lessons(progress, course)
    return [step for step in reopened if not progress.record(step).done]


def list_needed_steps(progress: Progress, lesson: Lesson) -> list[Step]:
    """Return the steps of an unfinished lesson that have run, and whose effect a later step still needs."""
    if not is_unfinished(progress, lesson):
        return []
    steps = [step for step in lesson.steps if step.needed_until and not progress.record(step.needed_until).done]
    return [step for step in steps if progress.record(step.id).done or progress.record(step.id).ran]


def list_skipped_setup_steps(progress: Progress, lesson: Lesson, before: Step) -> list[Step]:
    """Return the setup steps before a step that have not run, although the command that they follow is done."""
    skipped = []
    is_reached = False
    for step in lesson.steps[: lesson.steps.index(before)]:
        record = progress.record(step.id)
        if not step.kind.acts or record.skipped or (step.optional and not record.done):
            continue
        if record.done:
            is_reached = True
        elif is_page(step):
            is_reached = False
        elif is_reached:
            skipped.append(step)
    return skipped if is_unfinished(progress, lesson) or not lesson.end else []
