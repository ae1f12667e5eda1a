"""Small shared widgets and helpers: keyboard scrolling, cheap text updates, and workarounds for Textual."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from typing import ClassVar
from weakref import WeakKeyDictionary

from textual.actions import SkipAction
from textual.binding import BindingType
from textual.containers import VerticalScroll
from textual.content import Content
from textual.geometry import Size
from textual.widget import Widget
from textual.widgets import Input, Static

from pghalab.widgets.keys import bindings


class TextField(Input):
    """An Input that does not leak memory when it is removed while its screen stays open."""

    def on_mount(self) -> None:
        """Remember the signal to which Textual's Input subscribes."""
        self._signal = self.screen.text_selection_started_signal

    def on_unmount(self) -> None:
        """Unsubscribe, since the signal would keep this widget in memory until it is published again."""
        self._signal.unsubscribe(self)


class RemeasureMixin(Widget):
    """A mixin that makes Textual measure the height again after each change. Use it if `on_resize` changes the content.

    Textual caches a height that it has measured while the widget was waiting for a layout, as happens when the terminal
    is resized. Later content would be cut off. List this class after the widget's main base class.
    """

    def clear_cached_dimensions(self) -> None:
        """Also clear the box model cache of earlier layouts, for which Textual has no public method."""
        super().clear_cached_dimensions()
        self._box_model_cache.clear()


class StableStatic(Static, RemeasureMixin):
    """A Static that requests a new layout only when its number of rows changes.

    The layout of a lesson takes several times as long as repainting one line.
    """

    _text: Content | None = None

    def set_text(self, content: Content) -> None:
        """Show this text."""
        if self._text is not None and content.is_same(self._text):
            return
        self._text = content
        width = self.content_size.width
        self.update(content, layout=not width or content.get_height({}, width) != self.content_size.height)


_LOCKS: WeakKeyDictionary[Widget, asyncio.Lock] = WeakKeyDictionary()


async def replace_children(widget: Widget, parts: Callable[[], Sequence[Widget]]) -> None:
    """Replace all children of a widget. Concurrent calls run one after the other.

    The change completes even if the caller is cancelled: Textual would otherwise cancel the removal, and the app would
    exit.
    """
    await asyncio.shield(asyncio.ensure_future(_replace_children(widget, parts)))


async def _replace_children(widget: Widget, parts: Callable[[], Sequence[Widget]]) -> None:
    async with _LOCKS.setdefault(widget, asyncio.Lock()):
        if widget.is_attached:
            with widget.app.batch_update():
                await widget.remove_children()
                await widget.mount(*parts())


class ScrollKeys(Widget):
    """A mixin with scroll keys, including vi's, that take effect at once even while output is streaming.

    If there is nothing to scroll, the surrounding widget gets the key. List this class after the scrolling widget:
    Textual takes styles only from the first base class.
    """

    BINDINGS: ClassVar[list[BindingType]] = bindings("scroll")

    def _scroll_to_row(self, row: float) -> None:
        if not self.allow_vertical_scroll:
            raise SkipAction
        self.scroll_to(y=row, animate=False, immediate=True)

    def _scroll_by(self, rows: int) -> None:
        self._scroll_to_row(self.scroll_y + rows)

    def action_scroll_down(self) -> None:
        """Scroll down one row."""
        self._scroll_by(1)

    def action_scroll_up(self) -> None:
        """Scroll up one row."""
        self._scroll_by(-1)

    def action_scroll_home(self) -> None:
        """Scroll to the first row."""
        self._scroll_to_row(0)

    def action_scroll_end(self) -> None:
        """Scroll to the last row."""
        self._scroll_to_row(self.max_scroll_y)

    def action_page_down(self) -> None:
        """Scroll down one page."""
        self._scroll_by(self.scrollable_content_region.height)

    def action_page_up(self) -> None:
        """Scroll up one page."""
        self._scroll_by(-self.scrollable_content_region.height)


class KeyScroll(VerticalScroll, ScrollKeys, can_focus=True):
    """A VerticalScroll with the keys of `ScrollKeys`, which keeps the same content at the top when it is resized.

    The scroll anchor is the child widget at the top of the view, with the fraction of it that is scrolled out.
    """

    _scroll_anchor: tuple[Widget, float] | None = None
    """The scroll anchor: the topmost visible child, and the fraction of its height that is scrolled out of view."""
    _anchor_size = Size(0, 0)
    """The size for which `_scroll_anchor` was noted."""

    def watch_scroll_y(self, old_value: float, new_value: float) -> None:
        """Remember the scroll anchor, unless a resize has caused the scrolling."""
        super().watch_scroll_y(old_value, new_value)
        if self.size == self._anchor_size:
            self._scroll_anchor = self._find_scroll_anchor()

    def _find_scroll_anchor(self) -> tuple[Widget, float] | None:
        for part in self.displayed_children:
            region = part.virtual_region
            if region.height and region.bottom > self.scroll_y:
                return part, (self.scroll_y - region.y) / region.height
        return None

    def on_resize(self) -> None:
        """Scroll back to the anchor after the layout."""
        self.call_after_refresh(self._restore_scroll_anchor)

    def _restore_scroll_anchor(self) -> None:
        if self.size == self._anchor_size or not self.size:
            return
        if self._scroll_anchor is not None and self.keeps_scroll_anchor:
            part, share = self._scroll_anchor
            region = part.virtual_region
            if part.is_attached and part.display:
                self.scroll_to(y=region.y + round(share * region.height), animate=False, immediate=True)
        self._anchor_size = self.size

    @property
    def keeps_scroll_anchor(self) -> bool:
        """Whether to scroll back to the anchor after a resize."""
        return True
