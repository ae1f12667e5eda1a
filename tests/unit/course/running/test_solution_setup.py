"""`setup`: the learner's attempt is cleared only before the solution."""

from pghalab.course.events import StepEnded
from pghalab.course.running.run_options import RunOptions
from pghalab.lab.types import CommandOutput, CommandResult
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.course import write_course

STEP = """id: start
kind: repair
node: pgha1
setup: clear attempt
command: start etcd
guard:
  - process: {on: [pgha1], name: patroni, running: false}
    otherwise: Stop Patroni.
guard_reason: It deletes data.
checks:
  - process: {on: [pgha1], name: etcd}
hints: [Start it.]"""


async def run_step(tmp_path, lab, sources, **options):
    """Run the exercise, and return the scripts that have run as its command, and the end of the step."""
    scripts = []

    def record(node, command):
        scripts.append(command)
        lab.nodes["pgha1"].processes["etcd"] = "postgres"
        return [CommandResult("exited", 0, 0.1)]

    lab.nodes["pgha1"].script = record
    runner = runner_on(lab, sources, tmp_path / "state", write_course(tmp_path / "lessons", STEP))
    (end,) = [event async for event in runner.run("start", RunOptions(**options)) if isinstance(event, StepEnded)]
    return scripts, end


def list_cleared(lab):
    return [name for name, node in lab.nodes.items() if "clear attempt" in node.ran]


async def test_solution_gets_the_variables_of_its_setup(tmp_path, lab, sources):
    lab.nodes["pgha1"].answers["clear attempt"] = "3 keys deleted\nexport PGUSER=admin\n"
    scripts, end = await run_step(tmp_path, lab, sources)
    assert (scripts, end.outcome) == (["export PGUSER=admin\nstart etcd"], "done")
    assert list_cleared(lab) == ["pgha1"]


async def test_failed_setup_stops_the_solution(tmp_path, lab, sources):
    lab.nodes["pgha1"].answers["clear attempt"] = CommandOutput(1, "", "no quorum\n", 0.0)
    scripts, end = await run_step(tmp_path, lab, sources)
    assert scripts == []
    assert "cannot be cleared: no quorum" in end.reason


async def test_edited_solution_clears_nothing(tmp_path, lab, sources):
    await run_step(tmp_path, lab, sources, command="start it my way")
    assert list_cleared(lab) == []


async def test_solved_exercise_is_not_cleared(tmp_path, lab, sources):
    lab.nodes["pgha1"].processes["etcd"] = "postgres"
    await run_step(tmp_path, lab, sources)
    assert list_cleared(lab) == []


async def test_refused_solution_clears_nothing(tmp_path, lab, sources):
    lab.nodes["pgha1"].processes["patroni"] = "postgres"
    _, end = await run_step(tmp_path, lab, sources)
    assert (end.outcome, list_cleared(lab)) == ("refused", [])
