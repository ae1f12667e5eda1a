"""Estimates: the learner's value, the measured one, and the places that show both."""

import pytest

from pghalab.course.audience_answers import ValueCount, compare_estimates
from pghalab.course.estimates import (
    EstimateOutcome,
    find_repeated_estimate,
    format_value,
    list_estimate_outcomes,
    parse_measurement,
    read_estimate,
)
from pghalab.course.journal.reader import GivenEstimate, read_journal
from pghalab.course.parsing.lint import lint
from pghalab.course.parsing.step_durations import THINKING_SECONDS, talk_time
from pghalab.course.progress.progress import Progress
from pghalab.course.running.reporting import SilentReporter, run_step
from pghalab.lab.snapshots.store import CoursePosition
from pghalab.lab.types import CommandResult, Output
from pghalab.session.events import EstimatesReceived, QuestionHidden, QuestionShown
from tests.support.course.sample_steps import GUESS, MEASURES, READ
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.backend import SessionHarness, runner_on
from tests.support.fake_lab.course import write_course
from tests.support.session.lifecycle import opened
from tests.support.session.page_feed import following
from tests.support.session.presentation import presentation


def predict(runner):
    """Return the first prediction of the lesson."""
    return list_estimate_outcomes(runner.course.lessons[0], runner.progress, runner.get_output)[0]


def gap(value):
    return lambda node, command: [Output("stdout", f"gap {value}\n"), CommandResult("exited", 0, 0.1)]


@pytest.fixture
def make(lab, sources, tmp_path):
    def made(*steps):
        return runner_on(lab, sources, tmp_path / "state", write_course(tmp_path / "lessons", *steps))

    return made


@pytest.mark.parametrize(
    ("typed", "seconds", "rows"),
    [
        ("5", 5.0, 5.0),
        (" 30,5 ", 30.5, None),
        ("0.25", 0.25, None),
        (".5", 0.5, None),
        # As a number of rows, this would be one.
        ("1,000", 1.0, None),
        *((text, None, None) for text in ("", " ", ".", "5.", "-5", "1e3", "five", "30 s", "1.2.3", "٣", "1" * 10)),
    ],
)
def test_typed_number(typed, seconds, rows):
    assert (read_estimate(typed, "seconds"), read_estimate(typed, "rows")) == (seconds, rows)


def test_measurement_of_an_earlier_release_is_kept(tmp_path):
    progress = Progress(tmp_path / "progress.json")
    lesson = shipped_course().lesson_of("lost-estimate")
    released = {"lost-crash": "lost rows       844 (34 to 877)"}
    (prediction,) = list_estimate_outcomes(lesson, progress, released.get)
    assert prediction.measured == 844
    (prediction,) = list_estimate_outcomes(lesson, progress, {**released, "lost-count": "lost rows       7"}.get)
    assert prediction.measured == 7


def test_values_have_their_unit():
    values = [format_value(value, "seconds") for value in (0, 0.25, 5, 30.64, 31.04, 1200)]
    assert values == ["0 s", "0.25 s", "5 s", "30.6 s", "31 s", "1200 s"]
    assert [format_value(value, "rows") for value in (0, 1, 1200000)] == ["0 rows", "1 row", "1200000 rows"]


@pytest.mark.parametrize(
    ("pattern", "value"),
    [
        (r"lost +(\d+)", 703.0),
        (r"^ ([\d:.]+) \|", 3690.5),
        (r"lost +(\w+ )", None),
        (r"found (\d+)", None),
        (r"lost", None),
        (r"lost|(x)", None),
        (r"(", None),
        (r"(?:a|a)*(b)$", None),
    ],
)
def test_value_is_measured(pattern, value):
    assert parse_measurement(pattern, f"\x1b[1mlost\x1b[0m   703\r\n 01:01:30.5 |\n{'a' * 5000}!\n") == value


async def test_estimate_is_shown_with_the_measured_value(make, lab, tmp_path):
    runner = make(GUESS, MEASURES)
    assert (await runner.evaluate("guess")).state == "todo"
    runner.progress.record("guess").estimate = 5.0
    runner.tracker.complete("guess")
    assert runner.statuses["guess"].state == "done"
    assert predict(runner).describe() == "You said 5 s. It was not measured."
    lab.nodes["pgha1"].script = gap("00:00:30.6")
    await run_step(runner, runner.course.step("measures"), SilentReporter())
    assert predict(runner).describe() == "You said 5 s. It was 30.6 s. That is the lease."
    # Restoring a snapshot keeps the answer; the measurement belongs to a step that is to do again.
    runner.tracker.reset_to(CoursePosition(last="guess", done=()))
    again = make(GUESS, MEASURES)
    assert (await again.evaluate("guess")).state == "done"
    assert predict(again) == EstimateOutcome("guess", again.course.step("guess").kind, 5.0, None)


async def test_run_leaves_the_estimate_empty(make):
    runner = make(GUESS, MEASURES)
    reports = [await run_step(runner, runner.course.step("guess"), SilentReporter()) for _ in range(2)]
    assert [report.outcome for report in reports] == ["done", "already"]
    assert predict(runner).estimate is None


