"""`only_if`: the runner leaves out the commands that are not needed."""

from pghalab.course.events import StepEnded
from pghalab.lab.types import CommandResult
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.course import write_course

STEP = """id: start
kind: command
node: pgha1
command: |
  echo first
  {command}
only_if:
  - process: {{on: [{nodes}], name: etcd, running: false}}
    {selection}
no_check: it is a test"""
LOOP = 'for n in {}; do ssh $n "start etcd"; done'


async def run_step(tmp_path, lab, sources, command, nodes, selection="for: start etcd"):
    """Run a step, and return the commands that its node got, and the end of the step."""
    commands = []

    def record(node, command):
        commands.append(command)
        return [CommandResult("exited", 0, 0.1)]

    lab.nodes["pgha1"].script = record
    course = write_course(tmp_path / "lessons", STEP.format(command=command, nodes=nodes, selection=selection))
    runner = runner_on(lab, sources, tmp_path / "state", course)
    (end,) = [event async for event in runner.run("start") if isinstance(event, StepEnded)]
    return commands, end


async def test_needed_command_runs(tmp_path, lab, sources):
    commands, _ = await run_step(tmp_path, lab, sources, "start etcd", "pgha1")
    assert commands == ["echo first\nstart etcd"]


async def test_only_the_selected_command_is_left_out(tmp_path, lab, sources):
    lab.nodes["pgha1"].processes["etcd"] = "postgres"
    commands, _ = await run_step(tmp_path, lab, sources, "start etcd", "pgha1")
    assert commands == ["echo first"]


async def test_condition_without_a_selection_is_for_all_commands(tmp_path, lab, sources):
    lab.nodes["pgha1"].processes["etcd"] = "postgres"
    commands, end = await run_step(tmp_path, lab, sources, "start etcd", "pgha1", selection="")
    assert commands == []
    assert end.outcome == "done"


async def test_loop_keeps_the_nodes_that_need_the_command(tmp_path, lab, sources):
    lab.nodes["pgha4"].processes["etcd"] = "postgres"
    commands, _ = await run_step(tmp_path, lab, sources, LOOP.format("pgha3 pgha4 pgha5"), "pgha3, pgha4, pgha5")
    assert commands == ["echo first\n" + LOOP.format("pgha3 pgha5")]


async def test_loop_without_nodes_is_left_out(tmp_path, lab, sources):
    lab.nodes["pgha4"].processes["etcd"] = "postgres"
    commands, _ = await run_step(tmp_path, lab, sources, LOOP.format("pgha4"), "pgha4")
    assert commands == ["echo first"]


async def test_nothing_runs_if_a_condition_cannot_be_checked(tmp_path, lab, sources):
    lab.nodes["pgha4"].link = "down"
    commands, end = await run_step(tmp_path, lab, sources, "start etcd", "pgha4")
    assert commands == []
    assert end.outcome == "failed"
    assert "Cannot tell whether the command is needed" in end.reason
