"""Track the commands that the user types in shells, and decide whether they complete a lesson's step.

A command counts by its effect or its output, never by its wording. A step's "own command" is the one that the lesson
prints for it. A dialogue is an interactive program such as `psql`.
"""

from __future__ import annotations

import asyncio
import os
import time
import weakref
from collections import deque
from collections.abc import Callable, Collection, Sequence
from contextlib import aclosing, suppress
from dataclasses import replace
from itertools import pairwise
from pathlib import Path
from typing import TYPE_CHECKING

from pghalab.course.diagnostics import Diagnosis
from pghalab.course.diagnostics.quoting import find_wrong_quotes
from pghalab.course.diagnostics.typed_commands import find_in_output, get_node_role
from pghalab.course.diagnostics.typos import find_uncorrected_typo
from pghalab.course.events import ChecksEvaluated, CommandEnded, CommandStarted
from pghalab.course.models import Step
from pghalab.course.progress.progress import Progress
from pghalab.course.run import split_command
from pghalab.course.running.patronictl_refusals import find_patronictl_refusal, is_watched
from pghalab.course.steps import AS_POSTGRES, CommandTarget
from pghalab.course.templating import find_placeholders
from pghalab.lab.types import CommandResult
from pghalab.session.backend import Backend
from pghalab.session.cluster_watcher import ClusterWatcher
from pghalab.session.events import (
    CommandTyped,
    LabCommandFinished,
    RunFinished,
    RunProgressed,
    SessionEvent,
    StatesChanged,
    StepAttempted,
)
from pghalab.session.live_run import LiveRun, describe_typed_command
from pghalab.session.shells.attempts import is_attempt
from pghalab.session.shells.misplaced_command import describe_misplaced, is_misplaced, may_count_anywhere
from pghalab.session.shells.shell_commands import ShellCommand, ShellCommandParser, join_commands
from pghalab.session.state import SessionState
from pghalab.session.steps.exercise_log import ExerciseLog
from pghalab.session.steps.step_watcher import OPEN_STEP_INTERVAL, StepWatcher
from pghalab.session.task_runner import BackgroundTasks, TaskRunner, compare_output

if TYPE_CHECKING:
    from pghalab.course.journal import Journal

TYPED_ELSEWHERE = "typed-elsewhere"
"""The name of the diagnosis of a command in the wrong shell."""
MAX_RECENT_COMMANDS = 16
"""Recent commands whose output is kept, for steps of several lines."""
EFFECT_SECONDS = 5.0
"""Seconds within which checks see the effect of a command, also on a slow machine."""
MAX_CANDIDATES = 8
"""Commands kept per step as candidates for having completed it."""
UNREAD_PAGES = "Only the lines that less has shown can be checked. Scroll to the end, or leave out `| less`."


