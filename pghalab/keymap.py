"""Parse the user's custom key bindings from the `[keymap]` section of the settings file.

A keymap assigns keys to action ids such as `lesson.run`. The part before the dot is the key context. Two actions
conflict if they share a key and their contexts can be active at the same time.
"""

from __future__ import annotations

import unicodedata
from collections.abc import Iterator, Mapping, Sequence

from pghalab.actions import ACTIONS, Action, contexts_overlap
from pghalab.lab.host import user_settings
from pghalab.lab.host.user_settings import InvalidSetting, Section, quote

MAX_KEYS = 5
"""The most keys that an action can have."""
NO_KEY = "no key"
"""The placeholder for an action whose only key the user has assigned to another action."""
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


def is_non_latin_letter(character: str) -> bool:
    """Return whether a key types a letter that is not Latin, as with a Cyrillic or Greek layout."""
    return len(character) == 1 and character.isalpha() and not unicodedata.name(character, "LATIN").startswith("LATIN")


def load() -> tuple[dict[str, tuple[str, ...]], list[str]]:
    """Return the user's keymap, and the errors in the settings file as sentences."""
    sections, file_problems = user_settings.load()
    keymap, problems = parse(sections.get("keymap", {}))
    return keymap, file_problems + problems


def parse(section: Section) -> tuple[dict[str, tuple[str, ...]], list[str]]:
    """Return the keymap in a section of the settings, and a message for each invalid entry, which is left out.

    The user's key wins: another action that has the same key by default loses it.
    """
    keymap: dict[str, tuple[str, ...]] = {}
    problems = []
    for name, value in _list_entries(section):
        try:
            keys = _parse_keys(name, value)
            for other, other_keys in keymap.items():
                if shared := _find_conflicts(name, keys, other, other_keys):
                    raise InvalidSetting(f"{format_key(shared[0])} is the key of {other}")
            keymap[name] = keys
        except InvalidSetting as error:
            problems.append(user_settings.describe(name, error))
    return keymap | _remove_taken_keys(keymap), problems


def _list_entries(section: Section) -> Iterator[tuple[str, object]]:
    """Yield each action's id with its value. TOML reads `lesson.run` as the key `run` of a table `lesson`."""
    for name, value in section.items():
        if isinstance(value, dict):
            yield from ((f"{name}.{action}", keys) for action, keys in value.items())
        else:
            yield name, value


def _remove_taken_keys(keymap: Keymap) -> dict[str, tuple[str, ...]]:
    """Return the remaining keys of each action that loses a default key to the user's keymap."""
    remaining = {}
    for other in ACTIONS.keys() - keymap.keys():
        defaults = keys_of(other, {})
        taken = [key for name, keys in keymap.items() for key in _find_conflicts(name, keys, other, defaults)]
        if taken:
            remaining[other] = tuple(key for key in defaults if key not in taken) or (NO_KEY,)
    return remaining


def _find_conflicts(name: str, keys: Sequence[str], other: str, other_keys: Sequence[str]) -> list[str]:
    """Return the keys that two actions have, but cannot share. Conflicts between default keys are intended."""
    shared = [key for key in keys if key in other_keys and _need_different_keys(name, other)]
    return [key for key in shared if key not in keys_of(name, {}) or key not in keys_of(other, {})]


def _parse_keys(name: str, value: object) -> tuple[str, ...]:
    """Return the keys that the user gives an action; raises InvalidSetting."""
    if name not in ACTIONS:
        raise InvalidSetting("there is no such action; `pghalab keys` lists them")
    if not isinstance(value, str):
        raise InvalidSetting("write all keys in one pair of quotation marks, separated by commas")
    names = [key.strip() for key in value.split(",")]
    if len(names) > MAX_KEYS:
        raise InvalidSetting(f"an action has {MAX_KEYS} keys at most")
    keys = tuple(dict.fromkeys(map(normalize_key, names)))
    for key in keys:
        _require_bindable(name, ACTIONS[name], key)
    return keys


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
