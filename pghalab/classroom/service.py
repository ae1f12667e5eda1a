"""The server of a class: participants join, their labs are created and changed, and the board shows all of them."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from urllib.parse import urljoin

from pghalab.classroom.address import describe_connection
from pghalab.classroom.board import (
    Board,
    ClassSnapshot,
    LabState,
    build_polls,
    build_rows,
    collect_answers,
    count_lessons,
    describe_diagnosis,
    merge_answers,
)
from pghalab.classroom.board_server import BoardCommand
from pghalab.classroom.consoles.console_pool import ParticipantConsoles
from pghalab.classroom.handouts import build_handout
from pghalab.classroom.lab_operations import CREATING, REOPENS, LabOperations
from pghalab.classroom.labs.engine_labs import EngineLabs
from pghalab.classroom.models import EARLIER_STATE, MAX_PARTICIPANTS, Classroom, Participant, create_participant
from pghalab.classroom.pace import GroupPace
from pghalab.classroom.state import ClassState
from pghalab.classroom.status.client import StatusClient
from pghalab.classroom.status.messages import ParticipantStatus
from pghalab.course.models import Course
from pghalab.course.step_lookup import find_lesson
from pghalab.lab.host.paths import lab_folder
from pghalab.lab.types import LabError
from pghalab.presenter.audience.secret_code_server import hide_in_log
from pghalab.text import format_count, one_line, truncate

log = logging.getLogger(__name__)

MAX_NAME_CHARACTERS = 40
SAVE_INTERVAL = 5.0
"""Seconds between two times that the participants' statuses are saved."""
HANDOUT_SECONDS = 60.0
"""The timeout for sending the handouts to the participants' browsers at the end of the class."""
ENDED = "The class has ended. Thank you for taking part."