class CommandTracker:
    """Follows the commands in every shell of one console."""

    def __init__(
        self,
        state: SessionState,
        task_runner: TaskRunner,
        step_watcher: StepWatcher,
        background: BackgroundTasks,
        cluster_watcher: ClusterWatcher,
    ) -> None:
        self._state = state
        self._task_runner = task_runner
        self._step_watcher = step_watcher
        self._background = background
        self._cluster_watcher = cluster_watcher
        self._exercise_log = ExerciseLog(state, task_runner)
        self._candidates: dict[str, list[ShellCommand]] = {}
        """The commands that were typed while each step was open and not done."""
        self._matching_output: dict[str, tuple[ShellCommand, ShellCommand]] = {}
        """For each step, the last command whose output matched it, and that command joined with the lines before it."""
        self.misplaced_commands: dict[str, ShellCommand] = {}
        """For each step, its own command when it was last typed on the wrong node or as the wrong user."""
        self._expected: dict[str, CommandTarget] = {}
        """For each step, its command as it was last inserted at a prompt."""
        self.unfinished_step = ""
        """The step whose commands a presentation is typing one by one. It is not judged before the last one."""
        self._recent: deque[tuple[str, ShellCommand]] = deque(maxlen=MAX_RECENT_COMMANDS)
        """The last commands that ended, each with the step that was open."""
        self._unchecked: list[tuple[str, ShellCommand]] = []
        """The commands that have ended and that no check has followed yet, each with its step."""
        self._terminals: weakref.WeakSet[ShellCommandParser] = weakref.WeakSet()
        state.bus.listen(self._on_event)

    def create_parser(self, marked: Callable[[str], object] = lambda reason: None) -> ShellCommandParser:
        """Return a parser for one more terminal.

        The callback `marked` gets the reason when the parser can no longer see commands. It gets an empty string when
        the parser can see them again, and when the prompt changes its user or node.
        """
        parser = ShellCommandParser(began=self._began, ended=self._ended, marked=marked, journal=self._journal)
        self._terminals.add(parser)
        return parser

    def forget(self, steps: Collection[str]) -> None:
        """Ignore the commands that were typed for these steps so far."""
        self._recent = deque((entry for entry in self._recent if entry[0] not in steps), maxlen=MAX_RECENT_COMMANDS)
        for commands in (self._candidates, self._matching_output, self.misplaced_commands):
            for step in steps:
                commands.pop(step, None)

    def describe_running_command(self) -> str:
        """Return the command that is running in a shell, and where; empty if every shell is at its prompt."""
        running = self.running_command()
        return "" if running is None else f"{running.name} is running in the shell {running.who}"

    def running_command(self) -> ShellCommand | None:
        """Return a command that runs in a shell now, if any."""
        for parser in self._terminals:
            if (command := parser.running) is not None:
                return command
        return None

    def list_open_commands(self) -> list[ShellCommand]:
        """Return the commands that have not ended in any shell, except those that only open the shell for a step."""
        commands = (command for parser in self._terminals for command in parser.open_commands)
        return [command for command in commands if command.command != AS_POSTGRES]

    @property
    def is_shell_in_use(self) -> bool:
        """Whether a command is being typed or is running in any shell."""
        return any(parser.has_input or parser.running is not None for parser in self._terminals)

    def expect(self, step_id: str, target: CommandTarget) -> None:
        """Treat `target` as the step's own command, because pghalab has inserted it at a prompt.

        The commands that were typed for the step before are forgotten.
        """
        self.forget([step_id])
        self._expected[step_id] = target
        self._exercise_log.note_inserted(step_id)

    def judge_untracked_command(self, step: Step) -> None:
        """Decide by its checks whether a step is done after a command that its shell did not report."""
        backend = self._state.backend
        if backend is None:
            return
        run = LiveRun(step.id, fails=step.kind.fails)
        self._task_runner.runs[step.id] = run
        self._background.spawn(self._follow_judgement(backend, run, None, "", 0.0), "checking a command")

    def find_running(self, step: Step) -> ShellCommand | None:
        """Return the step's own command if it runs in a shell now."""
        for parser in self._terminals:
            command = parser.running
            if command is not None and command.step == step.id and _matches_step_command(step, command):
                return command
        return None

    def is_checking(self, step: Step) -> bool:
        """Return whether the results of a step's checks are older than the user's last command."""
        if any(step_id == step.id for step_id, _ in self._unchecked):
            return True
        running = self.running_command()
        # The output of a dialogue is checked while it is open.
        if running is None or running.is_interactive or not step.reads_output:
            return False
        return running.command.partition(" ")[0] in step.kind.target.command.split()

    def _end_checking(self, command: ShellCommand) -> None:
        self._unchecked = [(step_id, other) for step_id, other in self._unchecked if other is not command]
        self._state.bus.publish(RunProgressed())

    def _journal(self) -> Journal | None:
        backend = self._state.backend
        return None if backend is None or self._state.read_only else backend.runner.journal

    def _began(self, command: ShellCommand) -> None:
        state = self._state
        step = self._state.shown
        command.step = step
        command.cluster = state.cluster
        self._exercise_log.note_command(command)
        if step and state.backend is not None:
            open_step = state.course.step(step)
            target = state.get_target(open_step)
            complete_target = None if find_placeholders(target.node, target.command) else target
            command.step_target = self._expected.get(step, complete_target)
            if not (
                command.is_navigation or _matches_step_command(open_step, command) or _is_part(command, target.command)
            ):
                state.backend.runner.evaluator.manual_completion.command_typed(step)
        if step and command.is_interactive:
            self._background.spawn(self._follow_dialogue(step, command), "following a dialogue")
        if step and not state.is_done(step):
            candidates = [*self._candidates.get(step, []), command]
            self._candidates[step] = candidates[-MAX_CANDIDATES:]
            state.bus.publish(RunProgressed())

    async def _follow_dialogue(self, step_id: str, command: ShellCommand) -> None:
        r"""Evaluate the output of an interactive program while it is open: `\du` counts before psql is closed."""
        state = self._state
        previous = ""
        while not command.ended:
            await asyncio.sleep(OPEN_STEP_INTERVAL)
            printed = command.read_output()
            command.output = printed
            if printed == previous or state.backend is None or state.read_only:
                continue
            previous = printed
            step = state.course.step(step_id)
            if state.is_done(step_id) or command.ended:
                return
            target = state.get_target(step)
            if (matching := await self._match_output(state.backend, step, command, target.command)) is not None:
                self._matching_output[step_id] = command, matching
                await self._step_watcher.check_now(step_id)

    def _ended(self, command: ShellCommand) -> None:
        if command.command == AS_POSTGRES:
            # This command only opens the shell for a step's commands.
            return
        state = self._state
        step = self._state.shown
        if command.step and command.step != step:
            # The user has opened another step while the command ran.
            with suppress(KeyError):
                if _matches_step_command(state.course.step(command.step), command):
                    step = command.step
            if step != command.step:
                command.step_target = None
        if (journal := self._journal()) is not None and command.result is not None:
            log = command.log or Path(os.devnull)
            journal.append(CommandStarted(step, command.node, command.user, command.command, log, typed=True))
            journal.append(CommandEnded(step, command.result))
        self._recent.append((step, command))
        self._cluster_watcher.refresh()
        self._note_wrong_shell(step, command)
        state.bus.publish(CommandTyped(replace(command, step=step)))
        if command.status or self._find_refusal(step, command):
            for mistake in self._find_mistakes(step, command):
                state.bus.notice(f"{mistake.problem} {mistake.fix}", "warning")
        if step and step == self.unfinished_step and _stops_step(state.course.step(step), command):
            self.unfinished_step = ""
        is_unfinished = bool(step) and step == self.unfinished_step
        if state.backend is not None and not is_unfinished:
            self._unchecked.append((step, command))
            evaluation = self._background.spawn(self._evaluate(step, command), "checking a typed command")
            evaluation.add_done_callback(lambda _: self._end_checking(command))

    def _note_wrong_shell(self, step_id: str, command: ShellCommand) -> None:
        """Note a command in the wrong shell without waiting for the checks, which a stopped service makes slow."""
        state = self._state
        target = command.step_target
        if target is None or not step_id or state.is_done(step_id):
            return
        step = state.course.step(step_id)
        if is_misplaced(step, target, command) and not may_count_anywhere(step, command):
            self.misplaced_commands[step_id] = command
        elif command.who == target.who and not command.is_navigation:
            self.misplaced_commands.pop(step_id, None)

    async def _evaluate(self, step_id: str, command: ShellCommand) -> None:
        """Check the effect of a command; its output may also complete the open step."""
        # While a step runs, its checks would see an intermediate state.
        await self._task_runner.wait()
        state = self._state
        backend = state.backend
        if backend is None:
            return
        if not step_id:
            self._step_watcher.check_soon()
            return
        step = state.course.step(step_id)
        target = command.step_target or state.get_target(step)
        command.step_target = target
        if self._runs_next_line(command, target.command):
            return
        is_right_shell = (target.node, target.user) == (command.node, command.user)
        # Output that answers the step counts on any node.
        matching = None if state.read_only else await self._match_output(backend, step, command, target.command)
        if matching is not None:
            self._matching_output[step_id] = command, matching
        elif step.reads_output and not state.is_done(step_id) and _is_unread(command, target.command):
            state.bus.notice(UNREAD_PAGES, "warning")
        whole = matching
        if whole is None and is_right_shell:
            whole = self._find_step_command(step, command)
        if whole is None and self._find_refusal(step_id, command):
            whole = command
        if whole is None and command.is_navigation:
            self._step_watcher.check_soon()
        else:
            self._step_watcher.command_ended(step)
        # Before its fault exists, the checks of an exercise pass whatever was typed.
        is_early = step.kind.exercise and state.find_missing_cause(step) is not None
        if whole is not None and not state.read_only and not is_early:
            # From here on, its run has the state of the checks.
            self._end_checking(command)
            await self._judge(backend, step, whole)
        else:
            await self._step_watcher.check_now(step_id)
            if not state.is_done(step_id) and (
                is_attempt(step, target, command) or self._find_typo(step_id, [command])
            ):
                state.bus.publish(StepAttempted(step_id, step.max_wait(command.status)))
        if state.is_done(step_id):
            self.misplaced_commands.pop(step_id, None)
        elif may_count_anywhere(step, command) and is_misplaced(step, target, command):
            self.misplaced_commands[step_id] = command
            state.bus.publish(StatesChanged(frozenset([step_id])))

    def _runs_next_line(self, command: ShellCommand, step_command: str) -> bool:
        """Return whether the shell in which `command` ran is already running the next line of the step's command."""
        running = (parser.running for parser in self._terminals)
        return any(
            nested is not None and nested.shell == command.shell and _is_part(nested, step_command)
            for nested in running
        )

    async def _judge(self, backend: Backend, step: Step, command: ShellCommand) -> None:
        """Treat a typed command as a run of the step, and decide by the step's checks whether it succeeded."""
        state = self._state
        runs = self._task_runner.runs
        last = runs.get(step.id)
        if last is not None and last.active and last is self._task_runner.active:
            return
        run = self._set_last_run(backend, step, command)
        self._expected.pop(step.id, None)
        state.judged_steps.append(step.id)
        try:
            if await self._follow_judgement(
                backend, run, run.result, command.output, max(0.0, time.time() - command.until)
            ):
                _save_typed_command(backend.runner.progress, step.id, command)
        finally:
            state.judged_steps.remove(step.id)

    async def _follow_judgement(
        self, backend: Backend, run: LiveRun, ended: CommandResult | None, output: str, waited: float
    ) -> bool:
        """Run the step's checks after a finished command, update `run`, and return whether the step is done."""
        state = self._state
        runs = self._task_runner.runs
        refusal = find_patronictl_refusal(state.course.step(run.step), run.command, output)
        async with aclosing(backend.runner.judge(run.step, ended, output, waited=waited, refusal=refusal)) as events:
            async for event in events:
                if runs.get(run.step) is not run:
                    # Another command followed.
                    return False
                run.apply(event)
                if isinstance(event, ChecksEvaluated):
                    # The map must not contradict the checks.
                    self._cluster_watcher.refresh()
                state.bus.publish(RunProgressed())
        state.bus.publish(RunFinished(run.step, run.outcome or "failed"))
        return run.outcome == "done"

    async def _match_output(
        self, backend: Backend, step: Step, command: ShellCommand, step_command: str
    ) -> ShellCommand | None:
        """Return the command if its output completes the step, joined with earlier lines where needed.

        A shell reports pasted text as one command per line.
        """
        if not (step.reads_output and command.alone):
            return None
        before = self._preceding(step, command)
        lines = sum(not line.isspace() for line in step_command.replace("\\\n", "").splitlines())
        own_lines = min(_count_own_lines(before, command, step_command), lines - 1)
        # Keep the step's own lines together, even if the last one alone is enough.
        counts = sorted(range(min(lines, len(before) + 1)), key=lambda count: (count < own_lines, count))
        groups = [before[len(before) - count :] for count in counts]
        if len(before) >= lines > 1:
            # The user may have retyped one line, or looked around in between.
            programs = {line.split()[0] for line in step_command.splitlines() if line.strip()}
            groups.append([other for other in before if other.command.partition(" ")[0] in programs])
        for earlier in groups:
            whole = join_commands([*earlier, command])
            for output in _list_possible_outputs(step, whole):
                if await backend.runner.save_typed_output(step.id, output, whole.status):
                    return whole if output == whole.output else replace(whole, output=output)
        return None

    def _preceding(self, step: Step, command: ShellCommand) -> list[ShellCommand]:
        """Return the commands typed before this one in the same shell for the same step."""
        before = [
            other
            for step_id, other in self._recent
            if (step_id, other.shell) == (step.id, command.shell) and other.alone
        ]
        return before[: before.index(command)] if command in before else []

    def _find_step_command(self, step: Step, command: ShellCommand) -> ShellCommand | None:
        """Return the command if it is the step's own, joined with the earlier lines that belong to it."""
        lines = [command]
        before = self._preceding(step, command)
        while not _is_step_command(step, lines[0].step_target, "\n".join(line.command for line in lines)):
            if not before:
                return None
            lines.insert(0, before.pop())
        return join_commands(lines)

    def find_misplaced(self, step_id: str) -> tuple[Diagnosis, ...]:
        """Return a diagnosis if the step's own command was typed on the wrong node or as the wrong user."""
        state = self._state
        command = self.misplaced_commands.get(step_id)
        if command is None or state.is_done(step_id):
            return ()
        target = command.step_target or state.get_target(state.course.step(step_id))
        problem, fix = describe_misplaced(command, target, state.cluster)
        return (Diagnosis(TYPED_ELSEWHERE, problem, fix, (command.node,)),)

    def find_mistyped(self, step_id: str) -> tuple[Diagnosis, ...]:
        """Return the mistake that the output of a step's last command shows, or else a typo that is not corrected."""
        commands = [command for step, command in self._recent if step == step_id]
        if not commands:
            return ()
        return self._find_mistakes(step_id, commands[-1]) or self._find_typo(step_id, commands)

    def _find_typo(self, step_id: str, commands: Sequence[ShellCommand]) -> tuple[Diagnosis, ...]:
        state = self._state
        step = state.course.step(step_id)
        run = self._task_runner.runs.get(step_id)
        is_superseded = run is not None and not run.typed and (run.active or run.awaits_effect)
        if state.backend is None or state.is_done(step_id) or is_superseded:
            return ()
        if step.kind.is_setup or state.get_concealment(step).solution:
            return ()
        redact = state.backend.runner.journal.secrets.redact
        target = commands[-1].step_target or state.get_target(step)
        expected = redact(step.kind.to_shell_command(target.command))
        typed = [redact(command.command) for command in commands]
        if (wrong_quotes := find_wrong_quotes(typed, expected, commands[-1].node)) is not None:
            return (wrong_quotes,)
        found = find_uncorrected_typo(typed, expected)
        if found is None:
            return ()
        index, typo = found
        return (typo.to_diagnosis(commands[index].node),)

    def _find_mistakes(self, step_id: str, command: ShellCommand) -> tuple[Diagnosis, ...]:
        if self.misplaced_commands.get(step_id) is command:
            # The advice would make the command work on the wrong node.
            return ()
        backend = self._state.backend
        if backend is None:
            return ()
        if refusal := self._find_refusal(step_id, command):
            fix = "Remove the cause, and run the command again."
            return (Diagnosis("patronictl-refused", f"{refusal}.", fix, (command.node,)),)
        role = get_node_role(command.node, list(backend.lab.nodes), backend.runner.course.definition.data_nodes)
        return find_in_output(command.node, command.command, command.output, role)

    def _find_refusal(self, step_id: str, command: ShellCommand) -> str:
        """Return the refusal that `patronictl` has printed for a typed command; otherwise an empty string.

        It counts only for a step that is not done, and whose own command requests an action that Patroni can refuse.
        """
        if not step_id or self._state.is_done(step_id):
            return ""
        step = self._state.course.step(step_id)
        if not is_watched(step, step.kind.target.command):
            return ""
        return find_patronictl_refusal(step, command.command, command.output)

    def _on_event(self, event: SessionEvent) -> None:
        if isinstance(event, RunFinished):
            self._candidates.pop(event.step, None)
        elif isinstance(event, LabCommandFinished):
            # The lesson may have begun again, with another leader.
            self.misplaced_commands.clear()
        elif isinstance(event, RunProgressed) and self._task_runner.active is not None:
            # If pghalab runs the step, typed commands did not complete it.
            self._candidates.pop(self._task_runner.active.step, None)
        elif isinstance(event, StatesChanged):
            for step in event.done:
                self._step_done(step)

    def _step_done(self, step_id: str) -> None:
        """Record which typed command completed a step, if one did."""
        course = self._state.course
        backend = self._state.backend
        run = self._task_runner.runs.get(step_id)
        if backend is None or (run is not None and run.awaits_effect):
            return
        step = course.step(step_id)
        patience = step.max_wait() + EFFECT_SECONDS
        now = time.time()
        matching, whole = self._matching_output.pop(step_id, (None, None))
        candidates = [
            command
            for command in self._candidates.pop(step_id, [])
            if now - command.until <= patience
            and (command is matching or _matches_step_command(step, command) or not command.is_navigation)
        ]
        if not candidates:
            _save_typed_command(backend.runner.progress, step_id, None)
            return

        def rank(command: ShellCommand) -> tuple[bool, bool, bool, float]:
            return command is matching, _matches_step_command(step, command), bool(command.ended), command.until

        completed_by = max(candidates, key=rank)
        _save_typed_command(backend.runner.progress, step_id, completed_by)
        run = self._set_last_run(
            backend, step, whole if whole is not None and completed_by is matching else completed_by
        )
        run.end("done", "", run.seconds)

    def _set_last_run(self, backend: Backend, step: Step, command: ShellCommand) -> LiveRun:
        """Make a typed command the step's last run, and return it."""
        run = LiveRun.restore(replace(command, step=step.id), fails=step.kind.fails)
        # A different command may complete the step too.
        is_own = _matches_step_command(step, command)
        run.is_own = is_own
        if is_own:
            _, run.command = describe_typed_command(step, command)
        if command.alone and (step.reads_output or is_own):
            comparison = compare_output(backend.runner, run, self._state.cluster)
            # Another command may rightly print more or in another format: without `grep`, or with `-w table`.
            must_fit = is_own and not command.may_have_echo
            run.comparison = comparison if comparison is not None and (must_fit or comparison.fits) else None
            if run.comparison is not None:
                backend.runner.journal.record_comparison(step.id, run.comparison)
        self._task_runner.runs[step.id] = run
        return run


