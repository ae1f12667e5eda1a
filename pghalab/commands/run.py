"""Run the course without the console, and prepare or reset a lesson."""

from __future__ import annotations

import argparse
import asyncio
import sys
import time
from collections import Counter
from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager

from pghalab.commands.course_access import open_course
from pghalab.commands.lab_access import open_lab_for_course, print_output, run_until_signal, with_options
from pghalab.commands.snapshots import read_snapshots, restore
from pghalab.course.authoring.proof_printer import ProofPrinter
from pghalab.course.authoring.self_test import prove_steps
from pghalab.course.journal.journal import record_cluster
from pghalab.course.models import Course, Lesson, Step
from pghalab.course.places import find_lesson, find_place
from pghalab.course.progress.progress import Progress
from pghalab.course.running import reporting
from pghalab.course.running.activity import ActivityBar
from pghalab.course.running.cause_watch import watch_causes
from pghalab.course.running.junit import collect_reports
from pghalab.course.running.preparation import find_building_steps, find_goal, is_passive
from pghalab.course.running.reporting import StepReport
from pghalab.course.running.runner import Runner
from pghalab.course.templating import LabNames
from pghalab.lab.host.paths import lab_folder, state_dir
from pghalab.lab.lab_lock import LabLock
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import load_settings
from pghalab.lab.types import LabError
from pghalab.out import confirm, say, say_error
from pghalab.session.lab_tasks import restart_lesson
from pghalab.session.snapshots import plan_restart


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
        place = course.lesson_of(course.get_full_id(arguments.to)).id if arguments.to else ""
        if lessons and place and place not in lessons:
            raise LabError(
                f"The step {arguments.to} is in the lesson {place}.",
                todo=f"Run it: pghalab run --lesson {place} --to {arguments.to}",
            )
    except KeyError as error:
        raise LabError(
            f"The course has no lesson or step `{error.args[0]}`.", todo="To see the course: pghalab"
        ) from error
    with collect_reports(arguments.junit, course, steps) as reports:
        open_lab = open_lab_for_course if arguments.json or arguments.prove else _open_with_activity
        async with open_lab(arguments.lab) as lab:
            runner = Runner.open(lab, state_dir(arguments.lab), course=course)
            for notice in runner.progress.notices:
                say_error(notice)
            for name in arguments.without:
                if name not in lab.nodes:
                    raise LabError(f"The lab has no node {name}.", todo=f"Its nodes: {', '.join(lab.nodes)}")
            started = time.monotonic()
            if arguments.prove:
                printer = ProofPrinter(len(steps), reports)
                await printer.print_proofs(prove_steps(runner, steps, reporting.SilentReporter()))
                if status := printer.finish():
                    return status
                return 1 if course.problems else 0
            async with record_cluster(lab, runner.journal, runner.course.definition.data_nodes):
                if arguments.json:
                    await reporting.run_steps(runner, steps, reporting.JsonReporter(), reports, arguments.without)
                else:
                    with reporting.TextReporter(len(steps)) as reporter:
                        async with reporter.show_activity():
                            await reporting.run_steps(runner, steps, reporter, reports, arguments.without)
    return _summary(course, steps, reports, time.monotonic() - started, quiet=arguments.json)


@asynccontextmanager
async def _open_with_activity(name: str) -> AsyncIterator[LocalLab]:
    """Open a lab like `open_lab_for_course`, and show the wait for nodes that answer late."""
    async with AsyncExitStack() as stack:
        with ActivityBar(activity="Connecting to the nodes") as bar:
            async with bar.show_activity():
                lab = await stack.enter_async_context(open_lab_for_course(name))
        yield lab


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


def goto(arguments: argparse.Namespace) -> int:
    """Run the missing steps; a signal first cancels the current one."""
    return run_until_signal(_goto(arguments))


