"""A lesson that sets the course's cluster aside, so that the learner can build another one."""

import pytest

from pghalab.course.parsing.course_folder import parse_course
from pghalab.course.parsing.lint import lint
from pghalab.course.progress.lesson_progress import is_swapped
from pghalab.course.running.reporting import SilentReporter, run_step
from pghalab.course.running.run_options import RunOptions
from pghalab.lab.types import CommandResult, LabError
from tests.support.course.lesson_files import define_course
from tests.support.course.preparation import prepare, starts
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.course import LESSON

SWAP = """id: {id}
kind: lab
node: pgha5
command: {id}
silent: true
checks:
  - process: {{on: [pgha5], name: swapped, running: {running}}}
    within: 0.1"""


def write_lesson(folder, number, name, front, *steps):
    blocks = "".join(f"\n## Step\n\nProse.\n\n```yaml step\n{step}\n```\n" for step in steps)
    text = LESSON.format(id=name, steps=blocks).replace("credit:", f"begins_with: nodes\n{front}\ncredit:")
    (define_course(folder) / f"0{number}-{name}.md").write_text(text)


def obey(node, command):
    if command == "back":
        node.processes.pop("swapped")
    else:
        node.processes["swapped" if command == "aside" else "etcd"] = "postgres"
    return [CommandResult("exited", 0, 0.1)]


@pytest.fixture
def runner(tmp_path, lab, sources):
    aside = SWAP.format(id="aside", running="true")
    back = SWAP.format(id="back", running="false")
    write_lesson(tmp_path, 1, "own", "own_cluster: true\nend: back", aside, starts("pgha1"), back)
    write_lesson(tmp_path, 2, "other", "", starts("pgha2"))
    for node in lab.nodes.values():
        node.script = obey
    return runner_on(lab, sources, tmp_path / "state", parse_course(tmp_path))


async def run(runner, *step_ids):
    for step_id in step_ids:
        assert (await run_step(runner, runner.course.step(step_id), SilentReporter(), RunOptions())).ok


def list_done(runner):
    return [step.id for step in runner.course.steps if runner.statuses[step.id].done]


def refuse_services(runner, is_refused):
    async def start_services(report, without=(), faults=None):
        if is_refused():
            raise LabError("etcd has no quorum.")
        return False

    runner.start_services = start_services


async def test_broken_cluster_does_not_prevent_the_swap(runner, lab):
    lab.put("exited")
    refuse_services(runner, lambda: True)
    assert (await prepare(runner, "pgha1"))[:2] == (True, ["aside"])


async def test_broken_build_does_not_prevent_another_lesson(runner, lab):
    await run(runner, "aside")
    refuse_services(runner, lambda: "swapped" in lab.nodes["pgha5"].processes)
    assert (await prepare(runner, "other"))[:2] == (True, ["back"])


async def test_preparation_of_the_lesson_builds_nothing(runner):
    await run(runner, "aside")
    assert (await prepare(runner, "own"))[:2] == (True, [])


async def test_unfinished_build_continues_with_the_first_step(runner):
    await run(runner, "aside", "back")
    assert list_done(runner) == ["back"]
    assert not is_swapped(runner.progress, runner.course)
    await run(runner, "aside")
    assert is_swapped(runner.progress, runner.course)


async def test_finished_build_stays_finished(runner):
    await run(runner, "aside", "pgha1", "back")
    assert list_done(runner) == ["aside", "pgha1", "back"]


def test_lesson_needs_an_end(tmp_path):
    write_lesson(tmp_path, 1, "own", "own_cluster: true", starts("pgha1"))
    assert any("`own_cluster` needs `end`" in problem.message for problem in lint(parse_course(tmp_path)))
