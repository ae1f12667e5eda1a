"""Run steps without a console and report the results as text or JSON.

The activity is the text beside the progress bar.
"""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping, Sequence
from contextlib import aclosing, contextmanager
from dataclasses import dataclass, replace
from functools import partial
from textwrap import indent
from typing import TextIO

from pghalab.codec import to_tagged_json
from pghalab.course.diagnostics import Diagnosis
from pghalab.course.events import (
    SUCCESSFUL,
    CheckResult,
    CommandEnded,
    Outcome,
    OutputPrinted,
    RunEvent,
    StepEnded,
    explain,
)
from pghalab.course.models import Course, Step
from pghalab.course.output_diff.compare import compare_step
from pghalab.course.output_diff.models import OutputComparison, summarize
from pghalab.course.progress.lesson_progress import list_needed_steps, needs_lab
from pghalab.course.run import Run
from pghalab.course.running.activity import ActivityBar
from pghalab.course.running.failure_causes import SLOW_MACHINE, find_causes, find_causes_while_preparing
from pghalab.course.running.preparation import Preparation, StepFailedError
from pghalab.course.running.repair import find_repair_step
from pghalab.course.running.run_options import DEFAULT_OPTIONS, RunOptions
from pghalab.course.running.runner import Runner
from pghalab.course.running.wait_watcher import WaitStatus
from pghalab.course.step_lookup import find_typed_step
from pghalab.lab.types import DeclinedError, LabError, Report, report_nothing
from pghalab.lab.wait import Wait
from pghalab.out import say_error, say_json
from pghalab.text import HeadTailBuffer, clean, one_line, shorten

MAX_ERROR_LINES = 10
"""The most lines of a command's output in the report of a failed step."""
_OUTCOME_LABELS: Mapping[Outcome, str] = {
    "done": "done",
    "already": "already",
    "past": "superseded",
    "failed": "FAILED",
    "stopped": "stopped",
    "refused": "REFUSED",
}


@dataclass(slots=True)
class StepReport:
    """The result of one step."""

    step: Step
    run: Run
    title: str = ""
    """The step's title, with this lab's node names substituted."""
    diagnoses: tuple[Diagnosis, ...] = ()
    """The likely causes, if the step is not done."""
    comparison: OutputComparison | None = None
    """The output compared with the expected one; None if there was no output or the lesson expects none."""
    faults: tuple[str, ...] = ()
    """Problems that `run --prove` found, even if the step is done."""
    last_lines: tuple[str, ...] = ()
    """The end of the output of its command on a node, without secrets. A program prints its error there."""
    skipped: str = ""
    """Why `run --prove` could not test the step; empty if it did."""
    has_fix: bool = False
    """The reason for its failure already names what to do."""

    @property
    def outcome(self) -> Outcome:
        """The result of the run."""
        return self.run.outcome or "stopped"

    @property
    def failed_checks(self) -> list[CheckResult]:
        """The checks that did not pass when they were last evaluated."""
        return [result for result in self.run.results if not result.ok]

    @property
    def ok(self) -> bool:
        """Whether the step is done or has nothing to do."""
        return self.outcome in SUCCESSFUL and not self.faults


def quote_output(report: StepReport) -> list[str]:
    """Return the last lines that a step's command has printed, marked as a quotation."""
    return [f"| {line}" for line in report.last_lines]


class Reporter:
    """Reports the progress of a run. A method that is not overridden does nothing."""

    _wait_status = WaitStatus()

    def on_event(self, event: RunEvent) -> None:
        """Handle an event of the running step."""

    def on_step_end(self, report: StepReport) -> None:
        """Handle the result of a step."""

    def print_line(self, line: str) -> None:
        """Handle a message that belongs to no step, such as which service was started."""

    @contextmanager
    def follow(self, title: str) -> Iterator[Report]:
        """Yield the function that takes the output of a task that is not a step, such as a snapshot."""
        yield report_nothing

    def show_wait(self, status: WaitStatus) -> None:
        """Print the new causes of a wait with their fixes, and the beginning of a stall."""
        for cause in status.causes:
            if cause.problem not in [shown.problem for shown in self._wait_status.causes]:
                self.print_line(f"why: {one_line(cause.problem)}\n{indent(cause.advice, '    ')}".rstrip())
        if status.stall is not None and self._wait_status.stall is None:
            self.print_line(indent(status.stall.describe(), "    "))
        self._wait_status = status


