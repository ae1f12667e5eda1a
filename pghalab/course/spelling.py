"""Recognise typos by their edit distance from a known word."""

from __future__ import annotations

import re
from collections.abc import Iterable
from itertools import takewhile
from typing import Final

MIN_WORD_CHARACTERS: Final = 3
LONG_WORD_CHARACTERS: Final = 10
"""From this length on, a word may have two errors instead of one."""
_DIGITS: Final = re.compile(r"\d+")


def find_near_spelling(word: str, candidates: Iterable[str]) -> str:
    """Return the closest candidate of which a word may be a misspelling; empty if there is none.

    Words that differ only in their numbers, such as the names of two nodes, are different words.
    """
    others = [other for other in candidates if _DIGITS.sub("", other) != _DIGITS.sub("", word)]
    for edits, min_length in enumerate((0, MIN_WORD_CHARACTERS, LONG_WORD_CHARACTERS)):
        for other in others:
            if len(other.lstrip("-")) >= min_length and _is_within(word.lower(), other.lower(), edits):
                return other
    return ""


def _is_within(first: str, second: str, edits: int) -> bool:
    """Return whether this many edits make two words equal: a character added, left out, replaced or swapped."""
    if first == second:
        return True
    if not edits or abs(len(first) - len(second)) > edits:
        return False
    start = len(list(takewhile(lambda pair: pair[0] == pair[1], zip(first, second, strict=False))))
    first, second = first[start:], second[start:]
    rests = [(first[1:], second), (first, second[1:]), (first[1:], second[1:])]
    if first[:2] == second[:2][::-1]:
        rests.append((first[2:], second[2:]))
    return any(_is_within(*rest, edits - 1) for rest in rests)
