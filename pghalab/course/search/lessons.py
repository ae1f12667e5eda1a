"""Recognise a lesson by its number or its title."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from pghalab.course.models import Lesson
from pghalab.course.search.query import has_significant_word, split_words

_NUMBER: Final = re.compile(r"(?:lesson ?)?0*(?P<number>\d{1,4})(?: (?P<title>.+))?")


def find_named_lesson(lessons: Sequence[Lesson], text: str) -> Lesson | None:
    """Return the lesson for `11`, `lesson 11`, `11 Two rep` or its title. The part before a colon is a title too."""
    phrase = _to_phrase(text)
    if numbered := _NUMBER.fullmatch(phrase):
        for lesson in lessons:
            begins = _to_phrase(lesson.title).startswith(numbered["title"] or "")
            if lesson.number == int(numbered["number"]) and begins:
                return lesson
    for lesson in lessons:
        if phrase and phrase in (_to_phrase(lesson.title), _to_phrase(lesson.title.partition(":")[0])):
            return lesson
    return None


def find_lesson_by_beginning(lessons: Sequence[Lesson], text: str) -> Lesson | None:
    """Return the lesson whose title begins with a text that no other title contains."""
    if not has_significant_word(text):
        return None
    phrase = _to_phrase(text)
    if " " not in phrase:
        # A single word has to be whole: `replica` does not ask for "Replication lag".
        phrase += " "
    matching = [lesson for lesson in lessons if f" {phrase}" in f" {_to_phrase(lesson.title)} "]
    if len(matching) == 1 and _to_phrase(matching[0].title).startswith(phrase):
        return matching[0]
    return None


def _to_phrase(text: str) -> str:
    return " ".join(split_words(text))
