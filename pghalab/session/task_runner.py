"""Run one step or one lab command at a time, and tasks in the background."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from pghalab.cluster.models import ClusterState
from pghalab.course.events import ChecksEvaluated, CommandEnded, OutputPrinted
from pghalab.course.journal.journal import LabCommandRan
from pghalab.course.output_diff.compare import compare_step
from pghalab.course.run import Run
from pghalab.course.running.run_options import DEFAULT_OPTIONS, RunOptions
from pghalab.lab.host.files import disk_full_error
from pghalab.lab.types import CommandResult, Conclusion, DeclinedError, LabError, Report, ReportLine
from pghalab.lab.wait import Wait
from pghalab.session.backend import Backend
from pghalab.session.cluster_watcher import ClusterWatcher
from pghalab.session.events import (
    Bus,
    ConfirmationAsked,
    LabCommandFinished,
    LabCommandProgressed,
    OutputContinued,
    RunFinished,
    RunProgressed,
    TaskStarted,
)
from pghalab.session.live_run import LiveRun, format_progress
from pghalab.session.output_buffer import OutputBuffer
from pghalab.session.state import SessionState
from pghalab.session.undo import UndoPolicy, undoable

if TYPE_CHECKING:
    from pghalab.course.output_diff.models import OutputComparison
    from pghalab.course.running.runner import Runner

_log = logging.getLogger(__name__)

LabCommand = Callable[[Backend, Report], Awaitable[None]]
UNDO_ADVICE = "To undo this, choose “Undo…” in the lab menu."


class BackgroundTasks:
    """A set of asyncio tasks. An error in one is shown to the user, and does not stop the others."""

    def __init__(self, bus: Bus) -> None:
        self._bus = bus
        self._tasks: set[asyncio.Task[None]] = set()

    def spawn(self, coroutine: Coroutine[Any, Any, object], name: str) -> asyncio.Task[None]:
        """Start a task; `name` names it in error messages."""
        task = asyncio.create_task(self._guarded(coroutine, name), name=name)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        # Python warns about a coroutine that was never awaited because its task was cancelled at once.
        task.add_done_callback(lambda _: coroutine.close())
        return task

    def cancel(self) -> list[asyncio.Task[None]]:
        """Cancel all tasks and return them, to be awaited."""
        tasks = list(self._tasks)
        for task in tasks:
            task.cancel()
        return tasks

    async def _guarded(self, coroutine: Coroutine[Any, Any, object], name: str) -> None:
        try:
            await coroutine
        except Exception as error:
            self._bus.notice(_describe_error(error, name), "error")


def compare_output(runner: Runner, run: LiveRun, cluster: ClusterState) -> OutputComparison | None:
    """Compare a run's output with the expected output.

    None if the command did not finish, or the step expects no output. A setup step that has failed has no comparison
    either, because the learner has not typed its command, and its own output names the problem.
    """
    step = runner.course.step(run.step)
    if run.how != "exited" or (step.kind.is_setup and run.status and not step.kind.fails):
        return None
    return compare_step(step, run.buffer.lines, runner.names, cluster.nodes.value or (), typed=run.typed)


UPDATE_SECONDS = 0.2
"""Minimum seconds between two screen updates of streaming output, so that keys are answered in between."""


class _Throttle:
    """Calls a function at most every `UPDATE_SECONDS`, and always once more after the last request."""

    def __init__(self, call: Callable[[], object]) -> None:
        self._call = call
        self._called_at = 0.0
        self._timer: asyncio.TimerHandle | None = None

    def soon(self) -> bool:
        """Call now, or as soon as the interval allows; return whether it called now."""
        wait = self._called_at + UPDATE_SECONDS - time.monotonic()
        if wait <= 0:
            self.now()
            return True
        if self._timer is None:
            self._timer = asyncio.get_running_loop().call_later(wait, self.now)
        return False

    def now(self) -> None:
        """Call now."""
        self.close()
        self._called_at = time.monotonic()
        self._call()

    def close(self) -> None:
        """Cancel a pending call."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None


