"""Report the files of a course that have errors, so that a pghalab command cannot use them."""

from __future__ import annotations

from pghalab.course.models import Course
from pghalab.course.parsing.answer_file import FOLDER as ANSWERS_FOLDER
from pghalab.lab.types import LabError
from pghalab.out import say_error


def report_problems(course: Course) -> None:
    """Print which files have errors; raises LabError if no lesson can be used."""
    if not course.lessons:
        raise LabError("\n".join(["Cannot use the course:", *map(str, course.problems)]))
    for problem in course.problems:
        skipped = "answer" if problem.path.parent == course.definition.path.parent / ANSWERS_FOLDER else "lesson"
        say_error(problem if problem.path == course.definition.path else f"{problem} (this {skipped} is skipped)")
