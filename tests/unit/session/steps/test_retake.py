"""Exercises that needed their solution are offered once more, and can be taken again."""

from contextlib import asynccontextmanager
from datetime import date, timedelta

import pytest

from pghalab.course.progress.exercises import get_solved
from pghalab.lab.types import CommandResult
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from pghalab.session.steps.retake import offer_retakes
from tests.support.fake_lab.backend import SessionHarness
from tests.support.fake_lab.retake_lesson import obey, write_lesson
from tests.support.session.lifecycle import PublishedEvents
from tests.support.session.shells import ShellTester


@pytest.fixture
def harness(tmp_path, lab, sources):
    lab.nodes["pgha1"].script = obey
    lab.nodes["pgha1"].processes["etcd"] = "postgres"
    return SessionHarness(tmp_path / "state", lab, sources)


@asynccontextmanager
async def finished_lesson(harness, **options):
    """Open a session in which pghalab has run the lesson, apart from its first exercise."""
    session = Session(
        SessionState("pgha"),
        connect=harness.connect,
        lessons=write_lesson(harness.folder.parent / "lessons", **options),
    )
    published = PublishedEvents(session)
    await session.open()
    try:
        await published.until(lambda: harness.opened)
        for step in session.state.course.steps:
            assert [event async for event in harness.runner.run(step.id)][-1].outcome in ("done", "already")
        harness.runner.progress.record("first-repair").solved = "alone"
        yield ShellTester(harness, session, published)
    finally:
        await session.close()


def offer(session, days):
    return [step.id for step in offer_retakes(session.state, date.today() + timedelta(days))]


def list_solved(harness):
    runner = harness.runner
    return [get_solved(runner.progress, runner.course.step(step)) for step in ("first-repair", "repair")]


async def retake(session):
    assert session.operations.retake_exercise(session.state.course.step("repair"))
    session.progress_actions.open_step("repair")
    await session.task_runner.wait()


async def test_solution_is_offered_on_one_later_day(harness):
    async with finished_lesson(harness) as tester:
        today = date.fromtimestamp(harness.runner.progress.record("repair").at)
        assert offer_retakes(tester.session.state, today) == []
        assert [offer(tester.session, days) for days in (3, 3, 4)] == [["repair"], ["repair"], []]
        assert '"offered_on": "2' in (harness.folder / "progress.json").read_text()


@pytest.mark.parametrize("front", ["", "end: end\nown_cluster: true\n"])
async def test_exercise_whose_result_stays_is_not_offered(harness, front):
    async with finished_lesson(harness, front=front) as tester:
        assert offer(tester.session, 1) == []


async def test_only_the_exercise_is_open_again_and_has_its_fault(harness):
    async with finished_lesson(harness) as tester:
        session = tester.session
        processes = harness.lab.nodes["pgha1"].processes
        await retake(session)
        await session.step_watcher.check_now("repair")
        assert "etcd" not in processes and "repair" not in session.task_runner.runs
        assert [step for step, state in session.state.steps.items() if state != "done"] == ["repair"]
        assert harness.runner.find_unfinished_lesson() is not None, "its end has to put everything back"
        _, terminal = await tester.open()
        await tester.type(terminal, "ssh pgha1 etcd")
        processes["etcd"] = "postgres"
        await session.step_watcher.check_now("repair")
        assert list_solved(harness) == ["alone", "alone"]
        session.setup_steps.go_on(session.state.course.step("end"))
        await session.setup_steps.wait()
        assert harness.runner.find_unfinished_lesson() is None


async def test_place_moves_to_the_exercise(harness):
    async with finished_lesson(harness) as tester:
        await retake(tester.session)
        assert tester.session.state.place == "repair"


async def test_second_solution_is_not_offered_again(harness):
    async with finished_lesson(harness) as tester:
        assert offer(tester.session, 1) == ["repair"]
        await retake(tester.session)
        assert [event async for event in harness.runner.run("repair")][-1].outcome == "done"
        assert list_solved(harness) == ["alone", "solution"] and offer(tester.session, 2) == []


async def test_exercise_stays_done_if_its_fault_cannot_be_caused(harness):
    async with finished_lesson(harness) as tester:
        harness.lab.nodes["pgha1"].script = lambda node, command: [CommandResult("exited", 1, 0.1)]
        await retake(tester.session)
        assert tester.session.task_runner.lab_outcome()[1]
        assert tester.session.state.is_done("repair") and list_solved(harness) == ["alone", "solution"]
