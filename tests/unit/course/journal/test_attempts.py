"""Which steps are done, and by which command, in journals that a console has written for typed commands."""

from __future__ import annotations

import json
import re
from html import unescape
from pathlib import Path

import pytest

from pghalab.classroom.models import Participant
from pghalab.classroom.results import measure_result
from pghalab.course.handout.journal_handout import to_handout
from pghalab.course.journal.attempts import is_lesson_command
from pghalab.course.journal.export import select_entries, to_json_export
from pghalab.course.journal.runbook import to_markdown
from pghalab.course.progress.progress import Progress
from pghalab.course.running.run_options import RunOptions
from pghalab.course.templating import LabNames, fill_placeholders, find_placeholders
from pghalab.lab.types import CommandResult
from tests.support.course.sample_steps import ASKS, PRINTS, START
from tests.support.course.shipped import shipped_course
from tests.support.session.shells import shell_tester
from tests.support.substitution import substitute

PATIENT = substitute(START, {"within: 0.2": "within: 60"})


class Reports:
    """The reports that are built from a session's journal."""

    def __init__(self, harness):
        export = select_entries("pgha", LabNames(), harness.runner.course, harness.runner.journal, "")
        self.handout = "".join(to_handout(export))
        self.runbook = "".join(to_markdown(export))
        self.commands = [unescape(text) for text in re.findall('(?s)<pre class="command">(.*?)</pre>', self.handout)]
        self.result = measure_result(Participant(1, "class-a1", "code", "Ada"), export, Progress(Path("progress.json")))
        told = json.loads("".join(to_json_export(export)))["told"]
        self.outcomes = [(entry["command"], entry["outcome"]) for entry in told if entry["what"] == "act"]


async def open_shell(tester, step, node="pgha1"):
    tester.session.progress_actions.open_step(step)
    return (await tester.open(node))[1]


async def test_stray_command_finishes_nothing(harness):
    async with shell_tester(harness, PRINTS, START) as tester:
        await tester.type(await open_shell(tester, "prints"), "ls", "patroni.pgpass\n")
    reports = Reports(harness)
    assert reports.commands == ["etcdctl member list", "start etcd"] and "patroni.pgpass" not in reports.handout
    assert re.findall("<strong>(Not [a-z]+)", reports.handout) == ["Not done", "Not run"]
    assert reports.handout.count("<p>After.</p>") == 2, "the explanations stay"
    assert (reports.result.lessons, reports.result.begun) == ((), ("one",))
    assert "None of these commands completed the step." in reports.runbook


@pytest.mark.parametrize("command", ["etcdctl member list", "etcdctl member list -w table"])
async def test_stray_commands_around_the_real_one(harness, command):
    async with shell_tester(harness, PRINTS) as tester:
        terminal = await open_shell(tester, "prints", "pgha2")
        for line, printed in (("ls", "file\n"), (command, "pgha1 started\n"), ("ls", "file\n")):
            await tester.type(terminal, line, printed)
    reports = Reports(harness)
    assert reports.commands == list(dict.fromkeys([command, "etcdctl member list"]))
    assert reports.outcomes == [("ls", ""), (command, "done"), ("ls", "")]
    assert "Not done" not in reports.handout and "None of these" not in reports.runbook
    assert (reports.result.lessons, reports.result.begun) == (("one",), ())


async def test_stray_command_before_the_effect_appears(harness):
    async with shell_tester(harness, PATIENT) as tester:
        terminal = await open_shell(tester, "start")
        terminal.ran("start etcd")
        terminal.ran("ls", "file\n")
        await tester.published.until(lambda: len(tester.typed) == 2)
        harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
        await tester.wait_for_checks()
    reports = Reports(harness)
    assert reports.commands == ["start etcd"] and reports.outcomes == [("start etcd", "done"), ("ls", "")]
    assert reports.runbook.index("✓") < reports.runbook.index("```sh\nls")


