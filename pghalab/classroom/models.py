"""A class and its participants, as the server saves them."""

from __future__ import annotations

import re
from dataclasses import dataclass, field, replace
from operator import attrgetter

from pghalab.course.definition import BUILTIN
from pghalab.presenter.audience.address import new_code

FIRST_GROUP = "a"
"""The letter in the names of a class's labs: `class-a1`. Another class on the same engine has the next letter."""
_LAB = re.compile(r"class-(?:(?P<group>[a-z])(?:\d+|-lesson-.+)|lesson-.+)")
MAX_PARTICIPANTS = 200
EARLIER_STATE = "earlier state"
"""The `target` of a lab that returns to its state from before the last move. No lesson has an id with a space."""


@dataclass(frozen=True, slots=True)
class Participant:
    """A place in the class: a lab, and the participant who has taken it."""

    number: int
    lab: str
    code: str = field(repr=False)
    """The secret part of the URL of the participant's console."""
    name: str = ""
    """As the participant typed it; empty while the place is free."""
    help_since: float = 0.0
    """When they asked for help, as `time.time`; 0 if they need none."""
    ready: bool = False
    """The lab was created."""
    paused: bool = False
    """The lab is paused, or is about to be."""
    removed: bool = False
    """The participant was removed, and the lab is being deleted."""
    target: str = ""
    """The id of the lesson to which the lab is being moved, or `EARLIER_STATE`; empty if it stays."""
    moved: float = 0.0
    """When the last move to a lesson began, as `time.time`."""

    @property
    def free(self) -> bool:
        """Whether a new participant can take this place."""
        return not self.name and not self.removed


@dataclass(frozen=True, slots=True)
class ParticipantResult:
    """The work of a participant, which remains after their lab is deleted."""

    number: int
    name: str
    lessons: tuple[str | int, ...] = ()
    """The ids of the lessons whose steps with a command are all done. Release 0.9.0 saved their numbers."""
    minutes: int = 0
    """The time between their commands and answers, without long pauses."""
    begun: tuple[str | int, ...] = ()
    """The ids of the other lessons in which they ran a command or gave an answer."""
    alone: int = 0
    """The number of exercises that they solved without help."""
    with_hints: int = 0
    """The number of exercises that they solved with hints."""
    with_solution: int = 0
    """The number of exercises that they solved with the solution."""

    @property
    def key(self) -> tuple[int, str]:
        """The number and the name. Both are needed, because a removed participant's number can be reused."""
        return self.number, self.name


def create_participant(number: int, group: str = FIRST_GROUP) -> Participant:
    """Return a free place with a new code."""
    return Participant(number, name_lab(number, group), new_code())


def name_lab(number: int, group: str) -> str:
    """Return the name of a participant's lab."""
    return f"class-{group}{number}"


def find_group(lab: str) -> str:
    """Return the letter of the class to which a lab belongs; empty if it belongs to none."""
    name = _LAB.fullmatch(lab)
    return (name["group"] or FIRST_GROUP) if name else ""


@dataclass(frozen=True, slots=True)
class SwarmMachine:
    """Another machine of the class. It runs a separate server for its share of the labs and consoles."""

    node: str
    """Its ID in Docker's Swarm."""
    name: str
    address: str
    """The address at which this machine and the participants reach it."""
    participants: tuple[Participant, ...]
    """Its places, as they were at the start of the class."""


@dataclass(frozen=True, slots=True)
class Classroom:
    """Everything that a restarted server needs to continue the class."""

    participants: tuple[Participant, ...]
    lesson: str
    """The id of the lesson in which every lab began."""
    port: int
    listen: str
    """The address of this machine on which the server listens."""
    join_code: str = field(repr=False)
    board_code: str = field(repr=False)
    public_url: str = ""
    """The URL of a reverse proxy or tunnel that participants use instead; empty without one."""
    started: float = 0.0
    """When the class began, as `time.time`."""
    cert: str = ""
    """The path of the certificate for HTTPS; empty without it."""
    key: str = ""
    """The path of its private key."""
    course: str = BUILTIN
    """The folder of its course, or `builtin`."""
    instructor_lab: str = "pgha"
    """The lab in which the instructor presents. The participants' answers count as the votes of its audience."""
    group: str = FIRST_GROUP
    """The letter in the names of its labs."""
    machines: tuple[SwarmMachine, ...] = ()
    """The other machines of the class. Only the first machine has this list."""
    machine_code: str = field(default="", repr=False)
    """The code with which the first machine controls the others; empty for a class on one machine."""

    @property
    def all_participants(self) -> tuple[Participant, ...]:
        """The participants of this machine, and the places of the other machines."""
        remote = (participant for machine in self.machines for participant in machine.participants)
        return (*self.participants, *remote)

    @property
    def codes(self) -> list[str]:
        """All secret codes of the class."""
        personal = (participant.code for participant in self.all_participants)
        return [code for code in (self.join_code, self.board_code, self.machine_code, *personal) if code]

    def find_machine(self, code: str = "", number: int = 0) -> SwarmMachine | None:
        """Return the other machine that has the participant with this code or number, if any."""
        for machine in self.machines:
            if any(
                participant.number == number or (code and participant.code == code)
                for participant in machine.participants
            ):
                return machine
        return None

    def find(self, code: str) -> Participant | None:
        """Return the participant with this code, if any."""
        return next((participant for participant in self.participants if participant.code == code), None)

    def find_lab(self, lab: str) -> Participant | None:
        """Return the participant with this lab, if any."""
        return next((participant for participant in self.participants if participant.lab == lab), None)

    def with_group(self, group: str) -> Classroom:
        """Return the class with another letter in the names of its labs, before they are created."""
        participants = tuple(
            replace(participant, lab=name_lab(participant.number, group)) for participant in self.participants
        )
        return replace(self, group=group, participants=participants)

    def with_participant(self, changed: Participant) -> Classroom:
        """Return the class with a new or changed participant."""
        others = (participant for participant in self.participants if participant.number != changed.number)
        return replace(self, participants=tuple(sorted((*others, changed), key=attrgetter("number"))))

    def without_participant(self, number: int) -> Classroom:
        """Return the class without this participant."""
        return replace(
            self, participants=tuple(participant for participant in self.participants if participant.number != number)
        )
