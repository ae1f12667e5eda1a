"""Show the results of the course's search in Textual's command palette.

The results are lessons, steps and answers.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from functools import partial
from typing import NamedTuple, cast

from rich.markup import escape
from textual.command import CommandPalette, DiscoveryHit, Hit, Hits, Provider

from pghalab.course.models import Answer, Course
from pghalab.course.search import CourseSearch, Results, quote_line
from pghalab.course.search.steps import StepHit, list_questions, to_lesson_hit
from pghalab.course.step_lookup import find_practice_lesson
from pghalab.screens.answer import AnswerScreen
from pghalab.screens.base_app import BaseApp
from pghalab.theme import WARN
from pghalab.widgets.text import plain

_BEST_SCORE = 0.5
"""The score of the best hit. It is low, because any matching word gives a hit and the palette's commands must win."""


class _Entry(NamedTuple):
    """A row of the palette: its texts, its style, and the function that runs when the user selects it."""

    title: str
    description: str
    open: Callable[[], object]
    style: str = ""


class LessonSearch(Provider):
    """Lists the lesson that the query names, then the matching answers, and then other lessons and steps."""

    _indexing: asyncio.Task[CourseSearch] | None = None

    @property
    def _console(self) -> BaseApp:
        return cast("BaseApp", self.app)

    async def startup(self) -> None:
        """Begin to index the course. Textual cancels a running `startup` at the first key, and never repeats it."""
        state = self._console.session.state
        if state.is_course_loaded:
            self._indexing = asyncio.create_task(asyncio.to_thread(CourseSearch, state.course, fill=state.text))

    async def shutdown(self) -> None:
        """Free the index."""
        if self._indexing is not None:
            (await self._indexing).close()
            self._indexing = None

    async def discover(self) -> Hits:
        """Yield the question of every answer, which the palette lists before anything is typed."""
        course = self._console.session.state.course
        for entry in self._list_entries(course, _list_all_questions(course)):
            yield DiscoveryHit(plain(entry.title), entry.open, entry.title, escape(entry.description))

    async def search(self, query: str) -> Hits:
        """Yield the hits, the best one first."""
        course = self._console.session.state.course
        if self._indexing is None:
            return
        # Each key press cancels the previous search, which must not cancel the indexing.
        index = await asyncio.shield(self._indexing)
        results = index.search(self._console.pasted_lines.expand(query))
        for rank, entry in enumerate(self._list_entries(course, results), 1):
            title = plain(entry.title, entry.style)
            yield Hit(_BEST_SCORE / rank, title, entry.open, entry.title, escape(entry.description))

    def _list_entries(self, course: Course, results: Results) -> Iterator[_Entry]:
        named = None if results.lesson is None else to_lesson_hit(results.lesson)
        if named is not None:
            yield self._to_entry(named)
        lines = {message.answer.id: quote_line(message.line) for message in results.messages}
        for answer in results.answers:
            notes = list(results.notes)
            if answer.id in lines:
                description = f"Explains: {lines[answer.id]}"
                notes.append(f"This answer explains: {lines[answer.id]}")
            else:
                description = _describe_answer(course, answer, results)
            yield _Entry(answer.question, description, partial(self._open_answer, course, answer, notes))
        for hit in results.steps:
            if named is None or hit.title != named.title:
                yield self._to_entry(hit)

    def _to_entry(self, hit: StepHit) -> _Entry:
        text = self._console.session.state.text
        return _Entry(text(hit.title), text(hit.description), partial(self._console.open_step, hit.step.id))

    def _open_answer(self, course: Course, answer: Answer, notes: list[str]) -> None:
        screen = AnswerScreen(course, answer, notes)
        if isinstance(self.app.screen, AnswerScreen):
            self.app.switch_screen(screen)
        else:
            self.app.push_screen(screen)


class QuestionSearch(LessonSearch):
    """A search that, if nothing matches, names the query's unknown words and lists all questions."""

    def _list_entries(self, course: Course, results: Results) -> Iterator[_Entry]:
        entries = list(super()._list_entries(course, results))
        # An answer's screen shows the notes about the query. Without an answer, they become entries of the list.
        if not results.answers and results.lesson is None:
            for note in filter(None, (*results.notes, results.notice)):
                yield _Entry(note, "Enter lists all questions", self._console.open_search, WARN)
        yield from entries or super()._list_entries(course, _list_all_questions(course))


def _describe_answer(course: Course, answer: Answer, results: Results) -> str:
    is_guess = answer in results.guesses
    kind = "Closest question" if is_guess else "Answer"
    lesson = find_practice_lesson(course, answer)
    return f"{kind}, from lesson {lesson.number}" if lesson else f"{kind}, which the course does not practise"


def _list_all_questions(course: Course) -> Results:
    """Return all answers. Those whose question is listed under `questions` in `course.yaml` come first."""
    places = {question: number for number, question in enumerate(course.definition.questions)}
    answers = sorted(course.answers, key=lambda answer: places.get(answer.question, len(places)))
    return Results(tuple(answers), tuple(list_questions(course)))


def create_search() -> CommandPalette:
    """Return the search palette, which the key `/` opens."""
    return CommandPalette(providers=[QuestionSearch], placeholder="Ask a question, or paste an error message")
