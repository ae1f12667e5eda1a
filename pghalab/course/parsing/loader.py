"""Load a course to run it."""

from __future__ import annotations

from pathlib import Path

from pghalab.course.definition import CourseDefinition
from pghalab.course.models import Course, Lesson
from pghalab.course.parsing.course_folder import parse_course
from pghalab.course.parsing.lint import find_blocking_errors
from pghalab.course.yaml_lines import LessonError


def load_course(folder: Path | None = None) -> Course:
    """Return a course like `parse_course`, but also without the lessons that the linter finds unfit to run."""
    return parse_course(folder, validate=_reject_faults)


def _reject_faults(lesson: Lesson, definition: CourseDefinition) -> None:
    for line, message in find_blocking_errors(lesson, definition):
        raise LessonError(line, message)
