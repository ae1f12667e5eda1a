"""The parts of a handout, independent of its file format. All texts are plain: a writer has to escape them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

from pghalab.course.models import Course, Lesson, Step
from pghalab.course.steps import ReadStep
from pghalab.markdown import Tree

Inline = Sequence[Tree]
"""The text, code and emphasis of one line."""


@dataclass(frozen=True, slots=True)
class Listing:
    """Preformatted text below a caption."""

    kind: Literal["command", "output", "map"]
    text: str
    caption: str = ""


@dataclass(frozen=True, slots=True)
class Choices:
    """The choices of a question, which are lettered from `a`."""

    items: Sequence[Inline]


@dataclass(frozen=True, slots=True)
class Spoiler:
    """Blocks that answer a question or solve a task, so a participant's copy does not show them in place."""

    title: str
    blocks: Sequence[Block]


Block = Tree | Listing | Choices | Spoiler


@dataclass(frozen=True, slots=True)
class Section:
    """A step."""

    step: Step
    number: str
    """Lesson and page, as the console counts them: `15.3`. Empty if it is not a page, or its lesson has no number."""
    title: Inline
    blocks: Sequence[Block]
    notes: Sequence[Block] = ()
    """For the instructor."""


@dataclass(frozen=True, slots=True)
class Summary:
    """The conclusion of a lesson."""

    title: str
    rule: Inline
    figures_title: str
    figures: Sequence[Inline]
    """The measured results. They answer the lesson's predictions, like a `Spoiler`."""
    manual: str
    """The URL of the official manual; empty if the lesson names none."""


@dataclass(frozen=True, slots=True)
class Chapter:
    """A lesson."""

    lesson: Lesson
    number: str
    """See `format_lesson_number`."""
    title: Inline
    intro: Sequence[Block]
    sections: Sequence[Section]
    summary: Summary | None
    credit: Inline


def format_lesson_number(course: Course, lesson: Lesson) -> str:
    """Return a lesson's number on paper; empty for pages of text that were added to the built-in course.

    Their number follows the last built-in lesson, wherever a route puts them, and a reader has no use for it.
    """
    is_added = bool(course.definition.extends) and lesson in course.own_lessons
    is_text = all(isinstance(step.kind, ReadStep) for step in lesson.steps)
    return "" if is_added and is_text else str(lesson.number)


def get_letter(choice: int) -> str:
    """Return the letter of the choice with this index."""
    return chr(ord("a") + choice)


def build_remark(text: str) -> Tree:
    """Return a paragraph of small print, for a sentence that is not the lesson's own."""
    return ["p", ["small", text]]


def build_table(headings: Sequence[str], rows: Sequence[Sequence[Inline]]) -> Tree:
    """Return a table with one row of headings."""
    head: list[Tree] = [["th", heading] for heading in headings]
    body: list[Tree] = [["tr", *(["td", *cell] for cell in row)] for row in rows]
    return ["table", ["thead", ["tr", *head]], ["tbody", *body]]
