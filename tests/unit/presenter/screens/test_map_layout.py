"""How the step, the map and the tables share the rows of the projector."""

from dataclasses import replace

import pytest

from pghalab.presenter.pages import has_map
from pghalab.presenter.screens.map_layout import STRIP_ROWS, RowPlan, StepRows, list_map_heights, plan_rows
from tests.support.cluster.map_states import load_state
from tests.support.course.shipped import shipped_course

HEIGHTS = (11, 14, 17)
SILENT = StepRows(7, 7, grows=False)


@pytest.mark.parametrize(
    ("height", "step", "expected"),
    [
        (27, SILENT, RowPlan(20)),
        (28, SILENT, RowPlan(14, ("patroni",))),
        (39, SILENT, RowPlan(16, ("patroni", "etcd"))),
        (23, StepRows(20, 8), RowPlan(11)),
        (23, StepRows(20, 20), RowPlan(STRIP_ROWS)),
        (8, SILENT, RowPlan(0)),
    ],
    ids=["no-table", "one-table", "both-tables", "step-shrinks", "step-needs-its-rows", "tiny"],
)
def test_boxes_come_before_tables(height, step, expected):
    assert plan_rows(height, step, HEIGHTS, {"patroni": 7, "etcd": 9}) == expected


def test_map_is_taller_before_a_database_exists():
    assert list_map_heights(load_state("healthy"), 98) == HEIGHTS
    assert list_map_heights(load_state("no-majority"), 98)[0] > HEIGHTS[0]


def test_steps_that_watch_or_change_the_cluster_have_the_map():
    step = shipped_course().step("failover-list")
    assert not has_map(step) and not has_map(replace(step, watch=("events",)))
    assert has_map(replace(step, watch=("etcd",))) and has_map(replace(step, watch=("patroni",)))
    assert has_map(replace(step, disrupts=True))
    assert has_map(replace(step, kind=replace(step.kind, command="sudo systemctl start etcd")))