@pytest.mark.parametrize(("right", "state"), [(True, "done"), (False, "todo")])
def test_answered_choice_becomes_an_estimate(lab, sources, tmp_path, right, state):
    saved = Progress.load(tmp_path / "progress.json")
    saved.record("lost-question").choice = 2
    saved.record("lost-question").right = right
    saved.save()
    runner = runner_on(lab, sources, tmp_path, shipped_course())
    assert runner.statuses["lost-estimate"].state == state
    assert runner.progress.record("lost-estimate").estimate is None


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        ("measured_by: measures", "measured_by: guess", "the lesson has no later step `guess`"),
        ("([\\d:.]+)", "[\\d:.]+", "`pattern` needs one group"),
        ("([\\d:.]+)", "(", "`pattern` cannot be used"),
        ("^gap", "lag", "`pattern` finds no number in the expected output of `measures`"),
        ("- output: {contains: [gap]}", "- containers: {}", "step `measures` needs an `output` check"),
    ],
)
def test_lint_reports_problems_of_estimates(tmp_path, old, new, words):
    steps = [step.replace(old, new) for step in (GUESS, MEASURES)]
    problems = [str(problem) for problem in lint(write_course(tmp_path, *steps))]
    assert any(words in problem for problem in problems), problems


def test_failover_repeats_the_guess_of_the_first_failure():
    course = shipped_course()
    assert find_repeated_estimate(course, course.step("failover-question")) is course.step("first-estimate")


def test_lint_reports_a_question_that_repeats_no_estimate(tmp_path):
    choices = "[{text: a, explain: b, right: true}, {text: c, explain: d}]"
    question = f"id: again\nkind: question\nrepeats: measures\nquestion: {{text: Again, choices: {choices}}}"
    problems = [problem.message for problem in lint(write_course(tmp_path, GUESS, MEASURES, question))]
    assert "`repeats`: the course has no estimate `measures`" in problems


async def test_audience_sees_its_estimates_beside_the_measured_value(lab, sources, tmp_path):
    harness = SessionHarness(tmp_path / "state", lab, sources)
    lab.nodes["pgha1"].script = gap(31)
    async with opened(harness, GUESS, MEASURES) as (session, published), following(session, harness) as page:
        session.progress_actions.open_step("guess")
        session.bus.publish(QuestionShown("guess", "How long is the outage?", (), 5.0))
        await page.until(lambda: page.entry("guess") and page.entries["guess"]["estimate"]["open"])
        assert page.entries["guess"]["estimate"]["text"] == "How long is the outage?"
        page.send({"estimates": {"step": "guess", "values": [30.0, 5.0, 30.0]}})
        await published.until(lambda: EstimatesReceived("guess", (5.0, 30.0, 30.0)) in published.events)
        session.bus.publish(QuestionHidden("guess"))
        session.progress_actions.estimate("guess", 5.0)
        (given,) = [
            one
            for one in read_journal(harness.runner.journal, shipped_course()).entries
            if isinstance(one, GivenEstimate)
        ]
        assert (given.step, given.value) == ("guess", 5.0)
        session.progress_actions.open_step("measures")
        await page.until(lambda: page.entry("measures") and not page.entries["guess"]["estimate"]["open"])
        assert not page.entries["measures"]["measurements"]
        assert session.task_runner.run_step("measures")
        await page.until(lambda: page.entries["measures"]["measurements"])
        (measured,) = page.entries["measures"]["measurements"]
        assert measured["result"] == "It was 31 s. That is the lease.", "the audience sees no estimate of the presenter"
        assert [(one["text"], one["count"]) for one in measured["values"]] == [("5 s", 1), ("30 s", 2), ("31 s", 0)]


def test_closest_estimates_are_listed():
    assert compare_estimates((), 30.5, "seconds") == ()
    compared = compare_estimates([*range(100), 1e8], 30.5, "rows")
    assert (compared[0], compared[1]) == (ValueCount("less", 19), ValueCount("19 rows", 1))
    assert (compared[-2], compared[-1]) == (ValueCount("42 rows", 1), ValueCount("more", 58))
    assert compared[13] == ValueCount("30 rows", 0)


async def test_presentation_asks_for_estimates_and_keeps_them(harness_with_shells):
    async with presentation(harness_with_shells, GUESS, READ, MEASURES) as tester:
        await tester.wait_for("text", "guess")
        assert tester.notes.question is None and tester.notes.does == "next step"
        assert talk_time(tester.presentation.position.step) > THINKING_SECONDS
        (asked,) = [event for event in tester.published.events if isinstance(event, QuestionShown)]
        assert (asked.step, asked.text, asked.options) == ("guess", "How long is the outage?", ())
        tester.session.bus.publish(EstimatesReceived("guess", (5.0, 30.0)))
        assert QuestionHidden("guess") not in tester.published.events
        tester.presentation.press("next")
        await tester.wait_for("text", "read")
        assert tester.session.state.steps["guess"] == "done" and QuestionHidden("guess") in tester.published.events
        assert tester.presentation.status.estimates_by_step == {"guess": (5.0, 30.0)}, "a later step shows them"
        tester.presentation.press("back")
        tester.presentation.press("again")
        await tester.wait_for("text", "guess")
        assert not tester.presentation.status.estimates_by_step
