"""The state of a class in memory, which is saved so that a restarted server can continue the class."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from pghalab.classroom import store
from pghalab.classroom.board import collect_answers
from pghalab.classroom.models import Classroom, Participant
from pghalab.classroom.status.messages import IncompleteStep, ParticipantStatus
from pghalab.course.models import Course
from pghalab.lab.types import LabError


def _renumber(status: ParticipantStatus, course: Course) -> ParticipantStatus:
    """Return a saved status with the current numbers of its lessons, because an upgrade may have moved them."""

    def renumber_step(incomplete: IncompleteStep) -> IncompleteStep:
        step = course.find_step(course.to_current_id(incomplete.step))
        if step is None:
            return incomplete
        _, _, title = incomplete.title.partition(" ")
        return replace(incomplete, title=f"{course.lesson_of(step.id).number} {title}")

    number = next((lesson.number for lesson in course.lessons if lesson.id == status.lesson), status.number)
    return replace(status, number=number, undone=tuple(map(renumber_step, status.undone)))


class ClassState:
    """The participants and their last statuses. Every change of the participants is saved at once."""

    def __init__(self, classroom: Classroom, course: Course, clock: Callable[[], float]) -> None:
        """`clock` returns the time like `time.time`."""
        self.classroom = classroom
        self.statuses = {lab: _renumber(status, course) for lab, status in store.load_statuses().items()}
        """The last status of each participant, by lab. A restarted console is initialized from it."""
        # Statuses are saved at intervals, so after a kill the saved participants have the newer requests for help.
        for participant in classroom.participants:
            if (status := self.statuses.get(participant.lab)) is not None:
                self.statuses[participant.lab] = replace(status, help_since=participant.help_since)
        self.problem = ""
        """Why the last command failed, or why the class cannot be saved."""
        self._course = course
        self._clock = clock
        self._saved_classroom = classroom
        self._saved_statuses = dict(self.statuses)

    def update(self, number: int, **changes: Any) -> Participant | None:
        """Change a participant; None if the participant was removed."""
        for participant in self.classroom.participants:
            if participant.number == number:
                changed = replace(participant, **changes)
                self.replace(self.classroom.with_participant(changed))
                return changed
        return None

    def remove(self, lab: str) -> None:
        """Remove the participant with this lab. Their answers remain in the results of the class."""
        if (removed := self.classroom.find_lab(lab)) is None:
            return
        self.replace(self.classroom.without_participant(removed.number))
        last = self.statuses.pop(lab, None)
        if last is not None and last.answers:
            # The next participant may have a lab of the same name.
            self.statuses[f"{lab} {removed.name}"] = ParticipantStatus(answers=last.answers)

    def replace(self, classroom: Classroom) -> None:
        """Replace the class and save it. If saving fails, the class continues, and the next `save` retries."""
        self.classroom = classroom
        self._save_classroom()

    def save(self) -> None:
        """Save what has changed: the class, and what the participants have done and answered."""
        self._save_classroom()
        if self.statuses == self._saved_statuses:
            return
        try:
            store.save_statuses(self.statuses)
            store.save_answers(self.classroom, collect_answers(self.statuses.values(), self._course), self._clock())
            self._saved_statuses = dict(self.statuses)
        except LabError as error:
            self.problem = str(error)

    def _save_classroom(self) -> None:
        if self.classroom == self._saved_classroom:
            return
        try:
            store.save_classroom(self.classroom)
            self._saved_classroom = self.classroom
        except LabError as error:
            self.problem = str(error)
