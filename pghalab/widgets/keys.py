"""Textual bindings for `pghalab.actions`, placeholders for keys in texts, and the key bar at the bottom of a screen.

An action's id is `context.name`.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import cast

from rich.cells import cell_len
from textual import events
from textual.app import App
from textual.binding import ActiveBinding, Binding, BindingType
from textual.content import Content
from textual.dom import DOMNode
from textual.screen import Screen
from textual.widget import Widget

from pghalab import keymap
from pghalab.actions import ACTIONS, KEY_CONTEXTS
from pghalab.keymap import Keymap
from pghalab.suggested_commands import add_lab_option
from pghalab.widgets.text import plain

_NAMED = re.compile(r"\{([a-z-]+\.[a-z0-9-]+)\}")
_ORDER = {name: at for at, name in enumerate(ACTIONS)}


def bindings(context: str) -> list[BindingType]:
    """Return the bindings of a key context, with the action ids by which a keymap overrides them."""
    return [
        Binding(
            action.keys,
            action.action,
            action.label,
            show=action.in_footer,
            id=f"{context}.{action.name}",
            priority=action.priority,
        )
        for action in KEY_CONTEXTS[context].actions
    ]


def keys(node: DOMNode, name: str) -> tuple[str, ...]:
    """Return the current keys of an action, by Textual's names."""
    return keymap.keys_of(name, _keymap(node))


def key(node: DOMNode, name: str) -> str:
    """Return the first key of an action, formatted for display."""
    return keymap.format_key(keys(node, name)[0])


def format_keys(node: DOMNode, text: str) -> str:
    """Replace each placeholder such as `{lesson.hint}` with the current key of that action.

    Also add `--lab NAME` to the pghalab commands in the text, unless the lab is the default one.
    """
    return add_lab_option(_NAMED.sub(lambda match: key(node, match.group(1)), text))


def find_named_actions(text: str) -> list[str]:
    """Return the ids of the actions whose keys a text names."""
    return _NAMED.findall(text)


def label(node: DOMNode, words: str, name: str) -> Content:
    """Return the label of a button, with the key that does the same."""
    return plain(f"{words}  {key(node, name)}")


def sort_bindings(active: dict[str, ActiveBinding]) -> dict[str, ActiveBinding]:
    """Sort bindings in the order of `pghalab.actions`. Textual moves those that a keymap changed to the end."""
    nodes = list(dict.fromkeys(binding.node for binding in active.values()))
    return dict(
        sorted(active.items(), key=lambda item: (nodes.index(item[1].node), _ORDER.get(item[1].binding.id or "", 0)))
    )


def _keymap(node: DOMNode) -> Keymap:
    # Apps without a keymap use these widgets too.
    return cast("Keymap", getattr(cast("App[object]", node.app), "user_keymap", {}))


_ALWAYS_SHOWN = 2
"""The number of keys at the end that are always shown: they leave the screen and open the help."""
_KEY = "bold $footer-key-foreground"
_LABEL = "$footer-description-foreground"
_OFF = "dim"
_SEPARATOR = "$foreground 20%"
"""The style of the separator before the command palette's key, at the right end."""
_HOVERED = "$footer-key-foreground on $block-hover-background"


@dataclass
class KeyLineEntry:
    """A key as the key bar shows it."""

    key: str
    """Textual's name of the key."""
    name: str
    """The name that the user reads."""
    label: str
    """The label of the action."""
    enabled: bool

    @property
    def width(self) -> int:
        """The width in columns."""
        return cell_len(self.name) + 1 + cell_len(self.label)


class KeyLine(Widget, can_focus=False):
    """The key bar: shows the active keys and their labels, as many as fit in full.

    Textual's Footer cuts a label in half on a narrow screen, and does not keep the most important keys.
    """

    ALLOW_SELECT = False
    DEFAULT_CSS = """
    KeyLine { dock: bottom; height: 1; background: $footer-background; text-wrap: nowrap; pointer: pointer; }
    """

    _keys: tuple[KeyLineEntry, ...] = ()
    _palette: KeyLineEntry | None = None
    _hovered: KeyLineEntry | None = None
    """The key under the mouse."""

    def on_mount(self) -> None:
        """Update the line when the active bindings change."""
        self.screen.bindings_updated_signal.subscribe(self, self._update_keys)

    def _update_keys(self, screen: Screen[object]) -> None:
        # While the terminal window is inactive, no widget has the focus and no binding is active.
        if screen is not self.screen or not self.app.app_focus:
            return
        active = screen.active_bindings
        by_action: dict[str, KeyLineEntry] = {}
        for _, binding, enabled, _ in active.values():
            if binding.show:
                name = self.app.get_key_display(binding)
                by_action.setdefault(binding.action, KeyLineEntry(binding.key, name, binding.description, enabled))
        keys = tuple(by_action.values())
        palette = None
        if self.app.ENABLE_COMMAND_PALETTE and self.app.COMMAND_PALETTE_BINDING in active:
            _, binding, enabled, _ = active[self.app.COMMAND_PALETTE_BINDING]
            palette = KeyLineEntry(binding.key, self.app.get_key_display(binding), binding.description, enabled)
        if (keys, palette) != (self._keys, self._palette):
            self._keys = keys
            self._palette = palette
            self.refresh()

    @property
    def visible_keys(self) -> list[tuple[int, KeyLineEntry]]:
        """The keys that fit, each with its first column."""
        room = self.size.width - (self._palette.width + 2 if self._palette else 0)
        keys = list(self._keys)
        while sum(key.width + 1 for key in keys) - 1 > room and len(keys) > _ALWAYS_SHOWN + 1:
            del keys[-_ALWAYS_SHOWN - 1]
        places = []
        column = 0
        for key in keys:
            places.append((column, key))
            column += key.width + 1
        return [*places, (room + 1, self._palette)] if self._palette else places

    def render(self) -> Content:
        """Return the line."""
        parts: list[Content] = []
        column = 0
        for begins, key in self.visible_keys:
            parts.append(Content(" " * (begins - column)))
            if key is self._palette:
                parts[-1] = parts[-1][:-1] + Content.styled("▏", _SEPARATOR)
            words = Content.assemble((key.name, _KEY), (f" {key.label}", _LABEL))
            if not key.enabled:
                words = words.stylize(_OFF)
            parts.append(words.stylize(_HOVERED) if key == self._hovered else words)
            column = begins + key.width
        return Content("").join(parts)

    def _key_at(self, column: int) -> KeyLineEntry | None:
        return next((key for begins, key in self.visible_keys if begins <= column < begins + key.width), None)

    def on_mouse_move(self, event: events.MouseMove) -> None:
        """Highlight the key under the mouse."""
        if (key := self._key_at(event.x)) != self._hovered:
            self._hovered = key
            self.refresh()

    def on_leave(self) -> None:
        """Remove the highlight."""
        self._hovered = None
        self.refresh()

    def on_mouse_down(self, event: events.MouseDown) -> None:
        """Press the key that was clicked."""
        key = self._key_at(event.x)
        if key is not None and key.enabled:
            self.app.simulate_key(key.key)
        elif key is not None:
            self.app.bell()
