"""Which steps have figures on the projector, and which question belongs to them."""

import pytest

from pghalab.course.predictions import has_figures, list_tested_questions
from pghalab.course.steps import QuestionStep
from pghalab.presenter.screens.measurement_view import draw_number
from tests.support.course.shipped import shipped_course


@pytest.mark.parametrize(
    ("step", "expected"),
    [
        ("failover-measure", True),
        ("first-measure", True),
        ("sites-count", True),
        ("failover-kill", False),
        ("two-result", False),
        ("clients-outages", False),
        ("quorum-writer-stop", False),
    ],
)
def test_step_has_figures_if_it_prints_one_report(step, expected):
    course = shipped_course()
    assert has_figures(course, course.step(step)) is expected


@pytest.mark.parametrize(
    ("step", "question"),
    [
        ("failover-measure", "failover-question"),
        ("lost-count-sync", "lost-question-sync"),
        ("switchover-timeline", "switchover-question"),
        ("switchover-measure", None),
        ("two-compare", "two-question"),
        ("two-count", None),
        ("quorum-outage", None),
        ("quorum-writer-stop", None),
        ("hang-count", None),
    ],
)
def test_prediction_is_repeated_only_with_its_evidence(step, question):
    course = shipped_course()
    asked = list_tested_questions(course, course.step(step))
    assert [step.id for step in asked] == ([question] if question else [])


def test_each_prediction_on_a_cluster_has_evidence_in_the_route_for_teachers():
    course = shipped_course()
    steps = [step for lesson in course.find_route("teach") if lesson.begins_with for step in lesson.steps]
    answered = [asked for step in steps for asked in list_tested_questions(course, step)]
    questions = [step for step in steps if isinstance(step.kind, QuestionStep)]
    assert questions and [step.id for step in questions if step not in answered] == []


def test_large_digits_differ_from_each_other():
    assert len({tuple(draw_number(character, 1)) for character in "0123456789."}) == 11
    assert draw_number("1.7", 1) == [" █    ███", "██      █", " █      █", " █      █", "███ █   █"]
