"""Connect a session to a recording of the course, and replay the recorded steps instead of running them.

A run is one recorded command with its result. The playback position is the time in the recording that the console
shows.
"""

from __future__ import annotations

import tempfile
from collections.abc import AsyncGenerator, Awaitable, Callable, Collection, Iterable, Mapping
from contextlib import aclosing
from dataclasses import replace
from pathlib import Path

from pghalab.course.captured_values import collect_values, find_values
from pghalab.course.diagnostics import Diagnosis
from pghalab.course.diagnostics.lab_diagnosis import LabDiagnosis
from pghalab.course.events import (
    CheckResult,
    ChecksEvaluated,
    CommandEnded,
    CommandStarted,
    Outcome,
    OutputPrinted,
    RunEvent,
    StepEnded,
    StepStarted,
)
from pghalab.course.journal import Journal
from pghalab.course.journal.reader import History
from pghalab.course.models import ClusterPrecondition, Course, Step, StepState
from pghalab.course.progress.progress import Progress
from pghalab.course.progress.step_status import StepStatus
from pghalab.course.recording import SETTLE_SECONDS, CourseRecording, find_outdated_steps, is_current, migrate_recording
from pghalab.course.run import Run
from pghalab.course.running.intended_faults import NO_FAULTS, IntendedFaults
from pghalab.course.running.run_options import DEFAULT_OPTIONS, RunOptions
from pghalab.course.running.runner import Runner
from pghalab.course.running.step_execution import StepExecution
from pghalab.course.steps import CommandTarget
from pghalab.lab.host.paths import state_dir
from pghalab.lab.types import CommandResult, Output, ReportText, User
from pghalab.replay.lab import PlaybackPosition, RecordedLab, RecordedMonitor, recording_error
from pghalab.replay.shell import play_output
from pghalab.session.backend import Backend, Connect
from pghalab.suggested_commands import REPLAY_LAB

_PRECISION_SECONDS = 0.001
"""The precision of the times in a recording, in seconds."""


