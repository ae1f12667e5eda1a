"""Check the references to lessons in the files of a course."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from pghalab.course.definition import BUILTIN
from pghalab.course.models import Course, Problem
from pghalab.course.name_suggestions import suggest
from pghalab.course.parsing.discovery import LESSONS_FOLDER, NIGHTS_FOLDER
from pghalab.course.parsing.lesson_file import MAX_FILE_BYTES, list_lesson_files
from pghalab.course.parsing.references import LESSON_REFERENCE
from pghalab.lab.host.files import UnusableFile, read_text


def check_references(course: Course) -> Iterator[Problem]:
    """Report the references to unknown lessons in a course's own lessons, answers and nights."""
    for path in _list_own_files(course):
        try:
            text = read_text(path, MAX_FILE_BYTES)
        except (OSError, UnusableFile):
            # The file has changed since it was loaded.
            continue
        for number, line in enumerate(text.splitlines(), 1):
            for name in LESSON_REFERENCE.findall(line):
                if name not in course.numbers:
                    message = f"the course has no lesson with the id `{name}`{suggest(name, course.numbers)}"
                    yield Problem(path, number, message)


def _list_own_files(course: Course) -> list[Path]:
    is_builtin = course.definition.id == BUILTIN
    paths = [lesson.path for lesson in course.own_lessons]
    paths += (answer.path for answer in course.answers if answer.is_builtin == is_builtin)
    if course.folder == LESSONS_FOLDER:
        paths += list_lesson_files(NIGHTS_FOLDER)
    return paths
