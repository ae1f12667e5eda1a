"""Journal entries beside the events of a run: answers, comparisons, versions, states and lab commands."""

from __future__ import annotations

from pghalab import __version__, cli
from pghalab.course.journal import Journal
from pghalab.course.models import hash_course
from pghalab.course.running.reporting import SilentReporter, run_step
from pghalab.lab.types import CommandResult, LabError, Output
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from tests.support.fake_lab.backend import SessionHarness, runner_on
from tests.support.fake_lab.course import write_course
from tests.support.session.lifecycle import PublishedEvents, opened

ASKED = """id: asked
kind: question
question:
  text: Which?
  choices:
    - {text: a, explain: no}
    - {text: b, explain: yes, right: true}"""
LISTED = """id: listed
kind: command
node: pgha1
command: cat list
expect: |
  one
  two
no_check: it only shows"""
SEEN = """id: seen
kind: command
node: pgha1
command: start etcd
checks:
  - process: {on: [pgha1], name: etcd}"""


def events(entries, name):
    return [{key: value for key, value in one.items() if key != "at"} for one in entries if one["event"] == name]


async def test_answers_and_comparisons_are_noted(lab, sources, tmp_path):
    async with opened(SessionHarness(tmp_path / "state", lab, sources), ASKED, LISTED) as (session, _):
        runner = session.state.backend.runner
        assert not session.progress_actions.answer("asked", 0)
        assert runner.statuses["asked"].state == "todo"
        assert session.progress_actions.answer("asked", 1)
        assert runner.statuses["asked"].state == "done"
    lab.nodes["pgha1"].script = lambda node, command: [
        Output("stdout", "one\nthree\n"),
        CommandResult("exited", 0, 0.1),
    ]
    await run_step(runner, runner.course.step("listed"), SilentReporter())
    kept = list(runner.journal.entries())
    assert events(kept, "Answered") == [
        {"event": "Answered", "step": "asked", "choice": 0, "right": False, "version": 1},
        {"event": "Answered", "step": "asked", "choice": 1, "right": True},
    ]
    (compared,) = events(kept, "Compared")
    assert (compared["step"], compared["fits"]) == ("listed", False)
    assert "1 line is missing" in str(compared["summary"]) and "`three`" in str(compared["misfits"])


async def test_versions_are_noted_before_the_first_step_and_once_they_are_known(lab, sources, tmp_path, monkeypatch):
    runner = runner_on(lab, sources, tmp_path / "state", write_course(tmp_path / "lessons", LISTED))

    async def no_engine():
        raise LabError("no engine")

    with monkeypatch.context() as patched:
        patched.setattr(lab, "image_versions", no_engine)
        await runner.save_versions()
    lab.versions = {"patroni": "4.1.0", "postgresql": "17.5"}
    for _ in range(2):
        await run_step(runner, runner.course.step("listed"), SilentReporter())
    told = [(one["pghalab"], one["course"], one["image"]) for one in runner.journal.cluster_file.entries()]
    course = hash_course(runner.course)
    assert told == [(__version__, course, {}), (__version__, course, lab.versions)]


async def test_new_step_state_and_lab_command_are_recorded(lab, sources, tmp_path):
    harness = SessionHarness(tmp_path / "state", lab, sources)
    write_course(tmp_path / "lessons", SEEN)
    session = Session(SessionState("pgha"), connect=harness.connect, lessons=tmp_path / "lessons")
    published = PublishedEvents(session)
    await session.open()
    lab.nodes["pgha1"].processes["etcd"] = "postgres"
    session.progress_actions.open_step("seen")
    await published.until(lambda: session.state.steps.get("seen") == "done")
    session.task_runner.run_lab_command("Stop", lambda _, report: lab.stop(report))
    await session.task_runner.wait()
    kept = list(harness.runner.journal.entries())
    await session.close()
    (seen,) = events(kept, "StepSeen")
    assert (seen["step"], seen["state"]) == ("seen", "done")
    assert "etcd" in str(seen["results"])
    (ran,) = events(kept, "VerbRan")
    assert (ran["title"], ran["well"]) == ("Stop", True)


def test_command_line_records_lab_commands(lab, tmp_path, monkeypatch):
    async def connect(**options):
        pass

    async def fail(report):
        raise LabError("no engine")

    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    monkeypatch.setattr(lab, "open", connect)
    monkeypatch.setattr(lab, "start", fail)
    monkeypatch.setattr("pghalab.commands.lab_context.LocalLab", lambda settings, **options: lab)
    assert [cli.main([command]) for command in ("stop", "start")] == [0, 1]
    commands = events(Journal(tmp_path / "labs" / "pgha" / "journal").entries(), "VerbRan")
    assert [(each["title"], each["well"]) for each in commands] == [("Stop nodes", True), ("Start nodes", False)]


def test_digest_of_a_course_ignores_its_prose(tmp_path):
    one = hash_course(write_course(tmp_path / "a", SEEN))
    assert len(one) == 12
    told = write_course(tmp_path / "b", SEEN + "\nhints: [look at it]")
    assert hash_course(told) == one
    assert hash_course(write_course(tmp_path / "c", SEEN.replace("start etcd", "start  etcd"))) != one
    assert hash_course(write_course(tmp_path / "d", SEEN, LISTED)) != one
