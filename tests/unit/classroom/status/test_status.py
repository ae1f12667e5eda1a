"""What the server of a class learns about a participant, over a real socket."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager, suppress
from dataclasses import replace

import pytest

from pghalab.classroom.board import BoardRow
from pghalab.classroom.screens.board_widgets import render_whole_work
from pghalab.classroom.status import client, reporter
from pghalab.classroom.status.client import StatusClient
from pghalab.classroom.status.messages import (
    IncompleteStep,
    LabProblem,
    ParticipantAnswer,
    ParticipantStatus,
    RecentCommand,
)
from pghalab.lab.host import json_lines
from pghalab.lab.types import CommandResult, LabError
from pghalab.session.events import NoticePosted
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from tests.support.cluster import views
from tests.support.course.sample_steps import ASKS, READ, START
from tests.support.fake_lab.files import edit_patroni_yaml, put_recorded_logs
from tests.support.session.lifecycle import finished, opened
from tests.support.session.shells import shell_tester
from tests.support.session.status_reporter import reporting
from tests.support.waiting import until


@pytest.fixture(autouse=True)
def quick(monkeypatch):
    monkeypatch.setattr(reporter, "UPDATE_INTERVAL", 0.01)
    monkeypatch.setattr(json_lines, "RECONNECT_SECONDS", 0.02)


class Server:
    """The server's view of one participant."""

    def __init__(self, folder, last=None):
        self.status = ParticipantStatus()
        self.last = last
        self.client = StatusClient(folder, self.receive, lambda: self.last)

    def receive(self, status):
        self.status = self.last = status

    async def until(self, holds):
        await until(lambda: holds(self.status))


@asynccontextmanager
async def followed(session, harness, last=None):
    server = Server(harness.folder, last)
    task = asyncio.ensure_future(server.client.run())
    try:
        yield server
    finally:
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task


async def test_skipped_and_failed_steps_are_reported_until_they_are_done(harness):
    harness.lab.nodes["pgha1"].script = lambda node, command: [CommandResult("exited", 1, 0.1)]
    steps = START, START.replace("id: start", "id: passed"), READ
    async with opened(harness, *steps) as (session, published):
        reporter = reporting(session)
        session.progress_actions.open_step("start")
        await finished(session, published, "start")
        assert reporter.build_status().undone == (), "the open step has its own count"
        session.progress_actions.open_step("read")
        last = reporter.build_status()
        assert last.undone == (IncompleteStep("start", "1 Step 1", failed=True), IncompleteStep("passed", "1 Step 2"))
    async with opened(harness, *steps) as (session, published):
        reporting(session)
        async with followed(session, harness, last) as server:
            session.progress_actions.open_step("read")
            await server.until(lambda seen: seen.undone == last.undone)
            harness.runner.tracker.mark_done("start")
            await server.until(lambda seen: seen.undone == last.undone[1:])


async def test_only_lessons_of_the_class_have_skipped_steps(harness):
    session = Session(SessionState("pgha"), connect=harness.connect)
    await session.open()
    try:
        await until(lambda: harness.opened)
        reporter = reporting(session)
        for step in ("switchover-shop", "etcd-start-pgha1", "lost-count", "failover-question"):
            session.progress_actions.open_step(step)
        titles = [step.title for step in reporter.build_status().undone]
    finally:
        await session.close()
    assert "14 Restart the replicas" in titles and all(title.startswith("14 ") for title in titles)


async def test_first_hidden_answer_reaches_the_journal(harness):
    async with opened(harness, ASKS) as (session, _):
        session.progress_actions.set_presented_question("asks")
        for choice in (0, 1):
            session.progress_actions.answer("asks", choice)
        session.progress_actions.set_presented_question("")
    assert [entry["choice"] for entry in harness.runner.journal.entries() if entry["event"] == "Answered"] == [0, 1]