async def _goto(arguments: argparse.Namespace) -> int:
    course = open_course()
    place = find_place(course, arguments.place).id
    goal = find_goal(course, place)
    building = {step.id for step in find_building_steps(course, course.lesson_of(goal.id))}
    reports: list[StepReport] = []
    async with _open_with_activity(arguments.lab) as lab:
        started = time.monotonic()
        await lab.configure(with_options(lab.settings, arguments))
        runner = Runner.open(lab, state_dir(arguments.lab), course=course)
        for notice in runner.progress.notices:
            say_error(notice)
        with reporting.TextReporter(0, counts=lambda step: not is_passive(step)) as reporter:

            def get_activity() -> str | None:
                # Apart from those that build the cluster, steps can cause a fault for the user to find.
                return None if {*reporter.running} - building else ",".join(reporter.running)

            watch = watch_causes(runner, get_activity, reporter.show_cause)
            async with (
                reporter.show_activity(),
                watch,
                record_cluster(lab, runner.journal, runner.course.definition.data_nodes),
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
        seconds = time.monotonic() - started
    if not ready:
        failed = ", ".join(report.step.id for report in reports if not report.ok)
        where = f" at {failed}" if failed else ""
        say(f"stopped{where} after {seconds:.1f} s; completed steps are kept")
        return 1
    say(f"ready in {seconds:.1f} s: continue with {goal.id} in the console")
    return 0


def reset(arguments: argparse.Namespace) -> int:
    """Restart a lesson, or reset progress."""
    course = open_course()
    if arguments.start_over:
        return _restart_lesson(arguments, course, find_lesson(course, arguments.start_over))
    return _reset_progress(arguments, course, [] if arguments.all else [find_lesson(course, arguments.lesson)])


def _reset_progress(arguments: argparse.Namespace, course: Course, lessons: Sequence[Lesson]) -> int:
    """Reset the progress of these lessons, or of the whole course if there are none."""
    # A console or a run would write the old progress again with its next step.
    with LabLock(arguments.lab):
        progress = Progress.load(state_dir(arguments.lab) / "progress.json")
        progress.course = course.definition.id
        steps = [step for lesson in lessons or course.lessons for step in lesson.steps]
        progress.forget([id_ for step in steps for id_ in (step.id, *step.aliases)])
        if not lessons:
            progress.forget_all()
        progress.save()
    for notice in progress.notices:
        say_error(notice)
    say(f"Reset the progress of {lessons[0].title if lessons else 'the course'}. The lab was not changed.")
    return 0


def _restart_lesson(arguments: argparse.Namespace, course: Course, lesson: Lesson) -> int:
    """Restore the lab from the start of a lesson if there is a snapshot; otherwise reset the lesson's progress."""
    progress = Progress.load(lab_folder(arguments.lab) / "progress.json", read_only=True)
    settings = load_settings(arguments.lab, read_only=True)
    names = LabNames.from_lab(settings)
    # The lock fails before the question if another console controls the lab.
    with LabLock(arguments.lab):
        plan = plan_restart(course, lesson, progress.done(), asyncio.run(read_snapshots(arguments.lab)))
        say(plan.describe(names.adapt_text))
        question = "Reset its progress?" if plan.end is None and plan.snapshot is None else "Restart the lesson?"
        if not arguments.yes and not _ask(question):
            return 1
    if plan.end is not None:
        return run_until_signal(_end_and_reset(arguments.lab, course, lesson))
    if plan.snapshot is None:
        return _reset_progress(arguments, course, [lesson])
    return restore(argparse.Namespace(lab=arguments.lab, name=plan.snapshot.name, force=False))


async def _end_and_reset(lab_name: str, course: Course, lesson: Lesson) -> int:
    """Put back what a lesson has changed, and reset its steps."""
    async with open_lab_for_course(lab_name) as lab:
        try:
            with print_output() as report:
                await restart_lesson(Runner.open(lab, state_dir(lab_name), course=course), lesson, report)
        except LabError as error:
            if error.kind != "reported":
                raise
            return 1
    return 0


def _ask(question: str) -> bool:
    """Ask a question and return whether the answer is yes; raises LabError without a terminal."""
    if not sys.stdin.isatty():
        raise LabError(
            "Cannot ask for confirmation without a terminal.", todo="Add `--yes` to confirm.", kind="no-terminal"
        )
    return confirm(question)
