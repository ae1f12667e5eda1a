"""Read only the front matter of a course's lessons, so that the first screen appears quickly."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from pghalab.course.definition import FILE_NAME, read_definition
from pghalab.course.models import Course
from pghalab.course.parsing.discovery import LESSONS_FOLDER, find_chosen_course
from pghalab.course.parsing.lesson_file import MAX_LESSONS, list_lesson_files, load_title
from pghalab.course.yaml_lines import LessonError
from pghalab.lab.host.files import UnusableFile
from pghalab.lab.types import LabError


def read_titles(folder: Path | None = None) -> Course:
    """Return the lessons with only their front matter, which takes a fraction of the time of `load_course`.

    Invalid files are left out, because the loader reports them. For a third-party course, the result has no
    lessons, because its `course.yaml` may reorder and renumber the built-in ones.
    """
    try:
        if (folder or find_chosen_course()) not in (None, LESSONS_FOLDER):
            return Course((), ())
        paths = list_lesson_files(LESSONS_FOLDER)[:MAX_LESSONS]
        definition = read_definition(LESSONS_FOLDER / FILE_NAME)
    except (LessonError, OSError, UnusableFile, LabError):
        return Course((), ())
    first_part = next(iter(definition.parts), "")
    lessons = []
    for path in paths:
        with suppress(LessonError, OSError, UnusableFile):
            lesson = load_title(path)
            lessons.append(replace(lesson, part=lesson.part or first_part))
    return Course(tuple(lesson for lesson in lessons if lesson.part in definition.parts), (), definition)
