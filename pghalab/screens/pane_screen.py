"""The base class of the screens with live panes.

The layout is the user's saved choice of the panes that are hidden and shown.
"""

from __future__ import annotations

from typing import ClassVar

from textual.widget import Widget

from pghalab.cluster.models import ClusterState
from pghalab.cluster.story.entries import has_recent_entry
from pghalab.cluster.story.situation import is_failing
from pghalab.screens.base import ConsoleScreen, SessionMessage, on_session_event
from pghalab.session.events import ClusterUpdated
from pghalab.widgets.live_pane import LivePane, PaneColumn
from pghalab.widgets.outline import Outline
from pghalab.widgets.story import StoryView

MAX_STORY_AGE_SECONDS = 600.0
"""The story is hidden when its last entry is older than this, to free its rows. The events pane still has it."""


class PaneScreen(ConsoleScreen):
    """A screen with live panes. Hiding a pane applies to all such screens, but each remembers its maximized pane."""

    NAME: ClassVar[str] = ""
    """The name of the screen in the layout file."""
    ALLOW_IN_MAXIMIZED_VIEW = "KeyLine"
    """The key bar stays visible beside a maximized pane, since it names the key that restores the pane."""

    def on_mount(self) -> None:
        """Restore the saved layout, and show the last known cluster state, even if updates are paused."""
        self.apply_layout()
        self._show_panes(self.console.session.state.cluster)
        zoomed = self.console.pane_layout.zoomed.get(self.NAME, "")
        for widget in self.query(f"#{zoomed}") if zoomed and zoomed not in self.console.pane_layout.hidden else ():
            self.call_after_refresh(self.maximize, widget, container=False)

    def on_screen_resume(self) -> None:
        """Apply changes that were made on another screen."""
        self.apply_layout()
        self._update_panes(self.console.session.state.cluster)

    @on_session_event(ClusterUpdated)
    def _cluster_updated(self, message: SessionMessage[ClusterUpdated]) -> None:
        self._update_panes(message.event.cluster)

    def _update_panes(self, cluster: ClusterState) -> None:
        paused = self.console.session.state.paused
        self.query_one(PaneColumn).pause(paused)
        # Even while updates are paused, remove a story that the lesson has begun to hide.
        if not paused or (cluster.hides_story and not self.query_one(LivePane).cluster.hides_story):
            self._show_panes(cluster)

    def _show_panes(self, cluster: ClusterState) -> None:
        self.query_one(PaneColumn).show(cluster)
        self._show_story(cluster)

    def _show_story(self, cluster: ClusterState) -> None:
        """Show the story below the map, while there is one."""
        has_story = not cluster.hides_story and self.has_story(cluster)
        for story in self.walk_children(StoryView):
            story.set_class(has_story, "-some")
            if has_story:
                story.show(cluster)

    def has_story(self, cluster: ClusterState) -> bool:
        """Return whether to show the story: the cluster is failing, or the story has a recent entry."""
        return is_failing(cluster) or has_recent_entry(cluster, MAX_STORY_AGE_SECONDS)

    def action_pause(self) -> None:
        """Freeze the panes at the cluster state that they show now, or resume their updates."""
        session = self.console.session
        session.cluster_watcher.pause(not session.state.paused)

    def watch_maximized(self, maximized: Widget | None) -> None:
        """Save which pane is maximized."""
        if self.is_mounted:
            self.console.pane_layout.zoom(self.NAME, (maximized.id or "") if maximized is not None else "")

    def apply_layout(self) -> None:
        """Hide the panes that the layout hides."""
        layout = self.console.pane_layout
        self.query_one(PaneColumn).hide(layout.hidden, layout.added)

    def action_pane(self, name: str) -> None:
        """Focus a live pane, and show it if it was hidden."""
        self.reveal(name)
        pane = self.query_one(f"#{name}", LivePane)
        if not pane.available:
            self.show_notice(f"The {pane.TITLE} pane appears while a writer is running.")
            return
        if self.maximized not in (None, pane):
            self.minimize()
        self.focus_pane(pane)

    def reveal(self, name: str) -> None:
        """Show a hidden pane."""
        self.console.pane_layout.show(name)
        self.query_one(PaneColumn).reveal(name)
        self.apply_layout()

    def focus_pane(self, pane: LivePane) -> None:
        """Focus a pane."""
        self.call_after_refresh(pane.focus)

    def action_hide(self) -> None:
        """Hide the focused pane until the user selects it again."""
        around = self.focused.ancestors_with_self if self.focused is not None else ()
        pane = next((widget for widget in around if isinstance(widget, (LivePane, Outline)) and widget.id), None)
        if pane is None or not self.can_hide(pane):
            self.handle_hide_fallback()
            return
        if self.maximized is not None:
            self.minimize()
        self.console.pane_layout.hide(str(pane.id))
        self.apply_layout()
        self.focus_after_hiding(pane)

    def can_hide(self, widget: Widget) -> bool:
        """Return whether the screen still shows something after this widget is hidden."""
        return self.query_one(PaneColumn).visible_count > 1

    def handle_hide_fallback(self) -> None:
        """Show a notice that the focused pane cannot be hidden, after the user has pressed the Hide key."""
        self.show_notice("The last pane cannot be hidden.")

    def focus_after_hiding(self, widget: Widget) -> None:
        """Move the focus after a pane was hidden."""
        if (pane := self.query_one(PaneColumn).first) is not None:
            self.focus_pane(pane)
