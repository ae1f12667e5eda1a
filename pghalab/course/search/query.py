"""Turn a user's question, or a pasted message, into the terms to search for."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Final

MAX_QUERY_CHARACTERS: Final = 4000
"""The most characters of a query that count."""
MAX_WORDS: Final = 40
"""The most words that are ranked. A pasted error message has its cause at the beginning."""
_WORD: Final = re.compile(r"\w+")
_STOP_WORDS: Final = frozenset(
    _WORD.findall(
        "a about after all although am an and any are as at be been being but by can could did do does during even "
        "for from get had has have how i if in into is it its just ll m me my of on or our please re really s should "
        "since so some t than that the their them then there these they this those though to too until us use using "
        "ve versus very via vs want was we were what when where whether which while who why will with would you your"
    )
)
_COMMON_WORDS: Final = frozenset(
    _WORD.findall(
        "able actually again also alternative always another anymore anyone anything approach automatically best "
        "better big broke cannot cluster clusters configure configuring constantly correct currently database "
        "databases db defined design didn difference doesn don easy error ever exactly example expected faster fatal "
        "gets getting goes good got graceful gracefully guide ha happen happens hard help high huge info isn issue "
        "keeps kept low make manually mean means member members multiple necessary need needs never new no node nodes "
        "normal not one only option other patroni pg possible postgres postgresql problem prod proper properly "
        "question quick quickly randomly recommendation recommended required right run running safe safely server "
        "servers set setup simple simply slower small somebody someone something specific steps still suddenly "
        "support three trigger triggering tutorial two unable up warning way ways went won work working works"
    )
)
"""Words that count in the ranking, but do not show what a question is about."""
_VALUE: Final = re.compile(r"""(?<!\w)(?:"[^"]*"|'[^']*'|\([^)]*\))|\S*(?:\d|\w[./@]\w)\S*""")
"""Matches the variable parts of a log message: quoted names, numbers, paths and addresses."""


@dataclass(frozen=True, slots=True)
class Term:
    """A word or a phrase of a query."""

    text: str
    patterns: tuple[str, ...]
    """The patterns for the full-text search: the text itself, and its synonyms."""
    is_significant: bool
    """It is a word that shows what the question is about."""

    @property
    def is_phrase(self) -> bool:
        """Whether the term has several words. Each of these words is also searched for as a separate term."""
        return " " in self.text


def split_words(text: str) -> list[str]:
    """Return the words of a text in lower case."""
    return _WORD.findall(text[:MAX_QUERY_CHARACTERS].lower())


def count_words(phrase: str) -> int:
    """Return the number of distinct words in a phrase, without stop words."""
    return len(set(split_words(phrase)) - _STOP_WORDS)


def has_significant_word(text: str) -> bool:
    """Return whether a text has a word that is neither a stop word nor too common to narrow a search."""
    return bool(set(split_words(text)) - _STOP_WORDS - _COMMON_WORDS)


def list_terms(query: str, synonyms: Sequence[Sequence[str]]) -> list[Term]:
    """Return each word, and each pair of words, with their synonyms."""
    words = split_words(query)[:MAX_WORDS]
    pairs = [" ".join(pair) for pair in pairwise(words) if _STOP_WORDS.isdisjoint(pair)]
    patterns = {phrase: [f'"{phrase}"'] for phrase in [*words, *pairs] if phrase not in _STOP_WORDS}
    if words and words[-1] in patterns:
        # The user may still be typing it.
        patterns[words[-1]].append(f'"{words[-1]}"*')
    significant = set(split_words(_VALUE.sub(" ", query[:MAX_QUERY_CHARACTERS]))) - _STOP_WORDS - _COMMON_WORDS
    # "How do I set up Patroni?" and "2379" have no better words.
    significant = significant or set(words)
    sentence = " ".join(words)
    for group in synonyms:
        phrases = (" ".join(split_words(name)) for name in group)
        names = [phrase for phrase in phrases if phrase]
        # Compiling a regular expression for every group would take longer than the search.
        if not any(name in sentence for name in names):
            continue
        any_name = rf"\b(?:{'|'.join(names)})(?:s|es|e?d|ing|ion)?\b"
        for typed in dict.fromkeys(re.findall(any_name, sentence)):
            patterns.setdefault(typed, []).extend(f'"{name}"' for name in names)
            if " " in typed:
                # The course may know the phrase only under another name.
                significant = significant - set(typed.split()) | {typed}
    return [Term(text, tuple(alternatives), text in significant) for text, alternatives in patterns.items()]
