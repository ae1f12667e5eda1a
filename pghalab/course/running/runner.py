"""Run the steps of a course and check their results.

A replay is a subclass of `Runner` that plays back recorded runs instead of using a live lab.
"""

from __future__ import annotations

import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Collection, Iterable, Mapping
from contextlib import aclosing
from dataclasses import replace
from functools import partial
from itertools import chain
from pathlib import Path
from typing import Literal

from pghalab.course.checks.sources import ProbeSources
from pghalab.course.checks.stuck_programs import quote_stuck_programs
from pghalab.course.diagnostics import Diagnosis
from pghalab.course.diagnostics.lab_diagnosis import LabDiagnosis
from pghalab.course.events import (
    CheckResult,
    CommandEnded,
    CommandStarted,
    RunEvent,
    StepEnded,
    StepStateChanged,
    explain,
)
from pghalab.course.journal import Journal
from pghalab.course.journal.journal import record_versions
from pghalab.course.journal.reader import RECENT_LINES, History, read_history
from pghalab.course.models import ClusterPrecondition, Course, Lesson, Step
from pghalab.course.node_files import NodeFiles
from pghalab.course.parsing.loader import load_course
from pghalab.course.progress.lesson_progress import (
    find_exercise,
    find_unfinished_lesson,
    has_ended,
)
from pghalab.course.progress.progress import FILE_NAME, Progress
from pghalab.course.progress.step_status import StepStatus
from pghalab.course.progress.tracker import ProgressTracker
from pghalab.course.run import Run
from pghalab.course.running.cluster_identity import CHECKING_IDENTITY, ClusterIdentity
from pghalab.course.running.diagnostician import Diagnostician
from pghalab.course.running.evaluator import StepEvaluator, list_failures
from pghalab.course.running.intended_faults import NO_FAULTS, IntendedFaults
from pghalab.course.running.preconditions import PRECONDITIONS
from pghalab.course.running.reference_update import update_references
from pghalab.course.running.run_options import DEFAULT_OPTIONS, RunOptions
from pghalab.course.running.service_start import revive_nodes, start_services
from pghalab.course.running.step_execution import StepExecution, fetch_target, fill_target
from pghalab.course.running.wait_notice import report_wait
from pghalab.course.steps import ActionStep, CommandTarget
from pghalab.course.templating import LabNames
from pghalab.lab.types import CommandResult, Lab, ReportText

Replaced = Literal["files", "progress", "both"]
"""What an operation is about to replace: files and data on the nodes, the progress, or both."""


async def _save_nothing(_: Replaced) -> None:
    """Save no undo point."""


