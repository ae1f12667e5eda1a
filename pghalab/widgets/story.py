"""The widget that shows the story."""

from __future__ import annotations

from collections.abc import Sequence

from textual import events
from textual.content import Content
from textual.geometry import Size
from textual.widget import Widget

from pghalab import theme
from pghalab.cluster.models import ClusterEvent, ClusterState
from pghalab.cluster.story.drawing import Block, draw_story, fit_blocks, mark_omission, omit_minor_blocks
from pghalab.cluster.story.entries import StoryEntry, list_entries
from pghalab.cluster.story.situation import Situation, explain_situation

MAX_ENTRIES = 100
MAX_SCREEN_SHARE = 0.3
"""The share of the screen's height that a story with `height: auto` can take."""


class StoryView(Widget, can_focus=False):
    """Shows the newest entries that fit its height, oldest first, and then explains the cluster's present state."""

    DEFAULT_CSS = "StoryView { height: auto; width: 1fr; text-wrap: nowrap; text-overflow: clip; }"

    def __init__(self, *, id: str | None = None, has_arrows: bool = True) -> None:  # noqa: A002
        """Without `has_arrows`, no marker offers to scroll to the earlier entries."""
        super().__init__(id=id)
        self._has_arrows = has_arrows
        self._entries: list[StoryEntry] = []
        self._now: Situation | None = None
        self._since: float | None = None
        self._blocks_by_width: dict[int, list[Block]] = {}
        self._end: int | None = None
        """The number of drawn entries up to the last visible one while the user has scrolled back; else None."""

    def show(self, cluster: ClusterState, *, since: float | None = None, own: Sequence[ClusterEvent] = ()) -> None:
        """Show the story from the Unix time `since`, or else the story of the latest failure.

        `own` are additional events, such as the user's actions, which are merged in by time. Nothing is repainted
        unless the story changes.
        """
        entries = [] if cluster.hides_story else list_entries(cluster, since, own)[-MAX_ENTRIES:]
        now = None if cluster.hides_story else explain_situation(cluster)
        if (entries, now, since) == (self._entries, self._now, self._since):
            return
        has_new_action = any(entry.event.kind == "action" and entry not in self._entries for entry in entries)
        if has_new_action or since != self._since or len(entries) < len(self._entries):
            self._end = None
        self._entries = entries
        self._now = now
        self._since = since
        self._blocks_by_width.clear()
        self.refresh(layout=self.styles.height is None or self.styles.height.is_auto)

    def scroll_lines(self, by: int) -> None:
        """Scroll by whole entries that cover at least `by` lines, backwards if negative.

        At the end, follow new entries.
        """
        blocks = self._draw(self.content_size.width)
        end = min(self._end or len(blocks), len(blocks))
        left = abs(by)
        while by > 0 and left > 0 and end < len(blocks):
            left -= len(blocks[end])
            end += 1
        # The row that counts the hidden entries must not displace the first entry.
        while by < 0 and left > 0 and end > 1 and sum(map(len, blocks[:end])) > self._count_rows(end < len(blocks)):
            end -= 1
            left -= len(blocks[end])
        self._end = end if end < len(blocks) else None
        self.refresh()

    def on_resize(self) -> None:
        """If the story is scrolled to its top and the widget has grown, fill the new rows with later entries."""
        blocks = self._draw(self.content_size.width)
        while self._end is not None and sum(map(len, blocks[: self._end + 1])) <= self._count_rows(is_scrolled=True):
            self.scroll_lines(1)

    def on_mouse_scroll_up(self, event: events.MouseScrollUp) -> None:
        """Show an earlier entry."""
        self._turn_wheel(event, -1)

    def on_mouse_scroll_down(self, event: events.MouseScrollDown) -> None:
        """Show a later entry."""
        self._turn_wheel(event, 1)

    def _turn_wheel(self, event: events.MouseEvent, by: int) -> None:
        before = self._end
        self.scroll_lines(by)
        # At either end, the wheel scrolls the container.
        if self._end != before:
            event.stop()

    def get_content_height(self, container: Size, viewport: Size, width: int) -> int:
        """Return the rows that the story asks for."""
        # A parent with an automatic height would ignore a relative `max-height`, and keep the rows empty.
        return min(sum(map(len, self._draw(width))), int(viewport.height * MAX_SCREEN_SHARE))

    def render(self) -> Content:
        """Return the visible entries."""
        blocks = self._draw(self.content_size.width)
        shown = blocks[: self._end]
        hidden = len(blocks) - len(shown)
        rows = self._count_rows(hidden > 0)
        is_whole = sum(map(len, shown)) <= rows
        if not hidden:
            shown = omit_minor_blocks(self._entries, blocks, rows)
        fitted = fit_blocks(shown, rows)
        if self._has_arrows and not is_whole:
            fitted = mark_omission(fitted, self.content_size.width)
        lines = [theme.line_content(line) for line in fitted]
        if hidden:
            lines.append(Content.styled(f"↓ {hidden} more", theme.ACCENT))
        return Content("\n").join(lines)

    def _count_rows(self, is_scrolled: bool) -> int:
        return max(0, self.content_size.height - 1) if is_scrolled else self.content_size.height

    def _draw(self, width: int) -> list[Block]:
        if width not in self._blocks_by_width:
            self._blocks_by_width[width] = draw_story(self._entries, self._now, self._since, width)
        return self._blocks_by_width[width]
