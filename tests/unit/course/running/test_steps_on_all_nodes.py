from __future__ import annotations

import asyncio

import pytest

from pghalab.course.authoring.output_recorder import RecordedOutput, find_outdated_outputs
from pghalab.course.events import CommandStarted, OutputPrinted, StepEnded
from pghalab.course.journal import Journal
from pghalab.course.output_diff.compare import compare_step
from pghalab.course.parsing.lint import lint
from pghalab.course.templating import LabNames
from pghalab.lab.parallel import MAX_BUFFERED_CHUNKS, run_on_all
from pghalab.lab.types import CommandResult, LabError, Output
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.course import write_course
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.node import FakeNode
from tests.support.fake_lab.sources import FakeSources

NOTES = "\nnotes: 'Asked: Why? Because.'"
STEP = """id: hosts
kind: command
node: all
user: root
command: edit /etc/hosts
expect: an address
checks:
  - process: {on: all, name: editor}
    within: 0.2
diagnoses: [node-stopped, disk-full]"""


def writes(node, command):
    node.processes["editor"] = "root"
    return [Output("stdout", f"{node.address}\n"), CommandResult("exited", 0, 0.1)]


def fails(node, command):
    return [Output("stderr", "no room"), CommandResult("exited", 2, 0.3)]


class Away(FakeNode):
    async def stream(self, command, *, user="root", timeout=None, stdin=None):
        raise LabError("is unreachable", node=self.name, kind="unreachable")
        yield


class Endless(FakeNode):
    started: asyncio.Event

    async def stream(self, command, *, user="root", timeout=None, stdin=None):
        self.started.set()
        try:
            await asyncio.Event().wait()
            yield CommandResult("exited", 0, 0.0)
        finally:
            self.closed += 1


def opened(tmp_path, lab):
    return runner_on(lab, FakeSources(), tmp_path / "state", write_course(tmp_path / "lessons", STEP))


async def run(runner):
    return [event async for event in runner.run("hosts")]


def printed(events):
    return "".join(event.output.text for event in events if isinstance(event, OutputPrinted))


def end(events):
    assert isinstance(events[-1], StepEnded)
    return events[-1]


async def test_command_runs_on_all_nodes_with_ordered_output(tmp_path):
    lab = FakeLab()
    for node in lab.nodes.values():
        node.script = writes
    runner = opened(tmp_path, lab)
    events = await run(runner)
    assert end(events).outcome == "done"
    assert [node.ran.count("edit /etc/hosts") for node in lab.nodes.values()] == [1] * 5
    text = "".join(f"--- {node.name}\n{node.address}\n" for node in lab.nodes.values())
    assert printed(events) == text
    started = next(event for event in events if isinstance(event, CommandStarted))
    assert (started.node, started.user, started.command) == ("all", "root", "edit /etc/hosts")
    assert started.log.read_text(encoding="utf-8") == text
    noted = [entry["node"] for entry in Journal(tmp_path / "state" / "journal").entries() if "node" in entry]
    assert noted == ["all"]


async def test_step_fails_if_one_node_fails(tmp_path):
    lab = FakeLab()
    for node in lab.nodes.values():
        node.script = writes
    lab.nodes["pgha2"].script = fails
    events = await run(opened(tmp_path, lab))
    assert (end(events).outcome, end(events).code) == ("failed", "checks")
    assert "pgha2" in end(events).reason and "status 2" in end(events).reason
    assert "--- pgha2\nno room\n--- pgha2 exited with status 2\n--- pgha3\n" in printed(events)
    assert all(node.processes.get("editor") for node in lab.nodes.values() if node.name != "pgha2")


async def test_unreachable_node_does_not_stop_the_others(tmp_path):
    lab = FakeLab()
    for node in lab.nodes.values():
        node.script = writes
    lab.nodes["pgha1"] = Away("pgha1", "192.168.50.10")
    events = await run(opened(tmp_path, lab))
    assert (end(events).outcome, end(events).code, end(events).reason) == ("failed", "lab", "pgha1: is unreachable")
    assert "--- pgha1\n--- pgha1 could not run the command: is unreachable\n--- pgha2\n" in printed(events)
    assert [node.ran.count("edit /etc/hosts") for node in lab.nodes.values()] == [0, 1, 1, 1, 1]


