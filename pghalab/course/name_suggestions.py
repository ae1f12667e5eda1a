"""Build “did you mean” suggestions for an unknown name that an author or a user has typed."""

from __future__ import annotations

from collections.abc import Iterable
from difflib import get_close_matches

MAX_SIMILAR_NAMES = 5


def find_similar(name: str, known_names: Iterable[str]) -> list[str]:
    """Return the names that contain `name` or are spelled almost like it."""
    names = list(known_names)
    similar = [other for other in names if name and name in other] or get_close_matches(name, names, MAX_SIMILAR_NAMES)
    return similar[:MAX_SIMILAR_NAMES]


def suggest(name: str, known_names: Iterable[str]) -> str:
    """Return the end of an error message about an unknown name: the similar names, or all of them."""
    names = list(known_names)
    if similar := find_similar(name, names):
        return f"; similar: {', '.join(similar)}"
    return f"; known are {', '.join(names)}" if names else ""


def suggest_node(name: str, known_names: Iterable[str]) -> str:
    """Return the end of a message about an unknown node: a suggestion, or an empty string.

    It suggests the known name that differs only in braces or a final `s`, such as `{leader}` for `leader`.
    """
    names_by_word = {other.strip("{}"): other for other in known_names}
    word = name.strip("{} ")
    for candidate in (word, f"{word}s", word.removesuffix("s")):
        if candidate in names_by_word:
            return f"; did you mean `{names_by_word[candidate]}`?"
    return ""
