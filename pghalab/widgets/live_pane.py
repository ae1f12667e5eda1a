"""The live panes, which show the cluster's current state: the map, Patroni, etcd, nodes, writes and events.

The last three are optional panes, which appear only if the user or the step asks for them. Each pane shows a reading.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection
from typing import Any, ClassVar

from textual.actions import SkipAction
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.content import Content
from textual.widgets import Static

from pghalab import theme
from pghalab.actions import ACTIONS
from pghalab.cluster.intervals import MAX_READING_AGE_SECONDS
from pghalab.cluster.map.drawing import draw_map
from pghalab.cluster.models import NOT_READ, ClusterState, Reading, Source
from pghalab.cluster.render.etcd import build_etcd_table
from pghalab.cluster.render.events import build_events
from pghalab.cluster.render.nodes import build_node_table
from pghalab.cluster.render.patroni import build_patroni_table
from pghalab.cluster.render.writes import build_writes
from pghalab.cluster.tables import TableView, format_age, format_table
from pghalab.session.layout import ON_REQUEST
from pghalab.widgets.cluster_map import MapView
from pghalab.widgets.common import KeyScroll, StableStatic
from pghalab.widgets.keys import bindings, key
from pghalab.widgets.pane_title import draw_title
from pghalab.widgets.story import StoryView
from pghalab.widgets.table import Table

POLL_SECONDS = 3.0
"""The time allowed for a poll itself, as long as the timeout of a request to etcd."""
STALE_AFTER_SECONDS = MAX_READING_AGE_SECONDS + POLL_SECONDS
"""Seconds after which a pane shows the age of its data."""


class LivePane(KeyScroll):
    """A pane with the age of its data, some lines of text and a table."""

    DEFAULT_CSS = """
    LivePane { height: auto; width: 1fr; padding: 0 1; scrollbar-size-vertical: 1; }
    LivePane > .pane-title { height: 1; width: 1fr; text-style: bold; color: $secondary; }
    LivePane:focus > .pane-title { color: $foreground; }
    LivePane > .pane-summary { height: auto; width: 1fr; }
    LivePane.-maximized { height: 1fr; width: 1fr; }
    """
    ALLOW_MAXIMIZE = True
    BINDINGS: ClassVar[list[BindingType]] = bindings("pane")
    TITLE = ""
    SOURCE: ClassVar[Source]
    """The source of the pane's data."""
    has_arrows = True
    """Whether the title offers the arrow keys if the table is too wide."""

    def __init__(self, *, id: str | None = None, clock: Callable[[], float] = time.monotonic) -> None:  # noqa: A002
        super().__init__(id=id)
        self._clock = clock
        self.cluster = ClusterState()
        """The state that the pane shows."""
        self._painted: TableView | None = None
        self._age_shown = ("", "")
        self._paused = False
        self._offers_keys = True

    def compose(self) -> ComposeResult:
        """Create the title, the summary and the table."""
        yield StableStatic(f"{self.key_label}{self.TITLE}", classes="pane-title", markup=False)
        yield Static("", classes="pane-summary")
        yield Table()

    def on_mount(self) -> None:
        """Show what is known so far."""
        self._paint()

    @property
    def reading(self) -> Reading[Any]:
        """The data of the pane, with its age and error."""
        return self.cluster.readings[self.SOURCE]

    def build_table(self, width: int = 0) -> TableView:
        """Return the lines above the table, and its rows: all of them, or what is shown in `width` columns."""
        raise NotImplementedError

    @property
    def state(self) -> str:
        """The state of the pane's data: `none` (not read yet), `data` (current), `stale` or `failed`."""
        if self.reading.value is None:
            return "failed" if self.reading.error else "none"
        return "stale" if self._clock() - self.reading.taken_at > STALE_AFTER_SECONDS else "data"

    def show(self, cluster: ClusterState) -> None:
        """Show the state of the cluster."""
        earlier = self.cluster
        self.cluster = cluster
        if not self.is_mounted:
            return
        if cluster.confirms(earlier):
            self.tick()
        else:
            self._paint()

    def pause(self, paused: bool) -> None:
        """Show whether the pane is paused."""
        if paused != self._paused:
            self._paused = paused
            self._show_title()

    def show_typing(self, is_typing: bool) -> None:
        """Hide the pane's key hints while a shell has the focus."""
        self._offers_keys = not is_typing
        self._show_title()

    def tick(self) -> None:
        """Update the age; called every second."""
        if self.describe_age() != self._age_shown:
            self._show_title()

    def _show_title(self) -> None:
        width = self.content_size.width
        if not width:
            return
        left = f"{self.key_label}{self.heading}"
        if self.has_arrows and self._offers_keys and self.too_wide:
            left += "  ← →"
        self._age_shown = self.describe_age()
        age, style = self._age_shown
        title = draw_title(Content(left), Content.styled(age, style), width, has_focus=self.has_focus)
        self.query_one(".pane-title", StableStatic).set_text(title)

    def watch_has_focus(self, has_focus: bool) -> None:
        """Highlight the title while the pane has the focus."""
        super().watch_has_focus(has_focus)
        self._show_title()

    def on_resize(self) -> None:
        """Fit the content to the new width, and keep the age at the right edge."""
        self._show_title()
        # The table chooses its columns when it is resized itself.
        self.call_after_refresh(self._paint)

    @property
    def too_wide(self) -> bool:
        """Whether the table has more columns than fit."""
        # This runs every second for each pane, and a DOM query is slower than a loop.
        return any(isinstance(child, Table) and child.too_wide for child in self.children)

    def action_scroll_left(self) -> None:
        """Show the previous columns."""
        self._turn_page(-1)

    def action_scroll_right(self) -> None:
        """Show the next columns."""
        self._turn_page(1)

    def _turn_page(self, by: int) -> None:
        if not self.too_wide:
            raise SkipAction
        self.query_one(Table).turn_page(by)

    @property
    def key_label(self) -> str:
        """The key that selects this pane, shown before the title."""
        name = f"panes.{self.id}"
        return f"[{key(self, name)}] " if name in ACTIONS and self._offers_keys else ""

    @property
    def available(self) -> bool:
        """Whether there is anything that the pane could show."""
        return True

    @property
    def heading(self) -> str:
        """The text at the left of the title line."""
        return self.TITLE

    def action_copy(self) -> None:
        """Copy the full text, as `pghalab status` prints it."""
        self.app.copy_to_clipboard("\n".join(format_table(self.build_table())))

    def describe_age(self) -> tuple[str, str]:
        """Return the note on data that is not live, with its style; empty for live data."""
        if self.state == "none":
            return "", ""
        if self.cluster.recorded:
            return "■ RECORDED", "bold $text-warning"
        age = format_age(self._clock() - self.reading.taken_at)
        if self._paused:
            return f"‖ PAUSED {age}", "bold $text-warning"
        match self.state:
            case "failed":
                return f"✗ FAILED {age} ago", "bold $text-error"
            case "stale":
                return f"! STALE {age}", "bold $text-warning"
        return "", ""

    def _paint(self) -> None:
        self._show_title()
        table = self.build_table(self.content_size.width)
        if table == self._painted:
            return
        self._painted = table
        self.query_one(Table).show(table)
        summary = self.query_one(".pane-summary", Static)
        summary.display = bool(table.lines)
        summary.update(Content("\n").join(map(theme.line_content, table.lines)))


