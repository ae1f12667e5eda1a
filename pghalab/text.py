"""Sanitize untrusted text from nodes, lessons, files and the command line, and format text for messages."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from typing import Any

# The strings of OSC, DCS, SOS, PM and APC. Of an unterminated one, only the introducer is removed. A string ends before
# the next introducer, which keeps the search linear.
_STRING = r"(?:\x1b[\]PX^_]|[\x90\x98\x9d-\x9f])[^\x07\x1b\x90\x98\x9c-\x9f\n]*"
_CSI = r"(?:\x1b\[|\x9b)[0-?]*[ -/]*"
SEQUENCE = re.compile(rf"{_CSI}[@-~]|{_STRING}(?:\x07|\x1b\\|\x9c)|\x1b[ -/]*[0-~]")
"""Escape sequences of a terminal."""
_UNFINISHED = re.compile(rf"{_CSI}\Z|{_STRING}\x1b?\Z|\x1b[ -/]*\Z|\r\Z")
# Control characters except tab and newline; invisible characters and those that change the text direction; tag
# characters and variation selectors, which can hide text (UAX #9, Unicode chapter 23); U+FFFE and U+FFFF, which are
# invalid in XML (SVG screenshots, JUnit reports).
_INVISIBLE = re.compile(
    "[\x00-\x08\x0b-\x1f\x7f-\x9f\u00ad\u061c\u180b-\u180f\u200b-\u200f\u202a-\u202e\u2060-\u206f"
    "\ufe00-\ufe0f\ufeff\ufff9-\ufffb\ufffe\uffff\U000e0000-\U000e0fff]"
)
_SURROGATE = re.compile("[\ud800-\udfff]")
_MAX_INCOMPLETE_CHARACTERS = 4096
"""Longest incomplete sequence that is buffered, in characters."""
_OPENING_WORDS = frozenset({"a", "an", "the", "no", "only", "there", "this"})
MAX_INPUT_CHARACTERS = 1_000_000
"""Longest text that a user can paste or pipe in."""
MAX_INPUT_BYTES = 4 * MAX_INPUT_CHARACTERS
"""Bytes beyond which UTF-8 has more characters than that."""
_MAX_LINE_CHARACTERS = 2000
"""Longest line that is shown, in characters."""


def clean(text: str) -> str:
    """Remove escape sequences, control characters and invisible characters from a text.

    Carriage returns become newlines, tabs become spaces, and unpaired surrogates become question marks.
    """
    if text.isascii() and text.isprintable():
        return text
    text = SEQUENCE.sub("", text).replace("\r\n", "\n").replace("\r", "\n")
    text = text.replace("\u2028", "\n").replace("\u2029", "\n")
    return _INVISIBLE.sub("", _SURROGATE.sub("?", text)).expandtabs(8)


def remove_control_characters(text: str) -> str:
    """Remove control and invisible characters. Unlike `clean`, it neither expands tabs nor adds line breaks."""
    return text if text.isprintable() else _SURROGATE.sub("?", _INVISIBLE.sub("", text))


def one_line(text: str) -> str:
    """Clean a text and put it on one line, for a table cell or a name in a sentence."""
    return clean(text).replace("\n", " ")


def truncate(text: str, width: int) -> str:
    """Put a text on one line of at most `width` characters."""
    line = " ".join(text.split())
    return line if len(line) <= width else f"{line[: width - 1]}…"


def shorten(line: str, limit: int = _MAX_LINE_CHARACTERS) -> str:
    """Cut a line after `limit` characters and append the number of missing characters."""
    return line if len(line) <= limit else f"{line[:limit]}… ({len(line) - limit} more characters)"


def shorten_name(name: str, width: int) -> str:
    """Return a node's name in at most `width` columns. The number at its end stays."""
    return name if len(name) <= width else f"{name[: max(0, width - 2)]}…{name[-1]}"


class Cleaner:
    """Clean a stream in chunks, including escape sequences that are split between chunks."""

    def __init__(self) -> None:
        self._rest = ""

    def feed(self, piece: str) -> str:
        """Return the clean text, without an incomplete sequence at the end."""
        text = self._rest + piece
        incomplete = _UNFINISHED.search(text)
        cut = (
            incomplete.start()
            if incomplete and len(text) - incomplete.start() <= _MAX_INCOMPLETE_CHARACTERS
            else len(text)
        )
        self._rest = text[cut:]
        return clean(text[:cut])

    def close(self) -> str:
        """Return the remaining text at the end of the stream."""
        rest = self._rest
        self._rest = ""
        return clean(rest)


def remove_sequences(text: str) -> str:
    """Remove a terminal's escape sequences and carriage returns, and keep all other characters."""
    return SEQUENCE.sub("", text).replace("\r", "")


def format_size(count: int) -> str:
    """Format bytes as etcdctl does: `20 kB`, `1.3 MB`."""
    value = float(count)
    for unit in ("B", "kB", "MB", "GB"):
        if value < 1000 or unit == "GB":
            return f"{value:.0f} {unit}" if value >= 10 or unit == "B" else f"{value:.1f} {unit}"
        value /= 1000
    raise AssertionError


def start_sentence(text: str) -> str:
    """Capitalize an ordinary first word. Any other may be a name, such as `etcd`, whose case matters."""
    return text[0].upper() + text[1:] if text.partition(" ")[0] in _OPENING_WORDS else text


def format_ordinal(number: int) -> str:
    """Return `1st`, `2nd`, `11th` or `23rd`."""
    if number % 100 in (11, 12, 13):
        return f"{number}th"
    suffix = {1: "st", 2: "nd", 3: "rd"}.get(number % 10, "th")
    return f"{number}{suffix}"


def format_count(count: int, noun: str) -> str:
    """Return a number with its noun: `1 lesson` or `7 lessons`."""
    return f"1 {noun}" if count == 1 else f"{count} {noun}s"


def join_words(items: Sequence[str], conjunction: str = "and") -> str:
    """Join items for a sentence: `a`, `a and b`, `a, b and c`."""
    if len(items) < 2:
        return "".join(items)
    return f"{', '.join(items[:-1])} {conjunction} {items[-1]}"


class HeadTailBuffer:
    """Keeps the first and the last `half` characters of a long text."""

    def __init__(self, half: int = 32_768) -> None:
        self._half = half
        self._head = ""
        self._tail: deque[str] = deque()
        self._size = 0
        self._dropped = False

    def add(self, text: str) -> None:
        """Append text."""
        room = self._half - len(self._head)
        if room > 0:
            self._head += text[:room]
            text = text[room:]
        if not text:
            return
        self._tail.append(text)
        self._size += len(text)
        while self._size - len(self._tail[0]) >= self._half:
            self._size -= len(self._tail.popleft())
            self._dropped = True

    def text(self) -> str:
        """Return the text, with `[…]` where the middle is missing."""
        tail = "".join(self._tail)
        cut = self._dropped or len(tail) > self._half
        return f"{self._head}\n[…]\n{tail[-self._half :]}" if cut else self._head + tail


def map_texts(value: Any, change: Callable[[str], str], change_key: Callable[[Any], object] = str) -> Any:
    """Return a JSON value with `change` applied to every text in it, and `change_key` to every key."""
    if isinstance(value, str):
        return change(value)
    if isinstance(value, Mapping):
        return {change_key(key): map_texts(item, change, change_key) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [map_texts(item, change, change_key) for item in value]
    return value
