"""The nights that the console offers, with their best results."""

from __future__ import annotations

from dataclasses import dataclass

from pghalab.course.models import Course
from pghalab.course.nights.results import describe_best, read_results
from pghalab.course.reading.loader import load_nights


@dataclass(frozen=True, slots=True)
class ListedNight:
    """A night in a list."""

    name: str
    title: str
    minutes: int
    best: str
    """The best result; empty if the night was never won."""


def list_playable_nights(course: Course) -> list[ListedNight]:
    """Return the nights that `pghalab night` lists for this course."""
    results = read_results()
    return [
        ListedNight(name, lesson.title, lesson.minutes, describe_best(results, lesson))
        for name, lesson in load_nights(course).items()
    ]
