"""Steps of kind `repair`: programs run the solution, and every repair counts."""

import pytest

from pghalab.course.parsing.lint import lint
from pghalab.course.progress.exercises import get_solved
from pghalab.course.progress.step_status import StepStatus, StepStatuses
from pghalab.course.running.run_options import RunOptions
from pghalab.lab.types import CommandResult
from pghalab.session.state import SessionState
from tests.support.course.sample_steps import BREAK, REPAIR
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.course import write_course


@pytest.fixture
def runner(tmp_path, lab, sources):
    def obey(node, command):
        if command == "start etcd":
            node.processes["etcd"] = "postgres"
        return [CommandResult("exited", 0, 0.1)]

    lab.nodes["pgha1"].script = obey
    return runner_on(lab, sources, tmp_path / "state", write_course(tmp_path / "lessons", BREAK, REPAIR))


def solved(runner):
    return get_solved(runner.progress, runner.course.step("repair"))


@pytest.mark.parametrize(("prepares", "expected"), [(False, "solution"), (True, None)])
async def test_solution_is_run(runner, prepares, expected):
    events = [event async for event in runner.run("repair", RunOptions(concurrent=prepares))]
    assert (events[-1].outcome, solved(runner)) == ("done", expected)


async def test_exercise_can_be_repeated(runner, lab):
    assert [event async for event in runner.run("repair")][-1].outcome == "done"
    del lab.nodes["pgha1"].processes["etcd"]
    assert [event async for event in runner.run("break", RunOptions(again=True))][-1].outcome == "done"
    assert runner.statuses["repair"].state == "todo"
    lab.nodes["pgha1"].processes["etcd"] = "postgres"
    assert (await runner.evaluate("repair")).state == "done"
    assert solved(runner) is None


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        ("hints: [one]\n", "", "the step `repair` needs `hints`"),
        ("command: start etcd", "command: nohup patroni /x.yaml", "needs `starts`"),
    ],
)
def test_lint_reports_problem(tmp_path, old, new, words):
    problems = [problem.message for problem in lint(write_course(tmp_path, BREAK, REPAIR.replace(old, new)))]
    assert any(words in problem for problem in problems), problems


@pytest.mark.parametrize(("drill", "hidden"), [("drill: true\n", True), ("", False)])
def test_only_caused_faults_are_not_named(tmp_path, drill, hidden):
    state = SessionState("pgha")
    state.course = write_course(tmp_path, drill + BREAK, REPAIR)
    state.shown = "repair"
    state.use_statuses(StepStatuses(state.course))
    state.statuses.update({"break": StepStatus("done"), "repair": StepStatus("todo")})
    assert state.in_exercise is hidden
    assert state.hides_checks(state.course.step("break")) is hidden
    state.statuses.update({"repair": StepStatus("done")})
    assert not state.in_exercise and not state.hides_checks(state.course.step("break"))
