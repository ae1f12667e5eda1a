"""Parse the user's custom key bindings from the `[keymap]` section of the settings file.

A keymap assigns keys to action ids such as `lesson.run`. The part before the dot is the key context. Two actions
conflict if they share a key and their contexts can be active at the same time.
"""

from __future__ import annotations

import re
import tomllib
import unicodedata
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from pghalab.actions import ACTIONS, Action, contexts_overlap
from pghalab.lab.host import paths, user_settings
from pghalab.lab.host.user_settings import MAX_QUOTED_CHARACTERS, InvalidSetting, UserSettings, quote
from pghalab.text import one_line

MAX_KEYS = 5
"""The most keys that an action can have."""
NO_KEY = "no key"
"""The placeholder for an action whose only key the user has assigned to another action."""
_BARE = re.compile(r"([a-z][a-z-]*\.[a-z][a-z0-9-]*)(\s*=.*)")
_MODIFIERS = ("ctrl", "alt", "shift", "super", "hyper", "meta")
_KEY_LABELS = {
    "escape": "Escape", "enter": "Enter", "tab": "Tab", "space": "space", "backspace": "Backspace", "delete": "Del",
    "insert": "Ins", "home": "Home", "end": "End", "pageup": "PgUp", "pagedown": "PgDn", "up": "↑", "down": "↓",
    "left": "←", "right": "→", **{f"f{number}": f"F{number}" for number in range(1, 25)},
}  # fmt: skip
_ALIASES = {"esc": "escape", "return": "enter", "pgup": "pageup", "pgdn": "pagedown", "del": "delete", "ins": "insert"}
_TEXTUAL_NAMES = {
    "slash": "solidus",
    "backslash": "reverse solidus",
    "at": "commercial at",
    "minus": "hyphen-minus",
    "plus": "plus sign",
    "underscore": "low line",
}
"""Textual's names of characters that differ from their Unicode names."""
_RESERVED = {
    **dict.fromkeys(("up", "down", "pageup", "pagedown", "home", "end"), "it moves and scrolls everywhere"),
    **dict.fromkeys(("tab", "shift+tab"), "it moves the focus everywhere"),
    "ctrl+p": "it opens the palette",
    "ctrl+i": "terminals send it as Tab",
    "ctrl+m": "terminals send it as Enter",
    "ctrl+left_square_bracket": "terminals send it as Escape",
    "ctrl+c": "terminals and Textual give it a meaning of their own",
}
_TEXT_INPUT_CONTEXTS = (
    "app",
    "lesson",
    "night",
    "edit",
    "estimate",
    "settings",
    "snapshot-name",
    "shell",
    "search",
    "typing",
)
"""The key contexts that are active while the user types text."""

Keymap = Mapping[str, tuple[str, ...]]
"""Keys by the id of their action."""


class KeymapLine(NamedTuple):
    """A line of the settings file: an action and its keys."""

    number: int
    id: str
    keys: tuple[str, ...]


def is_non_latin_letter(character: str) -> bool:
    """Return whether a key types a letter that is not Latin, as with a Cyrillic or Greek layout."""
    return len(character) == 1 and character.isalpha() and not unicodedata.name(character, "LATIN").startswith("LATIN")


def load() -> tuple[dict[str, tuple[str, ...]], list[str]]:
    """Return the user's keymap, and the errors in the settings file as sentences."""
    settings, unread = user_settings.load("The keys are those of pghalab.")
    keymap = parse(settings)
    return keymap, unread + [f"{paths.user_settings_file()}, {line}" for line in settings.problems()]


def parse(settings: UserSettings) -> dict[str, tuple[str, ...]]:
    """Return the keymap in these settings. Invalid lines are skipped, and their errors are added to `settings`."""
    lines: dict[str, KeymapLine] = {}
    for number, row in settings.rows.get("keymap", ()):
        try:
            line = _parse_line(number, row)
            if line.id in lines:
                raise InvalidSetting(f"line {lines[line.id].number} already sets {line.id}")
            lines[line.id] = line
        except InvalidSetting as error:
            settings.wrong[number] = f"{quote(row)}: {error}"
    while clash := _find_conflict(lines):
        line, why = clash
        del lines[line.id]
        settings.wrong[line.number] = f"{line.id} keeps its keys: {why}"
    return _release_added_keys({line.id: line.keys for line in lines.values()})


def _release_added_keys(keymap: dict[str, tuple[str, ...]]) -> dict[str, tuple[str, ...]]:
    """Return the keymap, extended so that no action keeps a new default key that the user has assigned elsewhere.

    A later release can add a default key (`Action.added`) that the user has already assigned to another action. The
    user's assignment then wins.
    """
    yielding = {}
    for other, action in ACTIONS.items():
        taken = {
            key
            for key in action.added
            for id_, keys in keymap.items()
            if key in keys and _need_different_keys(id_, other)
        }
        if taken and other not in keymap:
            yielding[other] = tuple(key for key in keys_of(other, {}) if key not in taken) or (NO_KEY,)
    return keymap | yielding


def _parse_line(number: int, row: str) -> KeymapLine:
    # TOML would read an id without quotation marks as a nested table.
    row = _BARE.sub(r'"\1"\2', row)
    try:
        parsed = tomllib.loads(row)
    except (tomllib.TOMLDecodeError, RecursionError):
        raise InvalidSetting('it is not of the form lesson.run = "ctrl+r, R"') from None
    [(name, value)] = parsed.items()
    if name not in ACTIONS:
        raise InvalidSetting(
            f"there is no action {one_line(str(name))[:MAX_QUOTED_CHARACTERS]!r}; `pghalab keys` lists them"
        )
    if not isinstance(value, str):
        raise InvalidSetting("write all keys in one pair of quotation marks, separated by commas")
    names = [key.strip() for key in value.split(",")]
    if len(names) > MAX_KEYS:
        raise InvalidSetting(f"an action has {MAX_KEYS} keys at most")
    keys = tuple(dict.fromkeys(map(normalize_key, names)))
    for key in keys:
        _require_bindable(name, ACTIONS[name], key)
    return KeymapLine(number, name, keys)