def _save_typed_command(progress: Progress, step_id: str, command: ShellCommand | None) -> None:
    """Save which typed command completed a step; None if it was completed in another way."""
    record = progress.record(step_id)
    if command is None:
        record.by = ""
        record.by_at = 0.0
    else:
        record.by = command.who
        record.by_at = command.until
        if command.step_target is not None:
            record.ran_by = command.step_target.who
            record.ran = command.step_target.command
    progress.save()


def _list_possible_outputs(step: Step, command: ShellCommand) -> list[str]:
    """Return the texts that may be a command's real output, the most likely one first."""
    outputs = [command.output]
    if command.may_have_echo:
        outputs.append(command.read_without_echo())
        # Text that was typed into another command, such as `cat`, must not complete the step.
        if _matches_step_command(step, command):
            outputs.append(command.read_with_echo())
    if paged := command.read_paged():
        outputs.append(paged)
    return list(dict.fromkeys(outputs))


def _stops_step(step: Step, command: ShellCommand) -> bool:
    """Return whether a command has failed or was refused by Patroni, so that the step's later commands must not run."""
    if not is_watched(step, command.command):
        return False
    return bool(command.status or find_patronictl_refusal(step, command.command, command.output))


def _matches_step_command(step: Step, command: ShellCommand) -> bool:
    """Return whether a command is the step's own, as it was when the command began."""
    return _is_step_command(step, command.step_target, command.command)


def _is_step_command(step: Step, target: CommandTarget | None, text: str) -> bool:
    if target is None:
        return False
    own_forms = (split_command(target.command), split_command(step.kind.to_shell_command(target.command)))
    return split_command(text) in own_forms or step.kind.is_alternative(text)


def _is_part(command: ShellCommand, whole: str) -> bool:
    """Return whether a typed command is a part of the longer command `whole`."""
    words = " ".join(split_command(command.command))
    return bool(words) and words in " ".join(split_command(whole))


def _count_own_lines(before: list[ShellCommand], last: ShellCommand, step_command: str) -> int:
    """Return how many of the commands directly before `last` are lines of the step's command.

    A line that was typed again, also in a longer form, counts only the second time.
    """
    count = 0
    for following, candidate in pairwise([last, *reversed(before)]):
        expected = candidate.step_target.command if candidate.step_target else step_command
        if not _is_part(candidate, expected) or _is_part(candidate, following.command):
            break
        count += 1
    return count


def _is_unread(command: ShellCommand, whole: str) -> bool:
    """Return whether a typed command runs a program that `whole` names, and its pager was quit before the end."""
    return command.has_unread_pages and command.command.split()[0] in whole.split()