@dataclass(slots=True)
class JsonReporter(Reporter):
    """Prints each event as a line of JSON. The last event of a step has its result."""

    out: TextIO | None = None

    def on_event(self, event: RunEvent) -> None:
        """Print the event."""
        say_json({"at": round(time.time(), 3), **to_tagged_json(event)}, to=self.out)

    def print_line(self, line: str) -> None:
        """Print a message on standard error, because it is no event."""
        say_error(line)


class SilentReporter(Reporter):
    """Reports nothing."""


class TextReporter(ActivityBar, Reporter):
    """Prints a line for each step, and on a terminal a progress bar with the running step.

    Steps for which the constructor's predicate `counts` returns False are not numbered.
    """

    def __init__(
        self, total: int, out: TextIO | None = None, counts: Callable[[Step], bool] = lambda step: True
    ) -> None:
        super().__init__(total, out, "Waiting for the lab")
        self._counts = counts
        self._numbers: dict[str, int] = {}
        self._titles: dict[str, str] = {}
        """The titles of the running steps, or the current part of those that report their progress."""

    def expect_more(self, steps: int) -> None:
        """Set the total to the number of finished steps plus `steps`."""
        self.set_total(len(self._numbers) + steps)

    def describe_activity(self) -> str:
        """Return why the lab is not ready if that is known, else the titles of the running steps."""
        if self._wait_status.causes:
            return self._wait_status.causes[0].problem
        return ", ".join(self._titles.values()) or super().describe_activity()

    @contextmanager
    def follow(self, title: str) -> Iterator[Report]:
        """Show a task as the activity."""
        before = self.wait
        self.wait = Wait(title)
        try:
            yield self.wait.report
        finally:
            self.wait = before

    def on_event(self, event: RunEvent) -> None:
        """Show the running step next to the bar."""
        if title := getattr(event, "title", ""):
            self._titles[event.step] = title
            self.set_text(title)
        elif isinstance(event, OutputPrinted) and (progress := event.output.progress):
            self._titles[event.step] = f"{progress.words} ({progress.number} of {progress.of})"

    def on_step_end(self, report: StepReport) -> None:
        """Print the result of a step, with details if it failed."""
        self._titles.pop(report.step.id, None)
        # A step that had to run early comes again in its usual place.
        counts = self._counts(report.step)
        again = report.step.id in self._numbers
        number = self._numbers.setdefault(report.step.id, len(self._numbers) + 1) if counts else 0
        total = max(number, self._total or 0)
        width = len(str(total))
        place = f"{number:>{width}}/{total}"
        if not counts:
            place = " " * len(place)
        label = _OUTCOME_LABELS["failed" if report.faults else report.outcome]
        ended = f"{label:<10} {report.run.duration:7.1f} s"
        title = one_line(report.title or report.step.title)
        self.print_line(f"{place}  {ended}  {report.step.id}  {title}")
        # If a program has exited, the failed checks only follow from that.
        is_explained = any(report.run.reason in (cause.problem, *cause.evidence) for cause in report.diagnoses)
        if report.run.reason and not is_explained:
            self.print_line(indent(report.run.reason, "    "))
        if report.comparison is not None:
            self.print_line(f"    output: {summarize(report.comparison)}")
        if not report.ok:
            for line in (*report.faults, *quote_output(report)):
                self.print_line(f"    {line}")
            if not is_explained:
                for result in report.failed_checks:
                    self.print_line(f"    check failed: {explain(result)}")
            for diagnosis in report.diagnoses:
                self.print_line(indent(diagnosis.to_text(), "    "))
            if report.run.log is not None:
                self.print_line(f"    log: {report.run.log}")
        if counts and not again:
            self.advance()


