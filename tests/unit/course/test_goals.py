"""The goals of a step follow the results of its checks."""

from __future__ import annotations

from pghalab.codec import from_json
from pghalab.course.events import CheckResult
from pghalab.course.goals import Goal, list_failures_without_goal, list_goals
from pghalab.course.progress.step_status import StepStatus
from tests.support.course.goals import DEAD, LEADS, STEP, results


def test_goals_are_open_before_the_first_check():
    assert list_goals(STEP, StepStatus()) == (Goal(DEAD, False), Goal(LEADS, False))


def test_goal_needs_all_checks_with_its_sentence():
    status = StepStatus(results=results(True, False, True, False))
    assert list_goals(STEP, status) == (Goal(DEAD, False, (status.results[3],)), Goal(LEADS, True))
    assert list_failures_without_goal(STEP, status) == (status.results[1],)


def test_goal_needs_every_node_of_a_check():
    status = StepStatus(results=(*results(True, True, True, True), CheckResult("x", False, "", "", "pgha2", number=3)))
    assert [goal.reached for goal in list_goals(STEP, status)] == [True, False]


def test_results_of_an_earlier_release_reach_goals_only_if_the_step_is_done():
    old = (from_json(CheckResult, {"check": "x", "ok": True, "saw": "", "wanted": ""}),)
    assert [goal.reached for goal in list_goals(STEP, StepStatus("todo", old))] == [False, False]
    assert [goal.reached for goal in list_goals(STEP, StepStatus("done", old))] == [True, True]
