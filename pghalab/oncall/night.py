"""Nights: incidents that the user ends without a list of steps.

A night is a lesson with `moments` and five steps, in this order.
"""

from __future__ import annotations

import random
from collections.abc import Sequence
from dataclasses import dataclass

from pghalab.course.definition import to_local_id
from pghalab.course.models import Course, Lesson, Step

MAX_SHORT_NIGHT_MINUTES = 5
"""The most minutes of a short night, unless all nights are longer."""


@dataclass(frozen=True, slots=True)
class Night:
    """A night and its steps."""

    lesson: Lesson
    prepare: Step
    """Brings the cluster into the state of the evening. A snapshot keeps the result."""
    begin: Step
    """Its title and text are the alert."""
    solution: Step
    """One way to end the night well. Its hints are the advice of a colleague on the phone."""
    ending: Step
    """The test of the cluster, such as the death of the leader's machine. It succeeds if the shop sells afterwards."""
    debrief: Step
    """Prints what was lost, the result in its first line. Its checks say whether the night ended well."""

    @property
    def name(self) -> str:
        """The name by which it is played."""
        return to_local_id(self.lesson.id)


def list_nights(course: Course) -> list[Night]:
    """Return the nights of a course."""
    return [Night(lesson, *lesson.steps) for lesson in course.lessons if lesson.moments]


def draw_night(nights: Sequence[Night]) -> Night:
    """Return one of the short nights at random. If none is short, return one of the shortest."""
    limit = max(MAX_SHORT_NIGHT_MINUTES, min(night.lesson.minutes for night in nights))
    return random.choice([night for night in nights if night.lesson.minutes <= limit])
