import hashlib

import pytest

from pghalab.course.parsing.loader import load_course
from pghalab.course.progress.progress import Progress
from pghalab.course.running.reporting import select_steps
from pghalab.course.step_lookup import find_typed_step
from pghalab.course.steps import QuestionStep
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.sources import FakeSources
from tests.support.paths import DATA

RELEASED = DATA / "released_steps.txt"
"""Every step id of every release; a release adds its new ones. A question has a digest of its choices beside it."""


@pytest.fixture(scope="module")
def course():
    return load_course()


def choices(question):
    return hashlib.sha256("\n".join(question.choices).encode()).hexdigest()[:12]


def test_released_step_ids_still_resolve(course):
    for line in RELEASED.read_text(encoding="utf-8").splitlines():
        name, _, digest = line.partition(" ")
        step = find_typed_step(course, name)
        assert select_steps(course, to=name)[-1] == step
        if digest and step.id == name:
            assert isinstance(step.kind, QuestionStep)
            # Saved answers are numbers. For a corrected typing error, put the new digest into the file.
            assert choices(step.kind) == digest, f"`{name}` has other choices: give it a new id, with this one as alias"


def test_progress_moves_to_the_current_step_id(course, lab, tmp_path):
    folders = "700 postgres:postgres /var/log/etcd\n755 postgres:postgres /pgha/data/etcd\n"
    saved = Progress.load(tmp_path / "progress.json")
    saved.last = "back-history"
    saved.mark_done("back-history")
    saved.record("back-history").output = "printed"
    for number in range(2, 6):
        saved.record(f"folders-pgha{number}").output = folders
    saved.record("hba-question-refusal").choice = 1
    saved.record("hba-question-refusal").right = True
    saved.record("quorum-question-two").choice = 0
    saved.record("quorum-question-two").right = True
    saved.save()

    runner = runner_on(lab, FakeSources(), tmp_path, course)
    assert runner.progress.last == "switchover-history"
    record = runner.progress.record("switchover-history")
    assert record.done and record.output == "printed"
    assert runner.progress.record("folders-pgha1").output == folders * 4
    assert runner.statuses["quorum-question-room"].state == "done"
    assert runner.statuses["hba-question-password"].state == "todo", "the second choice is another one now"
    runner.progress.save()
    assert "back-history" not in (tmp_path / "progress.json").read_text()


def test_progress_of_the_current_id_wins(course, lab, tmp_path):
    saved = Progress.load(tmp_path / "progress.json")
    saved.record("back-history").output = "old"
    saved.record("switchover-history").output = "new"
    saved.save()
    assert runner_on(lab, FakeSources(), tmp_path, course).progress.record("switchover-history").output == "new"


def test_lessons_that_a_release_had_finished_stay_finished(course, lab, tmp_path):
    saved = Progress.load(tmp_path / "progress.json")
    released = [line.split()[0] for line in RELEASED.read_text(encoding="utf-8").splitlines()]
    for name in released:
        saved.mark_done(name)
    saved.save()
    runner = runner_on(lab, FakeSources(), tmp_path, course)
    records = {
        step.id: runner.progress.record(step.id)
        for name in released
        for step in course.lesson_of(course.to_current_id(name)).steps
    }
    open_steps = [name for name, record in records.items() if not (record.done or record.skipped)]
    assert [name for name in open_steps if not course.step(name).optional] == []
    assert runner.find_unfinished_lesson() is None


def test_released_last_step_of_the_tutorial_still_creates_the_database(course):
    commands = [step.kind.target.command for step in select_steps(course, to="replication-stat")]
    assert "create database foobar" in commands[-1]
    assert not any("drop database foobar" in command for command in commands)


def test_page_that_was_read_does_not_complete_the_command_that_replaced_it(course, lab, tmp_path):
    saved = Progress.load(tmp_path / "progress.json")
    saved.record("etcd-five").read = True
    saved.mark_done("etcd-five")
    saved.save()
    step = find_typed_step(course, "etcd-five")
    assert step.kind.acts
    assert not runner_on(lab, FakeSources(), tmp_path, course).progress.record(step.id).done