class MapPane(LivePane):
    """Shows the map, dimmed while its data is old."""

    DEFAULT_CSS = """
    MapPane.-stale > MapView { text-opacity: 50%; }
    MapPane.-maximized > MapView { height: 1fr; }
    MapPane > StoryView { display: none; margin: 1 0 0 0; }
    MapPane > StoryView.-some { display: block; }
    """
    TITLE = "Map"
    SOURCE = "nodes"

    def compose(self) -> ComposeResult:
        """Create the title, the map, and a `StoryView` that the screen updates directly."""
        yield StableStatic(f"{self.key_label}{self.TITLE}", classes="pane-title", markup=False)
        yield MapView()
        yield StoryView()

    def build_table(self, width: int = 0) -> TableView:
        """Return the map as lines without a table."""
        return TableView(draw_map(self.cluster, width or self.content_size.width), (), ())

    def _show_title(self) -> None:
        super()._show_title()
        self.set_class(self.state == "stale" and not self.cluster.recorded, "-stale")

    def _paint(self) -> None:
        self._show_title()
        self.query_one(MapView).show(self.cluster)


class NodesPane(LivePane):
    """Shows each node's container, address, SSH connection and services, or in a narrow column only its services."""

    TITLE = "Nodes"
    SOURCE = "nodes"

    def build_table(self, width: int = 0) -> TableView:
        """Return the nodes."""
        return build_node_table(self.cluster, width)