async def test_cancelling_stops_the_command_on_all_nodes(tmp_path):
    lab = FakeLab()
    for name, node in lab.nodes.items():
        lab.nodes[name] = endless = Endless(name, node.address)
        endless.started = asyncio.Event()
    task = asyncio.create_task(run(opened(tmp_path, lab)))
    for node in lab.nodes.values():
        assert isinstance(node, Endless)
        # All of them have begun while none has ended.
        await asyncio.wait_for(node.started.wait(), 5)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert [node.closed for node in lab.nodes.values()] == [1] * 5


async def test_long_output_of_a_later_node_is_complete():
    lines = 4 * MAX_BUFFERED_CHUNKS
    nodes = [FakeNode("pgha1", ""), FakeNode("pgha2", "")]
    for node in nodes:
        node.script = lambda node, command: [*[Output("stdout", "x\n")] * lines, CommandResult("exited", 0, 0.1)]
    pieces = [piece async for piece in run_on_all(nodes, "x", user="root", timeout=5)]
    text = "".join(piece.text for piece in pieces if isinstance(piece, Output))
    assert text == "".join(f"--- {node.name}\n" + "x\n" * lines for node in nodes)


@pytest.mark.parametrize(
    ("ends", "expected"),
    [
        ([CommandResult("exited", 0, 1.0), CommandResult("exited", 0, 3.0)], CommandResult("exited", 0, 3.0)),
        ([CommandResult("exited", 3, 1.0), CommandResult("exited", 4, 2.0)], CommandResult("exited", 3, 2.0)),
        ([CommandResult("exited", 3, 1.0), CommandResult("timeout", None, 2.0)], CommandResult("timeout", None, 2.0)),
        ([CommandResult("timeout", None, 9.0), CommandResult("lost", None, 2.0)], CommandResult("lost", None, 9.0)),
    ],
)
async def test_result_is_the_worst_of_all_nodes(ends, expected):
    nodes = [FakeNode(f"pgha{number}", "") for number in range(1, 3)]
    for node, ended in zip(nodes, ends, strict=True):
        node.script = lambda node, command, ended=ended: [ended]
    pieces = [piece async for piece in run_on_all(nodes, "x", user="root", timeout=5)]
    assert pieces[-1] == expected
    assert [piece for piece in pieces if isinstance(piece, CommandResult)] == [expected]


async def test_internal_error_on_one_node_is_raised():
    def broken(node, command):
        raise ZeroDivisionError

    nodes = [FakeNode("pgha1", ""), FakeNode("pgha2", "")]
    nodes[1].script = broken
    with pytest.raises(ZeroDivisionError):
        async for _ in run_on_all(nodes, "x", user="root", timeout=5):
            pass


@pytest.mark.parametrize(
    ("step", "words"),
    [
        (STEP + "\nfails: true", "`fails` cannot be combined with `node: all`"),
        (STEP + "\nstarts: {patroni: pgha1}", "Patroni cannot be started with `node: all`"),
        (
            "id: x\nkind: edit\nnode: all\nedit: {ttl: 20}\nexpect: x\nchecks:\n  - containers: {}\n"
            "diagnoses: [paused, hba-error]",
            "an edit needs a single node",
        ),
    ],
)
def test_lint_rejects_options_that_need_one_node(tmp_path, step, words):
    assert [words in problem.message for problem in lint(write_course(tmp_path, step + NOTES))] == [True]


@pytest.mark.parametrize(("printed", "differs"), [("", False), ("no room\n--- pgha1 exited with status 2\n", True)])
def test_silent_step_prints_only_the_names_of_the_nodes(tmp_path, printed, differs):
    (step,) = write_course(tmp_path, STEP.replace("expect: an address", "silent: true")).steps
    output = f"--- pgha1\n{printed}--- pgha2\n"
    assert (compare_step(step, output, LabNames()) is not None) is differs
    assert bool(find_outdated_outputs([RecordedOutput(step, tmp_path, output)])) is differs
