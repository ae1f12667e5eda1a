"""Type, run and evaluate one step of a presentation.

The command is typed into a real shell on the projector. The console tracks it like a command that a learner has typed,
and runs the step's checks afterwards. Normal speed is the typing speed before the presenter's setting is applied.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from random import Random

from pghalab.course.command_lines import split_commands
from pghalab.course.events import SUCCESSFUL
from pghalab.course.models import Step
from pghalab.course.running.needed_commands import keep_needed_commands
from pghalab.course.running.run_options import RunOptions
from pghalab.course.running.runner import Runner
from pghalab.course.running.slow_machine import MEASURE_EVERY_SECONDS
from pghalab.course.running.solution_setup import clear_attempt
from pghalab.course.steps import ActionStep, CommandTarget
from pghalab.lab.speed import SLOW_TIMEOUT_FACTOR, SpeedMeter
from pghalab.lab.types import ContainerState, LabError
from pghalab.lab.wait import Wait
from pghalab.presenter.pages import appears_at_once, is_report_only_setup_step, is_typed, runs_at_once
from pghalab.presenter.position import Phase
from pghalab.presenter.projector import PresentedShell, Projector
from pghalab.presenter.status import CommandStatus, CommandWithOutput, PlayerStatus
from pghalab.presenter.typing_simulator import TypingSimulator, TypingSpeed, simulate_delays
from pghalab.session.events import ClusterUpdated, CommandTyped, RunFinished, SessionEvent
from pghalab.session.session import Session
from pghalab.session.shells.command_tracker import EFFECT_SECONDS
from pghalab.session.state import SessionState
from pghalab.session.task_runner import BackgroundTasks

_DOWN: tuple[ContainerState, ...] = ("exited", "absent")


class LostNodes:
    """Finds stopped nodes that the current step needs."""

    def __init__(self, state: SessionState) -> None:
        self._state = state
        self._down_before: set[str] = set()

    def begin(self) -> None:
        """Remember which nodes are down before the step."""
        self._down_before = self._down()

    def reason(self, step: Step) -> str:
        """Return a message about the nodes that went down since `begin`, or are down but needed by a failing check.

        Empty if there are none.
        """
        if isinstance(step.kind, ActionStep):
            # The step itself may start them.
            return ""
        needed = {result.node for result in self._state.statuses[step.id].results if not result.ok}
        lost = sorted(name for name in self._down() if name in needed or name not in self._down_before)
        if not lost:
            return ""
        verb = "is" if len(lost) == 1 else "are"
        return f"{' and '.join(lost)} {verb} down, so this step cannot finish."

    def _down(self) -> set[str]:
        return {row.name for row in self._state.cluster.nodes.value or () if row.container in _DOWN}


class EnteredCommand:
    """A command that the presentation has entered. The console decides whether it succeeded, as for every command."""

    def __init__(
        self, step: Step, session: Session, shell: PresentedShell, clock: Callable[[], float], following: Sequence[str]
    ) -> None:
        """`following` are the step's other commands. Each is entered when the one before it has ended."""
        self._following = list(following)
        self._step = step
        self._session = session
        self._shell = shell
        self._clock = clock
        self._entered = clock()
        self._prompts = shell.prompts
        self._ended: float | None = None
        self._last_run = session.task_runner.runs.get(step.id)
        self.is_slow = False
        """The machine was slow while the command ran, so its timeout is extended."""

    @property
    def has_ended(self) -> bool:
        """Whether the shell has shown its next prompt."""
        return self._ended is not None

    def press_enter(self) -> None:
        """Run the command at the prompt."""
        self._prompts = self._shell.prompts
        self._session.command_tracker.unfinished_step = self._step.id if self._following else ""
        self._shell.press_enter(self._step.expect)

    def drop_following(self) -> None:
        """Enter no more commands."""
        self._following.clear()
        self._session.command_tracker.unfinished_step = ""

    def enter_next(self) -> None:
        """Enter the step's next command if the shell shows a new prompt.

        The remaining commands are dropped if an earlier one has ended the step, as a failed `patronictl` does.
        """
        if self._session.command_tracker.unfinished_step != self._step.id:
            self._following.clear()
        if self._following and self._shell.prompts > self._prompts and not self._shell.problem:
            self._shell.type_text(self._shell.fit_command(self._following.pop(0)))
            self.press_enter()

    def find_problem(self) -> str:
        """Return why the command has failed without a result, such as a timeout; empty if it can still succeed."""
        limit = self._step.kind.timeout + EFFECT_SECONDS
        if self.is_slow:
            limit *= SLOW_TIMEOUT_FACTOR
        is_late = self._clock() - self._entered > limit
        if self._ended is None:
            if problem := self._shell.problem:
                return problem
            if self._shell.prompts > self._prompts or (is_late and self._shell.untracked_reason):
                self._ended = self._clock()
            return f"The command had not ended after {limit:.0f} s." if is_late and self._ended is None else ""
        is_judged = self._session.task_runner.runs.get(self._step.id) is not self._last_run
        waited = self._clock() - self._ended
        if not is_judged and (self._shell.untracked_reason or waited > EFFECT_SECONDS):
            # The console has not recognised the command, so only the step's checks can tell.
            self._session.command_tracker.judge_untracked_command(self._step)
        return ""


