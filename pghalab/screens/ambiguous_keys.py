"""Resolve key events that a terminal reports ambiguously, using the focused widget and the active key bindings.

For example, Alt+X and a quickly typed Escape and X arrive as the same bytes.
"""

from __future__ import annotations

from typing import Any

from textual.events import Key
from textual.screen import Screen

from pghalab.actions import KEY_CONTEXTS
from pghalab.keymap import Keymap, keys_of
from pghalab.screens.input_parser import EscapedKey, RenamedKey

_UNSHIFTED_KEYS = {"shift+enter": "\r", "shift+backspace": "\x7f", "shift+escape": "\x1b"}
"""The characters of the keys for which an ordinary terminal ignores Shift."""


def resolve_key(event: Key, screen: Screen[Any], keymap: Keymap) -> list[Key]:
    """Return the key events to dispatch for a key press.

    An ambiguous combination is replaced by the plain keys that it may stand for, unless it is bound to an action.
    """
    if isinstance(event, RenamedKey) and _is_bound(event.pressed.key, screen, keymap):
        return [event.pressed]
    if event.key in _UNSHIFTED_KEYS and not _is_bound(event.key, screen, keymap):
        return [Key(event.key.removeprefix("shift+"), _UNSHIFTED_KEYS[event.key])]
    # A shell needs both keys, as for a quick `:wq` in Vim. Elsewhere, an Alt combination that is misread as Escape
    # would close the screen.
    if isinstance(event, EscapedKey) and is_shell_focused(screen) and not _is_bound(event.key, screen, keymap):
        return [Key("escape", "\x1b"), event.plain]
    return [event]


def is_shell_focused(screen: Screen[Any]) -> bool:
    """Return whether a shell's terminal has the keyboard focus."""
    return getattr(screen.focused, "takes_every_key", False)


def _is_bound(key: str, screen: Screen[Any], keymap: Keymap) -> bool:
    """Return whether a key is bound to an action in the focused widget."""
    active = screen.active_bindings.get(key)
    if not is_shell_focused(screen):
        return active is not None
    if active is not None and active.binding.priority:
        return True
    return any(key in keys_of(f"shell.{action.name}", keymap) for action in KEY_CONTEXTS["shell"].actions)
