"""The output of a step, compared with the expected one, and the page that shows both."""

from __future__ import annotations

from functools import partial

import pytest

from pghalab.cluster.models import ClusterState, Reading
from pghalab.course.output_diff.compare import compare, compare_step
from pghalab.course.output_diff.models import summarize
from pghalab.course.output_diff.rules import NONE
from pghalab.course.running.run_options import RunOptions
from pghalab.course.templating import LabNames
from pghalab.lab.types import CommandResult, Output
from pghalab.widgets.lesson.output import LEGEND, MIN_SIDE_BY_SIDE_COLUMNS, format_comparison
from tests.support.course.expected_outputs import STATUS, STEPS, node
from tests.support.course.expected_outputs import node as health
from tests.support.fake_lab.course import write_course
from tests.support.session.lifecycle import opened
from tests.support.session.shells import shell_tester

LIST = """id: list
kind: command
node: pgha2
command: etcdctl member list
expect: |2
  at 10:00:00
  pgha4 started
checks:
  - output: {contains: [started]}"""
LOOK = LIST.replace("id: list", "id: look").partition("checks:")[0] + "no_check: it only looks"
SILENT = "id: hush\nkind: command\nnode: pgha2\ncommand: hush &\nsilent: true\nno_check: x"
PRINTED = "at 11:00:00\npgha4 started\n"


async def ran(session, step):
    assert session.task_runner.run_step(step, RunOptions(again=True))
    await session.task_runner.wait()
    found = session.task_runner.runs[step].comparison
    return "" if found is None else summarize(found)


def prints(*pieces):
    return [*pieces, CommandResult("exited", 0, 0.1)]


async def test_run_is_compared(harness):
    async with opened(harness, LOOK) as (session, _):
        node = harness.lab.nodes["pgha2"]
        node.script = lambda node, command: prints(Output("stdout", PRINTED[:8]), Output("stderr", PRINTED[8:]))
        assert await ran(session, "look") == "as expected; 1 value differs, as allowed"
        node.script = lambda node, command: prints(Output("stdout", "at 11:00:00\n"))
        assert await ran(session, "look") == "1 line is missing"
        assert session.state.steps["look"] == "done", "only the checks decide"


async def test_missing_line_is_explained_by_the_cluster(harness):
    async with opened(harness, LOOK) as (session, _):
        session.state.cluster = ClusterState(Reading((health("pgha4", container="exited"),), None, 0.0))
        harness.lab.nodes["pgha2"].script = lambda node, command: prints(Output("stdout", "at 11:00:00\n"))
        await ran(session, "look")
        found = session.task_runner.runs["look"].comparison
        assert [row.note for row in found.rows if row.verdict == "missing"] == [
            "pgha4 is missing: its container is exited"
        ]


@pytest.mark.parametrize(
    ("step", "command", "words"),
    [
        ("list", "etcdctl member list", "as expected; 1 value differs, as allowed"),
        ("list", "etcdctl -w simple member list", "as expected; 1 value differs, as allowed"),
        ("look", "etcdctl  member list", "as expected; 1 value differs, as allowed"),
    ],
)
async def test_typed_command_is_compared(harness, step, command, words):
    async with shell_tester(harness, LIST, LOOK) as tester:
        tester.session.progress_actions.open_step(step)
        _, terminal = await tester.open()
        await tester.type(terminal, command, PRINTED)
        run = tester.session.task_runner.runs[step]
        assert run.typed is not None and run.comparison is not None
        assert summarize(run.comparison) == words


async def test_other_output_format_is_not_compared(harness):
    simple = "4ec2b2668990565b, started, pgha2, http://192.168.50.11:2380, http://192.168.50.11:2379, false"
    listed = LIST.replace("  at 10:00:00\n  pgha4 started", f"  {simple}")
    table = f"| {simple.replace(',', ' |')} |\n"
    async with shell_tester(harness, listed) as tester:
        tester.session.progress_actions.open_step("list")
        _, terminal = await tester.open()
        await tester.type(terminal, "etcdctl -w table member list", table)
        run = tester.session.task_runner.runs["list"]
        assert run.outcome == "done" and run.comparison is None
        # The output of the step's own command is always compared.
        await tester.type(terminal, "etcdctl member list", table)
        run = tester.session.task_runner.runs["list"]
        assert run.comparison is not None and summarize(run.comparison) == "1 line is missing, 1 extra line"


