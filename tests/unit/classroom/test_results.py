"""The results of a class on one page."""

from __future__ import annotations

import csv
import re
from dataclasses import replace
from pathlib import Path

import pytest

from pghalab.classroom import handouts, store
from pghalab.classroom.handouts import save_handouts, save_participant_work
from pghalab.classroom.models import Classroom, Participant, ParticipantResult
from pghalab.classroom.results import measure_result, save_results
from pghalab.course.audience_answers import AudienceAnswers
from pghalab.course.journal.journal import Answered, Journal
from pghalab.course.journal.reader import GivenAnswer
from pghalab.course.progress.progress import Progress
from pghalab.course.run import Run
from pghalab.course.steps import QuestionStep, WaitStep
from pghalab.lab.host.paths import state_dir
from pghalab.lab.types import LabError
from tests.support.course.journal_entries import COURSE, ran, select

pytestmark = pytest.mark.usefixtures("own_state")
ADA = Participant(1, "class-a1", "code", "Ada")
LESSON = COURSE.lessons[7]
NO_PROGRESS = Progress(Path("progress.json"), read_only=True)


def measure(journal, *entries):
    journal.append(Answered("quorum-five", 0, False))
    return measure_result(ADA, replace(select(journal), entries=entries), NO_PROGRESS)


def runs(begin=0.0, **changes):
    """Every command of a lesson, a minute after each other."""
    steps = [step for step in LESSON.steps if step.kind.acts and not isinstance(step.kind, WaitStep)]
    record = Run(command="x", outcome="done")
    return [replace(record, at=begin + 60.0 * number, step=step.id, **changes) for number, step in enumerate(steps)]


@pytest.mark.parametrize(
    ("first", "how", "done", "begun"),
    [
        (0, {}, (LESSON.id,), ()),
        (1, {}, (), (LESSON.id,)),
        (0, {"outcome": "failed"}, (), (LESSON.id,)),
        (0, {"prepares": True}, (), ()),
    ],
)
def test_lesson_is_done_after_all_its_commands(journal, first, how, done, begun):
    for run in runs()[first:]:
        ran(journal, run.step, "x", **how)
    result = measure_result(ADA, select(journal), NO_PROGRESS)
    assert (result.lessons, result.begun) == (done, begun)


def test_lesson_without_commands_is_done_after_its_questions(journal):
    lesson = COURSE.lessons[1]
    questions = [step.id for step in lesson.steps if isinstance(step.kind, QuestionStep)]
    assert measure(journal, *(GivenAnswer(0.0, each, 0, True) for each in questions)).lessons == (lesson.id,)


def test_long_pauses_do_not_count(journal):
    work = runs()
    expected = 2 * (len(work) - 1)
    assert measure(journal, *work, *runs(begin=7200.0)).minutes == expected


def test_exercises_are_counted_by_how_they_were_solved(tmp_path):
    folder = state_dir(ADA.lab)
    ran(Journal(folder / "journal"), "faults-1", "x")
    progress = Progress(folder / "progress.json")
    for number, solved in enumerate(("alone", "solution", "alone", "hints", "alone", "", "solution"), 1):
        record = progress.record(f"faults-{number}-repair")
        record.done = number < 7
        record.solved = solved
    progress.save()
    save_participant_work(tmp_path, ADA)
    (result,) = store.load_results()
    assert (result.alone, result.with_hints, result.with_solution) == (3, 1, 1)


def test_numbers_that_release_0_9_saved_name_the_same_lessons(tmp_path):
    store.save_result(ParticipantResult(1, "Ada", (14, 27, 30, 36), 9, (42,)))
    save_results(Classroom((ADA,), "welcome", 8080, "127.0.0.1", "join", "board"), COURSE, tmp_path, {})
    assert "Ada,4,9,0 14 29 30,41," in (tmp_path / "results.csv").read_text()
    page = (tmp_path / "results.html").read_text()
    assert "<li>0 See a failover</li>" in page and "<li>41 Build it alone</li>" in page and "<li>27 " not in page


def test_page_and_table_have_everyone_without_markup_and_formulas(tmp_path):
    names = ("Ada <b>", "=1+1", "", "@sum")
    people = tuple(Participant(number, f"class-a{number}", "code", name) for number, name in enumerate(names, 1))
    classroom = Classroom(people, "etcd-start", 8080, "127.0.0.1", "join", "board", started=1_800_000_000.0)
    # One has left early, and another has the number now.
    for result in (
        ParticipantResult(1, "Ada <b>", ("etcd-start", "patroni-config"), 42, (), 3, 2, 1),
        ParticipantResult(2, "Ben", ("etcd-start",), 9, ("switchover",)),
    ):
        store.save_result(result)
    questions = [step for step in COURSE.steps if isinstance(step.kind, QuestionStep)][:3]
    votes = []
    for question, right, wrong in zip(questions, (5, 1, 9), (3, 3, 0), strict=True):
        counts = [wrong] * len(question.kind.choices)
        counts[question.kind.right] = right
        votes.append(tuple(counts))
    answers = tuple(AudienceAnswers(one.id, votes=each) for one, each in zip(questions, votes, strict=True))
    store.save_answers(classroom, answers, 1_800_000_100.0)
    save_results(classroom, COURSE, tmp_path, {})

    page = (tmp_path / "results.html").read_text()
    assert "Ada &lt;b&gt;</td><td>lessons 8, 9</td><td>none</td><td>42</td><td>3</td><td>2</td><td>1</td>" in page
    assert "Ben</td><td>lesson 8</td><td>lesson 14</td>" in page and "<li>14 Switchover</li>" in page
    assert len(re.findall(r">\d+ of \d+<", page)) == 2, "questions that all got right are left out"
    assert page.index(f"{sum(votes[1]) - 1} of {sum(votes[1])}") < page.index(f"{sum(votes[0]) - 5} of {sum(votes[0])}")
    assert "omitted" not in page.lower()
    with (tmp_path / "results.csv").open(encoding="utf-8-sig", newline="") as file:
        rows = list(csv.reader(file))
    assert rows[1:] == [
        ["Ada <b>", "2", "42", "8 9", "", "3", "2", "1", ""],
        ["'=1+1", "0", "0", "", "", "0", "0", "0", ""],
        ["Ben", "1", "9", "8", "14", "0", "0", "0", ""],
        ["'@sum", "0", "0", "", "", "0", "0", "0", ""],
    ]
    store.delete_classroom()
    assert store.load_results() == ()


def test_results_name_whom_they_omit_instead_of_showing_zeros(tmp_path, monkeypatch):
    def read_journal(lab):
        raise LabError("The journal is damaged.")

    monkeypatch.setattr(handouts, "_read_journal", read_journal)
    classroom = Classroom((ADA,), "etcd-start", 8080, "127.0.0.1", "join", "board")
    assert save_handouts(classroom, tmp_path, {"=<b>": "The lab was on two."}, print) == 1
    page = (tmp_path / "results.html").read_text()
    assert "0 participants, without those who are omitted below" in page and "<td>" not in page
    assert "<li>=&lt;b&gt;: The lab was on two.</li>\n<li>Ada: The work in this lab could not be saved.</li>" in page
    assert (tmp_path / "results.csv").read_text().splitlines()[1:] == [
        "'=<b>,,,,,,,,The lab was on two.",
        "Ada,,,,,,,,The work in this lab could not be saved.",
    ]
