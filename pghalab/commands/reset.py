"""`pghalab reset` restarts a lesson, or resets the progress."""

from __future__ import annotations

import argparse

from pghalab.commands.course_loading import open_course
from pghalab.commands.goto import restart_and_print
from pghalab.commands.lab_context import confirm, create_undo_policy, open_lab, open_lab_with_activity, run_until_signal
from pghalab.commands.parser import CommandParser
from pghalab.course.models import Course, Lesson
from pghalab.course.running.preparation import StepFailedError
from pghalab.course.running.runner import Runner
from pghalab.course.step_lookup import find_lesson
from pghalab.lab.host.paths import state_dir
from pghalab.lab.lab_lock import LabLock
from pghalab.out import say, say_error
from pghalab.session.lesson_restart import plan_restart
from pghalab.session.undo import RESET_PROGRESS, undoable


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "`pghalab reset LESSON` returns the lab to the lesson's start, after you confirm. It uses the lesson's cleanup "
        "step, or else its snapshot, or else a new cluster. `pghalab restore --undo` undoes any reset.",
        example="pghalab reset etcd-start",
        exit_statuses={0: "the lesson or the progress was reset", 1: "failed, or you did not confirm"},
    )
    target = parser.add_mutually_exclusive_group(required=True)
    target.add_argument("restarted", nargs="?", metavar="LESSON", help="restart this lesson (number or id)")
    target.add_argument(
        "--progress-only", "--lesson", dest="lesson", metavar="LESSON", help="reset only the progress of this lesson"
    )
    target.add_argument("--all", action="store_true", help="reset only the progress, of all lessons")
    parser.add_argument("--yes", action="store_true", help="do not ask for confirmation")
    parser.add_no_undo()


def run(arguments: argparse.Namespace) -> int:
    """Restart a lesson, or reset progress."""
    course = open_course()
    if arguments.restarted:
        return run_until_signal(_restart_lesson(arguments, course, find_lesson(course, arguments.restarted)))
    lesson = None if arguments.all else find_lesson(course, arguments.lesson)
    # A console or a run would write the old progress again with its next step.
    with LabLock(arguments.lab):
        return run_until_signal(_reset_progress(arguments, course, lesson))


async def _reset_progress(arguments: argparse.Namespace, course: Course, lesson: Lesson | None) -> int:
    """Reset the progress of a lesson, or of the whole course."""
    policy = create_undo_policy(is_enabled=not arguments.no_undo)
    async with open_lab(arguments.lab, read_only=True) as lab:
        runner = Runner.open(lab, state_dir(arguments.lab), course=course)
        async with undoable(lab, runner, RESET_PROGRESS, lambda line: say(line, end=""), policy):
            await runner.save_undo("progress")
            if lesson is None:
                runner.progress.forget_all()
            runner.tracker.reset(step.id for step in (lesson or course).steps)
            for notice in runner.progress.notices:
                say_error(notice)
            say(f"Reset the progress of {lesson.title if lesson else 'the course'}. The lab was not changed.")
    return 0


async def _restart_lesson(arguments: argparse.Namespace, course: Course, lesson: Lesson) -> int:
    """Restart a lesson after a confirmation, and return the exit status."""
    policy = create_undo_policy(is_enabled=not arguments.no_undo)
    async with open_lab_with_activity(arguments.lab) as lab:
        runner = Runner.open(lab, state_dir(arguments.lab), course=course)
        plan = await plan_restart(lab, course, lesson)
        if arguments.yes:
            say(plan.describe(runner))
        elif not await confirm(plan.to_question(runner)):
            return 1
        try:
            async with undoable(lab, runner, plan.title, lambda line: say(line, end=""), policy):
                await restart_and_print(lab, runner, plan)
                say(f"Lesson {lesson.number} is at its start.")
        except StepFailedError:
            return 1
    return 0
