"""The events of a running step, as the console, the journal and `pghalab run` use them."""

from __future__ import annotations

from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

from pghalab.codec import STORED_NAME, TRANSIENT, wire_name
from pghalab.course.figures import Figures
from pghalab.course.models import StepState
from pghalab.lab.types import CommandResult, Output

Outcome = Literal["done", "already", "past", "failed", "stopped", "refused"]
"""How a run ended. `already`: nothing was run, because the step is done. `past`: nothing was run, because later steps
have superseded it."""
SUCCESSFUL: tuple[Outcome, ...] = ("done", "already", "past")
"""The outcomes after which the next step can follow."""
Code = Literal[
    "", "busy", "guard", "unseen", "order", "checks", "command", "lab", "fault", "stopped", "declined", "stalled"
]
"""A machine-readable code for why a step is not done; `StepEnded.reason` explains it to users.

- `busy`: another step is running.
- `guard`: a precondition failed; `unseen`: a precondition could not be checked.
- `order`: another node must start first; `StepEnded.first` is the step that starts it.
- `checks`: a check failed; `command`: the command failed.
- `lab`: a node or the cluster did not answer.
- `stalled`: a preparation has ended the step, because the cluster no longer changed.
- `fault`: an internal error.
- `stopped`: the user stopped the step; `declined`: the user did not confirm a change.
"""


CheckVerdict = Literal["holds", "fails", "unknown"]
NOT_SHOWN = "the output does not show"
"""The start of `CheckResult.actual` if an output lacks expected text. The missing text follows."""
NO_EXPECTATION = "a check that passes"
"""Stands for the expected state if an error ended the check before it could describe one."""


@dataclass(frozen=True, slots=True)
class CheckResult:
    """The result of a check on one node, or on the whole cluster if `node` is None."""

    check: str
    """The statement that was checked: `etcd runs as postgres`."""
    ok: bool
    actual: str = field(metadata={STORED_NAME: "saw"})
    expected: str = field(metadata={STORED_NAME: "wanted"})
    node: str | None = None
    known: bool = True
    """False if the check was inconclusive, for example because the node is unreachable. `ok` is then False too."""
    begins: bool = False
    """The service was started a moment ago, so the check may still pass by itself."""
    number: int = 0
    """The position of the check in its step, from 1; 0 outside a step, or if it is unknown."""
    observed: str = ""
    """The observed error or value, shown as a detail when the lesson author's message has replaced `actual`."""
    error: str = field(default="", metadata={TRANSIENT: True})
    """The raw error of a program or a parser. `FailureMessages` decides whether the learner sees it."""

    @property
    def verdict(self) -> CheckVerdict:
        """The result in one word: `holds`, `fails`, or `unknown` if the state could not be determined."""
        if self.ok:
            return "holds"
        return "fails" if self.known else "unknown"

    @property
    def is_reworded(self) -> bool:
        """Whether the check failed, and `actual` is a whole sentence for the learner instead of the observed state."""
        return self.verdict == "fails" and not self.expected

    @property
    def names_expectation(self) -> bool:
        """Whether a message can leave out `expected`, because `actual` contains it or nothing specific is expected."""
        return self.actual.startswith(NOT_SHOWN) or self.expected == NO_EXPECTATION


def explain(result: CheckResult) -> str:
    """Describe a check that did not pass in one line: the node, the actual and the expected state."""
    where = f"{result.node}: " if result.node and result.node not in result.actual else ""
    if not result.known:
        return f"“{result.check}” cannot be checked: {where}{result.actual}"
    if result.is_reworded and result.observed:
        node = f" on {result.node}" if result.node and result.node not in result.observed else ""
        return f"{result.actual} Observed{node}: {result.observed}"
    if not result.expected:
        return result.actual
    if result.names_expectation:
        return f"{where}{result.actual}"
    if result.check == result.expected or result.check.endswith(f" {result.expected}"):
        return f"{where}{result.actual} (expected: {result.check})"
    return f"{where}{result.actual} (expected {result.check}: {result.expected})"


def cut_expectation(text: str) -> str:
    """Return a message from `explain` without its suffix “(expected …)”."""
    return text.partition(" (expected")[0]


@wire_name("StepStarted")
@dataclass(frozen=True, slots=True)
class StepStarted:
    """A step began."""

    step: str
    title: str


@wire_name("CommandStarted")
@dataclass(frozen=True, slots=True)
class CommandStarted:
    """A step's command began on `node`, which is `all` for every node.

    `node` is empty for an operation on the lab's containers, such as creating them. The whole output goes to `log`.
    """

    step: str
    node: str
    user: str
    command: str
    log: Path
    typed: bool = False
    """The user typed it in a shell while the step was open. Only a `CommandEnded` follows."""
    prepares: bool = False
    """pghalab ran the command to prepare the lab for another step."""


@wire_name("Printed")
@dataclass(frozen=True, slots=True)
class OutputPrinted:
    """The step's command printed something."""

    step: str
    output: Output


@wire_name("CommandEnded")
@dataclass(frozen=True, slots=True)
class CommandEnded:
    """The step's command ended."""

    step: str
    ended: CommandResult


@wire_name("Measured")
@dataclass(frozen=True, slots=True)
class FiguresMeasured:
    """The step's command has measured an outage or lost rows."""

    step: str
    figures: Figures


@wire_name("ConfirmNeeded")
@dataclass(frozen=True, slots=True)
class ConfirmNeeded:
    """The step waits until the user confirms a change; `diff` is the preview that `patronictl` printed."""

    step: str
    diff: str


@wire_name("ChecksSeen")
@dataclass(frozen=True, slots=True)
class ChecksEvaluated:
    """The results of one poll of a step's checks; `final` is true for the last poll."""

    step: str
    results: tuple[CheckResult, ...]
    final: bool


@wire_name("StepEnded")
@dataclass(frozen=True, slots=True)
class StepEnded:
    """A step ended. If it is not done, `reason` explains why to users, and `code` to programs."""

    step: str
    outcome: Outcome
    seconds: float
    reason: str = ""
    code: Code = ""
    first: str = ""
    """For the code `order`: the step that must run first."""
    without: tuple[str, ...] = ()
    """For the code `unseen`: unreachable nodes that can be ignored, at the risk of losing rows that only they have."""


@wire_name("Compared")
@dataclass(frozen=True, slots=True)
class OutputCompared:
    """The output of a command was compared with the expected one."""

    step: str
    fits: bool
    summary: str
    """The result in a few words."""
    misfits: tuple[str, ...] = ()
    """A description of each difference."""


@wire_name("StepSeen")
@dataclass(frozen=True, slots=True)
class StepStateChanged:
    """A step's state changed while the step was not running, for example because its checks now pass."""

    step: str
    state: StepState
    results: tuple[CheckResult, ...] = ()


RunEvent = (
    StepStarted
    | CommandStarted
    | OutputPrinted
    | CommandEnded
    | FiguresMeasured
    | ConfirmNeeded
    | ChecksEvaluated
    | StepEnded
)
