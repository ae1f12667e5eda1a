"""Whether the rest of a presentation fits into the presenter's time."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from pghalab.course.models import Lesson
from pghalab.presenter.playlist import Playlist

MAX_SLOT_MINUTES = 24 * 60


@dataclass(frozen=True, slots=True)
class Omission:
    """A lesson that the presenter could leave out."""

    number: int
    title: str
    seconds: float


def suggest_omissions(playlist: Playlist, at: int, excess_seconds: float) -> tuple[Omission, ...]:
    """Return later lessons that the presenter could leave out to save `excess_seconds`; all if they do not suffice.

    Only lessons after that of the step at index `at` count, and as few as possible are chosen. The talk builds up to
    its last lesson, so that is suggested only if the others do not save enough.
    """
    current = playlist.course.lesson_of(playlist.steps[at].id)
    later = playlist.lessons[playlist.lessons.index(current) + 1 :]
    keeps_last = sum(map(playlist.planned_seconds_for, later[:-1])) >= excess_seconds
    chosen = _choose(playlist, later[:-1] if keeps_last else later, excess_seconds)
    return tuple(
        Omission(lesson.number, lesson.title, playlist.planned_seconds_for(lesson))
        for lesson in later
        if lesson in chosen
    )


def _choose(playlist: Playlist, lessons: Sequence[Lesson], seconds: float) -> list[Lesson]:
    """Choose lessons greedily: the shortest that saves the remaining seconds or, if none does, the longest."""
    candidates = sorted(lessons, key=playlist.planned_seconds_for)
    chosen = []
    while seconds > 0 and candidates:
        lesson = next(
            (lesson for lesson in candidates if playlist.planned_seconds_for(lesson) >= seconds), candidates[-1]
        )
        candidates.remove(lesson)
        chosen.append(lesson)
        seconds -= playlist.planned_seconds_for(lesson)
    return chosen