async def test_step_that_is_done_while_its_command_runs(harness):
    async with shell_tester(harness, PRINTS) as tester:
        terminal = await open_shell(tester, "prints", "pgha2")
        await tester.type(terminal, "ls", "file\n")
        terminal.begin("psql")
        terminal.say(b"pgha1 started\r\n")
        await tester.published.until(lambda: tester.session.state.is_done("prints"))
        terminal.finish()
        await tester.published.until(lambda: len(tester.typed) == 2)
    reports = Reports(harness)
    assert reports.commands[0] == "psql" and reports.outcomes == [("ls", ""), ("psql", "done")]


async def test_command_stays_with_its_step_if_the_user_moves_on(harness):
    async with shell_tester(harness, PRINTS, ASKS) as tester:
        terminal = await open_shell(tester, "prints", "pgha2")
        terminal.begin("etcdctl member list")
        await tester.published.until(lambda: tester.session.command_tracker.running_command() is not None)
        tester.session.progress_actions.open_step("asks")
        terminal.say(b"pgha1 started\r\n")
        terminal.finish()
        await tester.published.until(lambda: tester.typed)
        await tester.wait_for_checks()
        assert tester.session.state.steps == {"prints": "done", "asks": "todo"}
    assert Reports(harness).outcomes == [("etcdctl member list", "done")]


async def test_command_of_several_lines_stays_whole(harness):
    async with shell_tester(harness, substitute(START, {"start etcd": "|\n  cd /tmp\n  start etcd"})) as tester:
        terminal = await open_shell(tester, "start")
        await tester.type(terminal, "ls")
        await tester.type(terminal, "cd /tmp")
        harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
        await tester.type(terminal, "start etcd")
    assert Reports(harness).commands == ["cd /tmp\nstart etcd"]


async def test_step_done_by_other_commands_credits_none_of_them(harness):
    async with shell_tester(harness, START) as tester:
        terminal = await open_shell(tester, "start")
        await tester.type(terminal, "etcd &")
        await tester.type(terminal, "ls")
        harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
        await tester.session.step_watcher.check_now("start")
        assert tester.session.task_runner.runs["start"].command == "etcd &", "the console does not credit `ls`"
    reports = Reports(harness)
    assert "Done by hand" in reports.handout and reports.commands == ["etcd &", "start etcd"]
    assert reports.outcomes == [("etcd &", ""), ("ls", ""), ("", "done")] and reports.result.lessons == ("one",)


async def test_own_command_that_fails_its_checks_is_not_done(harness):
    async with shell_tester(harness, START) as tester:
        terminal = await open_shell(tester, "start")
        await tester.type(terminal, "start etcd")
        await tester.type(terminal, "ls")
    reports = Reports(harness)
    assert reports.outcomes == [("start etcd", "failed"), ("ls", "")] and reports.result.lessons == ()
    assert "<strong>Not done: " in reports.handout and "ls" not in reports.commands


async def test_edited_command_that_fails_stands_beside_the_right_one(harness):
    harness.lab.nodes["pgha1"].script = lambda node, command: [CommandResult("exited", 0, 0.1)]
    async with shell_tester(harness, START) as tester:
        terminal = await open_shell(tester, "start")
        await tester.type(terminal, "patronictl list")
        tester.session.task_runner.run_step("start", RunOptions(command="true"))
        await tester.session.task_runner.wait()
    reports = Reports(harness)
    assert reports.commands == ["true", "start etcd"] and "<strong>Not done: " in reports.handout


async def test_failed_repetition_does_not_replace_the_command_that_worked(harness):
    async with shell_tester(harness, PRINTS) as tester:
        terminal = await open_shell(tester, "prints", "pgha2")
        await tester.type(terminal, "etcdctl member list", "pgha1 started\n")
        await tester.type(terminal, "etcdctl member list", "refused\n", 1)
    reports = Reports(harness)
    assert "pgha1 started" in reports.handout and "refused" not in reports.handout
    assert [outcome for _, outcome in reports.outcomes] == ["done", "failed"]


def test_each_command_of_the_course_is_recognised():
    names = LabNames("test", "10.1.2")
    for step in shipped_course().steps:
        if command := step.kind.target.command:
            values = dict.fromkeys(find_placeholders(command), "test2")
            assert is_lesson_command(step, names, fill_placeholders(names.adapt_command(command), values)), step.id
        assert not is_lesson_command(step, names, "ls"), step.id
