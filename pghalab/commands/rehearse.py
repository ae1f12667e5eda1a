"""`pghalab rehearse` checks the setup of a presentation, and times its lessons in a trial run."""

from __future__ import annotations

import argparse
from contextlib import AsyncExitStack
from typing import Any

from pghalab.cluster.tables import format_duration
from pghalab.codec import to_json
from pghalab.commands.course_loading import open_course
from pghalab.commands.doctor import print_findings
from pghalab.commands.lab_context import open_lab_for_course, run_until_signal
from pghalab.commands.lesson_selection import add_selection_arguments
from pghalab.commands.parser import CommandParser
from pghalab.course.models import Course, Lesson
from pghalab.course.running import reporting
from pghalab.course.running.reporting import Reporter, StepReport
from pghalab.course.running.runner import Runner
from pghalab.lab.doctor import all_ok
from pghalab.lab.host.paths import lab_folder, state_dir
from pghalab.lab.settings import load_settings
from pghalab.out import say, say_error, say_json, table
from pghalab.presenter.audience.address import check_address
from pghalab.presenter.playlist import create_playlist, shown_steps
from pghalab.presenter.rehearsal import (
    RehearsalResult,
    changes_lab,
    describe_failure,
    rehearse_all,
    restored_lab,
    restored_progress,
)
from pghalab.presenter.settings import load
from pghalab.presenter.setup_checks import check_resources, check_setup


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "Checks the engine, image, disk, subnet and terminal. Then it runs the lessons and adds the time for typing "
        "and reading. Steps that you have done before are measured too, except for building steps whose effect is "
        "still there. Afterwards it restores the lab and your progress, even if a step fails or you interrupt it.",
        example="pghalab rehearse etcd-config etcd-start",
        exit_statuses={0: "the setup is ready and every step passed", 1: "a check or a step failed"},
    )
    add_selection_arguments(parser)
    parser.add_argument("--room", action="store_true", help="check only the setup, run nothing")
    parser.add_argument("--json", action="store_true", help="print JSON: the setup, then each lesson")


def run(arguments: argparse.Namespace) -> int:
    """Check the setup, then run the lessons; a signal first cancels the current step."""
    return run_until_signal(_rehearse(arguments))


async def _rehearse(arguments: argparse.Namespace) -> int:
    course = open_course()
    lessons = list(create_playlist(course, arguments.lessons).lessons)
    settings = load_settings(arguments.lab, read_only=True)
    findings = [*await check_setup(settings), check_address(lab_folder(arguments.lab))]
    if arguments.room:
        # A rehearsal itself shows whether the machine is fast enough.
        findings += await check_resources(settings)
    ready = all_ok(findings) and not course.problems
    if arguments.json:
        say_json({"room": to_json(findings), "ok": all_ok(findings)})
    else:
        print_findings(findings)
    if arguments.room:
        return 0 if ready else 1
    if arguments.json:
        done = await _run(arguments, course, lessons, reporting.SilentReporter())
    else:
        say()
        counted = {step.id for lesson in lessons for step in shown_steps(lesson, optional=not arguments.no_optional)}
        with reporting.TextReporter(len(counted), counts=lambda step: step.id in counted) as reporter:
            async with reporter.show_activity():
                done = await _run(arguments, course, lessons, reporter)
        say()
        for line in summary(done, len(lessons)):
            say(line)
    all_passed = len(done) == len(lessons) and not any(result.failed for result in done)
    return 0 if ready and all_passed else 1


async def _run(
    arguments: argparse.Namespace, course: Course, lessons: list[Lesson], reporter: Reporter
) -> list[RehearsalResult]:
    """Rehearse the lessons, restore the lab, and return the results; as JSON, each is printed when it is ready."""
    settings, problems = load()
    for problem in problems:
        say_error(problem)
    done: list[RehearsalResult] = []
    folder = state_dir(arguments.lab)
    async with open_lab_for_course(arguments.lab) as lab, AsyncExitStack() as stack:
        if changes_lab(course, lessons):
            await stack.enter_async_context(restored_lab(lab, reporter, say_error))
        stack.enter_context(restored_progress(folder / "progress.json"))
        runner = Runner.open(lab, folder, course=course)
        runner.journal.rehearsal = True
        for notice in runner.progress.notices:
            say_error(notice)
        optional = not arguments.no_optional
        async for result in rehearse_all(runner, lessons, reporter, settings.typing_speed, optional=optional):
            if isinstance(result, RehearsalResult):
                done.append(result)
            if arguments.json:
                say_json(result.as_dict() if isinstance(result, RehearsalResult) else _prerequisites_as_dict(result))
    return done


def _prerequisites_as_dict(reports: list[StepReport]) -> dict[str, Any]:
    """Return a JSON object for the prerequisites of a lesson: the earlier steps that were run to prepare the lab."""
    return {
        "before": [report.step.id for report in reports],
        "seconds": round(sum(report.run.duration for report in reports), 1),
        "failed": [{"step": report.step.id, "why": describe_failure(report)} for report in reports if not report.ok],
    }


def summary(done: list[RehearsalResult], total: int) -> list[str]:
    """Return a table of the planned and measured times, then a line for each problem."""
    rows: list[tuple[str, ...]] = [("lesson", "planned", "takes", "commands", "typing", "reading", "")]
    for result in done:
        seconds = (result.planned, result.takes, result.commands, result.typing, result.reading)
        rows.append((f"{result.lesson.number:>2} {result.lesson.id}", *map(format_duration, seconds), _remark(result)))
    lines = table(rows).splitlines() if done else []
    for result in done:
        if result.unmeasured:
            lines.append(f"{result.lesson.id}: already done, so not measured: {', '.join(result.unmeasured)}")
        if result.failed:
            lines.append(f"{result.lesson.id}: stopped at {result.failed.step.id}: {describe_failure(result.failed)}")
    if len(done) < total:
        lines.append(f"{total - len(done)} of {total} lessons were not reached")
    return lines


def _remark(result: RehearsalResult) -> str:
    if result.failed:
        return "STOPPED"
    return f"{format_duration(result.takes - result.planned)} too long" if result.takes > result.planned else ""