async def test_step_failures_and_hints_are_reported(harness):
    harness.lab.nodes["pgha1"].script = lambda node, command: [CommandResult("exited", 1, 0.1)]
    async with opened(harness, READ, START) as (session, published):
        reporter = reporting(session)
        async with followed(session, harness) as server:
            session.progress_actions.open_step("start")
            await server.until(lambda seen: seen.step == "start")
            assert (server.status.at, server.status.of, server.status.since) == (2, 2, 1000.0)
            assert server.status.planned > 0 and not server.status.settled
            assert server.status.headline.startswith("lab pgha")
            await finished(session, published, "start")
            session.progress_actions.save_hints("start", 2)
            await server.until(lambda seen: (seen.failures, seen.hints) == (1, 2))
            # Another step for a moment does not hide how long this one takes.
            reporter._clock.now = 1060.0
            session.progress_actions.open_step("read")
            session.progress_actions.open_step("start")
            await server.until(lambda seen: seen.step == "start")
            assert (server.status.since, server.status.failures) == (1000.0, 1)


async def test_finished_step_that_is_opened_later_starts_again(harness):
    async with opened(harness, READ, START) as (session, _):
        reporter = reporting(session)
        session.progress_actions.open_step("read")
        session.progress_actions.mark_read("read")
        assert reporter.build_status().settled
        session.progress_actions.open_step("start")
        reporter._clock.now = 2000.0
        session.progress_actions.open_step("read")
        assert reporter.build_status().since == 2000.0


async def test_help_and_messages(harness):
    async with opened(harness, READ) as (session, published):
        reporter = reporting(session)
        async with followed(session, harness) as server:
            reporter.ask_for_help()
            reporter.ask_for_help()
            await server.until(lambda seen: seen.help_since == 1000.0)
            server.client.send_notice("We continue\x1b[31m at two.")
            assert server.client.set_help(needed=False)
            await server.until(lambda seen: not seen.help_since)
            assert server.client.set_help(needed=True)
            await server.until(lambda seen: seen.help_since == 1000.0)
        (notice,) = (event for event in published.events if isinstance(event, NoticePosted) and event.seconds)
        assert notice.text == "Message from the instructor:\nWe continue at two."
    assert not server.client.connected and not server.client.set_help(needed=False)


async def test_presented_question_is_judged_when_it_ends(harness):
    async with opened(harness, ASKS) as (session, published):
        reporting(session)
        actions = session.progress_actions
        actions.open_step("asks")
        async with followed(session, harness) as server:
            server.client.set_question("asks")
            await published.until(lambda: session.state.hides_answer("asks"))
            assert not actions.answer("asks", 0) and not actions.answer("asks", 1)
            assert not session.state.is_done("asks")
            await server.until(lambda seen: seen.answers == (ParticipantAnswer("asks", 0),))
            server.client.set_question("")
            await published.until(lambda: session.state.is_done("asks"))
            server.client.set_question("asks")
            assert not session.state.hides_answer("asks")
        record = harness.runner.progress.record("asks")
        assert (record.first_choice, record.choice) == (0, 1)


async def test_answer_is_shown_if_the_server_of_the_class_ends(harness):
    async with opened(harness, ASKS) as (session, published):
        reporting(session)
        async with followed(session, harness) as server:
            server.client.set_question("asks")
            await published.until(lambda: session.state.hides_answer("asks"))
            session.progress_actions.answer("asks", 1)
        await published.until(lambda: session.state.is_done("asks"))


async def test_message_waits_for_a_closed_console(harness):
    async with opened(harness, READ) as (session, published):
        reporting(session)
        server = Server(harness.folder)
        server.client.send_notice("We continue at two.")
        task = asyncio.ensure_future(server.client.run())
        await published.until(lambda: any("at two" in notice for notice in published.notices()))
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


