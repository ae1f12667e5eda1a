"""The run of a step's command as the console shows it: its latest output, progress and result."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import fields
from typing import TYPE_CHECKING, Literal

from pghalab.course.events import (
    CommandEnded,
    ConfirmNeeded,
    Outcome,
    OutputCompared,
    OutputPrinted,
    RunEvent,
    StepEnded,
    StepStarted,
    StepStateChanged,
)
from pghalab.course.models import Step
from pghalab.course.progress.step_status import StepStatus
from pghalab.course.run import Run
from pghalab.lab.types import ProgressLine
from pghalab.session.output_buffer import OutputBuffer
from pghalab.session.shells.shell_commands import ShellCommand
from pghalab.text import clean, truncate

if TYPE_CHECKING:
    from pghalab.course.output_diff.models import OutputComparison


LONG_CHECK_SECONDS = 1.0
"""If a step's checks take at least this many seconds, the total time is shown beside the command's time."""


def format_progress(progress: ProgressLine | None) -> str:
    """Return progress as text to append to a title; empty if there is none."""
    if progress is None:
        return ""
    return f" · {progress.number} of {progress.of}: {truncate(clean(progress.words), 50)}"


class LiveRun(Run):
    """A run that the console follows: with its latest output, and what it waits for."""

    def __init__(self, step: str, clock: Callable[[], float] = time.monotonic, *, fails: bool = False) -> None:
        super().__init__(step)
        self.fails = fails
        """The command is expected to fail."""
        self.is_own = True
        """The command is the one that the step prescribes, or pghalab ran it for the step.

        It is False for a different typed command that only had the same effect.
        """
        self.buffer = OutputBuffer()
        self.progress: ProgressLine | None = None
        """The last progress line of the command, if it reports any."""
        self.comparison: OutputComparison | None = None
        """The comparison with the expected output, once the command has ended."""
        self.waits_for_confirmation = False
        self.diff = ""
        """The change that waits for confirmation."""
        self.stopping = False
        """The run is being cancelled."""
        self.preparation = ""
        """What is done before the step begins, such as `saving a snapshot`."""
        self._clock = clock
        self._started = clock()

    @classmethod
    def restore(cls, run: Run, *, fails: bool) -> LiveRun:
        """Return a `LiveRun` with the fields and the output of a saved `Run`, or of one that the user typed."""
        live = cls(run.step, fails=fails)
        for field in fields(Run):
            setattr(live, field.name, getattr(run, field.name))
        live.buffer.feed(run.output)
        live.buffer.close()
        return live

    def apply(self, event: RunEvent | OutputCompared | StepStateChanged, at: float | None = None) -> None:
        """Add what an event reports."""
        super().apply(event, at)
        self.waits_for_confirmation = isinstance(event, ConfirmNeeded)
        match event:
            case StepStarted():
                # A snapshot that was saved first does not count.
                self._started = self._clock()
            case ConfirmNeeded():
                self.diff = event.diff
            case OutputPrinted():
                self.buffer.feed(event.output.text)
                self.progress = event.output.progress or self.progress
            case CommandEnded() | StepEnded():
                self.buffer.close()
            case _:
                pass

    def end(self, outcome: Outcome, reason: str, seconds: float | None = None) -> None:
        """End the run, with its duration if it is known."""
        self.apply(StepEnded(self.step, outcome, self.elapsed if seconds is None else seconds, reason))

    @property
    def active(self) -> bool:
        """Whether pghalab is running the step now. It is False for a command that the user has typed."""
        return self.outcome is None and not self.typed

    @property
    def awaits_effect(self) -> bool:
        """Whether the user has typed the command, and the step's checks are still waiting for its effect."""
        return self.outcome is None and self.typed

    def question(self, status: StepStatus) -> Literal["", "change", "without", "again"]:
        """Return the question that the user has to answer after the run, given the step's status; empty for none.

        `change` asks whether to apply a change of the configuration. `without` asks whether to start without the
        unreachable nodes in `self.without`, which may lose rows. `again` asks whether to run a step that is already
        done.
        """
        if self.waits_for_confirmation:
            return "change"
        if status.done:
            return "again" if self.outcome == "already" else ""
        return "without" if self.without else ""

    @property
    def failed_as_expected(self) -> bool:
        """The command failed, as intended, and the step is done."""
        return self.fails and self.outcome == "done" and bool(self.status)

    @property
    def elapsed(self) -> float:
        """The seconds that the run has taken so far, or took."""
        return self._clock() - self._started if self.outcome is None else self.duration

    @property
    def activity(self) -> str:
        """What the run does now, in one line."""
        if self.awaits_effect:
            return f"checking · {self.facts}"
        if self.stopping:
            return "stopping…"
        if self.waits_for_confirmation:
            return "waiting for your confirmation"
        if self.preparation:
            return f"{self.preparation} {self.elapsed:.0f} s"
        if self.command and self.how is None:
            return f"running {self.elapsed:.0f} s{format_progress(self.progress)}"
        return f"checking {self.elapsed:.0f} s"

    @property
    def facts(self) -> str:
        """One line with where the command was typed, how it ended and how long it took.

        The step's status is left out, because that can change after the run.
        """
        parts = [f"typed in {self.who}"] if self.typed else []
        if self.failed_as_expected:
            parts.append("the command failed, as expected")
        elif self.status:
            parts.append(f"the command ended with an error (status {self.status})")
        elif self.status is None and self.how not in (None, "exited") and not self.typed:
            parts.append({"timeout": "timed out", "stopped": "stopped", "lost": "connection lost"}[str(self.how)])
        took = self.elapsed if self.how is None else self.seconds
        # A run that ended with a crash of its console has no duration.
        parts.append(f"{took:.1f} s" if self.ended or self.outcome is None else "duration unknown")
        if self.elapsed - took >= LONG_CHECK_SECONDS:
            parts.append(f"{self.elapsed:.1f} s with the checks")
        return " · ".join(parts)


def describe_typed_command(step: Step, command: ShellCommand) -> tuple[str, str]:
    """Return the `user@node` of the shell in which the user typed a step's command, and the command to show for it.

    That is the command as the lesson has it. The typed text could include variables that the user has set, such as a
    password.
    """
    assert command.step_target is not None
    return command.who, step.kind.to_shell_command(command.step_target.command)


def hides_solution(step: Step, run: LiveRun | None, status: StepStatus) -> bool:
    """Return whether a step's command must be hidden, because it solves an exercise that is not done.

    Once pghalab has run the command, it is no longer hidden.
    """
    ran = run is not None and not run.typed
    return step.kind.exercise and not ran and not status.done
