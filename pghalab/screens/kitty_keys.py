"""Rewrite the keys of the kitty keyboard protocol that Textual's parser would drop or misread."""

from __future__ import annotations

import re

REPORT_ALTERNATE_KEYS = "\x1b[<u\x1b[>29u"
"""Replaces Textual's protocol flags (25) with 29, which adds "report alternate keys" (4).

The terminal then also reports each key's shifted character and its character in the US layout.
"""

_KEY = re.compile(
    r"\x1b\[(?P<code>\d+)(?::(?P<shifted>\d*))?(?::(?P<base>\d*))?(?:;(?P<modifiers>\d*))?(?:;(?P<text>[\d:]*))?u"
)
_XTERM_KEY = re.compile(r"\x1b\[27;(\d+);(\d+)~")
"""Some terminals send combinations such as Shift+Enter in this form, even if no program asked for it."""

_SHIFT = 1
_ALT = 2
_CTRL = 4
_LOCKS = 64 | 128

_MODIFIER_CODES = {*range(57358, 57361), *range(57441, 57455)}
"""The lock keys, and Shift, Ctrl, Alt and the like."""
_KEYPAD_BY_CODE = dict(enumerate("0123456789./*-+\r=,", start=57399))
_US_KEY_BY_CYRILLIC = dict(zip("йцукенгшщзхъфывапролдячсмить", "qwertyuiop[]asdfghjklzxcvbnm", strict=True))
"""The US key at the position of each Cyrillic letter, for terminals that do not report the base layout key."""
_US_SHIFTED_BY_KEY = dict(zip("`1234567890-=[]\\;',./", '~!@#$%^&*()_+{}|:"<>?', strict=True))


def _types_text(key: re.Match[str]) -> bool:
    """Return whether a key types the text that it carries, and is not a combination."""
    modifiers = _read_modifiers(key)
    if not key["text"] or modifiers & ~(_SHIFT | _ALT):
        return False
    if not modifiers & _ALT:
        return True
    # A Mac's Option key types another character. With Alt, Windows Terminal and VS Code send the key's usual character.
    own = chr(int(key["code"]))
    text = _read_text(key)
    # The reported shifted key cannot decide this, because Ghostty repeats there the character that Option types.
    is_shifted = bool(modifiers & _SHIFT) and text == _US_SHIFTED_BY_KEY.get(own)
    return text.lower() != own.lower() and not is_shifted


def _read_modifiers(key: re.Match[str]) -> int:
    return max(0, int(key["modifiers"] or 1) - 1) & ~_LOCKS


def _read_text(key: re.Match[str]) -> str:
    return "".join(chr(int(number)) for number in key["text"].split(":"))


def remove_alternates(sequence: str) -> str:
    """Return the escape sequence of a key combination without its alternate keys; empty for text and other input."""
    key = _KEY.fullmatch(sequence)
    if key is None or _types_text(key) or not key["modifiers"]:
        return ""
    return f"\x1b[{key['code']};{key['modifiers']}u"


def normalize_sequence(sequence: str) -> str:
    """Return the text that a key types, or else a sequence that Textual reads. Other input is returned unchanged.

    A modifier alone is dropped. Raises ValueError or OverflowError for a number that is not a character.
    """
    key = _KEY.fullmatch(_XTERM_KEY.sub("\x1b[\\2;\\1u", sequence))
    if key is None:
        return sequence
    code = int(key["code"])
    if code in _MODIFIER_CODES:
        return ""
    if _types_text(key):
        return _read_text(key)

    modifiers = _read_modifiers(key)
    character = _KEYPAD_BY_CODE.get(code, chr(code))
    if modifiers & _CTRL and not character.isascii():
        character = chr(int(key["base"])) if key["base"] else _US_KEY_BY_CYRILLIC.get(character, character)
    elif modifiers & _SHIFT and key["shifted"] and not chr(int(key["shifted"])).isalpha():
        character = chr(int(key["shifted"]))
        modifiers &= ~_SHIFT

    if character.isprintable() and modifiers in (0, _SHIFT):
        return character.upper() if modifiers else character
    return f"\x1b[{ord(character)};{modifiers + 1}u" if modifiers else f"\x1b[{ord(character)}u"
