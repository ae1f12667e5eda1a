"""Recognise known log messages in a pasted text. Each answer lists the messages that it explains."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache
from typing import Final, NamedTuple

from pghalab.course.answers.commands import GAP
from pghalab.course.models import SEVERITIES, Answer
from pghalab.course.search.first_start import drop_transient_lines
from pghalab.course.search.tracebacks import reduce_tracebacks
from pghalab.course.tool_errors import TOOL_ERROR

MAX_WRAPPED_LINES: Final = 4
"""A text with at most this many lines may be one message that a terminal has wrapped."""
_WORD: Final = re.compile(r"\w+")
_ALARM: Final = re.compile(
    r"""\b(?:PANIC|FATAL|CRITICAL|ERROR|WARNING|Traceback)\b|"level":"(?:warn|error|panic|fatal)\""""
    r"|(?:Error|Exception|\berror): |\[(?:ALERT|EMERG)]"
)
_FAILURE: Final = re.compile(
    r"\b(?:fail(?:ed|ure)|cannot|could not|unable to|refused|denied|invalid|fatal|not found|no such|timed out)\b"
    r"| is DOWN|\bstatus=[1-9]",
    re.IGNORECASE,
)
_MESSAGE_SYNTAX: Final = re.compile(r'\S[:=] ?\S|["\[{]')
"""Matches the punctuation that tells a pasted error without a severity from a question with the same words."""


class KnownMessage(NamedTuple):
    """A line of the pasted text, and the answer (help article) that explains it."""

    answer: Answer
    line: str


@dataclass(frozen=True, slots=True)
class Recognition:
    """The lines of a pasted text, divided into known faults, messages of a healthy cluster, and unknown lines."""

    faults: tuple[KnownMessage, ...]
    """For each answer that explains a fault, the last line that matches it. The most severe comes first."""
    normal: tuple[KnownMessage, ...]
    """The lines that a healthy cluster writes."""
    unknown: tuple[str, ...]
    """The other lines, in this order: a program's error before a traceback, the exceptions of tracebacks (latest
    first), errors and warnings, the rest."""
    has_unknown_alarm: bool
    """An unknown line is an error or a warning."""


def recognize(answers: Sequence[Answer], text: str) -> Recognition:
    """Return the known and the unknown lines of a text."""
    log, errors = reduce_tracebacks(text)
    log = drop_transient_lines(log)
    lines = {line.strip(): to_words(line) for line in log if _WORD.search(line)}
    all_words = to_words("\n".join(log))
    faults: dict[str, KnownMessage] = {}
    normal: dict[str, KnownMessage] = {}
    explained: set[str] = set()
    for answer, message in _sort_messages(answers):
        # One search in the whole text saves one in each line for most messages.
        if not has_message(all_words, message):
            continue
        matching = [line for line, words in lines.items() if has_message(words, message)]
        if answer.severity == "normal":
            normal |= {line: KnownMessage(answer, line) for line in matching if not _ALARM.search(line)}
        elif matching:
            faults.setdefault(answer.id, KnownMessage(answer, matching[-1]))
            explained.update(matching)
        elif len(lines) <= MAX_WRAPPED_LINES:
            faults.setdefault(answer.id, KnownMessage(answer, " ".join(lines)))
            explained.update(lines)
    unknown = [line for line in lines if line not in explained and line not in normal]
    # Patroni's exception only reports that a program has failed.
    errors += [line for line in reversed(unknown) if errors and TOOL_ERROR.match(line)]
    error_numbers = {line: number for number, line in enumerate(errors, 1)}
    unknown.sort(key=lambda line: (-error_numbers.get(line, 0), not _ALARM.search(line), not _is_error(line)))
    has_alarm = any(line in error_numbers or _is_error(line) for line in unknown[:1])
    return Recognition(tuple(faults.values()), tuple(normal.values()), tuple(unknown), has_alarm)


def _is_error(line: str) -> bool:
    is_pasted = bool(_MESSAGE_SYNTAX.search(line)) and not line.endswith("?") and "INFO: " not in line
    return bool(_ALARM.search(line) or (is_pasted and _FAILURE.search(line)))


def _sort_messages(answers: Sequence[Answer]) -> list[tuple[Answer, str]]:
    """Return all messages, the most severe first. Among equal ones, a longer message is more specific."""
    messages = [(answer, message) for answer in answers for message in answer.messages]
    return sorted(messages, key=lambda pair: (SEVERITIES.index(pair[0].severity), -len(pair[1])))


def to_words(text: str) -> str:
    """Return the words of a text in lower case, each between spaces."""
    return f" {' '.join(_WORD.findall(text.lower()))} "


def has_message(words: str, message: str) -> bool:
    """Return whether `words`, a result of `to_words`, contains a message. `…` in the message matches any words."""
    parts = _split_message(message)
    position = 0
    for part in parts:
        position = words.find(part, position)
        if position < 0:
            return False
        # The next part may begin at the space that ends this one.
        position += len(part) - 1
    return bool(parts)


@cache
def _split_message(message: str) -> tuple[str, ...]:
    return tuple(to_words(part) for part in message.split(GAP) if _WORD.search(part))
