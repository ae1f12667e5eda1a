"""The lesson format of a night, in which the player resolves an incident without instructions.

A night is a lesson with exactly five steps, in this order: the preparation of the cluster, the alert, a reference
solution, a test of the repair, and the debrief, which shows what was lost. Such a lesson is recognized by its key
`moments`, which holds the debrief's comments on the player's commands.
"""

from __future__ import annotations

import random
from collections.abc import Sequence
from dataclasses import dataclass

from pghalab.course.definition import to_local_id
from pghalab.course.models import Course, Lesson, Step

MAX_SHORT_NIGHT_MINUTES = 5
"""The longest time limit that still counts as a short night, unless all nights are longer."""


@dataclass(frozen=True, slots=True)
class Night:
    """A night and its steps."""

    lesson: Lesson
    prepare: Step
    """Brings the cluster into its initial state, before the alert. The result is saved as a snapshot."""
    begin: Step
    """Its title and text are the alert."""
    solution: Step
    """A reference solution. Its hints are shown as the advice of a colleague on the phone."""
    ending: Step
    """Tests the repair, as by killing the leader's machine. It succeeds if the shop takes orders afterwards."""
    debrief: Step
    """Prints what was lost, with a summary in its first line. Its checks decide whether the night is won."""

    @property
    def name(self) -> str:
        """The name that the user passes to `pghalab night`."""
        return to_local_id(self.lesson.id)


def list_nights(course: Course) -> list[Night]:
    """Return the nights of a course."""
    return [Night(lesson, *lesson.steps) for lesson in course.lessons if lesson.moments]


def pick_random_night(nights: Sequence[Night]) -> Night:
    """Return a random night with a time limit of at most `MAX_SHORT_NIGHT_MINUTES`, or else one of the shortest."""
    limit = max(MAX_SHORT_NIGHT_MINUTES, min(night.lesson.minutes for night in nights))
    return random.choice([night for night in nights if night.lesson.minutes <= limit])
