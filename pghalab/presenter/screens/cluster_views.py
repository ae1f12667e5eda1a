"""Lay out the views of the cluster around a presented step: the map, the story and the tables.

The map becomes a strip if the terminal has too few rows. Each table, such as Patroni's member list, is a pane with live
data.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from dataclasses import dataclass, replace

from textual.app import ComposeResult
from textual.containers import Vertical

from pghalab.cluster.map.machines import list_machine_rows
from pghalab.cluster.models import ClusterState
from pghalab.presenter.pages import MAP
from pghalab.presenter.screens.map_layout import (
    STRIP_ROWS,
    RowPlan,
    StepRows,
    choose_pinned_map_rows,
    fit_tables,
    list_map_heights,
    plan_rows,
    plan_rows_above_map,
    plan_rows_with_story,
)
from pghalab.presenter.shown_cluster import hide_countdown
from pghalab.widgets.cluster_map import MapView
from pghalab.widgets.live_pane import PANE_ORDER, STALE_AFTER_SECONDS, LivePane, PaneColumn
from pghalab.widgets.story import StoryView

MIN_WIDE_COLUMNS = 160
"""The minimum screen width at which the tables are beside the step instead of below it."""
SIDE_COLUMNS = 60
"""The width of the tables beside the step; see `demo.tcss`."""
_OVERVIEW = ("patroni", "etcd", "events")
"""The tables that the view of the whole cluster has below the map."""
_OVERVIEW_ROWS = StepRows(preferred=19, least=14)
"""The rows for the member list and etcd's status: preferably with some events, at least without them."""
_MEMBER_ROWS = StepRows(preferred=7, least=7)
"""The rows for the member list alone, which is all that must stay visible below the story."""
_NO_ROWS = StepRows(preferred=0, least=0, grows=False)
_MAX_EVENTS = 5
"""The most cluster events that are listed below a step."""


@dataclass(frozen=True, slots=True)
class StepViews:
    """The views of the cluster that a step asks for, and the rows that it needs itself."""

    rows: StepRows
    has_map: bool = False
    tables: Sequence[str] = ()
    mentioned: Sequence[str] = ()
    """The panes that the step's text mentions."""
    kept_rows: int = 0
    """The rows that the step never gives to a table, such as those of a diagram."""
    pins_map: bool = False
    """The map stays at the bottom in one size, whatever appears above it."""


