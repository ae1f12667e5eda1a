"""The events that a console's session publishes, and the bus that delivers them to the screens.

Packages that build on the session define further events.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Literal

from pghalab.cluster.models import Change, ClusterState

if TYPE_CHECKING:
    from pghalab.course.events import Outcome
    from pghalab.course.run import Run

Severity = Literal["information", "warning", "error"]
_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class SessionEvent:
    """The base class of all events on a session's bus. A subclass without fields needs no `@dataclass`."""


class CourseRead(SessionEvent):
    """The lessons were read."""


class LabOpened(SessionEvent):
    """The console has connected to the lab."""


class ControlChanged(SessionEvent):
    """No console controls the lab any more; this one can take control."""


class LabErrorChanged(SessionEvent):
    """The lab became unavailable, available again, or has another problem."""


@dataclass(frozen=True, slots=True)
class StepOpened(SessionEvent):
    """The user opened a step."""

    step: str


@dataclass(frozen=True, slots=True)
class HintShown(SessionEvent):
    """The user saw a hint."""

    step: str
    shown: int
    """The number of the step's hints that are shown."""


@dataclass(frozen=True, slots=True)
class StatesChanged(SessionEvent):
    """The status of some steps changed."""

    steps: frozenset[str]
    done: frozenset[str] = frozenset()
    """The steps among them that have just become done."""


class ObstacleChanged(SessionEvent):
    """The reason why the open lesson cannot begin has changed, or the message about an unplanned failover has."""


class WaitChanged(SessionEvent):
    """The wait of the open step has other causes, has stalled, or has ended."""


@dataclass(frozen=True, slots=True)
class NoticesChanged(SessionEvent):
    """A problem of the lab or of the saved progress has appeared, or is gone."""

    new: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class ClusterUpdated(SessionEvent):
    """There is new data about the cluster."""

    cluster: ClusterState
    change: Change


class TaskStarted(SessionEvent):
    """A step or a lab command began."""


class RunProgressed(SessionEvent):
    """The running step began to print, evaluated its checks, or changed in another way."""


class OutputContinued(SessionEvent):
    """The running step printed more output, and nothing else has changed."""


@dataclass(frozen=True, slots=True)
class RunFinished(SessionEvent):
    """The running step ended."""

    step: str
    outcome: Outcome


class SetupProgressChanged(SessionEvent):
    """A setup step (a hidden script that runs before the next visible step) was queued, began or ended."""


class ConfirmationAsked(SessionEvent):
    """The running step waits until a change of the configuration is confirmed with `TaskRunner.confirm`."""


class LabCommandProgressed(SessionEvent):
    """The running lab command printed output."""


class LabCommandFinished(SessionEvent):
    """The running lab command ended."""


@dataclass(frozen=True, slots=True)
class ShellOpened(SessionEvent):
    """A shell of the console is open; `again` if it replaces a lost one."""

    number: int
    node: str
    user: str
    again: bool = False


@dataclass(frozen=True, slots=True)
class ShellLost(SessionEvent):
    """The node of a shell was lost; the shell is reopened when the node is back."""

    number: int
    node: str
    user: str
    reason: str
    unsure: int = 0
    """Bytes typed since the node's last output, which may not have arrived."""


@dataclass(frozen=True, slots=True)
class ShellClosed(SessionEvent):
    """A shell of the console ended, failed to open, or was closed."""

    number: int
    node: str
    user: str
    status: int | None = None
    reason: str = ""


@dataclass(frozen=True, slots=True)
class ShellTrackingChanged(SessionEvent):
    """A shell's prompt has changed its user or node, or the tracking of its commands has stopped or resumed.

    `reason` is why commands cannot be tracked; it is empty if they can.
    """

    number: int
    reason: str = ""


@dataclass(frozen=True, slots=True)
class StepAttempted(SessionEvent):
    """The user has typed something like a step's command, but not exactly, or in the wrong shell.

    No `RunFinished` follows.
    """

    step: str
    wait_seconds: float
    """The attempt has failed unless the step is done within this time."""


@dataclass(frozen=True, slots=True)
class CommandTyped(SessionEvent):
    """A command typed in a shell has ended."""

    run: Run


@dataclass(frozen=True, slots=True)
class QuestionShown(SessionEvent):
    """The audience of a presentation is asked a multiple-choice question, or to estimate a number."""

    step: str
    text: str
    options: tuple[str, ...]
    """Empty for an estimate."""
    at: float = 0.0
    """When it was asked, as a Unix timestamp. It distinguishes two polls on the same question."""


@dataclass(frozen=True, slots=True)
class QuestionHidden(SessionEvent):
    """The audience can no longer answer."""

    step: str


@dataclass(frozen=True, slots=True)
class VotesCounted(SessionEvent):
    """The votes for each option of a question so far."""

    step: str
    counts: tuple[int, ...]


@dataclass(frozen=True, slots=True)
class EstimatesReceived(SessionEvent):
    """All of the audience's estimates for a step so far."""

    step: str
    """The step that asks; a later one measures the value (`EstimateStep.measured_by`)."""
    estimates: tuple[float, ...]
    """In the unit of the question, in ascending order."""


@dataclass(frozen=True, slots=True)
class NoticePosted(SessionEvent):
    """A short message for the user."""

    text: str
    severity: Severity = "information"
    seconds: float | None = None
    """For how long it is shown; None for the usual time."""


Listener = Callable[[SessionEvent], object]


class Bus:
    """Passes events to listeners, in order."""

    def __init__(self) -> None:
        self._listeners: list[Listener] = []

    def listen(self, listener: Listener) -> None:
        """Add a listener."""
        self._listeners.append(listener)

    def unlisten(self, listener: Listener) -> None:
        """Remove a listener."""
        if listener in self._listeners:
            self._listeners.remove(listener)

    def publish(self, event: SessionEvent) -> None:
        """Pass an event to every listener. An error in one affects neither the others nor the caller."""
        for listener in tuple(self._listeners):
            try:
                listener(event)
            except Exception:
                _log.exception("%s was not handled", type(event).__name__)

    def notice(self, text: str, severity: Severity = "information") -> None:
        """Show the user a short message."""
        self.publish(NoticePosted(text, severity))
