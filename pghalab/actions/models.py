"""The types of the key binding tables: an action, and the key context in which its keys work."""

from __future__ import annotations

from typing import NamedTuple


class Action(NamedTuple):
    """An operation that the user can trigger in one key context, with its default keys and its label."""

    name: str
    keys: str
    """Textual's names of the keys, separated by commas; the first one is shown."""
    action: str
    """The Textual action that the keys run, on the screen or widget of the key context."""
    label: str = ""
    """The label in the footer, the help and the palette; empty for an action that none of them lists."""
    in_footer: bool = True
    """Whether the footer shows the action."""
    priority: bool = False
    """Whether the binding is checked before the focused widget gets the key."""


class KeyContext(NamedTuple):
    """A screen, a dialog or a widget that has its own key bindings."""

    title: str
    within: tuple[str, ...]
    """The names of the enclosing key contexts, whose keys also work in this one."""
    actions: tuple[Action, ...]