class StepPlayer:
    """Plays one step at a time. `on_phase` gets each phase that it reaches, with the problem if it has stopped."""

    def __init__(
        self,
        session: Session,
        projector: Projector,
        on_phase: Callable[[Phase, str], object],
        clock: Callable[[], float],
        random: Random,
    ) -> None:
        self._session = session
        self._projector = projector
        self._shell = projector.shell
        self._on_phase = on_phase
        self._clock = clock
        self._random = random
        self._background = BackgroundTasks(session.bus)
        self._lost_nodes = LostNodes(session.state)
        self._commands: list[CommandStatus] = []
        self._transcripts: dict[str, tuple[CommandWithOutput, ...]] = {}
        self._left_out_steps: set[str] = set()
        self.wait = Wait("", clock)
        """What the step is waiting for while it is prepared or running."""
        self._text = ""
        self._following: list[str] = []
        """The step's commands after the typed one."""
        self._has_unsent_text = False
        """Text was typed but not entered."""
        self._task: asyncio.Task[None] | None = None
        self._typing: TypingSimulator | None = None
        self._entered: EnteredCommand | None = None
        self._running: Step | None = None

    @property
    def status(self) -> PlayerStatus:
        """A snapshot of the commands."""
        return PlayerStatus(
            commands=tuple(self._commands),
            transcripts=dict(self._transcripts),
            left_out_steps=frozenset(self._left_out_steps),
            text=self._text,
            is_busy=self.is_busy and not self.is_typing,
            has_following=bool(self._following),
            untracked_reason=self._shell.untracked_reason,
        )

    def close(self) -> None:
        """Cancel everything."""
        self.leave()
        self._background.cancel()

    def forget_commands(self) -> None:
        """Forget the commands entered so far."""
        self._commands.clear()
        self._transcripts.clear()
        self._left_out_steps.clear()

    # Preparing

    @property
    def is_busy(self) -> bool:
        """The step is being checked before its command is typed or entered."""
        return self._task is not None and not self._task.done()

    def begin(self, step: Step, typing_speed: TypingSpeed, *, again: bool = False, printed: bool = False) -> None:
        """Prepare a step and type its command, unless the step is done and not to run `again`.

        The step's checks on the live cluster decide whether it is done, not the saved progress. A step whose purpose is
        its output runs even then, unless `printed` is set because the audience has just seen that output.
        """
        self.leave()
        self._spawn(lambda: self._prepare(step, typing_speed, again, printed))

    def enter(self, step: Step) -> None:
        """Run the typed command."""
        self._spawn(lambda: self._enter(step))

    def _spawn(self, work: Callable[[], Awaitable[None]]) -> None:
        async def guarded() -> None:
            try:
                await work()
            except LabError as error:
                self._end("refused", str(error))

        self.wait = Wait("Checking the cluster", self._clock)
        self._task = self._background.spawn(guarded(), "a presented step")

    async def _prepare(self, step: Step, typing_speed: TypingSpeed, again: bool, printed: bool) -> None:
        session = self._session
        if not again and await self._is_done(step, printed):
            if not printed:
                self._note_left_out(step)
            self._end("result")
            return
        if is_typed(step):
            self._on_phase("typing", "")
        await session.auto_snapshots.wait()
        runner = self._require_runner()
        target = await self._fetch_needed_target(runner, step)
        if refusal := await runner.find_refusal(step.id):
            raise LabError(refusal)
        self._following = []
        self._text = _typed(step, target.command)
        if is_typed(step) and not self._text:
            # No command is needed, but the checks may still have to wait for the effect of an earlier one.
            await self._enter(step)
        elif is_typed(step):
            self.wait.title = f"Waiting for a prompt on {target.node}"
            await self._projector.open_shell(step, target.node, target.user)
            # The shell of a recording plays only a step's whole command, as it was recorded.
            is_recorded = bool(self._session.state.recorded)
            is_whole = is_recorded or self._shell.untracked_reason
            commands = [self._text] if is_whole else split_commands(self._text)
            first, *self._following = commands
            if not is_recorded:
                first = self._shell.fit_command(first)
            self._typing = TypingSimulator(first, simulate_delays(first, typing_speed.jitter, self._random))
            self._on_phase("typing", "")
            if appears_at_once(step):
                self.type_next()
        elif runs_at_once(step):
            await self._enter(step)
        else:
            self._on_phase("ready", "")

    def _note_left_out(self, step: Step) -> None:
        """Record that a step's command was left out as unnecessary, unless this presentation has already run it."""
        has_run = any(command.step == step.id for command in self._commands) and step.id not in self._left_out_steps
        if step.kind.target.command and not step.kind.is_setup and not has_run:
            self._left_out_steps.add(step.id)

    def _require_runner(self) -> Runner:
        """Return the `Runner` of the lab's steps; raises LabError if the lab is not open, or is read-only."""
        state = self._session.state
        if state.backend is None or state.read_only:
            raise LabError(self._session.task_runner.refusal())
        return state.backend.runner

    async def _fetch_needed_target(self, runner: Runner, step: Step) -> CommandTarget:
        target = await runner.fetch_target(step)
        if self._session.state.recorded:
            # A recording has no cluster to ask, and plays only the whole command.
            return target
        return await keep_needed_commands(step, target, runner.evaluator)

    async def _is_done(self, step: Step, printed: bool) -> bool:
        """Check now whether a step needs no run. Earlier results do not count: the lab may have changed since."""
        state = self._session.state
        if state.backend is None or not step.checks or is_report_only_setup_step(step):
            return False
        if step.kind.exercise and not printed:
            # The cluster may be down until the solution runs, and checks of a cluster that is down are slow.
            return False
        results = (await state.backend.runner.evaluate(step.id)).results
        return bool(results) and all(result.ok for result in results) and (printed or not step.reads_output)

    async def _enter(self, step: Step) -> None:
        session = self._session
        runner = self._require_runner()
        # Check again: minutes may have passed since the command was typed.
        if refusal := await runner.find_refusal(step.id):
            raise LabError(refusal)
        target = await self._fetch_needed_target(runner, step)
        if _typed(step, target.command) != self._text:
            raise LabError(
                "The cluster has changed since the command was typed.", fix="Press `a` to run the step again."
            )
        if is_typed(step) and self._text:
            if problem := self._shell.problem:
                raise LabError(problem)
            if not session.state.recorded:
                await clear_attempt(step, target, runner.evaluator)
            runner.repeat(step.id)
            session.command_tracker.expect(step.id, target)
            self._entered = EnteredCommand(step, session, self._shell, self._clock, self._following)
            self._entered.press_enter()
            self._background.spawn(self._measure_speed(self._entered, runner.lab.speed), "measuring the speed")
            self._has_unsent_text = False
        elif not session.task_runner.run_step(step.id, RunOptions(again=True)):
            raise LabError(session.task_runner.refusal())
        self._transcripts[step.id] = ()
        if self._text:
            self._left_out_steps.discard(step.id)
        else:
            self._note_left_out(step)
        description = step.kind.card.text if step.kind.card is not None else ""
        self._commands.append(CommandStatus(step.id, target.who if target.command else "", self._text or description))
        self.wait.title = "Running the command" if self._entered is not None else "Running the step"
        self._running = step
        self._lost_nodes.begin()
        self._on_phase("running", "")

    # Running

    async def _measure_speed(self, command: EnteredCommand, speed: SpeedMeter) -> None:
        while not command.is_slow:
            await asyncio.sleep(MEASURE_EVERY_SECONDS)
            if command is not self._entered or command.has_ended:
                return
            command.is_slow = await speed.is_slow()
        if command is self._entered and not command.has_ended:
            self.wait.report("slow machine")

    @property
    def is_typing(self) -> bool:
        """Characters remain to be typed."""
        return self._typing is not None

    @property
    def seconds_left(self) -> float | None:
        """Seconds until the next character at normal speed; None if there is none."""
        return None if self._typing is None else self._typing.seconds_left

    def advance(self, seconds: float) -> None:
        """Advance the time, in seconds at normal speed."""
        if self._typing is not None:
            self._type(self._typing.advance(seconds))

    def type_next(self, count: int | None = None) -> None:
        """Type the next characters at once, by default all of them."""
        if self._typing is not None:
            self._type(self._typing.type_next(count))

    def _type(self, text: str) -> None:
        if text:
            self._has_unsent_text = True
            self._shell.type_text(text)
        if self._typing is not None and not self._typing.left:
            self._typing = None
            self._on_phase("ready", "")

    @property
    def awaits_outcome(self) -> bool:
        """A command was entered, and its result is not known yet."""
        return self._entered is not None

    def check_command(self) -> None:
        """Enter the step's next command when it is due.

        Stop the step if its command has timed out or its shell is lost.
        """
        if self._entered is None:
            return
        self._entered.enter_next()
        if problem := self._entered.find_problem():
            if not self._shell.problem:
                self._shell.clear_input()
            self._end("failed", problem)

    def handle(self, event: SessionEvent) -> None:
        """Follow the running step: collect its output, and end it with its run."""
        step = self._running
        if step is None:
            return
        match event:
            case RunFinished(step.id, outcome) if outcome in SUCCESSFUL:
                self._end("result")
            case RunFinished(step.id, outcome):
                run = self._session.task_runner.runs.get(step.id)
                reason = run.reason if run is not None else ""
                self._end("failed", self._shell.problem or reason or f"The step was {outcome}.")
            case CommandTyped(typed) if self._entered is not None and typed.step == step.id:
                self._transcripts[step.id] += (CommandWithOutput(typed.command, typed.output),)
            case ClusterUpdated() if reason := self._lost_nodes.reason(step):
                # Stop now instead of waiting until the checks time out.
                self.stop_run()
                self._end("failed", reason)
            case _:
                pass

    def stop_run(self) -> None:
        """Stop the step if the console runs it. A command in a shell continues."""
        if self._running is not None and self._session.state.running_step == self._running.id:
            self._session.task_runner.stop()

    def yield_shell(self) -> None:
        """Leave the rest of a running step to the presenter, who may interrupt its command or type another one."""
        if self._entered is not None:
            self._entered.drop_following()

    def _end(self, phase: Phase, problem: str = "") -> None:
        self._cancel()
        self._on_phase(phase, problem)

    def _cancel(self) -> None:
        if self._task is not None and self._task is not asyncio.current_task():
            self._task.cancel()
        self._task = None
        self._typing = None
        self._entered = None
        self._running = None
        self._session.command_tracker.unfinished_step = ""

    def leave(self) -> None:
        """Cancel the step and delete typed text that was not entered."""
        self._cancel()
        if self._has_unsent_text:
            self._has_unsent_text = False
            self._shell.clear_input()


def _typed(step: Step, command: str) -> str:
    return step.kind.to_shell_command(command).rstrip("\n")
