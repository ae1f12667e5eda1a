"""Find the text diagrams (`diagram` code blocks) in a lesson, and replace words without misaligning the drawing."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import lru_cache

from pghalab.markdown import DIAGRAM, create_block_parser, is_diagram
from pghalab.text import shorten_name

MAX_COLUMNS = 62
MAX_ROWS = 12
"""A diagram of this size fits every view at 80x24."""
_PREFIX_OPTION = re.compile(r" prefix=(\S+)")
_DRAWING = "\u2500-\u257f▲▼△▽▶◀"
"""The box-drawing characters and the arrowheads, as the content of a character class."""
LINES = re.compile(f"[{_DRAWING}]+")
_LABEL = re.compile(f"([^ {_DRAWING}]+(?: [^ {_DRAWING}]+)*)")
"""Words with single spaces between them."""
_FILLERS = " ─╌━═"
_RUN = re.compile(r"(.)\1*")


@dataclass(frozen=True, slots=True)
class Diagram:
    """A diagram in a text."""

    line: int
    """The index of the line with its opening fence."""
    rows: tuple[str, ...]
    prefix: str
    """The prefix of the node names in the diagram if its course has a `node_prefix`; otherwise empty."""

    @property
    def columns(self) -> int:
        """The length of the longest row."""
        return max(map(len, self.rows), default=0)


def find_diagrams(markdown: str) -> tuple[Diagram, ...]:
    """Return the diagrams of a text."""
    return _parse_diagrams(markdown) if DIAGRAM in markdown else ()


@lru_cache(maxsize=128)
def _parse_diagrams(markdown: str) -> tuple[Diagram, ...]:
    diagrams = []
    for token in create_block_parser().parse(markdown):
        if token.type == "fence" and token.map is not None and is_diagram(token.info):
            option = _PREFIX_OPTION.search(token.info)
            rows = token.content.removesuffix("\n").split("\n") if token.content else []
            diagrams.append(Diagram(token.map[0], tuple(rows), option[1] if option else ""))
    return tuple(diagrams)


def rewrite(markdown: str, change_prose: Callable[[str], str], change_diagram: Callable[[Diagram], Diagram]) -> str:
    """Return the Markdown with `change_diagram` applied to each diagram, and `change_prose` to the text around them."""
    diagrams = find_diagrams(markdown)
    if not diagrams:
        return change_prose(markdown)
    lines = markdown.split("\n")
    parts = []
    position = 0
    for diagram in diagrams:
        if position < diagram.line:
            parts.append(change_prose("\n".join(lines[position : diagram.line])))
        changed = change_diagram(diagram)
        fence = _PREFIX_OPTION.sub("", lines[diagram.line])
        parts.append(f"{fence} prefix={changed.prefix}" if changed.prefix else fence)
        position = diagram.line + 1 + len(diagram.rows)
        # In a list, a line has an indent that is not part of its row.
        for line, row, new in zip(lines[diagram.line + 1 : position], diagram.rows, changed.rows, strict=False):
            parts.append(line.replace(row, new, 1))
    if position < len(lines):
        parts.append(change_prose("\n".join(lines[position:])))
    return "\n".join(parts)


def remove_diagrams(markdown: str) -> str:
    """Return a text without its diagrams."""
    lines = markdown.split("\n")
    for diagram in reversed(find_diagrams(markdown)):
        del lines[diagram.line : diagram.line + len(diagram.rows) + 2]
    return "\n".join(lines)


def replace_words(diagram: Diagram, words: re.Pattern[str], get_new: Callable[[str], str]) -> Diagram:
    """Return a diagram in which `get_new` has replaced each match of `words`, and no line or arrowhead has moved.

    A label takes the columns that it needs from the spaces or `─` on its right, and then from those on its left. A
    word that still does not fit is shortened. A label that gets shorter gives its columns to the right.
    """
    columns = max(MAX_COLUMNS, diagram.columns)
    return replace(diagram, rows=tuple(_replace_in_row(row, columns, words, get_new) for row in diagram.rows))


def _replace_in_row(row: str, columns: int, words: re.Pattern[str], get_new: Callable[[str], str]) -> str:
    # Labels have the odd indexes. The last space of a gap always stays, so one more is added.
    parts = _LABEL.split(row.ljust(columns + 1))
    for index in range(1, len(parts), 2):
        label = parts[index]
        room = _count_spare(_get_gap_after(parts[index + 1])) + _count_spare(_get_gap_before(parts[index - 1]))
        parts[index] = _fit_label(label, len(label) + room, words, get_new)
        growth = len(parts[index]) - len(label)
        right = _get_gap_after(parts[index + 1])
        from_right = min(growth, _count_spare(right))
        parts[index + 1] = _resize_gap(right, -from_right) + parts[index + 1].removeprefix(right)
        left = _get_gap_before(parts[index - 1])
        parts[index - 1] = parts[index - 1].removesuffix(left) + _resize_gap(left, from_right - growth)
    return "".join(parts).rstrip()


def _get_gap_after(rest: str) -> str:
    return rest[: len(rest) - len(rest.lstrip(_FILLERS))]


def _get_gap_before(beginning: str) -> str:
    return beginning[len(beginning.rstrip(_FILLERS)) :]


def _count_spare(gap: str) -> int:
    """Return by how many columns the filler beside a label can shrink. Each run of equal characters keeps one."""
    return len(gap) - len(_RUN.findall(gap))


def _resize_gap(gap: str, by: int) -> str:
    """Return the filler beside a label, `by` columns wider. Its longest run changes; in a tie, a line before spaces."""
    if not gap:
        return " " * by
    runs = [run[0] for run in _RUN.finditer(gap)]
    for _ in range(abs(by)):
        index = max(range(len(runs)), key=lambda at: (len(runs[at]), runs[at][0] != " "))
        runs[index] = runs[index] + runs[index][0] if by > 0 else runs[index][1:]
    return "".join(runs)


def _fit_label(label: str, columns: int, words: re.Pattern[str], get_new: Callable[[str], str]) -> str:
    """Return a label with its words replaced. If it exceeds `columns`, the new words are shortened by equal shares."""
    old_words = [match[0] for match in words.finditer(label)]
    if not old_words:
        return label
    whole = words.sub(lambda match: get_new(match[0]), label)
    if len(whole) <= columns:
        return whole
    extra = (columns - len(label)) // len(old_words)
    return words.sub(lambda match: _shorten(get_new(match[0]), len(match[0]) + extra), label)


def _shorten(word: str, columns: int) -> str:
    if word[0].isdigit() and len(word) > columns:
        # Addresses differ in more than their last digit.
        return f"…{word[1 - columns :]}"
    return shorten_name(word, columns)
