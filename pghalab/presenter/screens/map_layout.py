"""How the step, the map and the tables share the rows of the projector.

The map shows the nodes as boxes in one of several sizes, or as a compact strip if rows are short. The story can take
rows too.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from pghalab.cluster.map.drawing import MIN_MAP_COLUMNS, draw_map
from pghalab.cluster.models import ClusterState

STRIP_ROWS = 4
"""The rows of the map as a strip. Each height of the map or a table includes an empty row above it."""
TEXT_ROWS = 10
"""The rows that a long text keeps when the map is shown with boxes."""
MIN_STEP_ROWS = 6
"""The minimum rows for a step. The strip is hidden if it would leave fewer."""
MIN_STORY_ROWS = 4
"""The rows for an empty row, one of Patroni's decisions with its evidence, and the present state."""
MAX_STORY_ROWS = 12
_FAILURE_STEP_ROWS = 16
"""During a failure, the rows that are reserved for the command and the story before the map may use larger boxes."""
_USUAL_TABLE_ROWS = 8
_ANY_HEIGHT = 1000
_USUAL_ROWS = 14
"""The rows of a cluster's map with medium boxes. A table that the growing map would displace is not shown at all."""


def list_map_heights(cluster: ClusterState, width: int) -> tuple[int, ...]:
    """Return the rows of the map for each size of its boxes that fits the width, the smallest first."""
    if width < MIN_MAP_COLUMNS:
        return ()
    heights = [len(draw_map(cluster, width, _ANY_HEIGHT))]
    while (smaller := len(draw_map(cluster, width, heights[0] - 1))) < heights[0]:
        heights.insert(0, smaller)
    return tuple(height + 1 for height in heights)


@dataclass(frozen=True, slots=True)
class StepRows:
    """The preferred and the smallest height of a step's content."""

    preferred: int
    """The rows with which the whole step is visible."""
    least: int
    """The rows to which the step shrinks before the map is reduced to a strip."""
    grows: bool = True
    """Whether the step can use more than the `preferred` rows."""


@dataclass(frozen=True, slots=True)
class RowPlan:
    """The rows of the map, and the tables that have room. The step gets the rest."""

    map_rows: int = 0
    tables: tuple[str, ...] = ()
    story_rows: int = 0


def plan_rows(height: int, step: StepRows, map_heights: Sequence[int], tables: Mapping[str, int]) -> RowPlan:
    """Divide a height between a step, the map and tables, which are given with their rows.

    The map gets the rows for its boxes before any table gets rows. A table is shown whole or not at all.
    """
    if not map_heights or height - step.least < map_heights[0]:
        return RowPlan(STRIP_ROWS if height >= STRIP_ROWS + MIN_STEP_ROWS else 0)
    free = max(height - step.preferred, map_heights[0])
    # Only the smallest boxes lack the upstream and the timeline, so a table must not force the map into them.
    readable = max(_USUAL_ROWS, *map_heights[:2])
    shown = fit_tables(free - readable, tables)
    free -= sum(tables[name] for name in shown)
    if step.grows:
        free = min(free, max(map_heights[-1] + 1, height // 2))
    return RowPlan(free, shown)


def plan_rows_with_story(height: int, step: StepRows, map_heights: Sequence[int], tables: Mapping[str, int]) -> RowPlan:
    """Divide a height as `plan_rows` does. The story takes its rows from larger boxes first, then from tables."""
    plan = plan_rows(height, step, map_heights, tables)
    smallest_map = map_heights[0] if plan.map_rows > STRIP_ROWS else STRIP_ROWS
    if height - step.least - smallest_map < MIN_STORY_ROWS or not plan.map_rows:
        return plan
    free = height - step.preferred - smallest_map
    shown = fit_tables(free - MIN_STORY_ROWS, {name: tables[name] for name in plan.tables})
    table_rows = sum(tables[name] for name in shown)
    story_rows = max(MIN_STORY_ROWS, min(MAX_STORY_ROWS, free - table_rows))
    map_rows = plan_rows(height - table_rows - story_rows, step, map_heights, {}).map_rows
    return RowPlan(max(map_rows, smallest_map), shown, story_rows)


def choose_pinned_map_rows(height: int, map_heights: Sequence[int], table_count: int) -> int:
    """Return the rows of the map during a failure.

    They do not depend on the step's phase, so the map stays pinned in place.
    """
    spare = height - _FAILURE_STEP_ROWS - table_count * _USUAL_TABLE_ROWS
    return max((rows for rows in map_heights if rows <= spare), default=min(map_heights, default=0))


def plan_rows_above_map(
    height: int, step: StepRows, map_rows: int, tables: Mapping[str, int], *, has_story: bool
) -> RowPlan | None:
    """Divide the rows above a pinned map between a step, the story and tables; None if the step does not fit."""
    spare = height - map_rows - step.least
    if not map_rows or spare < 0:
        return None
    free = height - map_rows - step.preferred
    if not has_story or spare < MIN_STORY_ROWS:
        return RowPlan(map_rows, fit_tables(free, tables))
    shown = fit_tables(free - MIN_STORY_ROWS, tables)
    free -= sum(tables[name] for name in shown)
    return RowPlan(map_rows, shown, max(MIN_STORY_ROWS, min(MAX_STORY_ROWS, free)))


def fit_tables(height: int, tables: Mapping[str, int]) -> tuple[str, ...]:
    """Return the tables that fit into a height together. Earlier ones come first."""
    shown = []
    for name, rows in tables.items():
        if rows <= height:
            shown.append(name)
            height -= rows
    return tuple(shown)
