"""List the nights that the console offers, with their best results."""

from __future__ import annotations

from pghalab.course.models import Course
from pghalab.course.parsing.nights import load_nights
from pghalab.oncall.results import describe_best, read_results
from pghalab.session.home.home_menu import ListedNight


def list_playable_nights(course: Course) -> list[ListedNight]:
    """Return the nights that `pghalab night` lists for this course."""
    results = read_results()
    return [
        ListedNight(name, lesson.title, lesson.minutes, describe_best(results, lesson))
        for name, lesson in load_nights(course).items()
    ]
