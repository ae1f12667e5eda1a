"""Load a course to run it."""

from __future__ import annotations

from pathlib import Path

from pghalab.course.definition import CourseDefinition
from pghalab.course.models import Course, Lesson
from pghalab.course.parsing.course_folder import parse_course
from pghalab.course.parsing.lint import find_blocking_errors
from pghalab.course.yaml_lines import LessonError


def load_course(folder: Path | None = None) -> Course:
    """Parse the course in `folder`, by default the one that the user has chosen.

    Like `parse_course`, it leaves out lessons that cannot be parsed. It also leaves out those in which the linter finds
    a blocking error.
    """
    return parse_course(folder, validate=_reject_faults)


def _reject_faults(lesson: Lesson, definition: CourseDefinition) -> None:
    for line, message in find_blocking_errors(lesson, definition):
        raise LessonError(line, message)
