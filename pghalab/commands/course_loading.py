"""Load the chosen course for a command."""

from __future__ import annotations

from pghalab.commands.course_problems import report_problems
from pghalab.course.models import Course
from pghalab.course.parsing.loader import load_course


def open_course() -> Course:
    """Return the chosen course, and print which files have errors; raises LabError if none can be used."""
    course = load_course()
    report_problems(course)
    return course
