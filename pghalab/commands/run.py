"""`pghalab run` runs the course without the console."""

from __future__ import annotations

import argparse
import time
from collections import Counter
from functools import partial

from pghalab.commands.course_loading import open_course
from pghalab.commands.lab_context import (
    create_undo_policy,
    open_lab_for_course,
    open_lab_with_activity,
    run_until_signal,
)
from pghalab.commands.parser import CommandParser
from pghalab.course.authoring.proof_printer import ProofPrinter
from pghalab.course.authoring.self_test import prove_steps
from pghalab.course.journal.journal import record_cluster
from pghalab.course.models import Course, Step
from pghalab.course.running import reporting
from pghalab.course.running.junit import collect_reports
from pghalab.course.running.reporting import StepReport
from pghalab.course.running.runner import Runner
from pghalab.course.step_lookup import find_lesson, find_typed_step
from pghalab.lab.host.paths import state_dir
from pghalab.lab.types import LabError
from pghalab.out import say, say_error
from pghalab.session.lesson_restart import advise_way_out
from pghalab.session.undo import undoable


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "Runs steps in order until one fails. Completed steps are skipped, and a cluster that has stopped is started "
        "again. With `--prove`, it tests the course itself. The checks of each step have to fail before the step and "
        "pass after it, and a second run has to do nothing.",
        example="pghalab run --to etcd-status",
        exit_statuses={0: "every step passed", 1: "a step failed or was not reached"},
    )
    steps = parser.add_mutually_exclusive_group()
    steps.add_argument("--all", action="store_true", help="run every step (default)")
    steps.add_argument("--to", metavar="STEP", help="stop after this step")
    parser.add_argument("--lesson", nargs="+", metavar="ID", help="run only the steps of these lessons")
    parser.add_argument("--no-optional", action="store_true", help="skip optional lessons and steps")
    parser.add_argument(
        "--without", nargs="+", default=[], metavar="NODE", help="start Patroni without these nodes (may lose data)"
    )
    parser.add_argument("--prove", action="store_true", help="test each step on a new lab (TAP)")
    parser.add_argument("--json", action="store_true", help="print one JSON event per line")
    parser.add_argument("--junit", metavar="FILE", help="write a JUnit report")
    parser.add_no_undo()


def run(arguments: argparse.Namespace) -> int:
    """Run steps of the course; a signal first cancels the current one."""
    return run_until_signal(_run_steps(arguments))


async def _run_steps(arguments: argparse.Namespace) -> int:
    course = open_course()
    try:
        lessons = [find_lesson(course, name).id for name in arguments.lesson or ()]
        steps = reporting.select_steps(
            course, lessons=lessons, to=arguments.to or "", optional=not arguments.no_optional
        )
        place = course.lesson_of(find_typed_step(course, arguments.to).id).id if arguments.to else ""
        if lessons and place and place not in lessons:
            raise LabError(
                f"The step {arguments.to} is in the lesson {place}.",
                fix=f"Run it: pghalab run --lesson {place} --to {arguments.to}",
            )
    except KeyError as error:
        fix = "`--to` takes the id of a step, and `--lesson` a lesson. To see the course: pghalab"
        raise LabError(f"The course has no step `{error.args[0]}`.", fix=fix) from error
    with collect_reports(arguments.junit, course, steps) as reports:
        open_lab = open_lab_for_course if arguments.json or arguments.prove else open_lab_with_activity
        async with open_lab(arguments.lab) as lab:
            runner = Runner.open(lab, state_dir(arguments.lab), course=course)
            for notice in runner.progress.notices:
                say_error(notice)
            for name in arguments.without:
                if name not in lab.nodes:
                    raise LabError(f"The lab has no node {name}.", fix=f"Its nodes: {', '.join(lab.nodes)}")
            started = time.monotonic()
            if arguments.prove:
                printer = ProofPrinter(len(steps), reports)
                await printer.print_proofs(prove_steps(runner, steps, reporting.SilentReporter()))
                if status := printer.finish():
                    return status
                return 1 if course.problems else 0
            policy = create_undo_policy(is_enabled=not arguments.no_undo)
            print_undo = partial(say_error if arguments.json else say, end="")
            async with (
                undoable(lab, runner, "Run steps", print_undo, policy),
                record_cluster(lab, runner.journal, runner.course, runner.progress),
            ):
                if arguments.json:
                    await reporting.run_steps(runner, steps, reporting.JsonReporter(), reports, arguments.without)
                else:
                    # The steps that prepare a lesson are not known in advance, so they get no number.
                    counted = {step.id for step in steps}
                    with reporting.TextReporter(len(steps), counts=lambda step: step.id in counted) as reporter:
                        async with reporter.show_activity():
                            await reporting.run_steps(runner, steps, reporter, reports, arguments.without)
                    failed = [report for report in reports if not report.ok]
                    if failed and not any(report.has_fix for report in failed):
                        # A step that has failed while preparing belongs to an earlier lesson than the one that waits.
                        blocked = next((step for step in steps if _is_required(runner, step)), failed[0].step)
                        say(await advise_way_out(lab, runner, course.lesson_of(blocked.id)))
    return _summary(course, steps, reports, time.monotonic() - started, quiet=arguments.json)


def _is_required(runner: Runner, step: Step) -> bool:
    return step.kind.acts and not step.optional and not runner.statuses[step.id].done


def _summary(course: Course, steps: list[Step], reports: list[StepReport], seconds: float, *, quiet: bool) -> int:
    failed = [report for report in reports if not report.ok]
    unreached = len(steps) - len({report.step.id for report in reports} & {step.id for step in steps})
    if not quiet:
        # A step may run early as a prerequisite, and is then reported again in its turn. The first report counts.
        first = {report.step.id: report.outcome for report in reversed(reports)}
        count = Counter(first.values())
        parts = [f"{count['done']} done", f"{count['already']} already done"]
        if count["past"]:
            parts.append(f"{count['past']} superseded")
        parts.append(f"{len(failed)} failed")
        if unreached:
            parts.append(f"{unreached} not reached")
        say(f"{', '.join(parts)} in {seconds:.1f} s")
    return 1 if failed or unreached or course.problems else 0
