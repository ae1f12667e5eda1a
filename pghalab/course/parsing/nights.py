"""Load the nights of a course, which are written like lessons."""

from __future__ import annotations

from pghalab.course.definition import to_local_id
from pghalab.course.models import Course, Lesson
from pghalab.course.parsing.discovery import LESSONS_FOLDER, NIGHTS_FOLDER
from pghalab.course.parsing.lesson_file import list_lesson_files, load_lesson


def load_nights(course: Course) -> dict[str, Lesson]:
    """Return the nights that `pghalab night` lists for a course, by name."""
    if all(lesson.path.parent.resolve() == LESSONS_FOLDER for lesson in course.lessons):
        # Loading them as a course would read all built-in lessons again.
        lessons = [load_lesson(path, numbers=course.numbers) for path in list_lesson_files(NIGHTS_FOLDER)]
    else:
        lessons = [lesson for lesson in course.lessons if lesson.moments]
    return {to_local_id(lesson.id): lesson for lesson in lessons}