class RecordedRunner(Runner):
    """A step runner that replays recorded output. The playback position decides which commands are done."""

    def __init__(
        self, course: Course, lab: RecordedLab, progress: Progress, journal: Journal, position: PlaybackPosition
    ) -> None:
        super().__init__(course, lab, progress, journal)
        self.position = position
        self._recorded_steps = position.recorded.steps
        self._update_states()

    def _recorded_step(self, step: Step) -> Run | None:
        return self._recorded_steps.get(step.id) if step.kind.acts else None

    def _state(self, step: Step) -> StepState:
        """Return a step's state at the playback position. A text or a question is done once the user completes it."""
        if not step.kind.acts:
            return "done" if step.kind.is_completed(self.progress.record(step.id)) else "todo"
        played = self._recorded_step(step)
        return "done" if played is not None and played.ended <= self.position.at else "todo"

    def _update_states(self) -> None:
        self.statuses.update({step.id: self._status(step) for step in self.course.steps})

    def show_step(self, step_id: str) -> None:
        """Seek to the end of the step if it is done, else to just before it."""
        super().show_step(step_id)
        self.position.move(self._find_playback_time(self.course.step(step_id)))
        self._update_states()

    def _find_playback_time(self, step: Step) -> float:
        """Return the playback time for a step, always within its lesson: others may have been recorded on another lab.

        For a step without a command, that is just before the next command. It never seeks back within the lesson.
        """
        now = self.position.at
        played = self._recorded_step(step)
        if played is not None and played.ended <= now:
            return played.ended
        steps = self.course.lesson_of(step.id).steps
        if not (runs := self._list_runs(steps)):
            return now
        end = self._find_settled_time(runs)
        upcoming = self._list_runs(steps[steps.index(step) :])
        moment = upcoming[0].at - _PRECISION_SECONDS if upcoming else end
        return max(now, moment) if now <= end else moment

    def _list_runs(self, steps: Iterable[Step]) -> list[Run]:
        return [played for step in steps if (played := self._recorded_step(step)) is not None]

    def _find_settled_time(self, runs: Iterable[Run]) -> float:
        """Return the time `SETTLE_SECONDS` after the last of these runs, or just before the next run if sooner."""
        ended = max(run.ended for run in runs)
        later = (max(ended, run.at - _PRECISION_SECONDS) for run in self._recorded_steps.values() if run.at >= ended)
        return min([ended + SETTLE_SECONDS, *later])

    async def check(self, step_ids: Iterable[str]) -> dict[str, tuple[CheckResult, ...]]:
        """Return the recorded results of these steps."""
        return {step_id: self._status(self.course.step(step_id)).results for step_id in step_ids}

    async def evaluate(self, step_id: str) -> StepStatus:
        """Return the recorded status of a step."""
        self._update_states()
        return self.statuses[step_id]

    async def check_condition(self, condition: ClusterPrecondition) -> list[CheckResult]:
        """Return no failed checks: the recorded cluster met each lesson's precondition."""
        return []

    async def revive_nodes(self, report: ReportText, without: Collection[str] = ()) -> list[str]:
        """Do nothing: the recorded nodes were running."""
        return []

    async def start_services(
        self, report: ReportText, without: Collection[str] = (), faults: IntendedFaults = NO_FAULTS
    ) -> bool:
        """Do nothing: the recorded cluster was running."""
        return False

    async def follow_swap(self) -> None:
        """Do nothing: the playback position decides which cluster is in place."""

    def repeat(self, step_id: str) -> None:
        """Do nothing: the playback position decides which steps are done."""

    async def recognise_cluster(self) -> None:
        """Do nothing: a recording has one cluster."""

    def _status(self, step: Step) -> StepStatus:
        state = self._state(step)
        played = self._recorded_step(step)
        return StepStatus(state, played.results if played is not None and state == "done" else (), at=self.position.at)

    async def diagnose(self, step_id: str) -> tuple[Diagnosis, ...]:
        """Return no detected mistakes for a step, because there is no live cluster to inspect."""
        return ()

    async def diagnose_lab(self, *, reveals: bool = False) -> LabDiagnosis:
        """Return no detected mistakes for the lab, with a note that a recording cannot be inspected."""
        return LabDiagnosis((), unchecked=(str(recording_error().what),))

    async def find_refusal(self, step_id: str) -> str:
        """Return a message if a step's command is not in the recording; otherwise an empty string."""
        step = self.course.step(step_id)
        return "" if not step.kind.acts or self._recorded_step(step) is not None else describe_missing_step(step)

    async def judge(
        self, step_id: str, command: CommandResult | None, output: str, *, waited: float, refusal: str = ""
    ) -> AsyncGenerator[RunEvent, None]:
        """Yield the step's recorded result as the verdict on a command that the user has typed."""
        status = await self.evaluate(step_id)
        yield ChecksEvaluated(step_id, status.results, True)
        yield StepEnded(step_id, "done" if status.done else "failed", 0.0 if command is None else command.seconds)

    async def save_versions(self) -> None:
        """Do nothing: the recording already has the versions of pghalab, the course and the nodes' programs."""

    def get_output(self, step_id: str) -> str | None:
        """Return the recorded output of a step, if it is done at the playback position."""
        played = self._recorded_steps.get(step_id)
        return played.output if played is not None and played.ended <= self.position.at else None

    @property
    def values(self) -> dict[str, str]:
        """The values that the recorded steps have captured from their output, up to the playback position."""
        return collect_values(self.course, lambda step: find_values(step, self.get_output(step.id) or ""))

    def fill_target(self, step: Step, members: Mapping[str, str]) -> CommandTarget:
        """Return the recorded command of a step, and where it ran."""
        recorded = self._recorded_step(step)
        target = super().fill_target(step, members)
        if recorded is None or not target.command:
            return target
        # For a configuration change, the console shows the diff command, but the recording has the one that applies it.
        command = target.command if step.kind.to_shell_command(target.command) == recorded.command else recorded.command
        user: User = "root" if recorded.user == "root" else "postgres"
        return CommandTarget(recorded.node, user, command)

    async def fetch_target(self, step: Step, command: str | None = None) -> CommandTarget:
        """Return the recorded command of a step, and where it ran. A replay has no other commands."""
        return self.fill_target(step, {})

    async def run(self, step_id: str, options: RunOptions = DEFAULT_OPTIONS) -> AsyncGenerator[RunEvent, None]:
        """Replay a step. A different command in `options` is refused."""
        if options.command is not None:
            yield StepEnded(step_id, "refused", 0.0, recording_error().what, "lab")
            return
        async with aclosing(super().run(step_id, replace(options, free_subnet=False))) as events:
            async for event in events:
                yield event

    async def _execute(
        self, execution: StepExecution, is_done: Callable[[], Awaitable[bool]] | None
    ) -> AsyncGenerator[RunEvent, None]:
        step = execution.step
        played = self._recorded_step(execution.step)
        if not step.kind.acts:
            async for event in super()._execute(execution, is_done):
                yield event
            return
        yield execution.report(StepStarted(step.id, self.names.adapt_text(step.title)))
        if played is None:
            yield execution.end("refused", describe_missing_step(step), code="lab")
        elif self._state(step) == "done" and is_done is not None:
            yield execution.end("already")
        else:
            async with aclosing(self._play(execution, played)) as events:
                async for event in events:
                    yield event

    def get_recorded_run(self, step_id: str) -> Run | None:
        """Return the recorded run of a step, if the step is done at the playback position and has a command."""
        played = self._recorded_step(self.course.step(step_id))
        if played is None or played.ended > self.position.at or not played.command:
            return None
        return replace(played, outcome=_get_outcome(played), duration=played.seconds)

    def read_history(self, lines: int = 0) -> History:
        """Return the timeline of all recorded commands and cluster changes; `lines` is ignored."""
        return History(self.position.recorded.timeline, self._recorded_steps.values(), lambda run: run.output)

    async def _play(self, execution: StepExecution, played: Run) -> AsyncGenerator[RunEvent, None]:
        step = execution.step.id
        self.position.move(played.at)
        if played.command:
            with self.journal.log(step) as log:
                yield execution.report(CommandStarted(step, played.node, played.user, played.command, log.path))
                async for piece in play_output(self.position, played):
                    log.write(piece)
                    yield OutputPrinted(step, Output("stdout", piece))
            self.position.move(played.at + played.seconds)
            yield execution.report(CommandEnded(step, played.result or CommandResult("exited", 0, played.seconds)))
        self.position.move(played.ended)
        if played.results:
            yield execution.report(ChecksEvaluated(step, played.results, True))
        yield execution.end(_get_outcome(played), played.reason)