def _require_bindable(name: str, action: Action, key: str) -> None:
    """Raise InvalidSetting if the key is reserved, or if binding it would keep the user from typing its character."""
    if key in keys_of(name, {}):
        return
    if key in _RESERVED:
        raise InvalidSetting(f"{format_key(key)} is not free: {_RESERVED[key]}")
    context = _get_context(name)
    takes_typing = context in ("shell", "search") or (action.priority and context in _TEXT_INPUT_CONTEXTS)
    if takes_typing and ("+" not in key) and _character(key):
        raise InvalidSetting(f"{format_key(key)} would no longer type its character; use Ctrl, Alt or an F key")


def normalize_key(key: str) -> str:
    """Return Textual's name of a key that a user wrote: `?`, `Ctrl+R`, `shift+q`, `PgUp`; raises InvalidSetting."""
    if key.endswith("+"):
        head = key.removesuffix("+")
        base = "+"
    else:
        head, _, base = key.rpartition("+")
    modifiers_given = [modifier.strip().lower() for modifier in head.removesuffix("+").split("+")] if head else []
    modifiers = set(modifiers_given)
    base = base.strip()
    ends_with_separator = key.endswith("+") and head and not head.endswith("+")
    if not base or ends_with_separator or not modifiers <= set(_MODIFIERS) or len(modifiers) != len(modifiers_given):
        raise InvalidSetting(f"{quote(key)} is not a key")
    lowered = _ALIASES.get(base.lower(), base.lower())
    if len(base) == 1:
        base = _key_name(base)
        if modifiers == {"shift"} and base.isalpha():
            # Terminals send the letter.
            modifiers = set()
            base = base.upper()
        elif modifiers:
            base = base.lower()
    elif lowered in _KEY_LABELS:
        base = lowered
    elif (character := _character(lowered)) is not None:
        base = _key_name(character)
    else:
        raise InvalidSetting(f"{quote(key)} is not a key")
    return "+".join([*sorted(modifiers), base])


def _key_name(character: str) -> str:
    """Return Textual's name of a character's key; raises InvalidSetting if there is no such key."""
    if character.isspace() or not character.isprintable():
        raise InvalidSetting("blank is not a key; write space")
    if character.isalnum():
        return character
    try:
        name = unicodedata.name(character).lower()
    except ValueError:
        raise InvalidSetting(f"{quote(character)} is not a key") from None
    short = {long: short for short, long in _TEXTUAL_NAMES.items()}
    return short.get(name, name.replace("-", "_").replace(" ", "_"))


def _character(key: str) -> str | None:
    """Return the character that a key without modifiers types, or None."""
    if len(key) == 1:
        return key
    if key in _KEY_LABELS:
        return " " if key == "space" else None
    for name in (_TEXTUAL_NAMES.get(key, key.replace("_", " ")), key.replace("_", "-")):
        try:
            character = unicodedata.lookup(name.upper())
        except KeyError:
            continue
        return character if character.isprintable() and not character.isspace() else None
    return None


def keys_of(name: str, keymap: Keymap) -> tuple[str, ...]:
    """Return the keys of an action, by Textual's names; raises KeyError for an unknown action."""
    return keymap.get(name) or tuple(ACTIONS[name].keys.split(","))


def format_key(key: str) -> str:
    """Return the label of a key for display: `Ctrl+R`, `Ctrl-]`, `?`, `F5`."""
    *modifiers, base = key.split("+")
    character = _character(base)
    word = _KEY_LABELS.get(base) or character or base
    if not modifiers:
        return word
    if len(word) == 1 and word.isalpha():
        word = word.upper()
    is_punctuation = len(word) == 1 and not word.isalnum() and word not in "←→↑↓"
    separator = "-" if is_punctuation else "+"
    prefix = "+".join(modifier.capitalize() for modifier in modifiers)
    return f"{prefix}{separator}{word}"


def _find_conflict(lines: Mapping[str, KeymapLine]) -> tuple[KeymapLine, str] | None:
    """Return the last line that has a key conflict with another action, and the reason; None without conflicts."""
    keymap = {line.id: line.keys for line in lines.values()}
    for line in sorted(lines.values(), reverse=True):
        for other, key in _find_same_keys(line, keymap):
            return line, f"{format_key(key)} is the key of {other}"
    return None


def _find_same_keys(line: KeymapLine, keymap: Keymap) -> Iterator[tuple[str, str]]:
    """Yield the id of each action that conflicts with this line, together with the shared key."""
    for other, action in ACTIONS.items():
        if _need_different_keys(line.id, other):
            for key in line.keys:
                # Conflicts between default keys are intended.
                is_default = key in keys_of(line.id, {}) and key in keys_of(other, {})
                is_released = other not in keymap and key in action.added
                if key in keys_of(other, keymap) and not is_default and not is_released:
                    yield other, key


def _need_different_keys(action: str, other: str) -> bool:
    """Return whether two actions need different keys: they are active together and do different things."""
    return (
        action != other
        and contexts_overlap(_get_context(action), _get_context(other))
        and _get_qualified_action(action) != _get_qualified_action(other)
    )


def _get_context(name: str) -> str:
    return name.partition(".")[0]


def _get_qualified_action(name: str) -> str:
    action = ACTIONS[name].action
    return action if action.startswith("app.") else f"{_get_context(name)}.{action or name}"
