"""Create, move, pause and remove the participants' labs. Meanwhile, their consoles are closed."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable, Coroutine, Mapping, Sequence
from typing import Any

from pghalab.classroom.consoles.console_pool import ParticipantConsoles
from pghalab.classroom.handouts import handouts_folder, save_participant_work
from pghalab.classroom.labs.capacity import PARALLEL
from pghalab.classroom.labs.engine_labs import EngineLabs
from pghalab.classroom.models import EARLIER_STATE, Participant
from pghalab.classroom.state import ClassState
from pghalab.classroom.status.messages import ParticipantStatus
from pghalab.course.models import Course
from pghalab.course.step_lookup import find_lesson
from pghalab.lab.types import LabError, Report, ReportLine
from pghalab.text import format_count, one_line

log = logging.getLogger(__name__)

DISK_SECONDS = 60.0
"""Seconds between two checks of the disk."""
RETRY_SECONDS = 60.0
"""Seconds until the server tries again to create labs."""
REOPENS = "The console opens again by itself."
CREATING = "Your lab is being created. The console opens by itself."
PAUSED = f"The instructor has paused your lab. {REOPENS}"
REMOVED = "The instructor has closed your lab."
FULL = "Your lab takes too much disk space, so it was paused. Ask the instructor."

LabChange = Callable[[str, Report], Awaitable[None]]
"""Changes the lab of this name, and reports its progress; raises LabError."""


class LabOperations:
    """Changes the labs in the background, a few at a time. The board shows the failures."""

    def __init__(
        self,
        state: ClassState,
        course: Course,
        labs: EngineLabs,
        consoles: ParticipantConsoles,
        on_removed: Callable[[str], object],
    ) -> None:
        """`on_removed` is called with the name of each lab whose participant was removed."""
        self._state = state
        self._course = course
        self._labs = labs
        self._consoles = consoles
        self._on_removed = on_removed
        self._saved_participants = state.classroom.participants
        """The participants as the previous server process saved them, perhaps with unfinished operations."""
        self.activity = ""
        """The progress of the current operation for the whole class."""
        self.activities: dict[str, str] = {}
        """The current operation on each lab, or why the last one failed."""
        self._locks_by_lab: dict[str, asyncio.Lock] = {}
        self._slots = asyncio.Semaphore(PARALLEL)
        self._creating = asyncio.Lock()
        self._tasks: set[asyncio.Task[None]] = set()

    async def close_unready(self) -> None:
        """Close the consoles whose labs are paused, removed or not created yet."""
        for participant in self._state.classroom.participants:
            if reason := _find_closing_reason(participant):
                await self._consoles.close(participant.lab, reason)

    def start(self) -> None:
        """Create missing labs, start stopped ones, finish the previous server's operations, and watch the disk.

        The previous server is the class's server process before its restart, which may have left operations unfinished.
        """
        self.remove([participant for participant in self._saved_participants if participant.removed])
        remaining = [participant for participant in self._saved_participants if not participant.removed]
        self.pause([participant for participant in remaining if participant.paused and not participant.target])
        targets = {participant.target for participant in remaining if participant.target}
        for target in sorted(targets):
            moving = [participant for participant in remaining if participant.target == target]
            self._spawn(self._move(moving, target), "moving labs")
        self.create_labs()
        self._spawn(self._start_stopped_labs(), "starting the labs")
        self._spawn(self._guard_disk(), "checking the disk")

    async def stop(self) -> None:
        """Cancel all operations. The server finishes them after its next start."""
        tasks = tuple(self._tasks)
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    def _spawn(self, coroutine: Coroutine[Any, Any, object], name: str) -> None:
        async def guarded() -> None:
            try:
                await coroutine
            except LabError as error:
                self._state.problem = str(error)
            except Exception as error:
                log.exception("%s failed", name)
                self._state.problem = f"{name} failed: {type(error).__name__}: {error}; more in the log."

        task = asyncio.create_task(guarded(), name=name)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def create_labs(self) -> None:
        """Create the missing labs, and retry until all exist."""
        self._spawn(self._create_missing(), "creating the labs")

    async def _create_missing(self) -> None:
        problem = ""
        async with self._creating:
            while missing := self._find_missing():
                try:
                    await self._create(missing)
                except LabError as error:
                    problem = f"Some labs could not be created. The server tries again. {error}"
                    self._state.problem = problem
                    await asyncio.sleep(RETRY_SECONDS)
        if self._state.problem == problem:
            self._state.problem = ""

    def _find_missing(self) -> dict[str, int]:
        """Return the participant's number for each lab that is not created yet."""
        return {
            participant.lab: participant.number
            for participant in self._state.classroom.participants
            if not participant.ready and not participant.removed
        }

    async def _create(self, numbers: Mapping[str, int]) -> None:
        lesson = self._state.classroom.lesson

        def ready(lab: str) -> None:
            created = self._state.update(numbers[lab], ready=True)
            if created is None:
                self._spawn(self._labs.remove(lab, _log_progress(lab)), "removing a lab whose participant was removed")
            elif lesson != self._state.classroom.lesson:
                # All were moved meanwhile.
                self.start_move([created], self._state.classroom.lesson)
            else:
                self._spawn(self._show_console(created), "opening a console")

        try:
            snapshot = await self._labs.prepare(lesson, self._report)
            self.activity = f"Creating {format_count(len(numbers), 'lab')}."
            await self._labs.create(list(numbers), snapshot, self._report, ready)
        finally:
            self.activity = ""

    async def _start_stopped_labs(self) -> None:
        """Start the labs that were stopped with the machine, and resume those whose resuming was interrupted."""
        participants = [
            participant
            for participant in self._state.classroom.participants
            if participant.ready and not (participant.paused or participant.removed or participant.target)
        ]
        stopped_labs = await self._labs.find_stopped([participant.lab for participant in participants])
        await self._change(
            [participant for participant in participants if participant.lab in stopped_labs],
            "starting",
            f"Your lab is being started. {REOPENS}",
            self._labs.resume,
        )

    def _report(self, line: ReportLine) -> None:
        """Show the progress of a task for the whole class."""
        if text := one_line(str(line)).strip():
            self.activity = text

    def reset(self, participants: Sequence[Participant]) -> None:
        """Return labs to the start of the lessons in which their participants are."""
        statuses = self._state.statuses
        first = self._state.classroom.lesson
        lessons = {
            participant.lab: statuses.get(participant.lab, ParticipantStatus()).lesson or first
            for participant in participants
        }
        for lesson in sorted(set(lessons.values())):
            self.start_move([participant for participant in participants if lessons[participant.lab] == lesson], lesson)

    def resume(self, participants: Sequence[Participant]) -> None:
        """Resume paused labs."""
        for participant in participants:
            self._state.update(participant.number, paused=False)
        self._spawn(self._change(participants, "resuming", PAUSED, self._labs.resume), "resuming labs")

    def pause(self, participants: Sequence[Participant]) -> None:
        """Pause the containers of these participants' labs, which freezes their processes until `resume`."""

        async def pause(lab: str, report: Report) -> None:
            await self._labs.pause(lab)

        for participant in participants:
            self._state.update(participant.number, paused=True)
        self._spawn(self._change(participants, "pausing", PAUSED, pause), "pausing labs")

    def remove(self, participants: Sequence[Participant]) -> None:
        """Remove labs and their participants, whose handouts are saved first."""

        async def remove(lab: str, report: Report) -> None:
            if participant := self._state.classroom.find_lab(lab):
                handout = await asyncio.to_thread(
                    save_participant_work, handouts_folder(self._state.classroom), participant
                )
                if handout:
                    self._consoles.send(lab, "handout", handout)
            await self._labs.remove(lab, report)
            self._state.remove(lab)
            self._consoles.remove(lab)
            self._on_removed(lab)

        for participant in participants:
            self._state.update(participant.number, removed=True)
        self._spawn(self._change(participants, "removing", REMOVED, remove), "removing labs")

    def start_move(self, participants: Sequence[Participant], target: str) -> None:
        """Start moving labs to the lesson `target`, or for `EARLIER_STATE` to their state before the last move."""
        for participant in participants:
            moved = participant.moved if target == EARLIER_STATE else time.time()
            self._state.update(participant.number, target=target, moved=moved)
        self._spawn(self._move(participants, target), "moving labs")

    async def _move(self, participants: Sequence[Participant], target: str) -> None:
        work: LabChange = self._move_back
        activity = "restoring"
        reason = f"Your lab is being restored. {REOPENS}"
        if target != EARLIER_STATE:
            number = find_lesson(self._course, target).number
            activity = f"moving to lesson {number}"
            reason = f"Your lab moves to the start of lesson {number}. What you did is saved. {REOPENS}"
            work = await self._prepare_move(participants, target)

        async def move(lab: str, report: Report) -> None:
            await work(lab, report)
            # The participant begins again there, with the earlier answers and undone steps.
            last = self._state.statuses.get(lab, ParticipantStatus())
            self._state.statuses[lab] = ParticipantStatus(
                help_since=last.help_since, answers=last.answers, undone=last.undone
            )
            self._end_move(
                [participant for participant in participants if participant.lab == lab], target, paused=False
            )

        await self._change(self._find_moving(participants, target), activity, reason, move)
        self._end_move(participants, target)

    async def _move_back(self, lab: str, report: Report) -> None:
        participant = self._state.classroom.find_lab(lab)
        if participant is not None:
            await self._labs.move_back(lab, participant.moved, report)

    async def _prepare_move(self, participants: Sequence[Participant], lesson: str) -> LabChange:
        """Get the snapshot for the start of a lesson, and return a function that moves a lab there."""
        try:
            snapshot = await self._labs.prepare(lesson, self._report)
        except Exception:
            self._end_move(participants, lesson)
            raise
        finally:
            self.activity = ""
        return lambda lab, report: self._labs.move(lab, snapshot, report)

    def _find_moving(self, participants: Sequence[Participant], target: str) -> list[Participant]:
        """Return the participants who still move to the target: no later command has removed or redirected them."""
        current = [self._state.classroom.find(participant.code) for participant in participants]
        return [participant for participant in current if participant is not None and participant.target == target]

    def _end_move(self, participants: Sequence[Participant], target: str, **changes: bool) -> None:
        for participant in self._find_moving(participants, target):
            self._state.update(participant.number, target="", **changes)

    async def _change(self, participants: Sequence[Participant], activity: str, reason: str, work: LabChange) -> None:
        """Run `work` on the participants' labs, each while its console is closed.

        The board shows `activity`, and the browser shows `reason`. Participants continue to work until it is their
        turn.
        """

        async def change(participant: Participant) -> None:
            lab = participant.lab
            async with self._locks_by_lab.setdefault(lab, asyncio.Lock()), self._slots:
                if self._state.classroom.find(participant.code) is None:
                    return
                self.activities[lab] = activity
                try:
                    await self._consoles.close(lab, reason)
                    await work(lab, _log_progress(lab))
                except LabError as error:
                    self.activities[lab] = f"{activity} failed: {error.what}"
                except Exception as error:
                    log.exception("%s %s failed", activity, lab)
                    self.activities[lab] = f"{activity} failed: {error!r}"
                else:
                    self.activities.pop(lab, None)
                await self._show_console(participant)

        await asyncio.gather(*map(change, participants))

    async def _show_console(self, participant: Participant) -> None:
        """Open the console of a lab again, unless the lab is paused, missing or removed."""
        current = self._state.classroom.find(participant.code)
        if current is None:
            return
        if reason := _find_closing_reason(current):
            await self._consoles.close(current.lab, reason)
            return
        try:
            await self._consoles.reopen(current.lab)
        except OSError as error:
            self.activities[current.lab] = f"The console cannot start: {error}"

    async def _guard_disk(self) -> None:
        """Pause labs that fill the disk, before a full disk stops the other labs."""
        while True:
            await asyncio.sleep(DISK_SECONDS)
            # A lab that is being changed must be able to finish.
            changing = {lab for lab, lock in self._locks_by_lab.items() if lock.locked()}
            labs = [
                participant.lab
                for participant in self._state.classroom.participants
                if participant.ready and participant.lab not in changing
            ]
            try:
                large = await self._labs.pause_large(labs)
            except LabError as error:
                log.warning("cannot check the disk: %s", error)
                continue
            for participant in self._state.classroom.participants:
                if participant.lab in large and not participant.paused:
                    self._state.update(participant.number, paused=True)
                    name = participant.name or participant.lab
                    self._state.problem = f"The disk is almost full. The lab of {name} was paused: reset it."
                    await self._consoles.close(participant.lab, FULL)


def _find_closing_reason(participant: Participant) -> str:
    """Return why the console of a participant is closed; empty if it may run."""
    if participant.removed:
        return REMOVED
    if not participant.ready:
        return CREATING
    return PAUSED if participant.paused else ""


def _log_progress(lab: str) -> Report:
    """Return a function that logs what a change of the lab prints."""
    return lambda line: log.info("%s: %s", lab, str(line).strip())
