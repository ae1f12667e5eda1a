"""`pghalab reset` restarts a lesson, or resets the progress."""

from __future__ import annotations

import argparse
import asyncio
from collections.abc import Sequence

from pghalab.commands import restore
from pghalab.commands.course_loading import open_course
from pghalab.commands.lab_context import confirm, open_lab_for_course, print_output, run_until_signal
from pghalab.commands.parser import CommandParser
from pghalab.commands.snapshots import read_snapshots
from pghalab.course.models import Course, Lesson
from pghalab.course.progress.migration import load_progress
from pghalab.course.running.runner import Runner
from pghalab.course.step_lookup import find_lesson
from pghalab.course.templating import LabNames
from pghalab.lab.host.paths import lab_folder, state_dir
from pghalab.lab.lab_lock import LabLock
from pghalab.lab.settings import load_settings
from pghalab.lab.types import LabError
from pghalab.out import say, say_error
from pghalab.session.lab_tasks import restart_lesson
from pghalab.session.snapshots import plan_restart
from pghalab.session.start_over import advise_way_out


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "`pghalab reset LESSON` undoes the lesson's changes, after you confirm. A lesson that builds the cluster "
        "restores the snapshot from its start; without one, only its progress is reset.",
        example="pghalab reset etcd-start",
        exit_statuses={0: "the lesson or the progress was reset", 1: "failed, or you did not confirm"},
    )
    target = parser.add_mutually_exclusive_group(required=True)
    target.add_argument("start_over", nargs="?", metavar="LESSON", help="restart this lesson (number or id)")
    target.add_argument(
        "--progress-only", "--lesson", dest="lesson", metavar="LESSON", help="reset only the progress of this lesson"
    )
    target.add_argument("--all", action="store_true", help="reset only the progress, of all lessons")
    parser.add_argument("--yes", action="store_true", help="do not ask for confirmation")


def run(arguments: argparse.Namespace) -> int:
    """Restart a lesson, or reset progress."""
    course = open_course()
    if arguments.start_over:
        return _restart_lesson(arguments, course, find_lesson(course, arguments.start_over))
    return _reset_progress(arguments, course, [] if arguments.all else [find_lesson(course, arguments.lesson)])


def _reset_progress(arguments: argparse.Namespace, course: Course, lessons: Sequence[Lesson]) -> int:
    """Reset the progress of these lessons, or of the whole course if there are none."""
    # A console or a run would write the old progress again with its next step.
    with LabLock(arguments.lab):
        progress = load_progress(state_dir(arguments.lab), course)
        steps = [step for lesson in lessons or course.lessons for step in lesson.steps]
        progress.forget(step.id for step in steps)
        if not lessons:
            progress.forget_all()
        progress.save()
    for notice in progress.notices:
        say_error(notice)
    say(f"Reset the progress of {lessons[0].title if lessons else 'the course'}. The lab was not changed.")
    return 0


def _restart_lesson(arguments: argparse.Namespace, course: Course, lesson: Lesson) -> int:
    """Restart a lesson after a confirmation, and return the exit status.

    If the lesson has a cleanup step, that step reverts its changes. Otherwise the snapshot from the lesson's start is
    restored. Without such a snapshot, only the lesson's progress is reset.
    """
    progress = load_progress(lab_folder(arguments.lab), course, read_only=True)
    settings = load_settings(arguments.lab, read_only=True)
    names = LabNames.from_lab(settings)
    # The lock fails before the question if another console controls the lab.
    with LabLock(arguments.lab):
        plan = plan_restart(course, lesson, progress.done(), asyncio.run(read_snapshots(arguments.lab)))
        say(plan.describe(names.adapt_text))
        question = "Reset its progress?" if plan.end is None and plan.snapshot is None else "Restart the lesson?"
        if not arguments.yes and not confirm(question):
            return 1
    if plan.end is not None:
        return run_until_signal(_end_and_reset(arguments.lab, course, lesson))
    if plan.snapshot is None:
        return _reset_progress(arguments, course, [lesson])
    return restore.run(argparse.Namespace(lab=arguments.lab, name=plan.snapshot.name, force=False))


async def _end_and_reset(lab_name: str, course: Course, lesson: Lesson) -> int:
    """Revert a lesson's changes by running its cleanup step, and reset its progress."""
    async with open_lab_for_course(lab_name) as lab:
        runner = Runner.open(lab, state_dir(lab_name), course=course)
        try:
            with print_output() as report:
                await restart_lesson(runner, lesson, report)
        except LabError as error:
            if error.kind != "reported":
                raise
            say(await advise_way_out(lab, runner, lesson))
            return 1
    return 0
