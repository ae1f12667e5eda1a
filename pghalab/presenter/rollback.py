"""Find out whether the lab is past the start of a lesson, as after a rehearsal, and return it there.

The building lessons set the cluster up. Other lessons revert their changes in their last step.
"""

from __future__ import annotations

from collections.abc import Sequence

from pghalab.course.models import Course, Lesson, Step
from pghalab.course.progress.lesson_progress import find_building_lessons, is_unfinished, list_surviving_steps
from pghalab.course.running.runner import Runner
from pghalab.course.steps import ActionStep
from pghalab.lab.snapshots.store import unused_name
from pghalab.lab.types import LabError, Report
from pghalab.presenter.confirmation import Confirmation
from pghalab.session.backend import Backend
from pghalab.session.home.cluster_rebuild import find_snapshot
from pghalab.session.lab_tasks import replace_lab, restart_lesson
from pghalab.session.session import Session
from pghalab.suggested_commands import complete_commands

SNAPSHOT = "before-presentation"
"""The name of the snapshot taken before a rollback. It is not an automatic snapshot, so newer ones never replace it."""


def find_first_lesson_using_nodes(lessons: Sequence[Lesson]) -> Lesson | None:
    """Return the first lesson that runs something on the nodes, or creates them."""

    def uses_nodes(step: Step) -> bool:
        return step.kind.acts and step.kind != ActionStep("build")

    return next((lesson for lesson in lessons if any(map(uses_nodes, lesson.steps))), None)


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
    await runner.recognise_cluster()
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


def describe_rollback(session: Session, lesson: Lesson) -> Confirmation:
    """Return the text of the dialog that asks whether to return the lab to the start of a lesson."""
    state = session.state
    problem = f"The lab is past the start of lesson {lesson.number}, “{lesson.title}”, so its pages would not match."
    if lesson.end:
        effect = "Then the lesson's last step puts everything back."
    else:
        effect = "Then it replaces the nodes and their data."
        if (unfinished := state.find_blocking_lesson(lesson)) is not None:
            effect += f" Lesson {unfinished.number} is unfinished, and will start again."
    question = f"{problem}\n\nGo back to that start? pghalab first saves the lab as a snapshot. {effect}"
    return Confirmation(state.text(question), "Go back")


def describe_restart(session: Session, unfinished: Lesson) -> Confirmation:
    """Return the question whether to end the unfinished lesson, so that a step of another lesson can run."""
    question = (
        f"Lesson {unfinished.number}, “{unfinished.title}”, is unfinished. Before this step can run, that lesson's "
        "last step has to put everything back.\n\nEnd it? It will then start again from its first page."
    )
    return Confirmation(session.state.text(question), "End the lesson")


async def roll_back(session: Session, backend: Backend, lesson: Lesson, report: Report) -> None:
    """Save a snapshot, and return the lab to the start of a lesson; raises LabError."""
    await session.auto_snapshots.wait()
    name = unused_name(SNAPSHOT, [snapshot.name for snapshot in await backend.lab.snapshots()])
    await backend.lab.snapshot(name, report, place=session.auto_snapshots.position())
    session.bus.notice(complete_commands(f"The lab was saved. To get it back: pghalab restore {name}"), "warning")
    if lesson.end:
        await restart_lesson(backend.runner, lesson, report)
    elif not await _restore_start(session, backend, lesson, report):
        await replace_lab(backend, lesson, report, session.progress_actions.forget_results, keeps_snapshots=True)
        session.auto_snapshots.lab_restored("")


async def _restore_start(session: Session, backend: Backend, lesson: Lesson, report: Report) -> bool:
    """Restore the snapshot from before a lesson, and return whether the lab is at its start now."""
    runner = backend.runner
    snapshot = find_snapshot(runner.course, lesson, await backend.lab.snapshots())
    if snapshot is None:
        return False
    keep = list_surviving_steps(runner.progress, runner.course).difference(step.id for step in lesson.steps)
    try:
        await session.snapshot_controller.restore_before(backend, snapshot.name, lesson, keep, report)
    except LabError as error:
        if error.kind != "differs":
            raise
        report(f"{error.what}\n")
        return False
    # After `pghalab reset`, such a snapshot can contain a finished cluster.
    return not await is_past_start(runner, lesson)