class ClusterViews(Vertical):
    """A container for the step's widgets. It shows the map and the tables below them, in the remaining rows."""

    shows_countdown = False
    """Whether the map or a table shows when the leader key expires."""
    _measured: tuple[ClusterState, int, tuple[int, ...]] | None = None
    """A cache of the map's possible heights, with the cluster's state and the width for which they were measured."""

    def compose(self) -> ComposeResult:
        """Create the map, the story and the tables."""
        yield MapView(id="large-map")
        # On the projector, the arrow keys turn the pages.
        yield StoryView(id="story", has_arrows=False)
        yield PaneColumn(id="live", has_arrows=False)

    def show_with_step(self, cluster: ClusterState, height: int, views: StepViews, *, has_story: bool) -> None:
        """Show the views that fit into a height together with a step."""
        width = self.screen.size.width
        is_beside = width >= MIN_WIDE_COLUMNS and bool(views.tables)
        tables = {} if is_beside else {name: self._count_table_rows(name, cluster) for name in views.tables}
        # A table that the text mentions comes before the boxes of the map.
        spare = height - views.kept_rows - (STRIP_ROWS if views.has_map else 0)
        mentioned = fit_tables(spare, {name: rows for name, rows in tables.items() if name in views.mentioned})
        others = {name: rows for name, rows in tables.items() if name not in mentioned}
        whole_height = height
        height -= sum(tables[name] for name in mentioned)
        self._place_map(is_last=views.pins_map)
        if views.has_map:
            heights = self._list_map_heights(cluster, width - SIDE_COLUMNS if is_beside else width)
            pinned_rows = choose_pinned_map_rows(whole_height, heights, len(tables)) if views.pins_map else 0
            if pinned := plan_rows_above_map(height, views.rows, pinned_rows, others, has_story=has_story):
                plan = pinned
            elif has_story:
                plan = plan_rows_with_story(height, views.rows, heights, others)
            else:
                plan = plan_rows(height, views.rows, heights, others)
        else:
            spare = min(max(height - views.rows.preferred, height // 2), height - views.kept_rows)
            plan = RowPlan(0, fit_tables(spare, others))
        plan = replace(plan, tables=(*mentioned, *plan.tables))
        self._show(cluster, plan.map_rows, views.tables if is_beside else plan.tables, plan.story_rows)
        panes = self.query_one(PaneColumn)
        panes.add_class("-with-step")
        # A table that grows must not take rows from the step.
        panes.styles.height = sum(tables[name] for name in plan.tables) or None

    def show_alone(self, cluster: ClusterState, height: int, name: str, *, has_story: bool) -> None:
        """Fill a height with one pane; without a name, or if that pane has no data, with the whole cluster."""
        panes = self.query_one(PaneColumn)
        self._place_map(is_last=False)
        panes.remove_class("-with-step")
        panes.styles.height = None
        if has_story and name in ("", MAP):
            heights = self._list_map_heights(cluster, self.screen.size.width)
            rows = _NO_ROWS if name else _MEMBER_ROWS
            plan = plan_rows_with_story(height, rows, heights, {})
            self._show(cluster, plan.map_rows, () if name else _OVERVIEW, plan.story_rows)
        elif name == MAP:
            self._show(cluster, height, ())
        elif name and self._get_pane(name, cluster).available:
            self._show(cluster, 0, [name])
        else:
            heights = self._list_map_heights(cluster, self.screen.size.width)
            self._show(cluster, plan_rows(height, _OVERVIEW_ROWS, heights, {}).map_rows, _OVERVIEW)

    def hide(self) -> None:
        """Leave the whole height to the step."""
        self._show(ClusterState(), 0, ())

    def _place_map(self, *, is_last: bool) -> None:
        """Put the map below the story and the tables, or above them."""
        view = self.query_one("#large-map")
        if is_last and self.children[-1] is not view:
            self.move_child(view, after=self.children[-1])
        elif not is_last and self.children[-1] is view:
            self.move_child(view, before=self.query_one("#story"))

    def tick(self, cluster: ClusterState) -> None:
        """Show the age of the data; called every second."""
        is_stale = time.monotonic() - cluster.nodes.taken_at > STALE_AFTER_SECONDS and not cluster.recorded
        self.query_one("#large-map").set_class(is_stale, "-stale")
        if (panes := self.query_one(PaneColumn)).display:
            panes.tick()

    def _show(self, cluster: ClusterState, map_rows: int, tables: Sequence[str], story_rows: int = 0) -> None:
        self.set_class(bool(map_rows or tables), "-divided")
        view = self.query_one("#large-map", MapView)
        view.display = bool(map_rows)
        if map_rows:
            view.styles.height = map_rows
            view.show(cluster)
        story = self.query_one("#story", StoryView)
        story.display = bool(story_rows)
        if story_rows:
            story.styles.height = story_rows
            story.show(cluster)
        # A strip with two rows of machines has no room for the leader key.
        map_has_key = map_rows > STRIP_ROWS or (map_rows > 0 and len(list_machine_rows(cluster)) == 1)
        self.shows_countdown = map_has_key or "patroni" in tables
        panes = self.query_one(PaneColumn)
        panes.display = bool(tables)
        if tables:
            panes.show(hide_countdown(cluster) if map_has_key else cluster)
            panes.hide(set(PANE_ORDER).difference(tables))
            panes.query_one("#hidden").display = False

    def _list_map_heights(self, cluster: ClusterState, width: int) -> tuple[int, ...]:
        # Each line of a command's output draws the screen again, and measuring draws the map several times.
        if self._measured is None or self._measured[1] != width or not _is_same(cluster, self._measured[0]):
            self._measured = cluster, width, list_map_heights(cluster, width - 2)
        return self._measured[2]

    def _get_pane(self, name: str, cluster: ClusterState) -> LivePane:
        pane = self.query_one(f"#{name}", LivePane)
        pane.show(hide_countdown(cluster))
        return pane

    def _count_table_rows(self, name: str, cluster: ClusterState) -> int:
        """Return the rows of a table with its title and the empty row above it."""
        if name == "events":
            return 2 + _MAX_EVENTS
        table = self._get_pane(name, cluster).build_table(self.screen.size.width - 2)
        # A table must not appear only because a dead member's row has expired, or before its rows exist.
        usual = {"patroni": cluster.data_nodes, "etcd": len(cluster.nodes.value or ())}.get(name, 0)
        rows = max(len(table.rows), usual)
        header = 1 if rows else 0
        return 2 + len(table.lines) + header + rows


def _is_same(cluster: ClusterState, earlier: ClusterState) -> bool:
    return cluster is earlier or cluster.confirms(earlier)
