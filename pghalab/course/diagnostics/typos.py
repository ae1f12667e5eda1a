"""Find typos in a command that the learner typed, by comparing its words with those of the lesson's command."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from pghalab.course.command_lines import split_commands
from pghalab.course.diagnostics.base import Diagnosis
from pghalab.course.diagnostics.quoting import list_enclosing_quotes
from pghalab.course.spelling import find_near_spelling
from pghalab.text import clean, truncate

TYPO: Final = "typo"
MAX_COMMAND_CHARACTERS: Final = 5000
MAX_SHOWN_CHARACTERS: Final = 52
"""A longer line would wrap in the lesson's pane, and the marks would no longer be below their word."""
_WORD: Final = re.compile(r"[\w-]+")
_FLAGS: Final = re.compile(r"-[A-Za-z]+")
_YAML_KEYWORDS: Final = ("true", "false", "on", "off", "null")
_PREFIXES: Final = ("sudo", "nohup")
_SIMILAR_PROGRAMS: Final = frozenset({"kill", "pkill", "grep", "pgrep", "egrep", "cp", "scp", "sh", "ssh", "ss", "su"})
"""Real programs with similar names, which must not be reported as misspellings of each other."""


@dataclass(frozen=True, slots=True)
class Typo:
    """A mistyped word in its line."""

    line: str
    column: int
    word: str
    expected: str

    def to_diagnosis(self, node: str) -> Diagnosis:
        """Return the report of this typo for the user: the typed line, with `^` marks below the mistyped word."""
        end = self.column + len(self.word)
        start = min(self.column, max(0, end - MAX_SHOWN_CHARACTERS + 2))
        before = "…" * bool(start) + self.line[start : self.column]
        shown = truncate(before + self.line[self.column :], MAX_SHOWN_CHARACTERS)
        marks = f"{' ' * len(before)}{'^' * len(self.word)} the lesson has {self.expected}"
        return Diagnosis(
            TYPO, "One word differs from the lesson's command.", "", (node,), evidence=(f"  {shown}", f"  {marks}")
        )


def find_typo(typed: str, expected: str) -> Typo | None:
    """Return the first typed word that is spelled almost like a word of the lesson's command, `expected`.

    Return None if there is none, or if the two commands are unrelated.
    """
    if len(typed) > MAX_COMMAND_CHARACTERS:
        return None
    words = _WORD.findall(typed)
    lesson_words = set(_WORD.findall(expected))
    parts = [_WORD.findall(part) for part in (*split_commands(expected), expected)]
    model = max(parts, key=lambda part: len({*part} & {*words}))
    missing = Counter(model) - Counter(words)
    before = ""
    for line in clean(typed).expandtabs().splitlines():
        for match in _WORD.finditer(line):
            word = match[0]
            is_removal = line.startswith("=null", match.end()) and "null" not in lesson_words
            if word in lesson_words or word in _SIMILAR_PROGRAMS or is_removal:
                continue
            near = find_near_spelling(word, missing)
            is_sql = "psql" in model and _is_quoted_or_input(before + line[: match.start() + 1])
            if near and not _means_the_same(word, near, is_sql=is_sql):
                corrected = [near if other == word else other for other in words]
                return Typo(line, match.start(), word, near) if _resembles(corrected, model) else None
        before += f"{line}\n"
    return None


def find_uncorrected_typo(commands: Sequence[str], expected: str) -> tuple[int, Typo] | None:
    """Return the latest typo in a series of commands that no later one has corrected, with its command's index.

    A mistyped word is reported only for the first command that has it. A later command may repeat it on purpose, for
    example to delete a file that was created under the mistyped name.
    """
    first_typos: dict[str, tuple[int, Typo]] = {}
    for index, command in enumerate(commands):
        if typo := find_typo(command, expected):
            first_typos.setdefault(typo.word, (index, typo))
    for index, typo in reversed(first_typos.values()):
        own_count, *later_counts = (_WORD.findall(command).count(typo.expected) for command in commands[index:])
        is_corrected = any(count > own_count for count in later_counts)
        if not is_corrected:
            return index, typo
    return None


def _is_quoted_or_input(start: str) -> bool:
    """Return whether the start of a command ends in quotes, or in the lines of a here-document."""
    return bool(list_enclosing_quotes(start)[-1]) or "\n" in start.partition("<<")[2]


def _means_the_same(word: str, near: str, *, is_sql: bool) -> bool:
    """Return whether two words differ only in the order of flags, or in a letter case that SQL or YAML ignores."""
    if _FLAGS.fullmatch(word) and _FLAGS.fullmatch(near):
        return set(word) == set(near)
    is_ignored = (is_sql and near.isidentifier()) or near in _YAML_KEYWORDS
    return is_ignored and word.lower() == near.lower()


def _resembles(words: Sequence[str], model: Sequence[str]) -> bool:
    """Return whether a command's `words` resemble `model`, the words of the lesson's command.

    Its program must appear in `model`, and the two must share at least half of the words of the shorter one.
    """
    program = next((word for word in words if word not in _PREFIXES), "")
    return program in model and 2 * len({*words} & {*model}) >= min(len({*words}), len({*model}))
