"""Turn the bytes from a terminal into Textual's events, and drop those that are not valid.

Textual's drivers end at the first byte that is not UTF-8. They have no option for that, and their parser is private.
That parser also loses an Escape before most keys, so this module reads those pairs itself.
It reads the sequence of an unknown key as typed characters, so this module drops it.
It reads a paste one character at a time and without a limit, so this module reads pastes, too.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Iterator
from time import monotonic

from textual._xterm_parser import BRACKETED_PASTE_END, BRACKETED_PASTE_START, XTermParser
from textual.constants import ESCAPE_DELAY
from textual.events import Key, Paste
from textual.message import Message

from pghalab.screens.kitty_keys import normalize_sequence, remove_alternates
from pghalab.text import MAX_INPUT_BYTES, MAX_INPUT_CHARACTERS

log = logging.getLogger(__name__)

_PASTE_START = BRACKETED_PASTE_START.encode()
_PASTE_END = BRACKETED_PASTE_END.encode()
_OLD_MOUSE_REPORT = re.compile(rb"\x1b\[M(?:[^\x1b]{3}|[^\x1b]{0,2}(?=\x1b))")
"""An X10 mouse report, whose button, column and row are one byte each.

Textual counts characters instead of bytes, so it would swallow the next key.
"""
_BLANK_MOUSE_REPORT = b"\x1b[M   "
"""Replaces an X10 mouse report. Textual ignores it, but it separates an Escape before it from the key after it."""
_UNFINISHED_SEQUENCE = re.compile(rb"\x1b(?:O|\[(?:M[^\x1b]{0,2}|[\d:;]{0,1024}))?\Z")
_UNFINISHED_CHARACTER = re.compile(rb"\x1b?(?:[\xc2-\xdf]|[\xe0-\xef][\x80-\xbf]?|[\xf0-\xf4][\x80-\xbf]{0,2})\Z")
_INVALID_BYTE = re.compile(r"\x1b?[\udc80-\udcff]")
"""A byte that is not UTF-8, as decoded with `surrogateescape`. An Escape before it is Alt, and part of the same key."""
_KEY_SEQUENCE = re.compile(r"\x1b\[[\d:;]*[A-LN-Za-z~^$@]")
"""A whole CSI sequence in the form that keys have. rxvt ends some with a sign, and `M` belongs to the mouse."""
_ESCAPED_KEY = re.compile(r"\x1b(?:[^\x1b]|\x1b\[(?!20[01]~)[\d;]*[A-HPQSZa-d~^$@]|\x1bO[A-DFHP-S])")
"""An Escape before a character, or before a key such as an arrow. Terminals send Alt with that key like this."""
_TOKEN = re.compile(
    rf"{_KEY_SEQUENCE.pattern}|\x1b\[[ -~]|\x1bO[A-DFHMP-Sa-dj-y]|{_ESCAPED_KEY.pattern}|.", flags=re.DOTALL
)
"""The sequence of a key, the start of another sequence, an Escape with a key, or one character."""
_UNNAMED_KEY = re.compile(r"\x1b\[(?:2[5-9]|3[0-4])(?:;\d+)?~")
"""F13 to F20, and Menu. Textual takes the number for the code of a character, so F19 would act as `!`."""
_ESCAPE = "\x1b"
_TEXTUAL_ALT_KEYS = {"b": "ctrl+left", "f": "ctrl+right", "\x7f": "ctrl+w", "\t": "shift+tab"}
"""Textual's widgets expect these names for an Escape with these characters."""


class EscapedKey(Key):
    """An Escape and a key that arrived together: either Alt with that key, or two keys that were typed quickly.

    It has no character, because widgets would type it.
    """

    def __init__(self, plain: Key) -> None:
        if plain.character in _TEXTUAL_ALT_KEYS:
            super().__init__(_TEXTUAL_ALT_KEYS[plain.character], None)
        elif plain.key.isupper():
            super().__init__(f"alt+shift+{plain.key.lower()}", None)
        else:
            super().__init__(f"alt+{plain.key}", None)
        self.plain = plain
        """The key after the Escape."""


class RenamedKey(Key):
    """A combination with two names, such as `alt+!` and `alt+shift+1`. A user's keymap can have either."""

    def __init__(self, event: Key, pressed: Key) -> None:
        super().__init__(event.key, event.character)
        self.pressed = pressed
        """The same combination named by its physical keys, such as `alt+shift+1`."""


# Textual derives a handler's name from the event's class name, but widgets handle all keys in `on_key`.
EscapedKey.handler_name = Key.handler_name
RenamedKey.handler_name = Key.handler_name


class PasteDropped(Message):
    """A paste was too long. It is dropped as a whole, because a part of a command could do harm."""


