"""`Run` collects the events of one run of a step, or of a command that the user typed, in a single object.

The events report the progress of the command, such as its output and its end.
"""

from __future__ import annotations

import re
import time
from dataclasses import dataclass
from pathlib import Path
from typing import cast

from pghalab.course.events import (
    SUCCESSFUL,
    CheckResult,
    ChecksEvaluated,
    Code,
    CommandEnded,
    CommandStarted,
    FiguresMeasured,
    Outcome,
    OutputCompared,
    RunEvent,
    StepEnded,
    StepStarted,
    StepStateChanged,
)
from pghalab.course.figures import Figures
from pghalab.course.steps import CommandTarget
from pghalab.lab.types import CommandResult, HowEnded, User

_NAVIGATION = re.compile(r"\s*(?:ls|ll|cd|pwd|clear|exit|history|whoami)(?:\s[^;&|>\n]*)?")
_ASSIGNMENTS = re.compile(r"^(?:[A-Za-z_]\w*=\w* +)+(?=\S)", re.MULTILINE)
"""Variables that are set for a single command."""


@dataclass(slots=True)
class Run:
    """A run of a step, or a command that the user typed in a shell.

    `apply` updates it from events. The console, the journal, recordings and reports all use it, so a new fact about a
    run needs a field here and in an event.
    """

    step: str = ""
    """Empty for a command that was typed while no step was open."""
    at: float = 0.0
    """When its command started, as `time.time`."""
    node: str = ""
    """`all` for every node, empty for an action on the lab itself."""
    user: str = ""
    command: str = ""
    """Empty if the step has no command."""
    log: Path | None = None
    """The file with its output."""
    output: str = ""
    """The output, if the command was typed, or the run is part of a recording or report. Otherwise, see `log`."""
    typed: bool = False
    """The user typed the command in a shell."""
    prepares: bool = False
    """pghalab ran the command to prepare the lab for another step."""
    rehearsal: bool = False
    """The run was part of a presentation's rehearsal."""
    how: HowEnded | None = None
    """How the command ended; None while it runs, or if that is unknown."""
    status: int | None = None
    """The exit status of the command."""
    seconds: float = 0.0
    """The duration of the command."""
    ended: float = 0.0
    """When the command and its checks ended, as `time.time`; 0 if unknown."""
    results: tuple[CheckResult, ...] = ()
    """The last results of the checks."""
    fits: bool | None = None
    """Whether the output was as expected; None if it was not compared."""
    summary: str = ""
    """The result of the comparison in a few words."""
    misfits: tuple[str, ...] = ()
    """A description of each unexpected difference."""
    outcome: Outcome | None = None
    """The result of the step. A typed command has one only if it is the command of the step."""
    reason: str = ""
    """Why the step is not done."""
    code: Code = ""
    """The machine-readable form of `reason`."""
    first: str = ""
    """For the code `order`: the step that must run first."""
    without: tuple[str, ...] = ()
    """For the code `unseen`: unreachable nodes that can be ignored, at the risk of losing rows that only they have."""
    duration: float = 0.0
    """The seconds from the start of the step to its result."""
    title: str = ""
    """The title that the step had at that time; empty if it is unknown, as for a typed command."""
    figures: Figures | None = None
    """The outage and the lost rows that the command has measured."""

    def apply(self, event: RunEvent | OutputCompared | StepStateChanged, at: float | None = None) -> None:
        """Update the fields from an event that happened at the time `at`, by default now."""
        at = time.time() if at is None else at
        match event:
            case StepStarted():
                self.at = at
                self.title = event.title
            case CommandStarted():
                self.at = at
                self.node = event.node
                self.user = event.user
                self.command = event.command
                self.log = event.log
                self.typed = event.typed
                self.prepares = event.prepares
            case CommandEnded():
                self.how = event.ended.how
                self.status = event.ended.exit_status
                self.seconds = event.ended.seconds
                self.ended = at
                if self.typed:
                    # A typed command is reported when it has ended.
                    self.at = at - self.seconds
            case FiguresMeasured():
                self.figures = event.figures
            case ChecksEvaluated():
                self.results = event.results
            case OutputCompared():
                self.fits = event.fits
                self.summary = event.summary
                self.misfits = event.misfits
            case StepEnded():
                self.outcome = event.outcome
                self.reason = event.reason
                self.code = event.code
                self.first = event.first
                self.without = event.without
                self.duration = event.seconds
                self.ended = at
            case StepStateChanged():
                self.outcome = event.state if event.state == "done" else None
                self.results = event.results
            case _:
                pass

    @property
    def who(self) -> str:
        """User and node: `postgres@pgha1`, `root on every node`; empty if it runs on no node, like an image build."""
        return CommandTarget(self.node, cast(User, self.user)).who if self.node else ""

    @property
    def result(self) -> CommandResult | None:
        """The result of the command; None while it runs, or if that is unknown."""
        return None if self.how is None else CommandResult(self.how, self.status, self.seconds)

    @property
    def is_navigation(self) -> bool:
        """Whether the command is one such as `ls` or `cd`, which cannot have changed the lab."""
        return _NAVIGATION.fullmatch(self.command) is not None

    @property
    def succeeded(self) -> bool:
        """Whether it succeeded, as far as is known. A typed command can succeed without completing its step."""
        if self.outcome:
            return self.outcome in SUCCESSFUL
        # If several lines were pasted at once, only the last one has a status.
        return self.status == 0 or (self.how == "exited" and self.status is None)


def split_command(text: str) -> list[str]:
    """Split a command into words, without leading variable assignments such as `PGUSER=app`.

    Semicolons and backslash continuations are removed, so that a command equals its form in bash's history. There, a
    loop of several lines is stored as one line with semicolons, and continued lines are joined.
    """
    return _ASSIGNMENTS.sub("", text.replace("\\\n", "")).replace(";", " ").split()
