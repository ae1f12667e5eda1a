"""The recap with which a presentation ends, divided into pages that fit the smallest projector.

It lists each lesson's rule to remember.
"""

from __future__ import annotations

import textwrap
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import lru_cache

from pghalab.course.models import Lesson

TITLE = "What to remember"
COLUMNS = 76
MAX_ROWS = 19
"""The rows of the rules on a screen of 80x24, each with its lesson's title and an empty row."""


@dataclass(frozen=True, slots=True)
class LessonRule:
    """A lesson's rule to remember, with this lab's node names filled in."""

    lesson: str
    """The title of the lesson."""
    text: str


def paginate_rules(lessons: Iterable[Lesson], text: Callable[[str], str]) -> list[list[LessonRule]]:
    """Return the pages of these lessons' rules; none if they have no rule. `text` fills in this lab's node names."""
    pages: list[list[LessonRule]] = []
    free_rows = 0
    for lesson in lessons:
        if not lesson.remember:
            continue
        rule = LessonRule(text(lesson.title), " ".join(text(lesson.remember).split()))
        rows = _count_rows(rule)
        if rows > free_rows:
            pages.append([])
            free_rows = MAX_ROWS
        pages[-1].append(rule)
        free_rows -= rows
    return pages


@lru_cache(maxsize=256)
def _count_rows(rule: LessonRule) -> int:
    wrapped = (textwrap.wrap(text, COLUMNS, break_on_hyphens=False) for text in (rule.lesson, rule.text))
    return sum(map(len, wrapped)) + 1


def format_title(page: int, pages: int) -> str:
    """Return the title of the page with this index."""
    return TITLE if pages == 1 else f"{TITLE} · {page + 1} of {pages}"