async def test_lines_of_a_step_are_compared_together(harness):
    lines = "command: |\n  etcdctl member list |\n    head -1\n  date +at"
    several = LIST.replace("command: etcdctl member list", lines)
    several = several.replace("contains: [started]", "contains: [pgha4]")
    async with shell_tester(harness, several) as tester:
        tester.session.progress_actions.open_step("list")
        _, terminal = await tester.open()
        await tester.type(terminal, "ls", "mine.sh\n")
        first = PRINTED.splitlines(keepends=True)[0]
        last = "".join(PRINTED.splitlines(keepends=True)[1:])
        await tester.type(terminal, "etcdctl member list | head -1", first)
        await tester.type(terminal, "date +at", last)
        run = tester.session.task_runner.runs["list"]
        assert summarize(run.comparison) == "as expected; 1 value differs, as allowed"


async def test_lines_of_a_step_without_an_output_check_are_compared_together(harness):
    several = LIST.replace("command: etcdctl member list", "command: |\n  line=4\n  etcdctl member list")
    writes = several.partition("checks:")[0] + "checks:\n  - process: {on: [pgha2], name: patroni}\n    within: 2"
    async with shell_tester(harness, writes) as tester:
        harness.lab.nodes["pgha2"].processes.pop("patroni", None)
        tester.session.progress_actions.open_step("list")
        _, terminal = await tester.open()
        terminal.begin("line=4")
        terminal.begin("LANG=C etcdctl member list")
        await tester.published.until(lambda: tester.typed)
        await tester.wait_for_checks()
        harness.lab.nodes["pgha2"].processes["patroni"] = "postgres"
        tester.session.step_watcher.check_soon()
        await tester.published.until(lambda: tester.session.state.steps["list"] == "done")
        assert tester.session.task_runner.runs["list"].facts.startswith("typed in postgres@pgha2")
        terminal.say(PRINTED.replace("\n", "\r\n").encode())
        terminal.finish()
        await tester.published.until(lambda: tester.session.task_runner.runs["list"].comparison is not None)
        run = tester.session.task_runner.runs["list"]
        assert run.facts.startswith("typed in postgres@pgha2 · 0.")
        assert run.command == "line=4\netcdctl member list" and run.comparison is not None
        assert summarize(run.comparison) == "as expected; 1 value differs, as allowed"


def is_running(shell, line):
    running = shell._parser.running
    return running is not None and running.command == line


async def test_lines_are_compared_with_the_leader_of_their_time(harness):
    several = LIST.replace("command: etcdctl member list", "command: |\n  echo {{leader}}\n  etcdctl member list")
    harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    async with shell_tester(harness, several) as tester:
        session = tester.session
        session.progress_actions.open_step("list")
        shell, terminal = await tester.open()
        for leader, line, printed in (("pgha1", "echo pgha1", ""), ("pgha3", "etcdctl member list", PRINTED)):
            harness.feed_leader(leader)
            terminal.begin(line)
            await tester.published.until(partial(is_running, shell, line))
            terminal.say(printed.encode())
        terminal.finish()
        await tester.published.until(
            lambda: "list" in session.task_runner.runs and session.task_runner.runs["list"].comparison is not None
        )
        assert session.task_runner.runs["list"].command == "echo pgha1\netcdctl member list"


