"""Rank the lessons and steps of a course for a search query.

A course's definition also lists how-to questions, each with the lesson or step that answers it. These questions are
searched too.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final

from pghalab.course.models import Course, Lesson, Step
from pghalab.course.search.query import Term
from pghalab.course.search.table import TextTable
from pghalab.course.step_lookup import find_index_entries, find_question_targets, get_first_step
from pghalab.course.steps import QuestionStep
from pghalab.course.templating import PLACEHOLDER

MAX_HITS: Final = 30
MAX_LESSONS: Final = 8
"""The results start with the best hit of each lesson, for at most this many lessons."""
WORD_BONUS: Final = 1000
"""The score for each word that is found, in thousandths. BM25 gives almost none for a common one, such as `leader`."""
_WEIGHTS: Final = (2, 1, 0.5)
"""A word counts most in a title, and least in a command, an output or a hint."""


@dataclass(frozen=True, slots=True)
class StepHit:
    """A search result: a lesson, a step, or a question that the course maps to one of them."""

    title: str
    step: Step
    """The step to open."""
    description: str
    """The text beside the title: the lesson that answers a question, a lesson's duration, or the matching excerpt."""


def list_questions(course: Course) -> Iterator[StepHit]:
    """Yield the course's questions that a lesson or step answers, unless a help article has the same question."""
    answered = {answer.question for answer in course.answers}
    for question, place in find_question_targets(course).items():
        step = get_first_step(place)
        if question not in answered:
            yield StepHit(question, step, _format_title(course.lesson_of(step.id)))


def to_lesson_hit(lesson: Lesson) -> StepHit:
    """Return the hit that opens a lesson at its beginning."""
    return StepHit(_format_title(lesson), lesson.steps[0], f"Lesson, {lesson.minutes} min")


class StepIndex:
    """Finds the questions, lessons and steps of a course."""

    def __init__(self, course: Course, fill: Callable[[str], str]) -> None:
        self._course = course
        entries = list(_list_entries(course))
        self._hits = [hit for hit, _ in entries]
        # An excerpt can end in the middle of a placeholder, which then cannot be filled any more.
        rows = (
            (title, PLACEHOLDER.sub(lambda match: fill(match[0]), shown), hidden)
            for _, (title, shown, hidden) in entries
        )
        self._table = TextTable(rows, _WEIGHTS)

    def close(self) -> None:
        """Free the index."""
        self._table.close()

    def mentions(self, term: Term) -> bool:
        """Return whether any lesson contains a search term."""
        return bool(self._table.find(term.patterns))

    def rank(self, terms: Sequence[Term]) -> list[StepHit]:
        """Return the hits for any word of a query: the best one of each lesson first, then the others."""
        if not terms:
            return []
        by_title: dict[str, int] = {}
        for number, _ in self._score(terms).most_common():
            by_title.setdefault(self._hits[number].title, number)
        ranked = list(by_title.values())
        by_lesson: dict[str, int] = {}
        for number in ranked:
            by_lesson.setdefault(self._course.lesson_of(self._hits[number].step.id).id, number)
        best = list(by_lesson.values())[:MAX_LESSONS]
        others = [number for number in ranked if number not in best]
        shown = [*best, *others][:MAX_HITS]
        patterns = (pattern for term in terms for pattern in term.patterns)
        excerpts = self._table.find_excerpts(shown, patterns, column=1)
        hits = ((self._hits[number], excerpts[number]) for number in shown)
        return [replace(hit, description=hit.description or excerpt) for hit, excerpt in hits]

    def _score(self, terms: Sequence[Term]) -> Counter[int]:
        """Return the score of each matching row. A phrase counts half, because its words count too."""
        total: Counter[int] = Counter()
        for term in terms:
            for row, score in self._table.score(term.patterns).items():
                if term.is_phrase:
                    total[row] += int(500 * score)
                else:
                    total[row] += int(1000 * score) + WORD_BONUS
        return total


def _format_title(lesson: Lesson) -> str:
    return f"{lesson.number} {lesson.title}"


def _list_entries(course: Course) -> Iterator[tuple[StepHit, tuple[str, str, str]]]:
    """Yield each possible hit with its texts to index: the title, text for excerpts, and text that is never shown."""
    for hit in list_questions(course):
        yield hit, (hit.title, "", "")
    for phrase, place in find_index_entries(course).items():
        step = get_first_step(place)
        name = _format_title(course.lesson_of(step.id))
        yield StepHit(f"{name} › {step.title}" if step is place else name, step, phrase), (phrase, "", "")
    for lesson in course.lessons:
        hit = to_lesson_hit(lesson)
        yield hit, (hit.title, f"{lesson.intro} {lesson.remember}", "")
        for step in lesson.steps:
            details = [step.expect, step.notes, *step.hints, "" if step.kind.is_setup else step.kind.target.command]
            prose = step.prose
            if isinstance(step.kind, QuestionStep):
                prose = f"{prose}\n{step.kind.text}"
                details = [*details, *step.kind.explain]
            # The text after an exercise explains its solution.
            shown = "" if step.kind.exercise else step.after
            hidden = step.after if step.kind.exercise else ""
            texts = step.title, f"{prose} {shown}", " ".join((hidden, *details))
            yield StepHit(f"{_format_title(lesson)} › {step.title}", step, ""), texts