def _describe_error(error: Exception, task: str) -> str:
    """Return an error for the user; an unexpected one also goes to the log."""
    problem = disk_full_error(error) if isinstance(error, OSError) else error
    if isinstance(problem, LabError):
        return str(problem)
    _log.error("%s failed", task, exc_info=error)
    return f"{task}: {type(error).__name__}: {error}; more in the log."


class TaskRunner:
    """Runs steps and lab commands, one at a time."""

    def __init__(
        self,
        state: SessionState,
        cluster_watcher: ClusterWatcher,
        before_step: Callable[[Backend, LiveRun], Awaitable[None]],
    ) -> None:
        """`before_step` is awaited before each step."""
        self._state = state
        self._cluster_watcher = cluster_watcher
        self._before_step = before_step
        self.runs: dict[str, LiveRun] = {}
        """The last run of each step, by step id."""
        self.active: LiveRun | None = None
        """The run of the current step; None if no step runs."""
        self.lab_command = ""
        """The title of the current or last lab command."""
        self.lab_output = OutputBuffer()
        self.lab_wait = Wait("")
        """The time and the progress of the current or last lab command."""
        self.lab_result: CommandResult | None = None
        self.lab_conclusion = ""
        """What the last lab command has reported about its result, such as how to undo it."""
        self.stopping = False
        """The task is being cancelled and reverts its unfinished changes."""
        self.question = ""
        """The question for whose answer the lab command is waiting; empty if there is none."""
        self.undo_policy = UndoPolicy(UNDO_ADVICE, self.ask)
        """A presentation replaces it, because it has other keys."""
        self._task: asyncio.Task[None] | None = None
        self._confirmation: asyncio.Future[bool] | None = None

    @property
    def busy(self) -> bool:
        """A step or a lab command is running."""
        return self._task is not None and not self._task.done()

    async def wait(self) -> None:
        """Wait until nothing is running."""
        if self._task is not None and not self._task.done():
            await asyncio.wait([self._task])

    def refusal(self, *, changes: bool = True) -> str:
        """Return why no task can start now, or an empty string.

        Pass `changes=False` for a task that changes neither the lab nor the user's progress in the course. A read-only
        console can run such a task.
        """
        state = self._state
        if state.read_only and changes:
            return f"This console is read-only. {state.read_only_reason}"
        if state.backend is None:
            return str(state.lab_error or "The lab is still being opened.")
        if not self.busy:
            return ""
        # A step may run without end. A lab command ends by itself, and the user usually needs its result.
        advice = "Wait until it is done." if self.active is None else "Stop it first."
        return f"{self.running} is still running. {advice}"

    def request_backend(self, *, changes: bool = True) -> Backend | None:
        """Return the backend, the object through which a task works on the lab.

        If no task can start now, show the reason in a notice and return None.
        """
        if refusal := self.refusal(changes=changes):
            self._state.bus.notice(refusal, "warning")
            return None
        return self._state.backend

    def run_step(self, step_id: str, options: RunOptions = DEFAULT_OPTIONS) -> bool:
        """Start a step; return False, with a notice, if that is not possible now.

        A step that edits the configuration publishes `ConfirmationAsked`, and waits for `confirm`.
        """
        backend = self.request_backend()
        if backend is None:
            return False
        fails = self._state.course.step(step_id).kind.fails
        self.stopping = False
        self.active = LiveRun(step_id, fails=fails)
        self.runs[step_id] = self.active
        self._state.running_step = step_id
        run = self._run_step(backend, self.active, options)
        self._task = asyncio.create_task(run, name=f"step {step_id}")
        self._state.bus.publish(TaskStarted())
        return True

    def restore_run(self, runner: Runner, step_id: str, recorded: Run | None) -> None:
        """Use a saved run as the step's last run, unless the step already has one.

        The run comes from a recorded session that is being replayed, or from the journal, the lab's on-disk log.
        """
        if recorded is None or step_id in self.runs:
            return
        run = LiveRun.restore(recorded, fails=runner.course.step(step_id).kind.fails)
        self.runs[step_id] = run
        run.comparison = compare_output(runner, run, self._state.cluster)

    def stop(self) -> None:
        """Stop the current task and every process that it started."""
        if self._task is None or self._task.done():
            return
        if self.stopping:
            self._state.bus.notice("Already stopping. Unfinished changes are being reverted first.")
            return
        # Cancel only once: a second cancellation would interrupt the cleanup.
        self.stopping = True
        if self.active is not None:
            self.active.stopping = True
        # A task that is cancelled before it begins could not publish its end.
        asyncio.get_running_loop().call_soon(self._task.cancel)
        self._state.bus.publish(RunProgressed() if self.active is not None else LabCommandProgressed())

    async def stop_step(self) -> None:
        """Stop the running step, if there is one, and wait until it has ended."""
        if self.active is not None:
            self.stop()
            await self.wait()

    @property
    def running(self) -> str:
        """The title of the current task; empty if there is none."""
        if not self.busy:
            return ""
        if self.active is None:
            return self.lab_command
        lesson = self._state.course.lesson_of(self.active.step)
        step = self._state.course.step(self.active.step)
        return self._state.text(f"{lesson.title} › {step.title}")

    def activity(self) -> str:
        """Return the current task and its duration in one line; empty if there is none."""
        name = self.running
        if not name:
            return ""
        if self.stopping:
            return f"■ {name} · stopping…"
        is_slow = self._state.backend is not None and self._state.backend.lab.speed.was_slow
        if self.active is None:
            return self.lab_wait.describe("slow machine" if is_slow else "")
        if is_slow:
            name = f"{name} · slow machine"
        preparation = f"{self.active.preparation} · " if self.active.preparation else ""
        return f"◐ {name} · {preparation}{self.active.elapsed:.0f} s{format_progress(self.active.progress)}"

    async def _run_step(self, backend: Backend, run: LiveRun, options: RunOptions) -> None:
        events = backend.runner.run(run.step, replace(options, confirm=self._confirm))
        updates = _Throttle(lambda: self._state.bus.publish(RunProgressed()))
        output_updates = _Throttle(lambda: self._state.bus.publish(OutputContinued()))
        was_printing = False
        try:
            await self._before_step(backend, run)
            async with self._protect_from_solution(backend, run), contextlib.aclosing(events):
                async for event in events:
                    run.apply(event)
                    if isinstance(event, CommandEnded):
                        # In a thread, because comparing long output would block the keys.
                        run.comparison = await asyncio.to_thread(
                            compare_output, backend.runner, run, self._state.cluster
                        )
                        if run.comparison is not None:
                            backend.runner.journal.record_comparison(run.step, run.comparison)
                        self._cluster_watcher.refresh()
                        updates.now()
                    elif isinstance(event, ChecksEvaluated):
                        # Refresh the panes, which must not contradict the checks.
                        self._cluster_watcher.refresh()
                        updates.now()
                    is_printing = isinstance(event, OutputPrinted)
                    throttle = output_updates if was_printing and is_printing else updates
                    was_printing = is_printing
                    if throttle.soon() or not run.buffer.total % 64:
                        # Let the event loop answer keys while output streams.
                        await asyncio.sleep(0)
        except asyncio.CancelledError:
            run.end("stopped", "")
        except Exception as error:
            run.end("failed", _describe_error(error, f"step {run.step}"))
        updates.close()
        output_updates.close()
        if run.active:
            run.end("failed", "The step ended without a result.")
        self.active = None
        self._state.running_step = ""
        outcome = run.outcome or "failed"
        self._cluster_watcher.refresh()
        self._state.bus.publish(RunFinished(run.step, outcome))

    @contextlib.asynccontextmanager
    async def _protect_from_solution(self, backend: Backend, run: LiveRun) -> AsyncIterator[None]:
        """Make the solution of an exercise undoable, because it can overwrite the learner's own attempt."""
        step = self._state.course.step(run.step)
        if not step.kind.exercise:
            yield
            return

        def report(line: ReportLine) -> None:
            self._state.bus.notice(str(line).strip())

        title = f"Solution of {self._state.text(step.title)}"
        async with undoable(backend.lab, backend.runner, title, report, self.undo_policy):
            yield

    async def _confirm(self, subject: str) -> bool:
        self._confirmation = asyncio.get_running_loop().create_future()
        self._state.bus.publish(ConfirmationAsked())
        return await self._confirmation

    async def ask(self, question: str) -> bool:
        """Ask the user a question on behalf of the running task, and return whether they agree."""
        self.question = question
        try:
            return await self._confirm(question)
        finally:
            self.question = ""

    def confirm(self, yes: bool) -> None:
        """Answer a `ConfirmationAsked` event."""
        if self._confirmation is not None and not self._confirmation.done():
            if self.active is not None:
                self.active.waits_for_confirmation = False
            self._confirmation.set_result(yes)

    def run_lab_command(self, title: str, command: LabCommand, *, changes: bool = True) -> bool:
        """Start a lab command; return False, with a notice, if that is not possible now.

        `changes`: the command changes the lab.
        """
        backend = self.request_backend(changes=changes)
        if backend is None:
            return False
        self.stopping = False
        self.lab_command = title
        self.lab_output = OutputBuffer()
        self.lab_result = None
        self.lab_conclusion = ""
        self.lab_wait = Wait(title)
        self._task = asyncio.create_task(self._run_lab_command(backend, command), name=f"lab {title}")
        self._state.bus.publish(TaskStarted())
        return True

    def lab_outcome(self) -> tuple[str, bool]:
        """Return the result of the last lab command as text, and whether it failed."""
        result = self.lab_result
        if result is None:
            return f"{self.lab_command} is running", False
        if result.how == "exited" and result.exit_status == 0:
            return f"{self.lab_command}: done in {result.seconds:.1f} s", False
        outcome = "stopped" if result.how == "stopped" else "failed"
        return f"{self.lab_command}: {outcome} after {result.seconds:.1f} s", True

    async def _run_lab_command(self, backend: Backend, command: LabCommand) -> None:
        updates = _Throttle(lambda: self._state.bus.publish(LabCommandProgressed()))

        def report(line: ReportLine) -> None:
            self.lab_output.feed(str(line))
            self.lab_wait.report(line)
            if isinstance(line, Conclusion):
                self.lab_conclusion = f"{self.lab_conclusion} {line.text}".strip()
            updates.soon()

        try:
            await command(backend, report)
            result = CommandResult("exited", 0, self.lab_wait.seconds)
        except asyncio.CancelledError:
            result = CommandResult("stopped", None, self.lab_wait.seconds)
        except DeclinedError as error:
            report(f"{error}\n")
            result = CommandResult("stopped", None, self.lab_wait.seconds)
        except Exception as error:
            if not (isinstance(error, LabError) and error.kind == "reported"):
                self.lab_output.feed(f"\n{_describe_error(error, f'lab {self.lab_command}')}\n")
            result = CommandResult("exited", 1, self.lab_wait.seconds)
        updates.close()
        self.lab_output.close()
        self.lab_result = result
        _, has_failed = self.lab_outcome()
        backend.runner.journal.append(LabCommandRan(self.lab_command, not has_failed, result.seconds))
        for step in [step for step, run in self.runs.items() if run.outcome == "refused"]:
            # The lab command may have removed the reason for the refusal.
            del self.runs[step]
        self._cluster_watcher.refresh()
        self._state.bus.publish(LabCommandFinished())