def _get_outcome(played: Run) -> Outcome:
    """Return a recorded run's outcome. A step that was already done when it was recorded counts as done now."""
    return "done" if played.outcome in (None, "already") else played.outcome


def describe_missing_step(step: Step) -> str:
    """Return why a step cannot be played."""
    return f"the step `{step.id}` is not in this recording, which was made with another version of the course"


MAX_DIFFERENCES = 3
"""Maximum number of differences named in a notice."""


def recorded_backend(position: PlaybackPosition) -> Connect:
    """Return a function that connects a session to a recording; progress is not saved."""

    async def connect(lab_name: str, course: Course) -> Backend:
        folder = tempfile.TemporaryDirectory(prefix="pghalab-replay-", ignore_cleanup_errors=True)
        position.recorded = migrate_recording(position.recorded, course)
        lab = RecordedLab(position, folder.cleanup)
        lab.problems = describe_outdated(course, position.recorded)
        progress = Progress(Path(folder.name, "progress.json"), read_only=True)
        runner = RecordedRunner(course, lab, progress, Journal(Path(folder.name, "journal")), position)
        return Backend(
            lab=lab,
            runner=runner,
            monitor=lambda publish, *_: RecordedMonitor(position, publish),
            folder=state_dir(REPLAY_LAB),
            recorded=position,
        )

    return connect


def describe_outdated(course: Course, recorded: CourseRecording) -> tuple[str, ...]:
    """Return a notice if the recording was made with another version of the course."""
    if is_current(course, recorded):
        return ()
    outdated = find_outdated_steps(course, recorded)
    if not outdated:
        return ()
    more = f" and {len(outdated) - MAX_DIFFERENCES} more" if len(outdated) > MAX_DIFFERENCES else ""
    return (
        f"This recording was made with another version of the course: {'; '.join(outdated[:MAX_DIFFERENCES])}{more}.",
    )
