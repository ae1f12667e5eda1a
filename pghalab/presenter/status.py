"""The status of a presentation: the snapshot from which the projector, the notes and the web page are drawn."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from pghalab.cluster.models import ClusterState
from pghalab.presenter.confirmation import Confirmation
from pghalab.presenter.findings import FindingStatus
from pghalab.presenter.measurements import Measurement
from pghalab.presenter.position import Position
from pghalab.presenter.recorded_playback import StepRecording
from pghalab.presenter.switches import Switches
from pghalab.session.events import SessionEvent
from pghalab.session.live_run import LiveRun
from pghalab.session.steps.step_command import StepCommand

LEFT_OUT = "Not run, because its goal was already reached."


@dataclass(frozen=True, slots=True)
class CommandStatus:
    """The command of a presented step, with the user and the node that run it."""

    step: str
    who: str
    """`postgres@pgha1` or `root on every node`; empty for actions on the lab itself."""
    text: str


@dataclass(frozen=True, slots=True)
class CommandWithOutput:
    """One of a step's commands, with what it has printed."""

    command: str
    output: str


@dataclass(frozen=True, slots=True)
class GoalStatus:
    """A goal of a step, with this lab's node names filled in."""

    text: str
    reached: bool


@dataclass(frozen=True, slots=True)
class WaitStatus:
    """A wait that keeps the presenter from continuing."""

    text: str
    """The reason for the wait, and how long it has lasted."""
    skip_does: str
    """What the Skip key does during this wait."""


@dataclass(frozen=True, slots=True)
class PlayerStatus:
    """The commands that were entered so far, and the one that is being typed."""

    commands: tuple[CommandStatus, ...]
    transcripts: Mapping[str, tuple[CommandWithOutput, ...]]
    """The commands of each step's last run, by step id."""
    left_out_steps: frozenset[str]
    """The steps whose command did not run, because the cluster did not need it."""
    text: str
    """The active step's command, without the parts that the cluster's current state makes unnecessary."""
    is_busy: bool
    """The active step is being checked before its command is typed or entered."""
    has_following: bool
    """The active step has more commands than the typed one."""
    untracked_reason: str
    """Why the console cannot track the shell's commands and their results; empty if it can."""


@dataclass(frozen=True, slots=True)
class PageCapture:
    """The parts of a page that change with the lab, as they were at one point in time."""

    at: float
    """As `time.time`."""
    cluster: ClusterState
    has_story: bool
    command: StepCommand
    goals: tuple[GoalStatus, ...]
    measurement: Measurement
    run: LiveRun | None
    """The step's last run; None if there is none, or if its command was left out."""
    transcript: tuple[CommandWithOutput, ...]
    is_left_out: bool


@dataclass(frozen=True, slots=True)
class PresentationStatus:
    """A presentation at one moment."""

    position: Position
    switches: Switches
    player: PlayerStatus
    seconds: int
    """The seconds since the presentation began, or restarted. Leaving the title page resets them."""
    votes_by_step: Mapping[str, tuple[int, ...]]
    estimates_by_step: Mapping[str, tuple[float, ...]]
    capture: PageCapture | None
    """The capture of the earlier page on the screen; None for the current step, and for a page before the start."""
    wait: WaitStatus | None
    recording: StepRecording | None
    """The recording that replaces the running command's output."""
    story_start: float
    """When a step last disrupted a working cluster, as in `ClusterState`."""
    repair_reason: str
    """Why the cluster is being repaired, or was repaired, for the active step; empty without a repair."""
    findings: tuple[FindingStatus, ...]
    confirmation: Confirmation | None
    notices: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class PresentationChanged(SessionEvent):
    """The status of the presentation has changed, which it does at least every second."""

    status: PresentationStatus
