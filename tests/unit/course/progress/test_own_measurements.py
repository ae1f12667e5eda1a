"""Only the learner's own run of an experiment gives a figure, and a run by pghalab never replaces it."""

import json

import pytest

from pghalab.course.figures import Figures
from pghalab.course.progress.own_measurements import get_own_measurement, list_experiments
from pghalab.course.progress.progress import Progress
from pghalab.course.progress.tracker import ProgressTracker
from pghalab.course.run import Run
from tests.support.course.shipped import shipped_course

COURSE = shipped_course()
LESSON = COURSE.lesson_of("backup-count")
EXPERIMENT = list_experiments(COURSE)["backup-count"]
OWN = (Figures(90.3, 0), "longest gap     90.3 s")


@pytest.fixture
def path(tmp_path):
    return tmp_path / "progress.json"


def open_tracker(path):
    return ProgressTracker(COURSE, Progress.load(path))


def run(tracker, steps, outage, *, by_pghalab=False):
    tracker.preparing = set(steps) if by_pghalab else set()
    for step in steps:
        tracker.progress.set_output(COURSE.step(step), f"longest gap     {outage} s")
        tracker.save_outcome(Run(step, outcome="done", figures=Figures(outage, 0)))


def read_own(path):
    return get_own_measurement(open_tracker(path).progress, "backup-count")


def repair(tracker):
    tracker.reopen(LESSON.steps)
    run(tracker, EXPERIMENT, 14.0, by_pghalab=True)


def test_repair_does_not_replace_the_figure(path):
    tracker = open_tracker(path)
    run(tracker, EXPERIMENT, 90.3)
    repair(tracker)
    assert read_own(path) == OWN
    run(tracker, EXPERIMENT, 60.0)
    assert read_own(path)[0].outage == 60.0


@pytest.mark.parametrize("own_steps", [0, 1])
def test_failure_that_pghalab_has_caused_gives_no_figure(path, own_steps):
    tracker = open_tracker(path)
    prepared = len(EXPERIMENT) - own_steps
    run(tracker, EXPERIMENT[:prepared], 14.0, by_pghalab=True)
    run(tracker, EXPERIMENT[prepared:], 14.0)
    assert read_own(path) == (Figures(), None)


def test_experiment_begins_with_its_own_failure():
    assert list_experiments(COURSE)["lost-count-sync"] == ["lost-crash-sync", "lost-count-sync"]


def write_earlier_release(path, **fields):
    record = {"done": True, "output": OWN[1], "outage": 90.3, "lost": 0, **fields}
    path.write_text(json.dumps({"version": 1, "steps": {"backup-count": record}}))


def test_figure_of_an_earlier_release_survives_a_repair(path):
    write_earlier_release(path)
    repair(open_tracker(path))
    assert read_own(path) == OWN


@pytest.mark.parametrize("field", ["prepared", "was_own"])
def test_earlier_release_has_no_figure_for_a_step_that_pghalab_may_have_run(path, field):
    write_earlier_release(path, **{field: True})
    assert read_own(path) == (Figures(), None)
