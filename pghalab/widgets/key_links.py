"""Make key hints clickable, so that a click on a hint does the same as pressing its key.

A text names a key with the id of its action, such as `{lesson.hint}`.
"""

from __future__ import annotations

import re

from textual.content import Content
from textual.dom import DOMNode
from textual.style import Style

from pghalab.actions import ACTIONS
from pghalab.widgets.keys import find_named_actions, format_keys
from pghalab.widgets.text import plain

_HINT = re.compile(r"((?:Press )?\{[a-z-]+\.[a-z0-9-]+\}(?:[^{}·.,;?\n]*[^{}·.,;?\s])?)")
"""A key with the words that say what it does: `{lesson.hint}: hint`, `Press {app.repair} to start what has stopped`."""
_PRESS = re.compile(r"\b[Pp]ress (?=(?:\S|F\d+)[ .,])")
_BUTTON = "bold $button-color-foreground on $primary"
_WIDGET_KEY_CONTEXTS = ("estimate", "question", "quorum", "search", "shell")
"""The key contexts whose keys work only in the focused widget. A click moves the focus away, so they get no link."""


def link_keys(node: DOMNode, text: str, style: str = "") -> Content:
    """Replace each placeholder such as `{lesson.hint}` with its key, and let a click on the hint run the action."""
    parts = []
    for part in _HINT.split(text):
        content = plain(format_keys(node, part), style)
        named = find_named_actions(part)
        if named and (call := _find_call(named[0])):
            content = content.stylize(Style.from_meta({"@click": call}))
        parts.append(content)
    return Content("").join(parts)


def add_leave_key(node: DOMNode, message: Content) -> Content:
    """Return a message with the key that leaves the shell inserted: `Press B` becomes `Press Ctrl-], then B`."""
    parts = message.divide([match.end() for match in _PRESS.finditer(message.plain)])
    return plain(format_keys(node, "{shell.leave}, then ")).join(parts)


def build_key_button(node: DOMNode, text: str) -> Content:
    """Return a text such as `{lesson.hint}: hint` as a button."""
    words = link_keys(node, text)
    links = [span.style for span in words.spans]
    button = Content(f" {words.plain} ").stylize(_BUTTON)
    for link in links:
        button = button.stylize(link)
    return button


def _find_call(name: str) -> str:
    """Return the Textual action string that a click runs for an action id; empty if a click cannot run it."""
    if name == "shell.leave":
        return "screen.area('lesson')"
    place = name.partition(".")[0]
    call = ACTIONS[name].action
    if place in _WIDGET_KEY_CONTEXTS:
        return ""
    if place == "scroll" or call.startswith("app."):
        return call
    return f"{'app' if place == 'app' else 'screen'}.{call}"
