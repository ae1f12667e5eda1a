"""The full-screen view of the live cluster."""

from __future__ import annotations

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import BindingType

from pghalab.screens.base import ActivityLine, on_session_event
from pghalab.screens.live_log import open_live_log
from pghalab.screens.pane_screen import PaneScreen
from pghalab.session.events import ClusterUpdated, LabErrorChanged, LabOpened
from pghalab.widgets.headline import Headline
from pghalab.widgets.keys import KeyLine, bindings
from pghalab.widgets.live_pane import LivePane, PaneColumn


class ClusterScreen(PaneScreen):
    """Shows a one-line health summary and the live panes."""

    DEFAULT_CSS = """
    ClusterScreen PaneColumn { height: 1fr; }
    """
    BINDINGS: ClassVar[list[BindingType]] = [*bindings("live"), *bindings("panes")]
    NAME: ClassVar[str] = "live"

    def compose(self) -> ComposeResult:
        """Create the health summary, the line for the running command, the panes and the key bar."""
        yield Headline(id="condition")
        yield ActivityLine()
        yield PaneColumn(with_events=True)
        yield KeyLine()

    def on_mount(self) -> None:
        """Focus the first pane, and update the displayed age of each pane's data every second."""
        panes = self.query_one(PaneColumn)
        self.set_interval(1.0, panes.tick)
        if panes.first is not None:
            panes.first.focus()

    def on_screen_resume(self) -> None:
        """Refresh the health summary."""
        self._show_headline()

    @on_session_event(ClusterUpdated, LabOpened, LabErrorChanged)
    def _show_headline(self) -> None:
        self.query_one(Headline).show(self.build_headline())

    def action_back(self) -> None:
        """Restore an enlarged pane, or close the screen."""
        if self.maximized is not None:
            self.minimize()
        else:
            self.app.pop_screen()

    def action_refresh(self) -> None:
        """Poll the cluster now."""
        self.console.session.cluster_watcher.refresh()

    def action_follow_log(self) -> None:
        """Follow a log of the leader."""
        open_live_log(self)

    def action_zoom(self) -> None:
        """Enlarge the focused pane to the whole screen, or restore it."""
        if self.maximized is not None:
            self.minimize()
        elif isinstance(self.focused, LivePane):
            self.maximize(self.focused, container=False)
