"""Turn the bytes from a terminal into Textual's events, and drop those that are not valid.

Textual's drivers end at the first byte that is not UTF-8. They have no option for that, and their parser is private.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Iterator
from time import monotonic

from textual._xterm_parser import XTermParser
from textual.constants import ESCAPE_DELAY
from textual.events import Key
from textual.message import Message

log = logging.getLogger(__name__)

_OLD_MOUSE_REPORT = re.compile(rb"\x1b\[M(?:[^\x1b]{3}|[^\x1b]{0,2}(?=\x1b))")
"""The button, the column and the row are one byte each. Textual counts characters, so it would take the next key."""
_BLANK_MOUSE_REPORT = b"\x1b[M   "
"""Textual ignores it. It keeps an Escape before the report apart from the key after it."""
_UNFINISHED_SEQUENCE = re.compile(rb"\x1b(?:\[(?:M[^\x1b]{0,2})?)?\Z")
_UNFINISHED_CHARACTER = re.compile(rb"\x1b?(?:[\xc2-\xdf]|[\xe0-\xef][\x80-\xbf]?|[\xf0-\xf4][\x80-\xbf]{0,2})\Z")
_INVALID_BYTE = re.compile(r"\x1b?[\udc80-\udcff]")
"""As decoded with `surrogateescape`. An Escape before the byte stands for Alt, and belongs to the same key."""


class InputParser:
    """A parser for input that can be split at any byte."""

    def __init__(self) -> None:
        self._parser = XTermParser()
        self._unfinished = b""
        self._deadline = 0.0
        """When an unfinished sequence stops waiting for its rest. An unfinished character waits for the next byte."""

    def feed(self, data: bytes) -> Iterator[Message]:
        """Yield the events that these bytes complete."""
        data = _OLD_MOUSE_REPORT.sub(_BLANK_MOUSE_REPORT, self._unfinished + data)
        unfinished = _UNFINISHED_SEQUENCE.search(data) or _UNFINISHED_CHARACTER.search(data)
        self._unfinished = unfinished[0] if unfinished else b""
        text = data.removesuffix(self._unfinished).decode(errors="surrogateescape")
        yield from self._parse(_INVALID_BYTE.sub("", text))
        self._deadline = monotonic() + ESCAPE_DELAY

    def tick(self) -> Iterator[Message]:
        """Yield the events that a pause completes, such as the key Escape. Call this regularly."""
        yield from self._parser.tick()
        if monotonic() < self._deadline or not _UNFINISHED_SEQUENCE.match(self._unfinished):
            return
        sequence = self._unfinished
        self._unfinished = b""
        if sequence == b"\x1b":
            # Textual's parser would wait a second time.
            yield Key("escape", "\x1b")
        elif sequence == b"\x1b[":
            yield from self._parse(sequence.decode())

    def _parse(self, text: str) -> Iterator[Message]:
        # One character at a time, so that the keys after an invalid sequence still arrive.
        for character in text:
            try:
                yield from self._parser.feed(character)
            except (ValueError, ArithmeticError) as error:
                log.warning("dropped an escape sequence with an invalid number: %s", error)
                self._replace_parser()

    def _replace_parser(self) -> None:
        """Replace a parser that has failed. The terminal does not repeat the sizes that locate the mouse."""
        parser = XTermParser()
        parser.mouse_pixels = self._parser.mouse_pixels
        parser.terminal_size = self._parser.terminal_size
        parser.terminal_pixel_size = self._parser.terminal_pixel_size
        self._parser = parser