async def test_different_command_is_not_compared(harness):
    starts = LIST.replace("id: list", "id: start").partition("checks:")[0] + (
        "checks:\n  - process: {on: [pgha2], name: patroni}\n    within: 2"
    )
    async with shell_tester(harness, starts) as tester:
        harness.lab.nodes["pgha2"].processes.pop("patroni", None)
        tester.session.progress_actions.open_step("start")
        _, terminal = await tester.open()
        await tester.type(terminal, "true", "")
        harness.lab.nodes["pgha2"].processes["patroni"] = "postgres"
        await tester.type(terminal, "~/mine.sh", "of my own\n")
        await tester.published.until(lambda: tester.session.state.steps["start"] == "done")
        run = tester.session.task_runner.runs.get("start")
        assert run.typed is not None and run.comparison is None


@pytest.mark.parametrize(
    ("printed", "words"),
    [
        ("[1] 4711\n", None),
        ("[1]+  Done                    hush\n", None),
        ("[1]+  Killed                  nohup hush  (wd: ~)\n(wd now: /var/log)\n", None),
        ("[1] 4711\nno room\n", "1 extra line"),
    ],
)
def test_job_messages_are_ignored(tmp_path, printed, words):
    step = write_course(tmp_path, SILENT).step("hush")
    found = compare_step(step, printed, LabNames(), typed=True)
    assert (found and summarize(found)) == words
    assert compare_step(step, printed, LabNames()) is not None, "a step that is run has no jobs"


EXPECTED = "one\nat 10:00:00\nthree 3\ngone"
CHANGED = "one\nat 11:00:00\nthree 4\nError: context deadline exceeded"


def page(expected, printed, width, rules=NONE, nodes=()):
    return format_comparison(compare(expected, printed, rules, LabNames(), nodes), width)


def test_narrow_page_shows_lines_below_each_other():
    assert page(EXPECTED, CHANGED, 80) == [
        "1 line differs, 1 line is missing, 1 extra line.",
        LEGEND,
        "",
        "            one",
        "≈ expected: at 10:00:00",
        "≈ printed:  at 11:00:00",
        "≠ expected: three 3",
        "≠ printed:  three 4",
        "            ↳ `4` instead of `3`",
        "- expected: gone",
        "+ printed:  Error: context deadline exceeded",
        "            ↳ etcd did not answer in time: it is not running there, or it has no quorum",
    ]


def test_wide_page_shows_two_columns():
    found = page(EXPECTED, CHANGED, MIN_SIDE_BY_SIDE_COLUMNS)
    assert [line for line in found if "↳" not in line][3:] == [
        "  expected    │ printed",
        "  ────────────┼────────────",
        "  one         │ one",
        "≈ at 10:00:00 │ at 11:00:00",
        "≠ three 3     │ three 4",
        "- gone        │",
        "+             │ Error: context deadline exceeded",
    ]
    assert "              │ ↳ etcd did not answer in time: it is not running there, or it has no quorum" in found


def test_long_lines_take_two_rows():
    without = "\n".join(line for line in STATUS.split("\n") if "pgha4" not in line)
    seen = (node("pgha4", etcd="stopped"),)
    found = page(STATUS, without, 160, nodes=seen)
    missing = next(line for line in STATUS.split("\n") if "pgha4" in line)
    at = found.index(f"- expected: {missing}")
    assert found[at + 1] == "            ↳ pgha4 is missing: its etcd is not running"
    assert f"            {STATUS.splitlines()[1]}" in found, "equal lines are shown once"


@pytest.mark.parametrize("width", [20, 120])
def test_page_has_every_line(width):
    found = "\n".join(page(STATUS, "x\n" * 1000, width))
    for line in STATUS.split("\n")[1:]:
        assert line.strip("+-") in found
    assert found.endswith("… 600 more lines were not compared …")


def test_note_names_the_member_of_the_printed_row():
    step = STEPS["two-list"]
    printed = step.expect.replace("pgha2", "pgha1").replace("pgha3", "pgha2").replace("streaming", "stopped  ")
    notes = [row.note for row in compare_step(step, printed, LabNames()).rows]
    assert "PostgreSQL on pgha1 is not running" in notes
    assert not any("pgha2" in note for note in notes)
