import io
import json
from dataclasses import replace
from pathlib import Path
from xml.etree import ElementTree

import pytest

from pghalab.course.parsing.course_folder import parse_course
from pghalab.course.running.junit import to_junit
from pghalab.course.running.reporting import JsonReporter, TextReporter, run_steps, select_steps
from pghalab.lab.types import CommandResult, Output
from tests.support.course.preparation import READ
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.course import write_course
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.sources import FakeSources

BAD = """id: b
kind: command
node: pgha1
command: start
checks:
  - process: {on: [pgha1], name: etcd}
    within: 0.1"""
LAST = "id: c\nkind: read\noptional: true"


@pytest.fixture
def runner(tmp_path):
    return made_on(FakeLab(), tmp_path)


def made_on(lab, tmp_path):
    course = write_course(tmp_path / "lessons", READ, BAD, LAST)
    return runner_on(lab, FakeSources(), tmp_path / "state", course)


async def test_failure_ends_the_run_and_shows_the_log(runner):
    out = io.StringIO()
    steps = select_steps(runner.course)
    with TextReporter(len(steps), out) as reporter:
        reports = []
        await run_steps(runner, steps, reporter, reports)
    assert [report.ok for report in reports] == [True, False], "a failure ends the run"
    lines = out.getvalue().splitlines()
    assert lines[0].split()[:2] == ["1/3", "done"]
    assert lines[1].split()[:2] == ["2/3", "FAILED"]
    text = out.getvalue()
    assert "check failed: etcd is not running on pgha1" in text
    (log,) = [line.split("log: ")[1] for line in lines if "log: " in line]
    assert Path(log).exists()


async def test_finished_steps_are_skipped(tmp_path):
    runner = made_on(FakeLab(), tmp_path)
    runner.tracker.mark_done("b")
    reports = []
    await run_steps(runner, select_steps(runner.course), JsonReporter(io.StringIO()), reports)
    assert [report.outcome for report in reports] == ["done", "already", "done"]
    assert all(command.startswith("base64 -d | tar") for command in runner.lab.nodes["pgha1"].ran), "only files"


async def test_lab_that_is_not_ready_is_reported_as_a_failure(tmp_path):
    folder = tmp_path / "lessons"
    write_course(folder, BAD)
    path = folder / "01-one.md"
    path.write_text(path.read_text().replace("minutes: 5", "minutes: 5\nbegins_with: nodes"))
    lab = FakeLab(engine_error="No engine answers.")
    runner = runner_on(lab, FakeSources(), tmp_path / "state", parse_course(folder))
    reports = []
    await run_steps(runner, select_steps(runner.course), JsonReporter(io.StringIO()), reports)
    (report,) = reports
    assert not report.ok and report.run.reason == "No engine answers."


def titled(runner, words):
    (lesson,) = runner.course.lessons
    steps = tuple(replace(step, title=f"{words} {step.title}") for step in lesson.steps)
    runner.course = replace(runner.course, lessons=(replace(lesson, steps=steps),))


async def test_titles_use_the_names_of_the_lab(tmp_path):
    runner = made_on(FakeLab(prefix="cr"), tmp_path)
    titled(runner, "On pgha2:")
    out = io.StringIO()
    with TextReporter(3, out) as reporter:
        await run_steps(runner, select_steps(runner.course), reporter, [])
    assert "On cr2: Step 1" in out.getvalue() and "pgha2" not in out.getvalue()


async def test_json_has_one_event_a_line(runner):
    out = io.StringIO()
    await run_steps(runner, select_steps(runner.course), JsonReporter(out), [])
    events = [json.loads(line) for line in out.getvalue().splitlines()]
    assert [event["event"] for event in events][:2] == ["StepStarted", "StepEnded"]
    assert events[-1]["outcome"] == "failed"


async def test_junit_report(runner):
    steps = select_steps(runner.course)
    reports = []
    await run_steps(runner, steps, JsonReporter(io.StringIO()), reports)
    root = ElementTree.fromstring(to_junit(runner.course, steps, reports))
    (suite,) = root
    assert (suite.get("tests"), suite.get("failures"), suite.get("skipped")) == ("3", "1", "1")
    assert [case.get("name") for case in suite] == ["a", "b", "c"]
    failure = suite[1].find("failure")
    assert failure is not None
    assert "etcd is not running on pgha1" in (failure.text or "")


def test_select_steps(runner):
    course = runner.course
    assert [step.id for step in select_steps(course)] == ["a", "b", "c"]
    assert [step.id for step in select_steps(course, optional=False)] == ["a", "b"]
    assert [step.id for step in select_steps(course, to="b")] == ["a", "b"]
    assert [step.id for step in select_steps(course, to="c", optional=False)] == ["a", "b", "c"]
    assert [step.id for step in select_steps(course, lessons=["one"])] == ["a", "b", "c"]
    for wrong in ({"lessons": ["two"]}, {"to": "z"}):
        with pytest.raises(KeyError):
            select_steps(course, **wrong)


@pytest.mark.parametrize(
    ("printed", "words"),
    [
        ("term 2 at 11:00:00\n", "    output: as expected; 1 value differs, as allowed"),
        ("term 3 at 10:00:00\n", "    output: 1 line differs"),
        ("", "    output: 1 line is missing"),
    ],
)
async def test_report_compares_the_output(tmp_path, printed, words):
    lab = FakeLab()
    out = io.StringIO()
    step = "id: look\nkind: command\nnode: pgha1\ncommand: look\nexpect: term 2 at 10:00:00\nno_check: x"
    runner = runner_on(lab, FakeSources(), tmp_path / "state", write_course(tmp_path / "lessons", READ, step))
    lab.nodes["pgha1"].script = lambda node, command: [Output("stdout", printed), CommandResult("exited", 0, 0.1)]
    with TextReporter(2, out) as reporter:
        reports = []
        await run_steps(runner, select_steps(runner.course), reporter, reports)
    assert [report.ok for report in reports] == [True, True], "an unexpected output fails no step"
    assert [line for line in out.getvalue().splitlines() if "output:" in line] == [words]
    (told,) = ElementTree.fromstring(to_junit(runner.course, select_steps(runner.course), reports)).iter("system-out")
    assert told.text is not None and told.text.splitlines()[0] == words.strip()
    assert (len(told.text.splitlines()) > 1) is ("as expected" not in words), "each difference is reported"