class EtcdPane(LivePane):
    """Shows the members of the etcd cluster."""

    TITLE = "etcd"
    SOURCE = "etcd"

    def build_table(self, width: int = 0) -> TableView:
        """Return the members."""
        return build_etcd_table(self.cluster, width)


class PatroniPane(LivePane):
    """Shows Patroni's members and PostgreSQL's replication."""

    TITLE = "Patroni"
    SOURCE = "patroni"

    def build_table(self, width: int = 0) -> TableView:
        """Return the members."""
        return build_patroni_table(self.cluster, width)


class WritesPane(LivePane):
    """Shows whether the inserts of each writer succeed; available only while a writer is running."""

    TITLE = "Writes"
    SOURCE = "writes"

    @property
    def available(self) -> bool:
        """Whether a writer runs or ended less than a minute ago."""
        return bool(self.cluster.writes.value)

    def build_table(self, width: int = 0) -> TableView:
        """Return the writers in lines that fit the width."""
        return build_writes(self.cluster.writes, width)


MAX_EVENTS = 200
"""The number of events that are shown."""


class EventsPane(LivePane):
    """Shows changes of the cluster, such as a new leader or a lost quorum. Its age is the age of the last poll."""

    DEFAULT_CSS = "EventsPane { min-height: 2; }"
    TITLE = "Events"

    @property
    def reading(self) -> Reading[Any]:
        """The events, with the age of the newest reading."""
        newest = max(self.cluster.readings.values(), key=lambda reading: reading.taken_at)
        return newest if newest is NOT_READ else Reading(self.cluster.events, None, newest.taken_at)

    @property
    def heading(self) -> str:
        """The title with the number of events."""
        return f"{self.TITLE}  {len(self.cluster.events)}" if self.cluster.events else self.TITLE

    def build_table(self, width: int = 0) -> TableView:
        """Return the events, the newest first."""
        events = self.cluster.events
        if width:
            events = events[-MAX_EVENTS:]
        return build_events(events)


PANE_ORDER = ("map", "nodes", "writes", "patroni", "etcd", "events")
"""The usual order of the panes."""


