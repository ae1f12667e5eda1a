"""Load the built-in answers with only an outline of the lessons, which is much faster than loading the course.

This relies on the uniform layout of the built-in lessons, and on the linter's rule that built-in answers quote no
command of a step. A test compares the result with that of `load_course`.
"""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Final

from pghalab.course.definition import FILE_NAME, read_definition
from pghalab.course.models import Course, Lesson, Step
from pghalab.course.reading.answer_file import list_answer_files, load_answer
from pghalab.course.reading.selection import LESSONS_FOLDER
from pghalab.course.reading.titles import read_titles
from pghalab.course.steps import ReadStep
from pghalab.course.yaml_lines import LessonError
from pghalab.lab.host.files import UnusableFile

_STEP_ID: Final = re.compile(r"```yaml step\nid: (.+)")


def load_outline() -> Course | None:
    """Return the built-in course with complete answers, but with only the id of each step.

    Returns None if a file that the answers need is damaged; `load_course` reports the details.
    """
    try:
        definition = read_definition(LESSONS_FOLDER / FILE_NAME)
        lessons = tuple(map(_add_steps, read_titles(LESSONS_FOLDER).lessons))
        if not all(lesson.steps for lesson in lessons):
            return None
        course = Course(lessons, (), definition)
        answers = [load_answer(path, course) for path in list_answer_files(LESSONS_FOLDER)]
    except (LessonError, OSError, UnicodeError, UnusableFile):
        return None
    return replace(course, answers=tuple(filter(None, answers)))


def _add_steps(lesson: Lesson) -> Lesson:
    step_ids = _STEP_ID.findall(lesson.path.read_text(encoding="utf-8"))
    steps = (Step(step_id, title="", kind=ReadStep(), prose="") for step_id in step_ids)
    return replace(lesson, steps=tuple(steps))
