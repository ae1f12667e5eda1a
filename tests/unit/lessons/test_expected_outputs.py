"""Expected outputs accept a learner's figures but no error, and the proofs accept only the figures that are taught."""

import re

import pytest

from pghalab.course.output_diff.compare import compare_step
from pghalab.course.parsing.loader import load_course
from pghalab.course.templating import LabNames
from tests.support.live.figures import LOSES_NO_ROWS, LOSES_ROWS, MAY_LOSE_ROWS, WAITS_FOR_THE_LEASE, find_wrong_figures
from tests.support.live.subjects import COURSE, EXAMPLES, NIGHT_COURSE

ERRORS = (
    "ERROR: everything is broken",
    "Error: everything is broken",
    "bash: psql: command not found",
    "writer: no server accepts writes, so the rows cannot be compared: connection timeout expired",
)
REPORTS = [step for step in COURSE.steps if "lost rows" in step.expect]


def fits(step, printed):
    return compare_step(step, printed, LabNames()).fits


def reverse_loss(report):
    opposite = "500 (1 to 500)" if re.search("lost rows +0", report) else "0"
    return re.sub("lost rows .*", f"lost rows       {opposite}", report, count=1)


def test_no_expected_output_accepts_an_unrelated_error_or_nothing():
    courses = [COURSE, NIGHT_COURSE, *map(load_course, EXAMPLES.values())]
    steps = {step.id: step for course in courses for step in course.steps if step.expect}
    assert [step.id for step in steps.values() if any(fits(step, error) for error in ERRORS)] == []
    assert [step.id for step in steps.values() if fits(step, "")] == []


def test_report_must_be_there_and_have_no_error():
    assert [step.id for step in REPORTS if fits(step, "")] == []
    assert [step.id for step in REPORTS if fits(step, f"{step.expect}\n{ERRORS[0]}")] == []


def test_learner_may_measure_other_figures():
    report = """confirmed rows  9120
lost rows       3 (17, 20 to 21)
change of leader 2.6 s, 10:58:19.3 to 10:58:21.9, pgha1 to pgha2
not measured    the gap around a restore, pgha2 to pgha2
longest gap     126.7 s, 10:58:42.9 to 11:00:49.6, pgha2 to pgha3
gap             3.0 s, 11:02:00.0 to 11:02:03.0, pgha3 to pgha3"""
    # `why-night` prints only two lines of the report.
    steps = {"switchover-measure", "lost-count", *MAY_LOSE_ROWS} - {"why-night"}
    assert [name for name in steps if not fits(COURSE.step(name), report)] == []


def test_each_report_has_one_expected_loss():
    assert sorted([*LOSES_NO_ROWS, *LOSES_ROWS, *MAY_LOSE_ROWS]) == sorted(step.id for step in REPORTS)


@pytest.mark.parametrize("step_id", sorted(LOSES_NO_ROWS | LOSES_ROWS))
def test_proof_refuses_the_opposite_loss(step_id):
    report = COURSE.step(step_id).expect
    assert find_wrong_figures(step_id, report) == []
    assert find_wrong_figures(step_id, reverse_loss(report))
    assert find_wrong_figures(step_id, "")


@pytest.mark.parametrize("step_id", sorted(WAITS_FOR_THE_LEASE))
def test_proof_refuses_a_crash_without_an_outage(step_id):
    report = COURSE.step(step_id).expect
    assert find_wrong_figures(step_id, report) == []
    assert find_wrong_figures(step_id, re.sub(r"longest gap +[\d.]+", "longest gap     1.9", report))