class Runner:
    """Runs the steps of a course on a lab. Steps run one at a time unless they are started with `concurrent`."""

    def __init__(
        self, course: Course, lab: Lab, progress: Progress, journal: Journal, sources: ProbeSources | None = None
    ) -> None:
        self.course = course
        self.lab = lab
        self.progress = progress
        self.journal = journal
        journal.hide(lambda: (lab.password,))
        self.tracker = ProgressTracker(course, progress)
        self.statuses = self.tracker.statuses
        """The latest status of each step, at first from the saved progress."""
        self.save_undo: Callable[[Replaced], Awaitable[None]] = _save_nothing
        """Await it before anything of the user is replaced; raises DeclinedError. `session.undo.undoable` sets it."""
        self._sources = sources
        self._running: list[str] = []
        self._versions_noted = False
        """The journal has the current versions."""
        self._finished_runs = 0
        self.evaluator = StepEvaluator(course, lab, progress, sources)
        self.identity = ClusterIdentity(self.evaluator, self.tracker)
        self.diagnostician = Diagnostician(self.evaluator)
        self._node_files = NodeFiles(course, lab)

    @classmethod
    def open(
        cls,
        lab: Lab,
        state: Path,
        *,
        course: Course | None = None,
        read_only: bool = False,
        sources: ProbeSources | None = None,
    ) -> Runner:
        """Return a runner that keeps progress and journal in `state`, by default for the chosen course."""
        progress = Progress.load(state / FILE_NAME, read_only=read_only)
        return cls(course or load_course(), lab, progress, Journal(state / "journal", read_only=read_only), sources)

    def with_course(self, course: Course) -> Runner:
        """Return a runner for a changed course on the same lab. This one must not be used any more."""
        self._node_files.close()
        runner = type(self)(course, self.lab, self.progress, self.journal, self._sources)
        runner.evaluator.on_processes = self.evaluator.on_processes
        return runner

    @property
    def running(self) -> tuple[str, ...]:
        """The ids of the running steps."""
        return tuple(self._running)

    def get_recorded_run(self, step_id: str) -> Run | None:
        """Return the recorded run of a step. Only a replay has one."""
        return None

    def read_history(self, lines: int = RECENT_LINES) -> History:
        """Read the latest commands and cluster states from the journal."""
        return read_history(self.journal, self.course, lines)

    def set_last_step(self, step_id: str) -> None:
        """Set the user's position in the course to a step, and show it. The next save stores the position."""
        self.progress.last = step_id
        self.show_step(step_id)

    def show_step(self, step_id: str) -> None:
        """Set the step that is on the screen."""
        self.progress.shown = step_id
        self.evaluator.manual_completion.open_step(step_id)

    @property
    def names(self) -> LabNames:
        """The names that are specific to this lab, such as those of its nodes, to be filled into lesson texts."""
        return self.evaluator.names

    @property
    def values(self) -> dict[str, str]:
        """The values that steps have captured from their output, by name."""
        return self.evaluator.values

    async def check(self, step_ids: Iterable[str]) -> dict[str, tuple[CheckResult, ...]]:
        """Run the checks of some steps once, and return their results. The progress does not change."""
        steps = [self.course.step(step_id) for step_id in step_ids]
        await self._copy_files()
        results = await self.evaluator.check_steps(steps)
        return {step.id: tuple(chain.from_iterable(groups)) for step, groups in zip(steps, results, strict=True)}

    async def evaluate(self, step_id: str) -> StepStatus:
        """Run the checks of a step once, and return its status. If they pass, the step is done from now on."""
        step = self.course.step(step_id)
        while True:
            before = self._finished_runs, self.progress.resets
            results = (await self.check([step.id]))[step.id]
            # If a step finished or was reset during the checks, their results may be out of date.
            if (self._finished_runs, self.progress.resets) == before:
                break
        record = self.progress.record(step.id)
        passes = all(result.ok for result in results) if step.checks else step.kind.is_completed(record)
        is_new = passes and not record.done
        if is_new:
            if step.kind.acts:
                self.journal.append(StepStateChanged(step.id, "done", results))
                self.tracker.completed_by_checks.add(step.id)
            self.progress.mark_done(step.id, prepared=step.id in self.tracker.preparing)
            self.progress.save()
        status = StepStatus("done" if record.done else "todo", results, record.at, record.prepared)
        self.statuses.update({step.id: status})
        if is_new:
            await update_references(self.evaluator, step)
        return status

    async def find_missing(self, condition: ClusterPrecondition) -> str:
        """Return the message of the first check of a precondition that does not pass; empty if all pass."""
        failures = await self.check_condition(condition)
        return explain(failures[0]) if failures else ""

    async def check_condition(self, condition: ClusterPrecondition) -> list[CheckResult]:
        """Return the checks of a precondition that fail or are inconclusive, the root causes first."""
        groups = await self.evaluator.run_checks(PRECONDITIONS[condition])
        return list_failures(chain.from_iterable(groups), self.evaluator.links())

    async def revive_nodes(self, report: ReportText, without: Collection[str] = ()) -> list[str]:
        """Start or restart the nodes that do not answer, and return their names; raises LabError."""
        return await revive_nodes(self.evaluator, report, without)

    async def start_services(
        self, report: ReportText, without: Collection[str] = (), faults: IntendedFaults = NO_FAULTS
    ) -> bool:
        """Start or wake the services that have data, and return whether there were any; raises LabError.

        Patroni is started even if the nodes in `without` are unreachable. Rows that exist only there may then be lost.
        """
        started = await start_services(self.evaluator, report, without, faults)
        with report_wait(report, CHECKING_IDENTITY):
            await self.recognise_cluster()
        return started

    async def follow_swap(self) -> None:
        """Let the progress match the cluster that the nodes have in place."""
        await self.identity.follow_swap()

    async def recognise_cluster(self) -> None:
        """Reset the progress that was made on an earlier cluster, if that cluster has been replaced by a new one."""
        await self.identity.recognise()

    def find_unfinished_lesson(self) -> Lesson | None:
        """Return the lesson that was begun, and whose last step has not reverted the lesson's changes yet."""
        return find_unfinished_lesson(self.progress, self.course)

    async def _copy_files(self) -> None:
        """Copy the files of the course to the nodes that lack them, unless another console controls the lab."""
        if not self.progress.read_only:
            await self._node_files.copy(self.names)

    async def diagnose(self, step_id: str) -> tuple[Diagnosis, ...]:
        """Return the mistakes found in the lab, such as a wrong setting, that may keep a step from passing."""
        return await self.diagnostician.diagnose_step(self.course.step(step_id))

    async def diagnose_lab(self, *, reveals: bool = False) -> LabDiagnosis:
        """Check the lab for all known mistakes.

        A fault that the user has to find in an unsolved exercise is left out, unless `reveals` is set.
        """
        return await self.diagnostician.diagnose_lab(reveals=reveals)

    async def quote_stuck_programs(self) -> tuple[str, ...]:
        """Return a sentence for each program that has exited with an error, or keeps logging the same line."""
        async with aclosing(self.evaluator.new_probe()) as probe:
            return await quote_stuck_programs(probe)

    def fill_target(self, step: Step, members: Mapping[str, str]) -> CommandTarget:
        """Return the step's command and the node on which it runs, with placeholders such as the leader filled in.

        The cluster is not queried, and placeholders without a known value stay in the text.
        """
        return fill_target(step, self.names, {**self.values, **members})

    async def fetch_target(self, step: Step, command: str | None = None) -> CommandTarget:
        """Query the cluster and return the step's command, or `command` instead, and its node.

        Raises LabError if the value of a placeholder, such as the leader, is unknown.
        """
        return await fetch_target(step, self.evaluator, command)

    def get_output(self, step_id: str) -> str | None:
        """Return the saved output of a step's last run; None if there is none."""
        return self.progress.record(step_id).output

    async def save_versions(self) -> None:
        """Record the versions of pghalab, the course and the image in the journal, unless it already has them."""
        if not self._versions_noted:
            self._versions_noted = await record_versions(self.journal, self.lab, self.course)

    async def save_typed_output(self, step_id: str, output: str, status: int | None) -> bool:
        """Save the output of a typed command as the output of a step, if it passes the step's `output` checks.

        Return whether it does. Otherwise, the earlier output stays.
        """
        step = self.course.step(step_id)
        specs = [spec for spec in step.checks if spec.reads_output]
        groups = await self.evaluator.run_checks(specs, output)
        if not specs or not all(result.ok for group in groups for result in group):
            return False
        self.progress.set_output(step, output)
        self.progress.record(step_id).exit_status = status
        self.progress.save()
        return True

    def repeat(self, step_id: str) -> None:
        """Mark the steps as not done that the user has to do again, because the step `step_id` is repeated on purpose.

        If the step's lesson has ended, the whole lesson begins again, since its steps need each other's effects.
        Otherwise, only an exercise that directly follows the step is reset. No check, typed command or other run resets
        a finished step.
        """
        step = self.course.step(step_id)
        lesson = self.course.lesson_of(step_id)
        if step.id != lesson.end and self.progress.record(step.id).done and has_ended(self.progress, lesson):
            self.tracker.reset_runs(lesson)
        elif (exercise := find_exercise(self.course, step)) is not None:
            self.tracker.reset([exercise.id])

    async def run(self, step_id: str, options: RunOptions = DEFAULT_OPTIONS) -> AsyncGenerator[RunEvent, None]:
        """Run a step and yield its events. Closing the generator stops the step."""
        step = self.course.step(step_id)
        execution = self._create_execution(step, options)
        if self._running and not options.concurrent:
            yield execution.end("refused", f"step {self._running[0]} is still running", code="busy")
            return
        self._running.append(step_id)
        if options.concurrent:
            self.tracker.preparing.add(step.id)
        is_done = None if options.again or options.command is not None else partial(self._is_done_already, step)
        try:
            await self.recognise_cluster()
            if not options.concurrent:
                await self.follow_swap()
            await self.save_versions()
            self._node_files.forget_failures()
            await self._copy_files()
            async with aclosing(self._execute(execution, is_done)) as events:
                async for event in events:
                    if isinstance(event, CommandStarted):
                        event = replace(event, prepares=options.concurrent)
                        if options.again and not options.concurrent:
                            self.repeat(step.id)
                        self.tracker.mark_cleanup_due(step, time.time())
                        self.tracker.save_command(event, self.journal.secrets.redact(event.command))
                    elif isinstance(event, CommandEnded) and isinstance(step.kind, ActionStep):
                        await self.recognise_cluster()
                        # No other step may follow, and the user then works on the new nodes in `pghalab shell`.
                        await self._copy_files()
                    elif isinstance(event, StepEnded):
                        self.tracker.save_outcome(execution.run)
                    self.journal.append(event)
                    yield event
        finally:
            self._running.remove(step_id)
            self.tracker.preparing.discard(step.id)
            self._finished_runs += 1
            # An action may have built a new image.
            if isinstance(step.kind, ActionStep):
                self._versions_noted = False
            if execution.run.outcome is None:
                self.journal.append(execution.end("stopped", "it was stopped", code="stopped"))
            self.progress.save()

    def _create_execution(self, step: Step, options: RunOptions = DEFAULT_OPTIONS) -> StepExecution:
        save_undo = partial(self.save_undo, "files")
        return StepExecution(step, self.evaluator, self.diagnostician, self.journal, options, save_undo)

    def _execute(
        self, execution: StepExecution, is_done: Callable[[], Awaitable[bool]] | None
    ) -> AsyncGenerator[RunEvent, None]:
        """Run a step and yield its events. A replay plays them instead."""
        return execution.execute(is_done)

    async def judge(
        self, step_id: str, command: CommandResult | None, output: str, *, waited: float, refusal: str = ""
    ) -> AsyncGenerator[RunEvent, None]:
        """Decide whether a command that the user typed has completed a step, in the same way as after a run.

        `command` is None if its result is unknown. `waited` is the number of seconds since it ended. `refusal` is the
        message with which `patronictl` has rejected the command, if it has. The step then fails without any check.
        """
        if refusal:
            yield StepEnded(step_id, "failed", 0.0, refusal, "command")
            return
        step = self.course.step(step_id)
        # A command that is typed for its output leaves nothing to put back.
        if step.disrupts or not step.reads_output:
            self.tracker.mark_cleanup_due(step, time.time() - waited)
        record = self.progress.record(step.id)
        proven = (record.output, record.values) if record.done else None
        if step.reads_output:
            self.progress.set_output(step, output)
        execution = self._create_execution(step)
        if command is not None:
            execution.report(CommandEnded(step_id, command))
        try:
            if measured := await execution.measure(self.fill_target(step, {}), output):
                self.journal.append(measured)
            async with aclosing(execution.run_checks(waited=waited)) as events:
                async for event in events:
                    if isinstance(event, StepEnded):
                        self.tracker.save_outcome(execution.run)
                        self.journal.append(
                            StepStateChanged(step_id, self.statuses[step_id].state, execution.run.results)
                        )
                    yield event
        finally:
            self._finished_runs += 1
            # Later steps and the summary show figures from the output of a finished step.
            if proven is not None and execution.run.outcome != "done":
                record.output, record.values = proven

    async def find_lost_result(self, step_id: str) -> str:
        """Return which check of a finished step fails now; empty if none does.

        The result is also empty for a step that injects a failure, whose effect is temporary, and for a lesson that has
        ended and reverted its changes.
        """
        step = self.course.step(step_id)
        if step.disrupts or has_ended(self.progress, self.course.lesson_of(step.id)):
            return ""
        results = (await self.check([step.id]))[step.id]
        return next((explain(result) for result in results if result.verdict == "fails"), "")

    async def find_refusal(self, step_id: str) -> str:
        """Return why the step may not run now, or an empty string.

        The reason is another unfinished lesson, a failing safety check (the step's `guard`), or that Patroni must start
        on another node first.
        """
        refusal = await self._create_execution(self.course.step(step_id)).find_refusal()
        return "" if refusal is None else refusal.reason

    async def _is_done_already(self, step: Step) -> bool:
        """Return whether a step is done before it runs: it was done earlier, or its checks pass.

        Wait for slow nodes and for services that were started a moment ago: running a step twice may do harm. If a
        check has failed, the others do not matter.
        """

        record = self.progress.record(step.id)
        if record.done or not step.kind.acts:
            return record.done and not record.is_due_again

        def list_missing(status: StepStatus) -> tuple[CheckResult, ...]:
            fails = any(result.verdict == "fails" and not result.begins for result in status.results)
            return () if status.done or fails else status.results

        status = await self.evaluator.wait_for_results(lambda: self.evaluate(step.id), list_missing)
        return status.done
