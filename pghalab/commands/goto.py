"""`pghalab goto` prepares the lab for a lesson or a step."""

from __future__ import annotations

import argparse
import time

from pghalab.commands.course_loading import open_course
from pghalab.commands.lab_context import (
    open_lab_with_activity,
    print_output,
    run_until_signal,
    with_options,
)
from pghalab.commands.parser import CommandParser
from pghalab.course.journal.journal import record_cluster
from pghalab.course.models import Lesson
from pghalab.course.running import reporting
from pghalab.course.running.preparation import find_building_steps, find_target_step, is_passive
from pghalab.course.running.reporting import StepReport
from pghalab.course.running.runner import Runner
from pghalab.course.running.stall_diagnosis import watch_causes
from pghalab.course.step_lookup import find_lesson_or_step
from pghalab.lab.host.paths import state_dir
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.types import LabError
from pghalab.out import say, say_error
from pghalab.session.start_over import FIND_CAUSE, advise_way_out, plan_start_over, start_over
from pghalab.suggested_commands import complete_commands


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "Starts stopped nodes and services, ends an unfinished lesson, and runs the missing steps that build the "
        "cluster. If you interrupt it, completed steps are kept.",
        example="pghalab goto 12",
        exit_statuses={0: "the lesson or step is ready", 1: "a prerequisite failed"},
    )
    parser.add_argument("place", metavar="LESSON|STEP", help="number or id of a lesson, or a step's id")
    parser.add_argument(
        "--start-over", action="store_true", help="restore the lesson's snapshot first, or rebuild (loses data)"
    )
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
    building = {step.id for step in find_building_steps(course, lesson)}
    reports: list[StepReport] = []
    async with open_lab_with_activity(arguments.lab) as lab:
        started = time.monotonic()
        await lab.configure(with_options(lab.settings, arguments))
        runner = Runner.open(lab, state_dir(arguments.lab), course=course)
        for notice in runner.progress.notices:
            say_error(notice)
        if arguments.start_over and not await _start_over(lab, runner, lesson):
            return 1
        with reporting.TextReporter(0, counts=lambda step: not is_passive(step)) as reporter:

            def get_activity() -> str | None:
                # Apart from those that build the cluster, steps can cause a fault for the user to find.
                return None if {*reporter.running} - building else ",".join(reporter.running)

            watch = watch_causes(runner, get_activity, reporter.show_cause)
            async with (
                reporter.show_activity(),
                watch,
                record_cluster(lab, runner.journal, runner.course, runner.progress),
            ):
                ready = await reporting.prepare(
                    runner,
                    place,
                    reporter,
                    reports,
                    reporter.print_line,
                    report_total=reporter.expect_more,
                    free_subnet=arguments.auto,
                )
        if ready:
            runner.set_last_step(goal.id)
            runner.progress.save()
        elif arguments.start_over:
            say(complete_commands(FIND_CAUSE))
        else:
            say(await advise_way_out(lab, runner, lesson))
        seconds = time.monotonic() - started
    if not ready:
        failed = ", ".join(report.step.id for report in reports if not report.ok)
        where = f" at {failed}" if failed else ""
        say(f"stopped{where} after {seconds:.1f} s; completed steps are kept")
        return 1
    say(f"ready in {seconds:.1f} s: continue with {goal.id} in the console")
    return 0


async def _start_over(lab: LocalLab, runner: Runner, lesson: Lesson) -> bool:
    """Replace the lab's data with that of a lesson's start, and return whether it has worked; raises LabError."""
    plan = await plan_start_over(lab, runner.course, lesson)
    try:
        with print_output() as report:
            await start_over(lab, runner, plan, report)
    except LabError as error:
        if error.kind != "reported":
            raise
        say(complete_commands(FIND_CAUSE))
        return False
    return True