async def test_first_answers_are_reported(harness):
    async with opened(harness, ASKS, READ) as (session, _):
        session.progress_actions.answer("asks", 0)
        reporter = reporting(session)
        session.progress_actions.open_step("asks")
        assert reporter.build_status().answers == (ParticipantAnswer("asks", 0),)
        session.progress_actions.answer("asks", 1)
        assert reporter.build_status().answers == (ParticipantAnswer("asks", 0),), (
            "the vote is what they believed at first"
        )


async def test_new_console_continues_with_the_last_status(harness):
    last = ParticipantStatus(step="read", since=500.0, failures=3, hints=1, help_since=600.0)
    async with opened(harness, READ) as (session, _):
        reporting(session)
        session.progress_actions.open_step("read")
        async with followed(session, harness, last) as server:
            await server.until(lambda seen: seen.step == "read")
            assert (server.status.since, server.status.failures, server.status.hints) == (500.0, 3, 1)
            assert server.status.help_since == 600.0
        # The console survives a restart of the server, whose status may be older.
        async with followed(session, harness, last) as server:
            await server.until(lambda seen: seen.step == "read")
            assert server.status.failures == 3


async def test_console_diagnoses_its_lab(harness, monkeypatch):
    async with opened(harness, READ, START) as (session, _):
        reporting(session)
        session.progress_actions.open_step("start")
        async with followed(session, harness) as server:
            with pytest.raises(LabError, match="console is closed"):
                await server.client.diagnose()
            await server.until(lambda seen: seen.step == "start")
            harness.feed(views.nodes(containers=4))
            problems = await server.client.diagnose()
            assert LabProblem("pgha5 is down (exited)") in problems


async def test_each_waiting_diagnosis_gets_the_timeout(harness, monkeypatch):
    monkeypatch.setattr(client, "DIAGNOSIS_SECONDS", 0.05)
    async with opened(harness, READ, START) as (session, _):
        monkeypatch.setattr(reporter.StatusReporter, "_diagnose", lambda *_: asyncio.Event().wait())
        reporting(session)
        session.progress_actions.open_step("start")
        async with followed(session, harness) as server:
            await server.until(lambda seen: seen.step == "start")
            first = asyncio.ensure_future(server.client.diagnose())
            await asyncio.sleep(0)
            monkeypatch.setattr(client, "DIAGNOSIS_SECONDS", 60.0)
            errors = await asyncio.gather(first, server.client.diagnose(), return_exceptions=True)
    assert [error.kind for error in errors] == ["timeout", "timeout"]


async def test_lab_is_diagnosed_before_a_step_is_open(harness):
    async with opened(harness, READ) as (session, _):
        reporter = reporting(session)
        harness.feed(views.nodes(containers=4))
        assert LabProblem("pgha5 is down (exited)") in await reporter.find_problems()


async def test_instructor_gets_the_error_and_the_wrong_line_once(harness, lab):
    edit_patroni_yaml(lab, "pgha1", "data_dir", "data-dir")
    put_recorded_logs(lab.nodes["pgha1"], "patroni", "data-dir")
    async with opened(harness, READ, START) as (session, _):
        reporting(session)
        session.progress_actions.open_step("start")
        async with followed(session, harness) as server:
            await server.until(lambda seen: seen.step == "start")
            (problem,) = (one for one in await server.client.diagnose() if "KeyError" in one.text)
    assert "line 62\n-   data-dir" in problem.fix


NOHUP = "nohup etcd --config-file /pgha/config/etcd.yaml &"
TWO_LINES = START.replace("command: start etcd", f"command: |\n  mkdir /data\n  {NOHUP}")


