"""Tell which findings of the linter may only follow from an error that was reported while a file was read."""

from __future__ import annotations

import re
from collections.abc import Set

from pghalab.course.models import Course, Lesson
from pghalab.course.parsing.lesson_file import is_lesson_file

_NAMED_KEY = re.compile(r"(?<!check )`([a-z_]+)[`:]")
"""A key in a message, as in “needs `checks`” and “or `silent: true`”. A check may have the name of a key."""


def is_follow_up(lesson: Lesson, line: int, message: str) -> bool:
    """Return whether a finding names a key that has an error, in the step of its line or in the front matter."""
    if "keeps" in lesson.unread_step_keys and "{{" in message:
        return True
    step = next((step for step in reversed(lesson.steps) if step.line <= line), None)
    if step is None:
        return names_key(message, lesson.unread_keys)
    # Of the front matter, only `end` matters to a step.
    return names_key(message, step.unread_keys | (lesson.unread_keys & {"end"}))


def names_key(message: str, keys: Set[str]) -> bool:
    """Return whether a message names one of some keys."""
    return not keys.isdisjoint(_NAMED_KEY.findall(message))


def are_lesson_ids_known(course: Course) -> bool:
    """Return whether the id of each lesson was read. Otherwise, an unknown id may belong to one of the others."""
    loaded = {lesson.path for lesson in course.lessons if "id" not in lesson.unread_keys}
    return not any(is_lesson_file(problem.path) and problem.path not in loaded for problem in course.problems)


def are_ids_known(course: Course) -> bool:
    """Return whether the ids of all lessons and steps were read."""
    return are_lesson_ids_known(course) and not any("id" in lesson.unread_step_keys for lesson in course.lessons)
