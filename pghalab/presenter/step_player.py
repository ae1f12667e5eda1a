"""Type, run and evaluate one step of a presentation.

The command is typed into a real shell on the projector. The console, pghalab's terminal app, tracks it like a command
that a learner has typed, and runs the step's checks afterwards.

Checks are tests of the live cluster. A step's phase is what the audience sees of it, such as `typing` or `running`.
Normal speed is the typing speed before the presenter's speed setting is applied.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from random import Random
from typing import Protocol

from pghalab.course.command_lines import split_commands
from pghalab.course.models import Step
from pghalab.course.run import Run
from pghalab.course.running.needed_commands import keep_needed_commands
from pghalab.course.running.run_options import RunOptions
from pghalab.course.running.runner import Runner
from pghalab.course.running.slow_machine import MEASURE_EVERY_SECONDS
from pghalab.course.steps import ActionStep, CommandTarget
from pghalab.lab.speed import SLOW_TIMEOUT_FACTOR, SpeedMeter
from pghalab.lab.types import ContainerState, LabError, User
from pghalab.lab.wait import Wait
from pghalab.presenter.confirmation import Confirmation
from pghalab.presenter.pages import is_report_only_setup_step, is_typed, runs_at_once
from pghalab.presenter.status import CommandStatus, Phase
from pghalab.presenter.typing_simulator import TypingSimulator, TypingSpeed, simulate_delays
from pghalab.session.session import Session
from pghalab.session.shells.command_tracker import EFFECT_SECONDS
from pghalab.session.state import SessionState
from pghalab.session.task_runner import BackgroundTasks


class Projector(Protocol):
    """The audience's screen, and the shell that is currently shown on it."""

    @property
    def pages(self) -> int:
        """The number of pages of the current content."""

    def next_page(self) -> bool:
        """Show the next page; return False on the last one."""

    def previous_page(self) -> bool:
        """Show the previous page; return False on the first one."""

    def show_confirmation(self, confirmation: Confirmation | None) -> None:
        """Show a question for the presenter, or for None remove it."""

    async def open_shell(self, node: str, user: User) -> None:
        """Show a shell at its prompt, with the environment that a step needs.

        There is no timeout while the shell's connection is alive; raises LabError.
        """

    def fit_command(self, command: str) -> str:
        """Return a command with line breaks between words, so that the terminal does not wrap it inside a word."""

    def type_text(self, text: str) -> None:
        """Type at the prompt; a newline does not run the command."""

    def press_enter(self) -> None:
        """Run the typed command."""

    def clear_input(self) -> None:
        """Delete typed text that was not entered."""

    @property
    def prompts(self) -> int:
        """How many prompts the shell has shown, so an increase means that a command has ended.

        A prompt does not count while the shell still has input to process.
        """

    @property
    def problem(self) -> str:
        """Why nothing can be typed into the shell; empty if it can."""

    @property
    def untracked_reason(self) -> str:
        """Why the console cannot track the shell's commands and their results; empty if it can."""


@dataclass(frozen=True, slots=True)
class CommandWithOutput:
    """One of a step's commands, with what it has printed."""

    command: str
    output: str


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
        self, step: Step, session: Session, board: Projector, clock: Callable[[], float], following: Sequence[str]
    ) -> None:
        """`following` are the step's other commands. Each is entered when the one before it has ended."""
        self._following = list(following)
        self._step = step
        self._session = session
        self._board = board
        self._clock = clock
        self._entered = clock()
        self._prompts = board.prompts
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
        self._prompts = self._board.prompts
        self._session.command_tracker.unfinished_step = self._step.id if self._following else ""
        self._board.press_enter()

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
        if self._following and self._board.prompts > self._prompts and not self._board.problem:
            self._board.type_text(self._board.fit_command(self._following.pop(0)))
            self.press_enter()

    def find_problem(self) -> str:
        """Return why the command has failed without a result, such as a timeout; empty if it can still succeed."""
        limit = self._step.kind.timeout + EFFECT_SECONDS
        if self.is_slow:
            limit *= SLOW_TIMEOUT_FACTOR
        is_late = self._clock() - self._entered > limit
        if self._ended is None:
            if problem := self._board.problem:
                return problem
            if self._board.prompts > self._prompts or (is_late and self._board.untracked_reason):
                self._ended = self._clock()
            return f"The command had not ended after {limit:.0f} s." if is_late and self._ended is None else ""
        is_judged = self._session.task_runner.runs.get(self._step.id) is not self._last_run
        waited = self._clock() - self._ended
        if not is_judged and (self._board.untracked_reason or waited > EFFECT_SECONDS):
            # The console has not recognised the command, so only the step's checks can tell.
            self._session.command_tracker.judge_untracked_command(self._step)
        return ""


