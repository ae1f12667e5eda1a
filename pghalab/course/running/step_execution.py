"""Run one step: skip it if it is done, verify that it may run, run its command, and poll its checks.

A step's guard consists of the checks that must pass before it may run.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Mapping, Sequence
from contextlib import aclosing, nullcontext
from dataclasses import replace
from functools import partial
from itertools import chain

from pghalab.course.captured_values import describe_unknown_value, quote_values
from pghalab.course.diagnostics import Diagnosis
from pghalab.course.events import (
    CheckResult,
    ChecksEvaluated,
    Code,
    CommandEnded,
    CommandStarted,
    ConfirmNeeded,
    FiguresMeasured,
    Outcome,
    OutputPrinted,
    RunEvent,
    StepEnded,
    StepStarted,
    cut_expectation,
    explain,
)
from pghalab.course.figures import Figures, fetch_figures
from pghalab.course.journal import Journal
from pghalab.course.models import Step
from pghalab.course.progress.lesson_progress import describe_unfinished_lesson, find_unfinished_lesson
from pghalab.course.progress.progress import Record
from pghalab.course.run import Run
from pghalab.course.running.diagnostician import Diagnostician
from pghalab.course.running.evaluator import (
    CONNECT_TIMEOUT_SECONDS,
    StepEvaluator,
    is_node_slow,
    list_failures,
)
from pghalab.course.running.manual_completion import Results
from pghalab.course.running.needed_commands import keep_needed_commands
from pghalab.course.running.patronictl_refusals import find_patronictl_refusal, stop_at_refusal
from pghalab.course.running.program_exit import CHECK_EXIT_EVERY, describe_awaited_exit, list_starting
from pghalab.course.running.reference_update import update_references
from pghalab.course.running.run_options import RunOptions
from pghalab.course.running.slow_machine import describe_timeout
from pghalab.course.running.solution_setup import clear_attempt
from pghalab.course.running.start_order_guard import describe_refusal, find_ignorable_nodes, wait_for_decision
from pghalab.course.running.wait_watcher import DIAGNOSE_AFTER_SECONDS, Stall, StalledError, WaitWatcher, can_stall
from pghalab.course.step_lookup import is_measuring_step
from pghalab.course.steps import EVERY_NODE, ActionStep, CommandStep, CommandTarget, EditStep
from pghalab.course.templating import MEMBER_PLACEHOLDERS, LabNames, fill_placeholders, find_placeholders
from pghalab.lab.parallel import run_on_all
from pghalab.lab.polling import sleep_after_attempt
from pghalab.lab.speed import (
    Deadline,
    SpeedMeter,
)
from pghalab.lab.types import (
    CommandResult,
    CommandStream,
    DeclinedError,
    Lab,
    LabAction,
    LabError,
    Node,
    Output,
    ProgressLine,
    Report,
    ReportLine,
)
from pghalab.suggested_commands import complete_commands
from pghalab.text import HeadTailBuffer

_log = logging.getLogger(__name__)

INTERVALS = (0.1, 0.2, 0.4, 0.4, 0.4, 0.4, 0.4, 1.0)
"""Least seconds between two rounds of checks; the last value repeats."""
REPAIR_NODE = "Run `pghalab start` to start or resume the node, or `pghalab doctor` to find other problems."

_UNCHANGED = "Not changed"
_ADVICE = "Use --force"
"""Parts of the output of `patronictl edit-config`."""


def fill_target(step: Step, names: LabNames, values: Mapping[str, str]) -> CommandTarget:
    """Return the step's command and its node, with the placeholders filled in from `values`.

    `values` has the leader, a replica and the values that earlier steps have captured from their output, as far as they
    are known. Unknown placeholders stay in the text.
    """
    target = step.kind.target
    values = {**values, "auth_method": names.auth_method}
    return CommandTarget(
        fill_placeholders(names.adapt_text(target.node), values),
        target.user,
        fill_placeholders(names.adapt_command(target.command), quote_values(values)),
    )


async def fetch_target(step: Step, evaluator: StepEvaluator, command: str | None = None) -> CommandTarget:
    """Query the cluster and return the step's command, or instead of it `command`, and its node.

    Raises LabError if a placeholder such as the leader is unknown.
    """
    text = step.kind.target.command if command is None else command
    placeholders = find_placeholders(step.kind.target.node, text)
    values = evaluator.values
    if unknown := (placeholders & evaluator.course.capturing_steps.keys()) - values.keys():
        problem = evaluator.names.adapt_text(describe_unknown_value(evaluator.course, min(unknown)))
        raise LabError(f"{problem}.", fix="Run that step first.")
    async with aclosing(evaluator.new_probe()) as probe:
        values |= await evaluator.resolve_placeholders(probe, placeholders & set(MEMBER_PLACEHOLDERS))
    target = fill_target(step, evaluator.names, values)
    if command is None:
        return target
    values = quote_values({**values, "auth_method": evaluator.names.auth_method})
    return replace(target, command=fill_placeholders(command, values))


async def stream_lab_command(command: Callable[[Report], Awaitable[None]]) -> CommandStream:
    """Yield the output and the result of a lab command, such as `up`, as a stream; re-raises its error.

    A lab command acts on the containers themselves, instead of running in a shell on a node. Closing the generator
    cancels the command and waits for its clean-up.
    """
    began = time.monotonic()
    lines: asyncio.Queue[ReportLine | None] = asyncio.Queue()
    task = asyncio.ensure_future(command(lines.put_nowait))
    task.add_done_callback(lambda _: lines.put_nowait(None))
    try:
        while (line := await lines.get()) is not None:
            progress = line if isinstance(line, ProgressLine) else None
            yield Output("stdout", str(line), progress)
        await task
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)
    yield CommandResult("exited", 0, time.monotonic() - began)


class StepExecution:
    """One run of a step, from the test whether it is already done to its final checks."""

    def __init__(
        self,
        step: Step,
        evaluator: StepEvaluator,
        diagnostician: Diagnostician,
        journal: Journal,
        options: RunOptions,
        save_undo: Callable[[], Awaitable[None]],
    ) -> None:
        self.step = step
        self.run = Run(step.id)
        """All that is known about the run so far."""
        self._course = evaluator.course
        self._diagnostician = diagnostician
        self._save_undo = save_undo
        self._evaluator = evaluator
        self._journal = journal
        self._options = options
        self._output = HeadTailBuffer()
        self._started = time.monotonic()

    @property
    def lab(self) -> Lab:
        """The lab on which the step runs."""
        return self._evaluator.lab

    @property
    def _record(self) -> Record:
        """The step's saved state, which is replaced if the nodes turn out to be new."""
        return self._evaluator.progress.record(self.step.id)

    def report(self, event: RunEvent) -> RunEvent:
        """Add an event to the run, and return it."""
        self.run.apply(event)
        return event

    def end(
        self, outcome: Outcome, reason: str = "", *, code: Code = "", first: str = "", without: tuple[str, ...] = ()
    ) -> StepEnded:
        """End the run and return its last event."""
        seconds = time.monotonic() - self._started
        ended = StepEnded(self.step.id, outcome, seconds, reason, code, first, without)
        self.run.apply(ended)
        return ended

    async def execute(self, is_done: Callable[[], Awaitable[bool]] | None) -> AsyncGenerator[RunEvent, None]:
        """Run the step and yield its events.

        `is_done` returns whether the step is done already, and has nothing to do; None runs it in any case.
        """
        yield self.report(StepStarted(self.step.id, self._evaluator.names.adapt_text(self.step.title)))
        try:
            if is_done is not None and await is_done():
                yield self.end("already")
                return
            if not self.step.kind.acts:
                self.step.kind.mark_completed(self._record)
                yield self.end("done")
                return
            if (refusal := await self.find_refusal()) is not None:
                yield refusal
                return
            if await self._needs_undo():
                await self._save_undo()
            async with aclosing(self._watch(self._act_and_check())) as events:
                async for event in events:
                    yield event
        except DeclinedError:
            raise
        except StalledError as error:
            # The step can end while the stall is being detected.
            if self.run.outcome is None:
                yield self._end_stalled(error.stall)
        except LabError as error:
            yield self.end("failed", str(error), code="lab")
        except Exception as error:
            _log.exception("step %s", self.step.id)
            yield self.end("failed", f"internal error: {type(error).__name__}: {error}", code="fault")

    @property
    def _ends_at_stall(self) -> bool:
        """Whether the step is a part of a preparation. The user's own step keeps its timeouts."""
        return self._options.concurrent and can_stall(self.step)

    async def _needs_undo(self) -> bool:
        """Return whether the step may replace something, or creates a lab in which later steps have nothing to save."""
        if isinstance(self.step.kind, ActionStep):
            return self.step.kind.action == "up" and not await self._evaluator.lab.data_created()
        return bool(self.step.kind.target.command)

    def _watch(self, events: AsyncGenerator[RunEvent, None]) -> AsyncGenerator[RunEvent, None]:
        show_wait = self._options.show_wait
        if show_wait is None and not self._ends_at_stall:
            return events
        find_causes = None if show_wait is None else self._find_causes
        watcher = WaitWatcher(self._evaluator, show_wait, find_causes, partial(can_stall, self.step))
        return watcher.follow(events, ends_at_stall=self._ends_at_stall)

    async def _find_causes(self, quiet_seconds: float) -> Sequence[Diagnosis] | None:
        if not self._options.concurrent:
            is_due = bool(self.run.results)
        else:
            # A lesson that reverts its changes can cause a fault for the user to find.
            is_due = quiet_seconds >= DIAGNOSE_AFTER_SECONDS and not self._course.lesson_of(self.step.id).end
        return await self._diagnostician.find_wait_causes(self.step, quiet_seconds) if is_due else None

    async def _act_and_check(self) -> AsyncGenerator[RunEvent, None]:
        for phase in (self._act(), self.run_checks()):
            async with aclosing(phase) as events:
                async for event in events:
                    yield event
            if self.run.outcome is not None:
                return

    def _end_stalled(self, stall: Stall) -> StepEnded:
        failed = list_failures(self.run.results, self._evaluator.links())
        problem = cut_expectation(explain(failed[0])) if failed else "the step has not finished"
        return self.end("failed", stall.describe(problem), code="stalled")

    # May it run?

    async def find_refusal(self) -> StepEnded | None:
        """If the step may not run now, end the run as refused and return its last event; else return None.

        A step is refused while another lesson has not yet reverted its changes to the cluster, or if its guard fails.
        It is also refused on nodes of another release, and if it would start Patroni on a node that must wait for the
        last leader.
        """
        if self.lab.outdated_notice and not isinstance(self.step.kind, ActionStep):
            return self.end("refused", self.lab.outdated_notice, code="lab")
        progress = self._evaluator.progress
        names = self._evaluator.names
        unfinished = find_unfinished_lesson(progress, self._course)
        lesson = self._course.lesson_of(self.step.id)
        if unfinished is not None and unfinished is not lesson:
            reason = describe_unfinished_lesson(unfinished, self._course, names.adapt_text)
            fix = complete_commands(f"Run `pghalab goto {lesson.id}` to run it and to prepare this lesson.")
            return self.end("refused", f"{reason}. {fix}", code="guard")
        if self.step.guard:
            code, message = await self._check_guard()
            if code:
                return self.end("refused", message, code=code)
        if not self.step.kind.starts_patroni_on:
            return None
        async with WaitWatcher(self._evaluator).watch() if self._ends_at_stall else nullcontext():
            decision = await wait_for_decision(self._evaluator, self.step, self._options.without)
        if decision.verdict == "start":
            return None
        code, message, first = describe_refusal(self._evaluator, self.step, decision)
        ignorable = find_ignorable_nodes(self._evaluator, self.step, decision)
        return self.end("refused", message, code=code, first=first, without=ignorable)

    async def _check_guard(self) -> tuple[Code, str]:
        """Return an error code such as `guard` and a message if the guard refuses the run, else two empty strings."""
        groups = await self._evaluator.wait_for_results(
            lambda: self._evaluator.run_checks(self.step.guard), chain.from_iterable
        )
        for spec, group in zip(self.step.guard, groups, strict=True):
            failed = [result for result in group if result.verdict == "fails"]
            if stopped := await self._describe_stopped_nodes(failed):
                return "lab", complete_commands(f"{stopped}. Run `pghalab up` to create and start missing nodes.")
            if failed:
                message = "; ".join(map(explain, failed))
                reason = self._evaluator.names.adapt_text(self.step.guard_reason)
                otherwise = self._evaluator.names.adapt_text(spec.otherwise)
                return "guard", " ".join(part for part in (reason, f"Found: {message}.", otherwise) if part)
        inconclusive = [result for result in chain.from_iterable(groups) if not result.ok]
        if inconclusive:
            return "unseen", f"{'; '.join(dict.fromkeys(map(explain, inconclusive)))}. {complete_commands(REPAIR_NODE)}"
        return "", ""

    async def _describe_stopped_nodes(self, results: Sequence[CheckResult]) -> str:
        """Return the messages of checks that failed because a node is not running; raises LabError."""
        if not results:
            return ""
        running = {container.name for container in await self.lab.containers() if container.state == "running"}
        return "; ".join(
            dict.fromkeys(result.actual for result in results if result.node and result.node not in running)
        )

    # Its command

    async def _act(self) -> AsyncGenerator[RunEvent, None]:
        """Run the step's command and yield its events; raises LabError. The checks decide whether it succeeded."""
        match self.step.kind:
            case ActionStep(action=action):
                target = CommandTarget("", "postgres", f"pghalab {action}")
                source = stream_lab_command(self._get_lab_command(action))
            case CommandStep(node=node, timeout=timeout):
                target = await self._fetch_target()
                exports = ""
                if self._options.command is None:
                    target = await keep_needed_commands(self.step, target, self._evaluator)
                    exports = await clear_attempt(self.step, target, self._evaluator)
                if not target.command:
                    return
                script = exports + stop_at_refusal(self.step, target.command)
                if node == EVERY_NODE:
                    source = run_on_all([*self.lab.nodes.values()], script, user=target.user, timeout=timeout)
                else:
                    source = self._find_node(target).stream(script, user=target.user, timeout=timeout)
            case EditStep():
                target = await self._fetch_target()
                changes = await self._fetch_changes(target)
                if not changes:
                    return
                yield self.report(ConfirmNeeded(self.step.id, changes))
                # Without a user, it counts as confirmed.
                if self._options.confirm is not None and not await self._options.confirm(changes):
                    yield self.end("stopped", "the change was not confirmed; nothing was changed", code="declined")
                    return
                target = replace(target, command=self.step.kind.to_shell_command(target.command))
                source = self._find_node(target).stream(
                    target.command, user=target.user, timeout=self.step.kind.timeout
                )
            case _:
                return
        async with aclosing(self._stream(target, source)) as events:
            async for event in events:
                yield event

    def _get_lab_command(self, action: LabAction) -> Callable[[Report], Awaitable[None]]:
        match action:
            case "build":
                return self.lab.build
            case "up":
                return partial(self.lab.up, auto=self._options.free_subnet)
            case "start":
                return self.lab.start

    async def _fetch_target(self) -> CommandTarget:
        """Query the cluster and return the command and its node; raises LabError if that is unknown."""
        evaluator = self._evaluator
        return await evaluator.wait_for_answer(partial(fetch_target, self.step, evaluator, self._options.command))

    def _find_node(self, target: CommandTarget) -> Node:
        node = self.lab.nodes.get(target.node)
        if node is None:
            raise LabError(f"this lab has no node {target.node}")
        return node

    async def _fetch_changes(self, target: CommandTarget) -> str:
        """Return the diff that a step which edits the configuration would apply; empty if it would change nothing."""
        printed = await self._find_node(target).run(target.command, user=target.user, timeout=self.step.kind.timeout)
        if printed.exit_status:
            lines = [line.strip() for line in (printed.stderr or printed.stdout).splitlines() if line.strip()]
            raise LabError(lines[-1] if lines else "the command failed without an error message", node=target.node)
        changes = "\n".join(line for line in printed.stdout.splitlines() if not line.startswith(_ADVICE))
        return "" if changes.strip() == _UNCHANGED else changes

    async def _stream(self, target: CommandTarget, source: CommandStream) -> AsyncGenerator[RunEvent, None]:
        """Yield the events of a running command, and save its output and exit status."""
        step = self.step.id
        result = None
        user = target.user if target.node else ""
        with self._journal.log(step) as log:
            yield self.report(CommandStarted(step, target.node, user, target.command, log.path))
            async with aclosing(source) as pieces:
                async for piece in pieces:
                    if isinstance(piece, Output):
                        log.write(piece.text)
                        self._output.add(piece.text)
                        yield OutputPrinted(step, piece)
                    else:
                        result = piece
        if result is None:
            raise LabError(
                "the connection was lost while the command ran.", node=target.node or None, fix="Run the step again."
            )
        self._record.exit_status = result.exit_status
        if self.step.reads_output:
            self._evaluator.progress.set_output(self.step, self._output.text())
        yield self.report(CommandEnded(step, result))
        if result.how == "stopped":
            yield self.end("stopped", "it was stopped", code="stopped")
        elif refusal := find_patronictl_refusal(self.step, target.command, self._output.text()):
            yield self.end("failed", refusal, code="command")
        elif measured := await self.measure(target, self._output.text()):
            yield measured

    async def measure(self, target: CommandTarget, output: str) -> RunEvent | None:
        """Return the event with the outage and lost rows that the command has measured; None if there are none."""
        node = self.lab.nodes.get(target.node)
        if node is None or not is_measuring_step(self._course, self.step):
            return None
        figures = await fetch_figures(node, target.user, output)
        return None if figures == Figures() else self.report(FiguresMeasured(self.step.id, figures))

    # Its checks

    def _get_link(self, result: CheckResult) -> str:
        """Return the state of the connection to a node on which a check was inconclusive."""
        node = self.lab.nodes.get(result.node or "")
        return node.link if node is not None and not result.known else ""

    async def _is_node_stopped(self, results: Sequence[CheckResult]) -> bool:
        """Return whether a check fails on a stopped node, which does not start by itself."""
        silent = {name for name, node in self.lab.nodes.items() if node.link != "up"}
        failed = [result for result in results if not result.ok and result.node in silent]
        try:
            return bool(await self._describe_stopped_nodes(failed))
        except LabError:
            # Without an engine the state of the node is unknown.
            return False

    async def run_checks(self, *, waited: float = 0.0) -> AsyncGenerator[RunEvent, None]:
        """Repeat the checks until each passes or times out, and end the run.

        This decides for every finished command whether it has completed its step, also if it was typed in a shell.
        `waited` is the number of seconds since it ended.
        """
        is_slow = self.run.how == "timeout" and await self.lab.speed.is_slow()
        failure = _describe_failure(self.run, self.step, is_slow=is_slow)
        if not self.step.checks:
            if failure:
                yield self.end("failed", failure, code="command")
            else:
                yield self.end("done")
            return
        results: tuple[CheckResult, ...] = ()
        output_decides = not self._evaluator.manual_completion.is_possible(self.step)
        self._evaluator.forget_findings(self.step)
        # More time does not help after a command that has failed.
        speed = SpeedMeter(clock=self.lab.speed.clock) if failure else self.lab.speed
        deadlines = [Deadline(spec.max_wait(failed=bool(failure)), speed, waited=waited) for spec in self.step.checks]
        answer_deadline = Deadline(CONNECT_TIMEOUT_SECONDS, self.lab.speed, waited=waited)
        most_passed = 0
        attempt = 0
        exit_checked = time.monotonic() - waited
        command_began = exit_checked - self.run.seconds
        exit_error = ""
        started: set[tuple[str | None, str]] = set()
        while True:
            began = time.monotonic()
            links = self._evaluator.links()
            (groups,) = await self._evaluator.check_steps([self.step])
            current = tuple(result for group in groups for result in group)
            passed = sum(result.ok for result in current)
            if passed > most_passed:
                most_passed = passed
                for deadline in deadlines:
                    deadline.note_progress()
            pairs = zip(deadlines, groups, strict=True)
            pending = [deadline for deadline, group in pairs if not all(result.ok for result in group)]
            is_over = all([await deadline.is_over() for deadline in pending])
            is_overdue = all(deadline.is_slow or deadline.remaining <= 0 for deadline in pending)
            # A busy node proves nothing yet.
            waits_for_answers = is_node_slow(current, links) and not await answer_deadline.is_over()
            starting = list_starting(self.step, groups)
            started |= starting
            # A program that was killed leaves no error.
            may_have_ended = is_overdue or started != starting
            # Do not wait for nodes that refuse the connection or are stopped: they do not recover by themselves.
            settled = (
                (is_over and not waits_for_answers)
                or bool(exit_error)
                or (output_decides and _has_wrong_output(self.step, groups))
                or any(self._get_link(result) == "refused" for result in current)
                or await self._is_node_stopped(current)
                or (may_have_ended and await self._has_service_ended(groups))
            )
            if settled or current != results:
                results = current
                yield self.report(ChecksEvaluated(self.step.id, current, settled))
            if settled:
                break
            await sleep_after_attempt(began, INTERVALS[min(attempt, len(INTERVALS) - 1)])
            attempt += 1
            if time.monotonic() - exit_checked >= CHECK_EXIT_EVERY:
                exit_checked = time.monotonic()
                exit_error = await describe_awaited_exit(self._evaluator, self.step, groups, command_began)
        if failed := list_failures(results, links):
            exit_error = exit_error or await describe_awaited_exit(self._evaluator, self.step, groups, command_began)
            expired = max(pending, key=lambda deadline: deadline.seconds) if is_over else None
            reason = exit_error or self._describe_failed_checks(failed, failure, expired)
            yield self.end("failed", reason, code="checks")
            return
        await update_references(self._evaluator, self.step)
        yield self.end("done", f"{failure}, but all checks pass" if failure else self._describe_expected_failure())

    async def _has_service_ended(self, groups: Results) -> bool:
        """Return whether a service for which the step waits has no process, so that it cannot make progress."""
        specs = [
            replace(spec, name="process", params={"on": spec.params.get("on"), "name": spec.params["name"]})
            for spec, group in zip(self.step.checks, groups, strict=True)
            if spec.name == "service" and any(result.verdict == "fails" for result in group)
        ]
        results = chain.from_iterable(await self._evaluator.run_checks(specs))
        return any(result.verdict == "fails" for result in results)

    def _describe_failed_checks(self, failed: Sequence[CheckResult], failure: str, expired: Deadline | None) -> str:
        """Return why the step has failed. A timeout comes first, because the failed checks follow from it."""
        message = explain(failed[0])
        if failure or len(failed) > 1:
            # The lesson's own words are a sentence.
            message = message.removesuffix(".")
        if len(failed) > 1:
            message += f", and {len(failed) - 1} more"
        if self.run.how == "timeout":
            return f"{failure}; {message}"
        if failure:
            return f"{message}; {failure}"
        if expired is not None and expired.seconds > 0 and (expired.is_slow or self._options.concurrent):
            return f"{describe_timeout(expired)}; {message}"
        return message

    def _describe_expected_failure(self) -> str:
        return f"failed, as expected (status {self.run.status})" if self.step.kind.fails and self.run.how else ""


def _has_wrong_output(step: Step, groups: Sequence[Sequence[CheckResult]]) -> bool:
    """Return whether a check of the output fails, which no waiting changes."""
    pairs = zip(step.checks, groups, strict=True)
    return any(spec.reads_output and not all(result.ok for result in group) for spec, group in pairs)


def _describe_failure(run: Run, step: Step, *, is_slow: bool) -> str:
    """Return why the command of a run counts as failed; empty if it succeeded, or if its result is unknown."""
    match run.how:
        case None:
            return ""
        case "timeout" if is_slow:
            return f"the command timed out after {run.seconds:.0f} s on this slow machine"
        case "timeout":
            return f"the command timed out after {step.kind.timeout:g} s"
        case "lost":
            return "the connection was lost while the command ran"
        case _ if step.kind.fails:
            return "" if run.status else "the command was expected to fail, but exited with status 0"
        case _:
            return f"the command exited with status {run.status}" if run.status else ""
