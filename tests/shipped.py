"""The shipped course, which each test process reads once."""

from functools import cache

from pghalab.course.reading.loader import load_course


@cache
def shipped_course():
    """Return the shipped course."""
    return load_course()
