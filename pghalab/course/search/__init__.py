"""Search a course's answers and steps for a question in the user's words, or for a pasted log.

Start with `CourseSearch` in this file. `messages.py` recognises known log messages, `query.py` turns a text into search
terms, and `answers.py` and `steps.py` rank the matches with an in-memory SQLite full-text index.

Exact matches of an answer's name, title or log message always come before *guesses*, which only share words with the
query. A log is reported as normal only if every line of it is known to be normal.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Final

from pghalab.course.captured_values import fill_without_lab
from pghalab.course.models import Answer, Course, Lesson
from pghalab.course.search.answers import AnswerIndex
from pghalab.course.search.lessons import find_lesson_by_beginning, find_named_lesson
from pghalab.course.search.messages import KnownMessage, Recognition, recognize, to_words
from pghalab.course.search.query import list_terms
from pghalab.course.search.steps import StepHit, StepIndex
from pghalab.text import join_words, one_line, truncate

MAX_CLOSEST_ANSWERS: Final = 5
MAX_UNKNOWN_WORDS: Final = 3
MAX_QUOTED_CHARACTERS: Final = 300
_LOG_SYNTAX: Final = re.compile(r'[\n\r:="\[{]')
"""Characters that pasted lines have, and a question does not."""


@dataclass(frozen=True, slots=True)
class Results:
    """The results of a search, the best ones first."""

    answers: tuple[Answer, ...] = ()
    steps: tuple[StepHit, ...] = ()
    unknown_words: tuple[str, ...] = ()
    """The significant words of the question that are nowhere in the course."""
    guesses: tuple[Answer, ...] = ()
    """The entries of `answers` that only share words with the query. The others match by name, title or log message."""
    messages: tuple[KnownMessage, ...] = ()
    """The known log messages in the query. Their answers come first in `answers`."""
    notes: tuple[str, ...] = ()
    """Sentences about the parts of the text that no answer covers."""
    has_unknown_error: bool = False
    """The text has an error that no answer explains, and one of the notes quotes it."""
    lesson: Lesson | None = None
    """The lesson that the query names by its number, its title, or an unambiguous prefix of its title."""

    @property
    def is_exact(self) -> bool:
        """Whether the first answer is not a guess."""
        return len(self.answers) > len(self.guesses)

    @property
    def notice(self) -> str:
        """The sentence about the unknown words; empty without any, or if an answer matches."""
        words = [f"“{truncate(word, 30)}”" for word in self.unknown_words[:MAX_UNKNOWN_WORDS]]
        return f"No lesson mentions {join_words(words, 'or')}." if words and not self.answers else ""


class CourseSearch:
    """Searches the answers and the lessons of a course."""

    def __init__(self, course: Course, *, with_lessons: bool = True, fill: Callable[[str], str] | None = None) -> None:
        """Build the indexes.

        Without `with_lessons`, that is faster, but no steps are found, and words that occur only in lessons count as
        unknown. `fill` returns the text for a placeholder, such as `{{leader}}`.
        """
        self._course = course
        self._answers = AnswerIndex(course.answers)
        self._steps = StepIndex(course if with_lessons else Course((), ()), fill or partial(fill_without_lab, course))

    def close(self) -> None:
        """Free the indexes."""
        self._answers.close()
        self._steps.close()

    def search(self, text: str) -> Results:
        """Return the results for any text."""
        recognition = recognize(self._course.answers, text)
        messages = recognition.faults
        # A log is reported as normal only if every line is known to be normal.
        if not messages and not recognition.unknown:
            messages = recognition.normal[-1:]
        named = self._find_named(text)
        exact = [named] if named else [message.answer for message in messages]
        terms = list_terms("\n".join(recognition.unknown) or text, self._course.definition.synonyms)
        is_pasted = recognition.has_unknown_alarm or bool(_LOG_SYNTAX.search(text.strip()))
        # An answer that says "this is normal" could hide a fault, so it is offered only for a question about it.
        closest = [
            answer
            for answer in self._answers.rank(terms)
            if answer.severity != "normal" or (not is_pasted and self._answers.matches_question(answer, terms))
        ]
        answers = tuple({answer.id: answer for answer in (*exact, *closest)}.values())
        answers = answers[: max(MAX_CLOSEST_ANSWERS, len(exact))]
        unknown_words = [
            term.text
            for term in terms
            if term.is_significant and not self._answers.mentions(term) and not self._steps.mentions(term)
        ]
        lesson = find_named_lesson(self._course.lessons, text)
        if lesson is None and not exact:
            lesson = find_lesson_by_beginning(self._course.lessons, text)
        return Results(
            answers=answers,
            steps=tuple(self._steps.rank(terms)),
            # The other words of a known message do not matter.
            unknown_words=() if exact else tuple(unknown_words),
            guesses=answers[len(exact) :],
            messages=() if named else messages,
            notes=tuple(_describe_unknown_lines(recognition)),
            has_unknown_error=recognition.has_unknown_alarm,
            lesson=lesson,
        )

    def _find_named(self, text: str) -> Answer | None:
        """Return the answer with this name or title. This course's answer wins over a built-in one."""
        words = to_words(text)
        titled = (answer for answer in reversed(self._course.answers) if to_words(answer.question) == words)
        # Pages name each other with the whole command, which a user may type in the console too.
        name = text.strip().lower().removeprefix("pghalab ask ")
        return self._course.find_answer(name) or next(titled, None)


def quote_line(line: str) -> str:
    """Return a line of the query, truncated so that a message can quote it."""
    return truncate(one_line(line), MAX_QUOTED_CHARACTERS)


def _describe_unknown_lines(recognition: Recognition) -> list[str]:
    """Return a sentence about the lines of a log that no answer explains, if they matter."""
    if recognition.has_unknown_alarm:
        return [f"No answer explains this line: {quote_line(recognition.unknown[0])}"]
    if recognition.normal and recognition.unknown and not recognition.faults:
        return [f"Some lines are normal, but no answer explains this one: {quote_line(recognition.unknown[0])}"]
    return []
