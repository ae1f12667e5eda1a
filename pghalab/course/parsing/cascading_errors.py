"""Recognise cascading errors: linter messages that may be mere consequences of a parse error that was reported."""

from __future__ import annotations

import re
from collections.abc import Set

from pghalab.course.models import Course, Lesson
from pghalab.course.parsing.lesson_file import is_lesson_file

_NAMED_KEY = re.compile(r"(?<!check )`([a-z_]+)[`:]")
"""A key in a message, as in “needs `checks`” and “or `silent: true`”. A check may have the name of a key."""


def is_cascading_error(lesson: Lesson, line: int, message: str) -> bool:
    """Return whether a linter message is about a key that could not be parsed, and so should be suppressed.

    The key is looked up in the step that contains `line`, or in the front matter if `line` precedes all steps.
    """
    if "keeps" in lesson.unread_step_keys and "{{" in message:
        return True
    step = next((step for step in reversed(lesson.steps) if step.line <= line), None)
    if step is None:
        return mentions_key(message, lesson.unread_keys)
    # Of the front matter, only `end` matters to a step.
    return mentions_key(message, step.unread_keys | (lesson.unread_keys & {"end"}))


def mentions_key(message: str, keys: Set[str]) -> bool:
    """Return whether a message names one of some keys."""
    return not keys.isdisjoint(_NAMED_KEY.findall(message))


def are_lesson_ids_known(course: Course) -> bool:
    """Return whether every lesson's id could be parsed. If not, a reference to an unknown id may be correct."""
    loaded = {lesson.path for lesson in course.lessons if "id" not in lesson.unread_keys}
    return not any(is_lesson_file(problem.path) and problem.path not in loaded for problem in course.problems)


def are_ids_known(course: Course) -> bool:
    """Return whether the ids of all lessons and steps were read."""
    return are_lesson_ids_known(course) and not any("id" in lesson.unread_step_keys for lesson in course.lessons)
