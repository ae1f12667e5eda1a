"""Validate and run the regular expressions of lessons, with a length limit and a timeout, as they are untrusted."""

from __future__ import annotations

import re

import regex

MAX_PATTERN_CHARACTERS = 300
"""The length limit of a pattern."""
MAX_MATCH_SECONDS = 1.0
"""The timeout of a search."""


class PatternError(ValueError):
    """The pattern cannot be used; the text says why."""


def check_pattern(pattern: str) -> None:
    """Raise PatternError unless the pattern is valid."""
    if len(pattern) > MAX_PATTERN_CHARACTERS:
        raise PatternError(f"it is longer than {MAX_PATTERN_CHARACTERS} characters")
    try:
        re.compile(pattern)
    except (re.error, RecursionError, OverflowError) as error:
        raise PatternError(f"it is not a valid regular expression: {error}") from error


def matches_text(pattern: str, text: str) -> bool:
    """Return whether the pattern matches anywhere in the text, with `^` and `$` matching at each line.

    The call blocks for up to `MAX_MATCH_SECONDS`. Raises PatternError after that time, or if the pattern is invalid.
    """
    try:
        return regex.search(pattern, text, regex.MULTILINE, timeout=MAX_MATCH_SECONDS, concurrent=True) is not None
    except TimeoutError as error:
        raise PatternError(f"it does not finish within {MAX_MATCH_SECONDS:g} s") from error
    except (regex.error, RecursionError) as error:
        raise PatternError(f"it is not a valid regular expression: {error}") from error