async def run_step(runner: Runner, step: Step, reporter: Reporter, options: RunOptions = DEFAULT_OPTIONS) -> StepReport:
    """Run a step like `Runner.run`, report it and return the result."""
    run = Run(step.id)
    output = HeadTailBuffer()
    comparison = None
    if not isinstance(reporter, SilentReporter):
        # A preparation's step ends at a stall, which is then its reason.
        show_wait = partial(_show_causes, reporter) if options.concurrent else reporter.show_wait
        options = replace(options, show_wait=show_wait)
    async with aclosing(runner.run(step.id, options)) as events:
        async for event in events:
            run.apply(event)
            if isinstance(event, OutputPrinted):
                output.add(event.output.text)
            elif isinstance(event, CommandEnded) and event.ended.how == "exited":
                comparison = compare_step(step, output.text(), runner.names)
                if comparison is not None:
                    runner.journal.record_comparison(step.id, comparison)
            reporter.on_event(event)
    run.output = clean(output.text())
    report = StepReport(step, run, runner.names.adapt_text(step.title), comparison=comparison)
    if run.node:
        report.last_lines = _list_last_lines(runner.journal.secrets.redact(run.output))
    if not report.ok and options.concurrent:
        report.diagnoses = await find_causes_while_preparing(runner, run)
        report.has_fix = any(diagnosis.name == SLOW_MACHINE for diagnosis in report.diagnoses)
    elif not report.ok:
        report.diagnoses = await find_causes(runner, step.id)
    reporter.on_step_end(report)
    return report


def _list_last_lines(output: str) -> tuple[str, ...]:
    lines = [shorten(line.rstrip()) for line in output.splitlines() if line.strip()]
    if len(lines) > MAX_ERROR_LINES:
        return ("…", *lines[-MAX_ERROR_LINES:])
    return tuple(lines)


def _show_causes(reporter: Reporter, status: WaitStatus) -> None:
    reporter.show_wait(replace(status, stall=None))


async def prepare(
    runner: Runner,
    place: str,
    reporter: Reporter,
    reports: list[StepReport],
    *,
    waiting: Step | None = None,
    only_repairs: bool = False,
    report_total: Callable[[int], object] = lambda steps: None,
    without: Collection[str] = (),
    free_subnet: bool = False,
) -> bool:
    """Prepare the lab for the lesson or step with the id `place`, and return whether it is ready; raises DeclinedError.

    The result of each step that runs is appended to `reports`, and another failure as that of the target step. With
    `waiting`, it is that step's failure, and is printed as such. The other arguments are as in `Preparation` and
    `RunOptions`.
    """

    async def run(step: Step, again: bool) -> bool:
        options = RunOptions(again=again, free_subnet=free_subnet, without=without, concurrent=True)
        report = await run_step(runner, step, reporter, options)
        reports.append(report)
        return report.ok

    with reporter.follow("Preparing the lab") as show_part:

        def report_line(line: str) -> None:
            show_part(line)
            reporter.print_line(line)

        show_wait = partial(_show_causes, reporter)
        preparation = Preparation(
            runner, place, run, report_line, report_total=report_total, show_wait=show_wait, without=without
        )
        try:
            if only_repairs:
                await preparation.start_stopped()
            else:
                await preparation.prepare()
        except StepFailedError:
            return False
        except DeclinedError:
            raise
        except LabError as error:
            step = waiting or preparation.goal
            ended = StepEnded(step.id, "failed", 0.0, str(error), "lab")
            if waiting is None:
                reporter.print_line(str(error))
            reports.append(_report_end(runner, step, ended, reporter if waiting else SilentReporter()))
            reports[-1].has_fix = bool(error.fix)
            return False
    return True


