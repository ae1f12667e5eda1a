"""The response to the key that runs a step, without a screen."""

import pytest

from pghalab.session.live_run import LiveRun
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from pghalab.session.steps.run_decision import decide_run
from tests.support.fake_lab.backend import SessionHarness
from tests.support.fake_lab.course import write_course
from tests.support.fake_lab.retake_lesson import obey, write_lesson
from tests.support.substitution import substitute


@pytest.fixture
async def session(tmp_path, lab, sources):
    """A session with a lesson that breaks and repairs etcd twice and then ends, and with a second lesson."""
    lab.nodes["pgha1"].script = obey
    lab.nodes["pgha1"].processes["etcd"] = "postgres"
    lessons = write_lesson(tmp_path / "lessons")
    path = lessons / "01-one.md"
    path.write_text(substitute(path.read_text(), {"id: first-break\n": "id: first-break\ndrill: true\n"}))
    write_course(lessons, "id: other\nkind: command\nnode: pgha1\ncommand: ls\nno_check: A test.", lesson="two")
    opened = Session(
        SessionState("pgha"), connect=SessionHarness(tmp_path / "state", lab, sources).connect, lessons=lessons
    )
    await opened.open()
    yield opened
    await opened.close()


def decide(session, step_id, last_run=None):
    return decide_run(session.state, session.state.course.step(step_id), last_run)


async def run(session, step_id):
    assert session.task_runner.run_step(step_id)
    await session.task_runner.wait()


async def test_finished_step_is_not_repeated_without_a_question(session):
    assert decide(session, "first-break").action == "run"
    await run(session, "first-break")
    assert decide(session, "first-break").action == "offer repeat"


async def test_exercise_waits_for_its_fault(session):
    assert decide(session, "first-repair") == ("refuse", "There is nothing to solve yet. Do the step “Step 1” first.")
    await run(session, "first-break")
    assert decide(session, "first-repair").action == "run"


async def test_unfinished_lesson_ends_before_another_one_runs(session):
    assert decide(session, "other").action == "run"
    await run(session, "first-break")
    assert decide(session, "other").action == "prepare lesson"


@pytest.mark.parametrize(
    ("field", "value", "action"),
    [
        ("diff", "", "prepare lesson"),
        ("waits_for_confirmation", True, "confirm change"),
        ("without", ("pgha2",), "confirm without"),
    ],
)
async def test_question_of_the_last_run_comes_before_a_missing_cluster(session, field, value, action):
    session.progress_actions.open_step("other")
    session.state.obstacle = "This lesson needs etcd."
    last_run = LiveRun("other")
    setattr(last_run, field, value)
    assert decide(session, "other", last_run).action == action
