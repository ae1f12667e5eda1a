"""What a participant's console reports to the server of the class, and the notices that it receives.

The server connects to the console's control socket under the client name `class`, and sends `{"last": …}`, the last
status that it knows, or null. It then receives `{"status": …}` after each change. It may send `{"notice": TEXT}`,
`{"help": true}` or `{"helped": true}` to set or clear the participant's request for help, `{"question": STEP}` while
the instructor presents the quiz question with this step id, and `{"diagnose": true}`, which makes the console look for
mistakes in the lab and reply with `{"problems": …}`.
"""

from __future__ import annotations

from dataclasses import dataclass

from pghalab.cluster.health import Health

NAME = "class"
"""The server's name at the control socket."""
MAX_TEXT_CHARACTERS = 5000
"""The most characters of a string, and items of a list, that both ends accept."""


@dataclass(frozen=True, slots=True)
class LabProblem:
    """A problem that the console has found in a participant's lab or current step, and how to fix it."""

    text: str
    fix: str = ""
    """How to fix it."""
    known: bool = True
    """False if `text` names something that could not be checked."""


@dataclass(frozen=True, slots=True)
class ShownGoal:
    """A goal of the open step, as the participant's screen shows it. Without goals, a line of the step's checks."""

    sign: str
    """`✓` reached, `○` open, `✗` failed, `◐` being checked, `!` a failed check without a goal; empty for a line."""
    text: str
    messages: tuple[str, ...] = ()
    """Why it is not reached."""


@dataclass(frozen=True, slots=True)
class RecentCommand:
    """A command of the participant, with its line breaks and without secrets."""

    shell: str
    """`postgres@pgha1`; empty for an action on the lab itself."""
    text: str
    exit_status: int | None = None
    running: bool = False


@dataclass(frozen=True, slots=True)
class ParticipantAnswer:
    """A participant's answer to one question of the course."""

    step: str
    choice: int | None = None
    """The index of the chosen option; None for an estimate."""
    estimate: float | None = None
    """In the unit of the question; None for a choice, or if only the value was measured."""
    measured: float | None = None
    """The value that a later step measured in the participant's lab."""


@dataclass(frozen=True, slots=True)
class IncompleteStep:
    """A step with a command that a participant has left without completing it."""

    step: str
    title: str
    """With the number of its lesson: `14 Restart the replicas`."""
    failed: bool = False
    """The step has failed, or was refused or interrupted. Otherwise, it was skipped."""


@dataclass(frozen=True, slots=True)
class ParticipantStatus:
    """Where a participant is in the course, and the state of their cluster."""

    lesson: str = ""
    """The id of the lesson; empty if no step was opened yet."""
    number: int = 0
    lesson_title: str = ""
    step: str = ""
    title: str = ""
    at: int = 0
    """The number of the step in its lesson, from 1."""
    of: int = 0
    since: float = 0.0
    """When the participant opened the step, as `time.time`. Looking at other steps meanwhile does not change it."""
    planned: float = 0.0
    """Planned seconds for the step."""
    settled: bool = False
    """There is nothing left to do in the step."""
    failures: int = 0
    """How often the step has failed since it was opened."""
    hints: int = 0
    """The number of the step's hints that were shown."""
    headline: str = ""
    """The cluster's state in one line."""
    health: Health = "unknown"
    in_drill: bool = False
    """The open lesson has broken something on purpose."""
    help_since: float = 0.0
    """When the participant asked for help, as `time.time`; 0 if they need none."""
    answers: tuple[ParticipantAnswer, ...] = ()
    """The participant's answers to all questions so far, in the order of the course."""
    undone: tuple[IncompleteStep, ...] = ()
    """The steps that failed or were skipped during the class, in the order of the course, without the open step."""
    goals: tuple[ShownGoal, ...] = ()
    """Empty once the step is done."""
    commands: tuple[RecentCommand, ...] = ()
    """The last commands, the oldest first."""
