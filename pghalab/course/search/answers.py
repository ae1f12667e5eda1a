"""Rank a course's answers by their relevance to a query.

An answer's title is a question. Its *phrases* are that title, other wordings of the question, and the log messages that
it explains. A *term* is a word or a phrase of the query, with a search pattern for itself and for each synonym. A word
is *significant* unless it is a stop word or too common to show the topic.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Sequence
from typing import Final

from pghalab.course.models import Answer
from pghalab.course.search.query import Term, count_words
from pghalab.course.search.table import TextTable

_IN_QUESTION = 0.2
_IN_TEXT = 0.3
"""The weights of a word in an answer's title and in its text. A word in one of its phrases has the weight 1."""
_SATURATION: Final = 2.5
"""Each further phrase with the same word adds less, as with `k1` of BM25."""
_MENTIONS_PER_ANSWER: Final = 8
"""For a word's rarity, so many answers with it only in their text count like one answer with it in a phrase."""
_SMOOTHING: Final = 0.2
"""Limits the weight of a word that hardly any answer has."""
_PAIR_SHARE: Final = 0.25
"""A pair of words counts little, because each of its words also counts alone."""


class AnswerIndex:
    """A full-text index of the answers' phrases, titles and texts."""

    def __init__(self, answers: Sequence[Answer]) -> None:
        self._answers = answers
        phrases = [
            (number, phrase)
            for number, answer in enumerate(answers)
            for phrase in (answer.question, *answer.also, *answer.messages)
        ]
        self._answer_of_phrase = [number for number, _ in phrases]
        self._phrase_texts = [phrase for _, phrase in phrases]
        self._phrases = TextTable((phrase,) for _, phrase in phrases)
        self._questions = TextTable((answer.question,) for answer in answers)
        self._texts = TextTable((answer.text,) for answer in answers)

    def close(self) -> None:
        """Free the index."""
        for table in (self._phrases, self._questions, self._texts):
            table.close()

    def mentions(self, term: Term) -> bool:
        """Return whether any answer contains a search term."""
        return bool(self._phrases.find(term.patterns) or self._texts.find(term.patterns))

    def matches_question(self, answer: Answer, terms: Sequence[Term]) -> bool:
        """Return whether most significant words of a query are in the wordings of an answer's question.

        The log messages that the answer explains do not count.
        """
        questions = (answer.question, *answer.also)
        rows = {row for row, phrase in enumerate(self._phrase_texts) if phrase in questions}
        significant = [term for term in terms if term.is_significant]
        matching = [term for term in significant if not rows.isdisjoint(self._phrases.find(term.patterns))]
        return 2 * len(matching) > len(significant)

    def rank(self, terms: Sequence[Term]) -> list[Answer]:
        """Return the answers that have a significant word of a query, the best one first.

        A score is the sum of two parts: one for the whole answer, and one for its best single phrase, which rewards
        words that occur together.
        """
        scores: defaultdict[int, float] = defaultdict(float)
        phrase_scores: defaultdict[int, float] = defaultdict(float)
        matched_words: Counter[int] = Counter()
        matching: set[int] = set()
        for term in terms:
            rows = self._phrases.find(term.patterns)
            in_text = self._texts.find(term.patterns)
            asked = Counter(self._answer_of_phrase[row] for row in rows)
            weight = self._weigh(term, len(asked), len(in_text - asked.keys()))
            for number, count in asked.items():
                scores[number] += weight * count * (1 + _SATURATION) / (count + _SATURATION)
            for number in self._questions.find(term.patterns):
                scores[number] += weight * _IN_QUESTION
            for number in in_text:
                scores[number] += weight * _IN_TEXT
            for row in rows:
                phrase_scores[row] += weight
            if not term.is_phrase:
                matched_words.update(rows)
            if term.is_significant:
                matching.update(asked, in_text)
        best_phrases: defaultdict[int, float] = defaultdict(float)
        for row, score in phrase_scores.items():
            number = self._answer_of_phrase[row]
            length = max(1, count_words(self._phrase_texts[row]))
            share = min(1, max(1, matched_words[row]) / length)
            best_phrases[number] = max(score * share, best_phrases[number])
        ranked = sorted(matching, key=lambda number: (-scores[number] - best_phrases[number], number))
        return [self._answers[number] for number in ranked]

    def _weigh(self, term: Term, asking: int, mentioning: int) -> float:
        """Return a term's inverse document frequency, which is high if few answers contain it.

        `asking` answers have the term in a phrase, and `mentioning` ones only in their text. SQLite's BM25 is not used,
        because it weighs each pattern alone, and so would overrate a rare synonym of a common word.
        """
        weight = math.log(1 + len(self._answers) / (asking + mentioning / _MENTIONS_PER_ANSWER + _SMOOTHING))
        return weight * _PAIR_SHARE if term.is_phrase and not term.is_significant else weight
