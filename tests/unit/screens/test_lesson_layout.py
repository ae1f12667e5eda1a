"""The panes of the lesson screen and their rows."""

from dataclasses import asdict, astuple

import pytest

from pghalab.screens.lesson.layout import Rows, ScreenState, allocate_rows, choose_panes, count_free_rows

TYPING = {"area": "shell", "has_shell": True, "has_pending_command": True}


@pytest.mark.parametrize(
    ("width", "facts", "visible"),
    [
        (80, {"has_shell": True}, "page"),
        (80, {"area": "live"}, "cluster"),
        (80, TYPING, "compact_view shell"),
        (80, {**TYPING, "has_pending_command": False}, "compact_view shell"),
        (80, {**TYPING, "is_reading": True}, "page shell"),
        (120, {"has_shell": True}, "page cluster shell"),
        (120, {"area": "outline", "has_cluster": False}, "outline"),
        (120, TYPING, "compact_view cluster shell"),
        (120, {**TYPING, "has_pending_command": False}, "page cluster shell"),
        (120, {**TYPING, "has_details": True}, "page cluster shell"),
        (200, TYPING, "compact_view outline cluster shell"),
        (200, {"has_outline": False}, "page cluster"),
    ],
)
def test_panes_follow_the_width_and_the_focus(width, facts, visible):
    panes = asdict(choose_panes(ScreenState(width, 40, **facts)))
    assert [name for name, is_visible in panes.items() if is_visible] == visible.split()


@pytest.mark.parametrize("size", [(80, 24), (100, 24), (120, 40), (200, 50)])
@pytest.mark.parametrize("is_reading", [False, True])
def test_shell_of_an_open_step_keeps_eight_rows(size, is_reading):
    state = ScreenState(*size, **TYPING, is_reading=is_reading, alert_rows=2, cluster_rows=60, watches_cluster=True)
    # The top line, two rows of alerts, the shell's title and the keys.
    assert state.height - count_free_rows(state) - 5 == 8


def test_explanation_of_a_done_step_gets_the_rows_of_the_shell():
    assert count_free_rows(ScreenState(80, 24, area="shell", is_reading=True)) == 19


def test_values_and_goals_come_before_everything_else():
    needs = Rows(goals=3, values=9, reason=2, title=1, changes=3, story=3, prose=4)
    assert allocate_rows(13, needs) == Rows(goals=3, values=9, reason=1)
    assert allocate_rows(19, needs) == Rows(goals=3, values=9, reason=2, title=1, changes=3, story=1)
    assert allocate_rows(40, needs) == needs
    assert all(sum(astuple(allocate_rows(free, needs))) == free for free in range(26))


def test_neither_values_nor_goals_displace_the_other():
    assert allocate_rows(13, Rows(goals=3, values=30)) == Rows(goals=3, values=10)
    assert allocate_rows(13, Rows(goals=30, values=2)) == Rows(goals=11, values=2)


@pytest.mark.parametrize(("compact_view_rows", "free"), [(0, 4), (8, 8), (20, 9)])
def test_task_of_an_exercise_stays_above_an_editor(compact_view_rows, free):
    assert count_free_rows(ScreenState(80, 24, **TYPING, has_program=True, compact_view_rows=compact_view_rows)) == free