@pytest.mark.parametrize(
    ("node", "typed", "status", "failures"),
    [
        ("pgha1", NOHUP.replace("yaml", "yml"), 0, 1),
        ("pgha1", "ectd --name one", 127, 1),
        ("pgha1", "mkdir /data", 1, 1),
        ("pgha2", NOHUP, 0, 1),
        ("pgha1", "mkdir /data", 0, 0),
        ("pgha1", "etcd --version", 0, 0),
        ("pgha1", "pgrep etcd", 1, 0),
        ("pgha1", "cat /pgha/config/etcd.yaml", 0, 0),
    ],
)
async def test_failed_typed_attempt_is_counted_once(harness, node, typed, status, failures):
    async with shell_tester(harness, TWO_LINES) as tester:
        reporter = reporting(tester.session)
        tester.session.progress_actions.open_step("start")
        _, shell = await tester.open(node, "postgres")
        await tester.type(shell, typed, "", status)
        reporter._clock.now += 60
        assert [reporter.build_status().failures for _ in range(2)] == [failures] * 2


async def test_typed_attempt_with_a_late_effect_has_not_failed(harness):
    async with shell_tester(harness, TWO_LINES) as tester:
        reporter = reporting(tester.session)
        tester.session.progress_actions.open_step("start")
        _, shell = await tester.open("pgha1", "postgres")
        await tester.type(shell, NOHUP.replace("yaml", "yml"), "")
        assert reporter.build_status().failures == 0
        harness.runner.tracker.mark_done("start")
        reporter._clock.now += 60
        assert reporter.build_status().failures == 0


async def test_last_commands_are_reported_without_secrets(harness):
    harness.lab.settings = replace(harness.lab.settings, password="k7mq2xwp9")
    async with shell_tester(harness, START) as tester:
        reporter = reporting(tester.session)
        tester.session.progress_actions.open_step("start")
        _, shell = await tester.open("pgha1", "postgres")
        await tester.type(shell, "too old")
        await finished(tester.session, tester.published, "start")
        await tester.type(shell, "PGPASSWORD=hunter2 psql", "", 2)
        await tester.type(shell, f"echo {'x' * 290}{harness.lab.password}")
        await tester.type(shell, "ls")
        shell.begin("nano /tmp/etcd.yaml")
        await until(tester.session.command_tracker.running_command)
        run, failed, long, _, editor = reporter.build_status().commands
    assert run.text == "start etcd"
    assert failed == RecentCommand("postgres@pgha1", "PGPASSWORD=(removed) psql", 2)
    assert long.text.endswith("x(rem…")
    assert editor == RecentCommand("postgres@pgha1", "nano /tmp/etcd.yaml", running=True)


async def test_open_command_stays_among_the_last_commands(harness):
    async with shell_tester(harness, START) as tester:
        reporter = reporting(tester.session)
        tester.session.progress_actions.open_step("start")
        _, shell = await tester.open("pgha1", "root")
        shell.begin("su - postgres")
        shell.who = ("f" * 16, "postgres", "pgha1")
        shell.prompt()
        for number in range(6):
            await tester.type(shell, f"echo {number}")
        su, *others = reporter.build_status().commands
    assert su == RecentCommand("root@pgha1", "su - postgres", running=True)
    assert [command.text for command in others] == ["echo 2", "echo 3", "echo 4", "echo 5"]


async def test_commands_of_a_step_keep_their_lines(harness):
    async with opened(harness, START.replace("start etcd", '"whoami\\nstart etcd"')) as (session, published):
        reporter = reporting(session)
        session.progress_actions.open_step("start")
        await finished(session, published, "start")
        (command,) = reporter.build_status().commands
    rows = render_whole_work(BoardRow(1, "Ada", "class-a1", commands=(command,)), 80)
    assert [row.plain for row in rows[-2:]] == ["postgres@pgha1$ whoami", "                start etcd"]


async def test_lab_that_cannot_be_reached_has_no_verdict(harness):
    async with opened(harness, READ) as (session, _):
        reporting(session)
        session.progress_actions.open_step("read")
        async with followed(session, harness) as server:
            await server.until(lambda seen: seen.step == "read")
            session.state.lab_error = LabError("The engine does not answer.")
            assert await server.client.diagnose() == (LabProblem("The engine does not answer.", known=False),)