async def run_steps(
    runner: Runner,
    steps: Sequence[Step],
    reporter: Reporter,
    reports: list[StepReport],
    without: Collection[str] = (),
    *,
    repeats: Callable[[Step], Awaitable[bool]] | None = None,
) -> None:
    """Run steps in order until one fails, and add the result of each to `reports`.

    The lab is prepared for each lesson before its first step that is not done yet. If all steps are done, the
    lab is only repaired. Patroni is started even if the nodes in `without` are unreachable.
    `repeats` returns whether a step runs although it is done.
    """
    printed_notices = set(runner.progress.notices)
    prepared = ""
    if any(step.kind.acts for step in steps):
        await runner.identity.forget_removed()
    on_lab = [step for step in steps if step.kind.acts and needs_lab(runner.course.lesson_of(step.id))]
    is_finished = on_lab and all(runner.statuses[step.id].done or _is_superseded(runner, step) for step in on_lab)
    if is_finished:
        place = find_repair_step(runner).id
        if not await prepare(runner, place, reporter, reports, waiting=on_lab[-1], only_repairs=True, without=without):
            return
    for step in steps:
        if _is_superseded(runner, step):
            reason = "This optional step needs the cluster as it was before the later steps."
            reports.append(_report_end(runner, step, StepEnded(step.id, "past", 0.0, reason), reporter))
            continue
        lesson = runner.course.lesson_of(step.id).id
        if lesson != prepared and step.kind.acts and not runner.statuses[step.id].done:
            prepared = lesson
            # A lesson that has to start again is run up to this step.
            place = step.id if list_needed_steps(runner.progress, runner.course.lesson_of(step.id)) else lesson
            if not await prepare(runner, place, reporter, reports, waiting=step, without=without):
                return
        again = repeats is not None and runner.statuses[step.id].done and await repeats(step)
        reports.append(await run_step(runner, step, reporter, RunOptions(again=again, without=without)))
        for notice in runner.progress.notices:
            if notice not in printed_notices:
                printed_notices.add(notice)
                say_error(notice)
        if not reports[-1].ok:
            return


def _is_superseded(runner: Runner, step: Step) -> bool:
    """Return whether an optional step can no longer run, because a later step has changed the cluster.

    This applies only in a lesson that other lessons need, and only to a step with a guard: checks that must pass
    before it may run.
    """
    course = runner.course
    if not (step.optional and step.guard) or runner.statuses[step.id].done:
        return False
    builds = any(course.lesson_of(step.id).id in lesson.needs for lesson in course.lessons)
    later = course.steps[course.steps.index(step) + 1 :]
    return builds and any(other.kind.acts and runner.statuses[other.id].done for other in later)


def _report_end(runner: Runner, step: Step, ended: StepEnded, reporter: Reporter) -> StepReport:
    """Report the result of a step that was not run."""
    run = Run(step.id)
    run.apply(ended)
    report = StepReport(step, run, runner.names.adapt_text(step.title))
    reporter.on_event(ended)
    reporter.on_step_end(report)
    return report


def select_steps(course: Course, *, lessons: Sequence[str] = (), to: str = "", optional: bool = True) -> list[Step]:
    """Return the steps of some lessons, by default of all, up to and including the step `to`.

    Raises KeyError with an unknown id.
    """
    ids = {lesson.id for lesson in course.lessons}
    for name in lessons:
        if name not in ids:
            raise KeyError(name)
    last = find_typed_step(course, to).id if to else ""
    selected: list[Step] = []
    for lesson in course.lessons:
        if lessons and lesson.id not in lessons:
            continue
        for step in lesson.steps:
            if optional or not (lesson.optional or step.optional) or step.id == last:
                selected.append(step)
            if step.id == last:
                return selected
    return selected
