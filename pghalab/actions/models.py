"""An action that has a key, and the place where its keys work."""

from __future__ import annotations

from typing import NamedTuple


class Action(NamedTuple):
    """An action of one place of the console, and its keys."""

    name: str
    keys: str
    """Textual's names of the keys, separated by commas; the first one is shown."""
    action: str
    """The Textual action that the keys run, in the screen or widget of the place."""
    label: str = ""
    """The label in the footer, the help and the palette; empty for an action that none of them lists."""
    in_footer: bool = True
    """Whether the line of keys at the bottom shows it."""
    priority: bool = False
    """Whether it takes the key before the focused widget does."""
    added: tuple[str, ...] = ()
    """Keys that were added after the first release. A user's keymap may have given them to another action."""


class KeyContext(NamedTuple):
    """A screen, a dialog or a widget with keys of its own."""

    title: str
    within: tuple[str, ...]
    """The surrounding places, whose keys work here too."""
    actions: tuple[Action, ...]
