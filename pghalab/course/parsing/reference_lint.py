"""Check the references to lessons in the files of a course."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

from pghalab.course.definition import BUILTIN
from pghalab.course.models import Course, Problem
from pghalab.course.name_suggestions import suggest
from pghalab.course.parsing.discovery import LESSONS_FOLDER, NIGHTS_FOLDER
from pghalab.course.parsing.lesson_file import MAX_FILE_BYTES, list_lesson_files
from pghalab.course.parsing.references import LESSON_REFERENCE, LessonNumbers
from pghalab.lab.host.files import UnusableFile, read_text

_EARLIER_IN_LIST = r"\{\{[^{}]*\}\}(?:,?\s+(?:and|or|to|except)\s+|,\s+|[-–])"
_BARE_NUMBER = re.compile(rf"\blessons?\s+(?:[#>] +)?(?:{_EARLIER_IN_LIST})*(\d+)\b", re.IGNORECASE)


def check_references(course: Course) -> Iterator[Problem]:
    """Report the references to unknown lessons in a course's own lessons, answers and nights.

    The built-in course must not name a lesson by a bare number, which would be wrong after a move.
    """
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
        if course.folder == LESSONS_FOLDER:
            for number, message in find_bare_numbers(text, course.numbers):
                yield Problem(path, number, message)


def find_bare_numbers(text: str, numbers: LessonNumbers) -> Iterator[tuple[int, str]]:
    """Yield the line and message for each lesson that a text names by its number."""
    ids = {str(number): name for name, number in numbers.items()}
    for match in _BARE_NUMBER.finditer(text):
        reference = "{{number:" + ids.get(match[1], "ID") + "}}"
        yield text.count("\n", 0, match.start(1)) + 1, f"write `{reference}` instead of the lesson number {match[1]}"


def _list_own_files(course: Course) -> list[Path]:
    is_builtin = course.definition.id == BUILTIN
    paths = [lesson.path for lesson in course.own_lessons]
    paths += (answer.path for answer in course.answers if answer.is_builtin == is_builtin)
    if course.folder == LESSONS_FOLDER:
        paths += list_lesson_files(NIGHTS_FOLDER)
    return paths
