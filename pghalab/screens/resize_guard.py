"""Deliver the Resize events that Textual leaves out.

If the position of any widget is read between a change and the next layout, Textual arranges the screen early. The
layout then finds no difference, so a widget that has just appeared and draws itself on Resize, like the cluster map,
would stay empty.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any
from weakref import WeakKeyDictionary

from textual.events import Resize
from textual.geometry import Size
from textual.screen import Screen
from textual.widget import Widget


class ResizeGuard:
    """Detects missed Resize events by comparing the size of each widget with its size at the previous layout."""

    def __init__(self) -> None:
        self._sizes: WeakKeyDictionary[Widget, Size] = WeakKeyDictionary()

    def check(self, screen: Screen[Any]) -> None:
        """Send Resize to each widget that has appeared or has a new size, and repaint its surroundings."""
        before = self._sizes
        self._sizes = WeakKeyDictionary({widget: widget.outer_size for widget in _walk_displayed(screen)})
        for widget, size in self._sizes.items():
            if size.width and before.get(widget) != size:
                widget.post_message(Resize(size, widget.virtual_size, widget.container_size))
                if isinstance(widget.parent, Widget):
                    widget.parent.refresh()


def _walk_displayed(parent: Widget) -> Iterator[Widget]:
    for child in parent.displayed_children:
        yield child
        yield from _walk_displayed(child)
