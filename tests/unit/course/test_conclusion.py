"""The rule, the own figures and the link at the end of a lesson."""

from dataclasses import replace

from pghalab.course.conclusion import LearnerFigure, build_conclusion
from pghalab.course.estimates import EstimateOutcome
from pghalab.course.failures import list_failures
from pghalab.course.figures import Figures
from pghalab.course.progress.progress import Record
from tests.support.course.shipped import shipped_course


def conclude(estimate_id, measured, figures_by_step, **changes):
    course = shipped_course()
    lesson = course.lesson_of(estimate_id)
    prediction = EstimateOutcome(estimate_id, course.step(estimate_id).kind, measured=measured)
    failures = list_failures(course, lambda step: (figures_by_step.get(step, Figures()), ""))
    return build_conclusion(course, replace(lesson, **changes) if changes else lesson, [prediction], failures)


def test_each_built_in_lesson_has_a_rule_and_a_link():
    lessons = shipped_course().lessons
    assert [lesson.id for lesson in lessons if not lesson.remember or not lesson.manual.startswith("https://")] == []


def test_figure_of_a_failure_and_an_estimate_appears_once():
    figures = {"lost-count": Figures(27.2, 703), "failover-measure": Figures(1.0, 0)}
    conclusion = conclude("lost-estimate", 703, figures)
    assert conclusion.figures == (
        LearnerFigure("The leader is cut off, then crashes:", "27.2 s outage, 703 rows lost"),
    )


def test_estimate_without_a_failure_has_its_question():
    (figure,) = conclude("first-estimate", 28.6, {}).figures
    assert figure == LearnerFigure(shipped_course().step("first-estimate").kind.text, "28.6 s")


def test_figures_that_the_learner_has_not_measured_are_left_out():
    assert conclude("lost-estimate", None, {}).figures == ()


def test_split_brain_shows_the_rescued_orders():
    course = shipped_course()
    failures = list_failures(course, lambda step: (Figures(), course.step(step).expect))
    (figure,) = build_conclusion(course, course.lesson_of("two-count"), [], failures).figures
    assert figure.value == "427 rows rescued, 0 rows lost"


def test_lesson_without_rule_link_and_figure_has_no_conclusion():
    assert conclude("first-estimate", None, {}, remember="", manual="") is None
    assert conclude("first-estimate", 28.6, {}, remember="", manual="").title == "Conclusion"


def test_prediction_is_completed_by_any_choice_and_in_earlier_progress():
    question = shipped_course().step("switchover-question").kind
    wrong = (question.right + 1) % len(question.choices)
    assert not question.is_completed(Record())
    assert question.is_completed(Record(choice=wrong))
    assert question.is_completed(Record(done=True, choice=question.right, right=True))
    passed = Record()
    question.mark_completed(passed)
    assert question.is_completed(passed) and passed.choice is None, "`run` predicts nothing for the user"