class ClassService:
    """Lets participants join, runs the commands of the instructor, and builds the board."""

    def __init__(
        self,
        classroom: Classroom,
        course: Course,
        labs: EngineLabs,
        consoles: ParticipantConsoles,
        address: str = "",
        page: str = "",
        clock: Callable[[], float] = time.time,
    ) -> None:
        """`address` is the URL for participants, and `page` the URL of the board; `clock` returns the time like
        `time.time`.
        """
        self._state = ClassState(classroom, course, clock)
        self._lab_operations = LabOperations(self._state, course, labs, consoles, self._unfollow)
        self._course = course
        self._consoles = consoles
        self._address = address
        self._page = page
        self._clock = clock
        self._pace = GroupPace(course)
        self._clients: dict[str, StatusClient] = {}
        self._following: dict[str, asyncio.Task[None]] = {}
        self._building = asyncio.Lock()
        """Handouts are built one at a time, so that they do not slow down the consoles."""
        self.ended = asyncio.Event()
        """Set when the instructor has ended the class."""

    @property
    def classroom(self) -> Classroom:
        """The class and its participants."""
        return self._state.classroom

    @property
    def title(self) -> str:
        """The title of the course."""
        return self._course.definition.title

    async def open(self) -> None:
        """Keep the consoles of paused or missing labs closed. Call this before the web server accepts connections."""
        await self._lab_operations.close_unready()

    async def run(self) -> None:
        """Create missing labs, finish interrupted moves, and follow the participants until cancelled."""
        for participant in self.classroom.participants:
            self._follow(participant)
        self._lab_operations.start()
        try:
            while True:
                await asyncio.sleep(SAVE_INTERVAL)
                self._state.save()
                self._pace.update(self.read_state(), self._clock())
        finally:
            for task in self._following.values():
                task.cancel()
            await asyncio.gather(self._lab_operations.stop(), *self._following.values(), return_exceptions=True)
            self._state.save()

    # Participants

    async def join(self, name: str) -> Participant | None:
        """Give a new participant a free place; None if there is none. Raises LabError if the name is empty."""
        name = self.choose_name(name)
        free = next((participant for participant in self.classroom.participants if participant.free), None)
        return None if free is None else self._state.update(free.number, name=name)

    def choose_name(self, typed: str) -> str:
        """Return a participant's name, with a number if another one has it; raises LabError if it is empty."""
        name = truncate(one_line(typed), MAX_NAME_CHARACTERS)
        if not name:
            raise LabError("Type your name.")
        taken = {participant.name for participant in self.read_state().participants}
        unique = name
        number = 1
        while unique in taken:
            number += 1
            unique = f"{name} ({number})"
        return unique

    def _follow(self, participant: Participant) -> None:
        lab = participant.lab
        number = participant.number

        def receive(status: ParticipantStatus) -> None:
            last = self._state.statuses.get(lab, status)
            self._state.statuses[lab] = replace(status, answers=merge_answers(last.answers, status.answers))
            self._show_help(lab, number, status.help_since)

        client = StatusClient(lab_folder(lab), receive, lambda: self._state.statuses.get(lab))
        self._clients[lab] = client
        self._following[lab] = asyncio.create_task(client.run(), name=f"status of {lab}")

    def set_help(self, participant: Participant, *, needed: bool) -> None:
        """Put a participant on the list of those who need help, or take them off it, also while the console is closed.

        The request is stored in the participant's last status, from which a restarted console is initialized.
        """
        lab = participant.lab
        since = self._clock() if needed else 0.0
        if self.classroom.find_lab(lab) is None:
            # The participant was removed.
            return
        if lab in self._clients:
            self._clients[lab].set_help(needed=needed)
        if needed or lab in self._state.statuses:
            self._state.statuses[lab] = replace(self._state.statuses.get(lab, ParticipantStatus()), help_since=since)
        self._show_help(lab, participant.number, since)

    def _show_help(self, lab: str, number: int, since: float) -> None:
        participant = self.classroom.find_lab(lab)
        if participant is not None and participant.help_since != since:
            self._state.update(number, help_since=since)
            self._consoles.send(lab, "help", bool(since))

    def _unfollow(self, lab: str) -> None:
        self._following.pop(lab).cancel()
        del self._clients[lab]

    # The board

    def read_state(self) -> ClassSnapshot:
        """Return the participants and the state of their labs."""
        activities = self._lab_operations.activities
        participants = self.classroom.participants
        labs = {
            participant.lab: LabState(
                self._consoles.presence(participant.lab), participant.paused, activities.get(participant.lab, "")
            )
            for participant in participants
        }
        return ClassSnapshot(
            participants, dict(self._state.statuses), labs, self._lab_operations.activity, self._state.problem
        )

    def build_board(self) -> Board:
        """Return the current board."""
        state = self.read_state()
        classroom = replace(self.classroom, participants=state.participants)
        answers = collect_answers(state.statuses.values(), self._course)
        return Board(
            address=self._address,
            address_note=describe_connection(classroom),
            page=self._page,
            free=sum(participant.free for participant in state.participants),
            ready=sum(participant.ready for participant in state.participants),
            rows=build_rows(classroom, state.statuses, state.labs, self._clock()),
            lessons=count_lessons(classroom, state.statuses, self._course),
            polls=build_polls(answers, self._course),
            activity=state.activity,
            problem=state.problem,
            forecast=self._pace.describe_lunch(self._clock()),
            ended=self.ended.is_set(),
        )

    def list_lessons(self) -> list[tuple[str, str]]:
        """Return the lessons to which the class can move, each with id and title."""
        return [(lesson.id, f"{lesson.number} {lesson.title}") for lesson in self._course.teaching_order]

    def list_statuses(self) -> list[ParticipantStatus]:
        """Return the last report of each participant who has joined, and was not removed."""
        state = self.read_state()
        joined = (participant for participant in state.participants if participant.name and not participant.removed)
        return [state.statuses.get(participant.lab, ParticipantStatus()) for participant in joined]

    async def run_command(self, command: BoardCommand) -> str:
        """Run a command of the instructor, or start it if it takes long; raises LabError.

        Return the message that the board shows in reply.
        """
        if command.action == "end":
            self.ended.set()
            return "The class ends."
        if command.action == "add":
            return await self._add(command.text)
        if command.action == "address":
            return self._describe_address(command.participants)
        if command.action == "question":
            for client in self._clients.values():
                client.set_question(command.text)
            return ""
        participants = [
            participant
            for participant in self.classroom.participants
            if participant.number in command.participants or not command.participants
        ]
        if not participants:
            raise LabError("This participant was removed.", kind="not-found")
        self._state.problem = ""
        if command.action == "notice":
            joined = [participant for participant in participants if not participant.free]
            for participant in joined:
                self._clients[participant.lab].send_notice(command.text)
            return f"The message was sent to {format_count(len(joined), 'participant')}."
        if command.action == "helped":
            for participant in participants:
                self.set_help(participant, needed=False)
            return f"{_name_participants(participants)} is no longer waiting for help."
        if command.action == "diagnose":
            return await self._diagnose(participants[0])
        if command.action == "remove":
            if not command.participants:
                raise LabError("Choose whom to remove. To end the class: pghalab class stop")
            self._lab_operations.remove(participants)
            return f"Removing {_name_participants(participants)}."
        return self._start_change(command, participants)

    def _start_change(self, command: BoardCommand, participants: Sequence[Participant]) -> str:
        """Start a change of the labs that exist, and return the message for the board; raises LabError."""
        participants = [participant for participant in participants if participant.ready]
        if not participants:
            raise LabError("The lab is still being created.", fix="Try again when it is ready.", kind="busy")
        who = _name_participants(participants)
        match command.action:
            case "lesson":
                lesson = find_lesson(self._course, command.text)
                if not command.participants:
                    # Labs that are still missing begin here, too.
                    self._state.replace(replace(self.classroom, lesson=lesson.id))
                for participant in participants:
                    client = self._clients.get(participant.lab)
                    if client is not None and client.connected:
                        client.send_notice(f"Your lab moves to lesson {lesson.number} soon. What you did is saved.")
                self._lab_operations.start_move(participants, lesson.id)
                return f"Moving {who} to lesson {lesson.number}."
            case "restore":
                self._lab_operations.start_move(participants, EARLIER_STATE)
                return f"Restoring {who}."
            case "reset":
                self._lab_operations.reset(participants)
                return f"Resetting {who}."
            case "resume":
                self._lab_operations.resume([participant for participant in participants if participant.paused])
                return f"Resuming {who}."
            case _:
                self._lab_operations.pause([participant for participant in participants if not participant.paused])
                return f"Pausing {who}."

    async def _add(self, count: str) -> str:
        """Create more places, and return the message for the board; raises LabError."""
        if not count.isdecimal() or not 1 <= int(count) <= MAX_PARTICIPANTS - len(self.classroom.participants):
            raise LabError(f"A class has at most {MAX_PARTICIPANTS} participants.")
        last = max((participant.number for participant in self.classroom.all_participants), default=0)
        for number in range(last + 1, last + 1 + int(count)):
            added = create_participant(number, self.classroom.group)
            hide_in_log(added.code)
            self._state.replace(self.classroom.with_participant(added))
            self._follow(added)
            await self._consoles.close(added.lab, CREATING)
        self._lab_operations.create_labs()
        return f"Creating {format_count(int(count), 'more lab')}."

    def _describe_address(self, numbers: Sequence[int]) -> str:
        """Return the personal URL of a participant on any machine, with a warning; raises LabError."""
        if len(numbers) != 1:
            raise LabError("Choose one participant.")
        for participant in self.read_state().participants:
            if participant.number == numbers[0] and participant.name and not participant.removed:
                address = urljoin(self._address, f"../{participant.code}/")
                return f"{address}\n\nGive this address only to {participant.name}. It opens their lab in any browser."
        raise LabError("This participant was removed.", kind="not-found")

    async def _diagnose(self, participant: Participant) -> str:
        problems = await self._clients[participant.lab].diagnose()
        return describe_diagnosis(problems, self._state.statuses.get(participant.lab, ParticipantStatus()))

    async def build_handout(self, participant: Participant) -> str:
        """Return a participant's handout as HTML; raises LabError."""
        async with self._building:
            return await asyncio.to_thread(build_handout, participant.lab, participant.name)

    async def _send_handouts(self) -> None:
        """Send the handouts to the connected browsers, which can save them without the server."""
        for participant in self.classroom.participants:
            if participant.free or not self._consoles.is_attended(participant.lab):
                continue
            try:
                self._consoles.send(participant.lab, "handout", await self.build_handout(participant))
            except Exception as error:
                # The class ends in any case. `pghalab class stop` saves all handouts, and reports errors.
                log.warning("%s gets no handout: %r", participant.lab, error)

    async def close(self) -> None:
        """Close all consoles. If the class continues later, they tell their browsers to wait."""
        if self.ended.is_set():
            with suppress(TimeoutError):
                await asyncio.wait_for(self._send_handouts(), HANDOUT_SECONDS)
        reason = ENDED if self.ended.is_set() else f"The server restarts. {REOPENS}"
        with suppress(OSError):
            await asyncio.gather(
                *(self._consoles.close(participant.lab, reason) for participant in self.classroom.participants)
            )


def _name_participants(participants: Sequence[Participant]) -> str:
    """Return whom a command concerns: a name, or the number of labs."""
    if len(participants) == 1:
        return participants[0].name or participants[0].lab
    return f"{len(participants)} labs"