class PaneColumn(KeyScroll, can_focus=False):
    """The column of live panes."""

    DEFAULT_CSS = """
    /* The boxes of the map keep their width when a scrollbar appears. */
    PaneColumn { scrollbar-size-vertical: 1; scrollbar-gutter: stable; }
    PaneColumn > LivePane { margin: 0 0 1 0; padding: 0 0 0 1; }
    PaneColumn > EventsPane.-above { max-height: 10; }
    PaneColumn > #hidden { height: 1; width: 1fr; padding: 0 2; color: $foreground 60%; display: none; }
    """

    def __init__(self, *, id: str | None = None, with_events: bool = False, has_arrows: bool = True) -> None:  # noqa: A002
        """`with_events` shows the events pane even if the user has not asked for it. See `LivePane.has_arrows`."""
        super().__init__(id=id)
        self._has_arrows = has_arrows
        self._on_request = set(ON_REQUEST)
        if with_events:
            self._on_request.discard("events")
        self._hidden: Collection[str] = ()
        """The panes that the user hid."""
        self._added: Collection[str] = ()
        """The panes that the user asked for."""
        self._watched: Collection[str] = ()
        """The panes that the open step asks the learner to watch."""
        self._withheld: Collection[str] = ()
        """The panes that the open lesson does not explain."""
        self._revealed: set[str] = set()
        """The panes whose key the user has pressed."""

    def compose(self) -> ComposeResult:
        """Create the panes."""
        panes = (
            MapPane(id="map"),
            NodesPane(id="nodes"),
            WritesPane(id="writes"),
            PatroniPane(id="patroni"),
            EtcdPane(id="etcd"),
            EventsPane(id="events"),
        )
        for pane in panes:
            pane.has_arrows = self._has_arrows
            yield pane
        yield Static("", id="hidden", markup=False)

    def on_mount(self) -> None:
        """Hide the optional panes that neither the user nor the step has asked for."""
        self._display_panes()

    @property
    def first(self) -> LivePane | None:
        """The first pane that is not hidden."""
        return next((pane for pane in self.query_children(LivePane) if pane.display), None)

    @property
    def visible_count(self) -> int:
        """The number of panes that are not hidden."""
        return sum(pane.display for pane in self.query_children(LivePane))

    @property
    def member_rows(self) -> int:
        """The total height in rows of the visible map, Patroni and etcd panes at the last layout."""
        panes = (pane for pane in self.displayed_children if isinstance(pane, (MapPane, PatroniPane, EtcdPane)))
        return sum(pane.outer_size.height for pane in panes)

    def show_typing(self, is_typing: bool) -> None:
        """Hide the key hints of all panes while a shell has the focus."""
        for pane in self.query_children(LivePane):
            pane.show_typing(is_typing)
        self.hide(self._hidden, self._added)

    def put_first(self, names: Collection[str]) -> None:
        """Show these panes at the top, below the map."""
        self._watched = names
        self._display_panes()
        panes = list(self.query_children(LivePane))
        order = sorted(panes, key=lambda pane: (pane.id != "map", pane.id not in names, PANE_ORDER.index(str(pane.id))))
        if order != panes:
            for pane in order:
                self.move_child(pane, before=self.query_one("#hidden"))
        # The events would leave no room for the panes below them.
        self.query_one(EventsPane).set_class(order[-1].id != "events", "-above")

    def hide(self, names: Collection[str], added: Collection[str] = ON_REQUEST) -> None:
        """Hide the panes in `names`, and list the keys that restore them. `added` has the optional panes to show."""
        self._hidden = names
        self._added = added
        self._display_panes()
        missed = set(names) - self._on_request
        hidden = [f"{pane.key_label}{pane.TITLE}" for pane in self.query_children(LivePane) if pane.id in missed]
        line = self.query_one("#hidden", Static)
        line.display = bool(hidden)
        line.update(f"hidden: {' · '.join(hidden)}")

    def withhold(self, names: Collection[str]) -> None:
        """Show these panes only after `reveal`."""
        self._withheld = names
        self._display_panes()

    def reveal(self, name: str) -> None:
        """Show a pane even if it is withheld."""
        self._revealed.add(name)
        self._display_panes()

    def _display_panes(self) -> None:
        hidden = {*self._hidden, *(name for name in self._withheld if name not in self._revealed)}
        for pane in self.query_children(LivePane):
            is_requested = pane.id not in self._on_request or pane.id in (*self._added, *self._watched)
            pane.display = pane.available and is_requested and pane.id not in hidden

    def add(self, name: str) -> None:
        """Show an optional pane."""
        self.hide(self._hidden, (*self._added, name))

    def show(self, cluster: ClusterState) -> None:
        """Show the state of the cluster."""
        for pane in self.query_children(LivePane):
            was_available = pane.available
            pane.show(cluster)
            if pane.available != was_available:
                if self.screen.maximized is pane:
                    self.screen.minimize()
                self._display_panes()

    def pause(self, paused: bool) -> None:
        """Show whether the panes are paused."""
        for pane in self.query_children(LivePane):
            pane.pause(paused)

    def tick(self) -> None:
        """Update the displayed age of each pane's data."""
        for pane in self.query_children(LivePane):
            pane.tick()