class InputParser:
    """An incremental parser of terminal input, whose chunks can be split at any byte."""

    def __init__(self) -> None:
        self._parser = XTermParser()
        self._unfinished = b""
        self._paste: bytearray | None = None
        """The bytes of the paste that is being read, up to the first chunk beyond the limit."""
        self._deadline = 0.0
        """When an incomplete escape sequence times out (`monotonic`). An incomplete UTF-8 character has no timeout."""

    def feed(self, data: bytes) -> Iterator[Message]:
        """Yield the events that these bytes complete."""
        while data:
            # A terminal writes both bytes of an Alt key at once, so an Escape from an earlier read is a key of its own.
            follows_escape = self._unfinished == b"\x1b"
            data = self._unfinished + data
            self._unfinished = b""
            if self._paste is None:
                keys, start, data = data.partition(_PASTE_START)
                yield from self._read_keys(keys, follows_escape=follows_escape)
                if start:
                    yield from self._end_sequence()
                    self._paste = bytearray()
            else:
                text, end, data = data.partition(_PASTE_END)
                yield from self._read_paste(self._paste, text, has_ended=bool(end))
        self._deadline = monotonic() + ESCAPE_DELAY

    def tick(self) -> Iterator[Message]:
        """Yield the events that a timeout completes, such as a lone Escape key. Call this regularly."""
        yield from self._parser.tick()
        if self._paste is None and monotonic() >= self._deadline and _UNFINISHED_SEQUENCE.match(self._unfinished):
            yield from self._end_sequence()

    def _read_keys(self, data: bytes, *, follows_escape: bool) -> Iterator[Message]:
        data = _OLD_MOUSE_REPORT.sub(_BLANK_MOUSE_REPORT, data)
        unfinished = _UNFINISHED_SEQUENCE.search(data) or _UNFINISHED_CHARACTER.search(data)
        self._unfinished = unfinished[0] if unfinished else b""
        text = data.removesuffix(self._unfinished).decode(errors="surrogateescape")
        for token in _TOKEN.findall(_INVALID_BYTE.sub("", text)):
            yield from self._parse_token(token, may_be_alt=not follows_escape)
            follows_escape = False

    def _end_sequence(self) -> Iterator[Message]:
        """Yield the key of an unfinished escape sequence that gets no more bytes."""
        sequence = self._unfinished
        self._unfinished = b""
        if _UNFINISHED_SEQUENCE.match(sequence) and not sequence.startswith(b"\x1b[M"):
            yield from self._parse_token(sequence.decode(), may_be_alt=True)

    def _read_paste(self, paste: bytearray, text: bytes, *, has_ended: bool) -> Iterator[Message]:
        if not has_ended:
            # These bytes may be the beginning of the end mark.
            self._unfinished = text[-len(_PASTE_END) :]
            text = text.removesuffix(self._unfinished)
        if len(paste) <= MAX_INPUT_BYTES:
            paste += text
        if not has_ended:
            return
        self._paste = None
        pasted = paste.decode(errors="ignore").replace("\0", "")
        if len(paste) > MAX_INPUT_BYTES or len(pasted) > MAX_INPUT_CHARACTERS:
            yield PasteDropped()
        else:
            yield Paste(pasted)

    def _parse_token(self, token: str, *, may_be_alt: bool) -> Iterator[Message]:
        if token == _ESCAPE:
            # The Escape timeout has already passed, and Textual's parser would wait for it again.
            yield Key("escape", _ESCAPE)
        elif not _ESCAPED_KEY.fullmatch(token):
            yield from self._parse(token)
        elif may_be_alt:
            for event in self._parse(token[1:]):
                yield EscapedKey(event) if isinstance(event, Key) else event
        else:
            yield Key("escape", _ESCAPE)
            yield from self._parse(token[1:])

    def _parse(self, token: str) -> Iterator[Message]:
        try:
            text = normalize_sequence(token)
            events = self._read_events(text)
            combination = remove_alternates(token) if text != token else ""
            as_pressed = self._read_events(combination)
            match events, as_pressed:
                case [Key() as event], [Key() as pressed] if event.key != pressed.key:
                    yield RenamedKey(event, pressed)
                case _:
                    yield from events
        except (ValueError, ArithmeticError) as error:
            log.warning("dropped an escape sequence with an invalid number: %s", error)
            self._replace_parser()

    def _read_events(self, text: str) -> list[Message]:
        """Return the events of Textual's parser; none for a key that it does not know."""
        if not text or _UNNAMED_KEY.fullmatch(text):
            return []
        events = list(self._parser.feed(text))
        if not events and _KEY_SEQUENCE.fullmatch(text):
            # The parser is waiting for more, and would then report each character as a key.
            self._replace_parser()
        return events

    def _replace_parser(self) -> None:
        """Replace Textual's parser when it is stuck.

        Carry over the terminal's sizes, which are needed to locate the mouse and which the terminal does not send
        again.
        """
        parser = XTermParser()
        parser.mouse_pixels = self._parser.mouse_pixels
        parser.terminal_size = self._parser.terminal_size
        parser.terminal_pixel_size = self._parser.terminal_pixel_size
        self._parser = parser
