"""Steps of kind `repair`: programs run the solution, and every repair counts."""

import pytest

from pghalab.course.progress.lesson_progress import Effort, find_effort
from pghalab.course.progress.step_status import StepStatus, StepStatuses
from pghalab.course.reading.lint import lint
from pghalab.lab.types import CommandResult
from pghalab.session.state import SessionState, describe_effort
from tests.fake_lab.backend import Bench, runner_on
from tests.fake_lab.course import write_course
from tests.unit.session.test_session import opened

BREAK = """id: break
kind: command
node: pgha1
command: stop etcd
silent: true
checks:
  - process: {on: [pgha1], name: etcd, running: false}"""
REPAIR = """id: repair
kind: repair
node: pgha1
command: start etcd
silent: true
hints: [one]
diagnoses: [etcd-ended, etcd-root]
checks:
  - process: {on: [pgha1], name: etcd}
    within: 0.3"""


@pytest.fixture
def runner(tmp_path, lab, sources):
    def obey(node, command):
        if command == "start etcd":
            node.processes["etcd"] = "postgres"
        return [CommandResult("exited", 0, 0.1)]

    lab.nodes["pgha1"].script = obey
    return runner_on(lab, sources, tmp_path / "state", write_course(tmp_path / "lessons", BREAK, REPAIR))


def effort_of(runner, step):
    return find_effort(runner.progress, runner.course, runner.course.step(step))


async def test_solution_is_run(runner):
    events = [event async for event in runner.run("repair")]
    assert events[-1].outcome == "done"
    assert effort_of(runner, "repair") is None


async def test_own_repair_counts(lab, sources, tmp_path):
    async with opened(Bench(tmp_path / "state", lab, sources), BREAK, REPAIR) as (session, _):
        runner, save_hints = session.state.backend.runner, session.progress_actions.save_hints
        runner.mark_done("break")
        assert (await runner.evaluate("repair")).state == "todo"
        for step, shown in (("repair", 1), ("repair", 2), ("repair", 1), ("break", 1)):
            save_hints(step, shown)
        lab.nodes["pgha1"].processes["etcd"] = "postgres"
        assert (await runner.evaluate("repair")).state == "done"
        save_hints("repair", 3)
    effort = effort_of(runner, "repair")
    assert effort.seconds >= 0 and effort.hints == 2 and effort.solution_shown
    assert effort_of(runner, "break") is None


async def test_exercise_can_be_repeated(runner, lab):
    lab.nodes["pgha1"].processes["etcd"] = "postgres"
    assert (await runner.evaluate("repair")).state == "done"
    runner.progress.record("repair").hints = 3
    del lab.nodes["pgha1"].processes["etcd"]
    assert [event async for event in runner.run("break", again=True)][-1].outcome == "done"
    assert runner.statuses["repair"].state == "todo"
    lab.nodes["pgha1"].processes["etcd"] = "postgres"
    assert (await runner.evaluate("repair")).state == "done"
    effort = effort_of(runner, "repair")
    assert 0 < effort.seconds < 60 and effort.hints == 0


@pytest.mark.parametrize(
    ("effort", "text"),
    [
        (Effort(250, 1, False), "done in 4 min 10 s with 1 hint"),
        (Effort(59.7, 0, False), "done in 1 min 0 s with no hints"),
        (Effort(9.0, 3, True), "done in 9 s with the solution"),
    ],
)
def test_effort_is_described(effort, text):
    assert describe_effort(effort) == text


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
    state.course, state.shown = write_course(tmp_path, drill + BREAK, REPAIR), "repair"
    state.use_statuses(StepStatuses(state.course))
    state.statuses.update({"break": StepStatus("done"), "repair": StepStatus("todo")})
    assert state.in_exercise is hidden
    assert state.hides_checks(state.course.step("break")) is hidden
    state.statuses.update({"repair": StepStatus("done")})
    assert not state.in_exercise and not state.hides_checks(state.course.step("break"))
