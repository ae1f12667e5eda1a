"""`pghalab goto` prepares the lab for a lesson or a step."""

from __future__ import annotations

import argparse
import time

from pghalab.commands.course_loading import open_course
from pghalab.commands.lab_context import (
    create_undo_policy,
    open_lab_with_activity,
    print_output,
    run_until_signal,
    with_options,
)
from pghalab.commands.parser import CommandParser
from pghalab.course.journal.journal import record_cluster
from pghalab.course.running import reporting
from pghalab.course.running.preparation import StepFailedError, find_target_step, is_passive
from pghalab.course.running.reporting import StepReport
from pghalab.course.running.runner import Runner
from pghalab.course.step_lookup import find_lesson_or_step
from pghalab.lab.host.paths import state_dir
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.types import DeclinedError, LabError
from pghalab.out import say, say_error
from pghalab.session.lesson_restart import RestartPlan, advise_way_out, plan_restart, restart_lesson
from pghalab.session.undo import undoable


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "Starts stopped nodes and services, ends an unfinished lesson, and runs the missing steps that build the "
        "cluster. If you interrupt it, completed steps are kept.",
        example="pghalab goto 12",
        exit_statuses={0: "the lesson or step is ready", 1: "a prerequisite failed"},
    )
    parser.add_argument("place", metavar="LESSON|STEP", help="number or id of a lesson, or a step's id")
    parser.add_argument("--start-over", action="store_true", help="first restart the lesson on replaced data")
    parser.add_no_undo()
    parser.add_network_options()


def run(arguments: argparse.Namespace) -> int:
    """Run the earlier steps that the chosen lesson or step depends on, and that are not done yet.

    On a signal such as SIGINT, the running step is cancelled before the command exits.
    """
    return run_until_signal(_goto(arguments))


async def _goto(arguments: argparse.Namespace) -> int:
    course = open_course()
    place = find_lesson_or_step(course, arguments.place).id
    goal = find_target_step(course, place)
    lesson = course.lesson_of(goal.id)
    async with open_lab_with_activity(arguments.lab) as lab:
        started = time.monotonic()
        await lab.configure(with_options(lab.settings, arguments))
        runner = Runner.open(lab, state_dir(arguments.lab), course=course)
        for notice in runner.progress.notices:
            say_error(notice)
        plan = await plan_restart(lab, course, lesson, is_broken=True) if arguments.start_over else None
        title = f"Go to lesson {lesson.number}" if plan is None else plan.title
        policy = create_undo_policy(is_enabled=not arguments.no_undo)
        try:
            async with undoable(lab, runner, title, lambda line: say(line, end=""), policy):
                if plan is not None:
                    await restart_and_print(lab, runner, plan)
                await _prepare(lab, runner, place, arguments, started)
        except StepFailedError:
            return 1
    return 0


async def _prepare(lab: LocalLab, runner: Runner, place: str, arguments: argparse.Namespace, started: float) -> None:
    """Prepare the lab, and print the result; raises StepFailedError after printing the way out."""
    goal = find_target_step(runner.course, place)
    reports: list[StepReport] = []
    with reporting.TextReporter(0, counts=lambda step: not is_passive(step)) as reporter:
        async with reporter.show_activity(), record_cluster(lab, runner.journal, runner.course, runner.progress):
            ready = await reporting.prepare(
                runner, place, reporter, reports, report_total=reporter.expect_more, free_subnet=arguments.auto
            )
    seconds = time.monotonic() - started
    if ready:
        runner.set_last_step(goal.id)
        runner.progress.save()
        say(f"ready in {seconds:.1f} s: continue with {goal.id} in the console")
        return
    failed = [report for report in reports if not report.ok]
    if not any(report.has_fix for report in failed):
        say(await advise_way_out(lab, runner, runner.course.lesson_of(goal.id), has_restarted=arguments.start_over))
    say(f"stopped at {', '.join(report.step.id for report in failed)} after {seconds:.1f} s; completed steps are kept")
    raise StepFailedError("The lab is not ready.")


async def restart_and_print(lab: LocalLab, runner: Runner, plan: RestartPlan) -> None:
    """Restart a lesson, and print the progress; raises StepFailedError after printing the way out."""
    try:
        with print_output() as report:
            await restart_lesson(lab, runner, plan, report)
    except DeclinedError:
        raise
    except LabError as error:
        if error.kind != "reported":
            say_error(error)
        if not error.fix:
            say(await advise_way_out(lab, runner, plan.lesson, has_restarted=True))
        raise StepFailedError("The lesson was not restarted.") from error
