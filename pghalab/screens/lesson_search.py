"""Find lessons and steps in the command palette, also by a word of their text."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import partial
from typing import cast

from rich.markup import escape
from textual.command import DiscoveryHit, Hit, Hits, Provider

from pghalab.course.models import Course, Step
from pghalab.course.places import find_place
from pghalab.screens.base_app import BaseApp
from pghalab.text import truncate
from pghalab.widgets.text import plain

_AROUND = 30
"""Characters shown before a word that was found in a text."""
_SHOWN = 100
_MARKDOWN = str.maketrans("", "", "*`|")
_LEAST = 3
"""Letters from which the texts are searched: fewer are in almost all of them."""


class LessonSearch(Provider):
    """Offers the questions that the course answers, and the lessons and steps that contain all typed words."""

    async def discover(self) -> Hits:
        """Yield all questions, before anything is typed."""
        console = cast("BaseApp", self.app)
        course = console.session.state.course
        for question, step, lesson in list_questions(course) if course is not None else ():
            yield DiscoveryHit(question, partial(console.open_step, step.id), text=question, help=lesson)

    async def search(self, query: str) -> Hits:
        """Yield the lessons first, then the steps by title, then those by text."""
        console = cast("BaseApp", self.app)
        state = console.session.state
        if state.course is not None and query.strip():
            for score, title, step, matches in find_steps(state.course, query):
                name = state.text(title)
                yield Hit(
                    score, plain(name), partial(console.open_step, step.id), text=name, help=escape(state.text(matches))
                )


def list_questions(course: Course) -> Iterator[tuple[str, Step, str]]:
    """Yield the questions that the course answers, each with the first step of the answer and its lesson."""
    for question, name in course.definition.questions.items():
        place = find_place(course, name)
        step = place if isinstance(place, Step) else place.steps[0]
        lesson = course.lesson_of(step.id)
        yield question, step, f"{lesson.number} {lesson.title}"


def find_steps(course: Course, query: str) -> Iterator[tuple[float, str, Step, str]]:
    """Yield the score, the title and the step of each match, and the place in its text if the word is there.

    A typed word is the beginning of one in the text: `fault` does not find `default`.
    """
    patterns = [re.compile(rf"(?<![a-z]){re.escape(word)}", re.IGNORECASE) for word in query.split()]

    def matches(text: str) -> bool:
        return all(pattern.search(text) for pattern in patterns)

    for question, step, lesson_title in list_questions(course):
        if matches(question):
            yield 1.0, question, step, lesson_title
    for lesson in course.lessons:
        head = f"{lesson.number} {lesson.title}"
        if matches(head):
            yield 1.0, head, lesson.steps[0], f"Lesson, {lesson.minutes} min"
        for step in lesson.steps:
            title = f"{head} › {step.title}"
            prose = f"{step.prose}\n{step.after}".translate(_MARKDOWN)
            text = " ".join(f"{prose}\n{step.kind.target.command}".split())
            if matches(step.title):
                yield 0.9, title, step, ""
            elif len(query) >= _LEAST and not step.kind.exercise and matches(text):
                match = patterns[0].search(text)
                start = max(0, match.start() - _AROUND) if match is not None else 0
                yield 0.5, title, step, truncate(f"{'…' if start else ''}{text[start:]}", _SHOWN)