class StepPlayer:
    """Plays one step at a time.

    `on_phase` is called with each phase that the step reaches, `on_stop` with the reason why it cannot continue.
    """

    def __init__(
        self,
        session: Session,
        board: Projector,
        on_phase: Callable[[Phase], object],
        on_stop: Callable[[str], object],
        clock: Callable[[], float],
        random: Random,
    ) -> None:
        self._session = session
        self._board = board
        self._on_phase = on_phase
        self._on_stop = on_stop
        self._clock = clock
        self._random = random
        self._background = BackgroundTasks(session.bus)
        self.commands: list[CommandStatus] = []
        """The commands entered so far."""
        self.transcripts: dict[str, list[CommandWithOutput]] = {}
        """The commands of each step's last run, by step id."""
        self.left_out_steps: set[str] = set()
        """The steps whose command did not run, because the cluster did not need it."""
        self.wait = Wait("", clock)
        """What the step is waiting for while it is prepared or running."""
        self.text = ""
        """The step's command text, without the commands that the cluster's current state makes unnecessary."""
        self._following: list[str] = []
        """The step's commands after the typed one."""
        self._has_unsent_text = False
        """Text was typed but not entered."""
        self._task: asyncio.Task[None] | None = None
        self._typing: TypingSimulator | None = None
        self._entered: EnteredCommand | None = None

    def close(self) -> None:
        """Cancel everything."""
        self._background.cancel()
        self._session.command_tracker.unfinished_step = ""

    def forget_commands(self) -> None:
        """Forget the commands entered so far."""
        self.commands.clear()
        self.transcripts.clear()
        self.left_out_steps.clear()

    # Preparing

    @property
    def preparing(self) -> bool:
        """The step is still being prepared, or its command is about to be entered."""
        return self._task is not None and not self._task.done()

    def begin(self, step: Step, typing_speed: TypingSpeed, *, again: bool = False, printed: bool = False) -> None:
        """Prepare a step and type its command, unless the step is done and not to run `again`.

        The step's checks on the live cluster decide whether it is done, not the saved progress. A step whose purpose is
        its output runs even then, unless `printed` is set because the audience has just seen that output.
        """
        self._spawn(lambda: self._prepare(step, typing_speed, again, printed))

    def enter(self, step: Step) -> None:
        """Run the typed command."""
        self._spawn(lambda: self._enter(step))

    def _spawn(self, work: Callable[[], Awaitable[None]]) -> None:
        async def guarded() -> None:
            try:
                await work()
            except LabError as error:
                self._on_stop(str(error))

        self.wait = Wait("Checking the cluster", self._clock)
        self._task = self._background.spawn(guarded(), "a presented step")

    async def _prepare(self, step: Step, typing_speed: TypingSpeed, again: bool, printed: bool) -> None:
        session = self._session
        if not again and await self._is_done(step, printed):
            if not printed:
                self._note_left_out(step)
            self._on_phase("seen")
            return
        if is_typed(step):
            self._on_phase("typing")
        await session.auto_snapshots.wait()
        runner = self._require_runner()
        target = await self._fetch_needed_target(runner, step)
        if refusal := await runner.find_refusal(step.id):
            raise LabError(refusal)
        self._following = []
        self.text = _typed(step, target.command)
        if is_typed(step) and not self.text:
            # No command is needed, but the checks may still have to wait for the effect of an earlier one.
            await self._enter(step)
        elif is_typed(step):
            self.wait.title = f"Waiting for a prompt on {target.node}"
            await self._board.open_shell(target.node, target.user)
            # The shell of a recording plays only a step's whole command, as it was recorded.
            is_recorded = bool(self._session.state.recorded)
            is_whole = is_recorded or self._board.untracked_reason
            commands = [self.text] if is_whole else split_commands(self.text)
            first, *self._following = commands
            if not is_recorded:
                first = self._board.fit_command(first)
            self._typing = TypingSimulator(first, simulate_delays(first, typing_speed.jitter, self._random))
            self._on_phase("typing")
        elif runs_at_once(step):
            await self._enter(step)
        else:
            self._on_phase("ready")

    def _note_left_out(self, step: Step) -> None:
        """Record that a step's command was left out as unnecessary, unless this presentation has already run it."""
        has_run = any(command.step == step.id for command in self.commands) and step.id not in self.left_out_steps
        if step.kind.target.command and not step.kind.is_setup and not has_run:
            self.left_out_steps.add(step.id)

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
        results = (await state.backend.runner.evaluate(step.id)).results
        return bool(results) and all(result.ok for result in results) and (printed or not step.reads_output)

    async def _enter(self, step: Step) -> None:
        session = self._session
        runner = self._require_runner()
        # Check again: minutes may have passed since the command was typed.
        if refusal := await runner.find_refusal(step.id):
            raise LabError(refusal)
        target = await self._fetch_needed_target(runner, step)
        if _typed(step, target.command) != self.text:
            raise LabError(
                "The cluster has changed since the command was typed.", fix="Press `a` to run the step again."
            )
        if is_typed(step) and self.text:
            if problem := self._board.problem:
                raise LabError(problem)
            runner.repeat(step.id)
            session.command_tracker.expect(step.id, target)
            self._entered = EnteredCommand(step, session, self._board, self._clock, self._following)
            self._entered.press_enter()
            self._background.spawn(self._measure_speed(self._entered, runner.lab.speed), "measuring the speed")
            self._has_unsent_text = False
        elif not session.task_runner.run_step(step.id, RunOptions(again=True)):
            raise LabError(session.task_runner.refusal())
        self.transcripts[step.id] = []
        if self.text:
            self.left_out_steps.discard(step.id)
        else:
            self._note_left_out(step)
        description = step.kind.card.text if step.kind.card is not None else ""
        self.commands.append(CommandStatus(step.id, target.who if target.command else "", self.text or description))
        self.wait.title = "Running the command" if self._entered is not None else "Running the step"
        self._on_phase("running")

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
    def has_following(self) -> bool:
        """The step has more commands than the typed one."""
        return bool(self._following)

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
            self._board.type_text(text)
        if self._typing is not None and not self._typing.left:
            self._typing = None
            self._on_phase("ready")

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
            if not self._board.problem:
                self._board.clear_input()
            self._on_stop(problem)

    def note_output(self, run: Run) -> None:
        """Add a command that was entered for the running step to the step's transcript, with its output."""
        if self._entered is not None and run.step in self.transcripts:
            self.transcripts[run.step].append(CommandWithOutput(run.command, run.output))

    def yield_shell(self) -> None:
        """Leave the rest of a running step to the presenter, who may interrupt its command or type another one."""
        if self._entered is not None:
            self._entered.drop_following()

    def end(self) -> None:
        """Cancel the step; typed text stays in the shell."""
        if self._task is not None and self._task is not asyncio.current_task():
            self._task.cancel()
        self._task = None
        self._typing = None
        self._entered = None
        self._session.command_tracker.unfinished_step = ""

    def leave(self) -> None:
        """Cancel the step and delete typed text that was not entered."""
        self.end()
        if self._has_unsent_text:
            self._has_unsent_text = False
            self._board.clear_input()


def _typed(step: Step, command: str) -> str:
    return step.kind.to_shell_command(command).rstrip("\n")
