"""The console's shells on a lab in memory: lost and reopened connections, and typed commands."""

from __future__ import annotations

import asyncio
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest

from pghalab.course.run import split_command
from pghalab.lab.types import LabError
from pghalab.session.events import (
    ShellClosed,
    ShellLost,
    ShellOpened,
    ShellTrackingChanged,
)
from pghalab.session.session import Session
from pghalab.session.state import DONE_BY_CHECKS, SessionState
from pghalab.terminal import TerminalEmulator
from tests.support.course.sample_steps import LISTED, PRINTS, START, starts_etcd
from tests.support.fake_lab.backend import SessionHarness
from tests.support.fake_lab.sources import cluster_of_three
from tests.support.session.shells import shell_tester
from tests.support.substitution import substitute


async def test_shell_waits_for_the_first_connection(harness, monkeypatch):
    async with shell_tester(harness, START) as tester:
        node = harness.lab.nodes["pgha2"]

        async def unconnected(*_):
            raise LabError("not connected yet.", node="pgha2", kind="connecting")

        with monkeypatch.context() as early:
            early.setattr(node, "shell", unconnected)
            shell = tester.session.shells.open("pgha2", "postgres", (80, 24), tester.draw)
            shell.write(b"early\r")
            tester.link("pgha1", "up")
            await asyncio.sleep(0)
            assert shell.state == "opening"
        tester.link("pgha2", "up")
        await tester.published.until(lambda: shell.state == "open")
        assert node.shells[0].typed == b"early\r"


async def test_shell_passes_input_and_output(harness):
    async with shell_tester(harness, START) as tester:
        shell = tester.session.shells.open("pgha2", "postgres", (80, 24), tester.draw)
        shell.write(b"early\r")
        shell.resize(100, 30)
        await tester.published.until(lambda: shell.state == "open")
        (terminal,) = harness.lab.nodes["pgha2"].shells
        assert terminal.typed == b"early\r" and terminal.sizes[-1] == (100, 30)
        terminal.say(b"\x1b[1mhello")
        await tester.published.until(lambda: tester.drawn == b"\x1b[1mhello")
        shell.write(b"exit\r")
        terminal.end(3)
        await tester.published.until(lambda: shell.state == "closed")
        shell.write(b"late")
        assert terminal.typed == b"early\rexit\r" and terminal.closed
        assert [event for event in tester.shell_events() if not isinstance(event, ShellTrackingChanged)] == [
            ShellOpened(1, "pgha2", "postgres"),
            ShellClosed(1, "pgha2", "postgres", 3),
        ]
        assert tester.session.shells.all == []


async def test_slow_drawing_pauses_the_node(harness):
    async with shell_tester(harness, START) as tester:
        may = asyncio.Event()
        drawn = []

        async def draw(data):
            drawn.append(data)
            await may.wait()

        tester.session.shells.open("pgha1", "root", (80, 24), draw)
        await tester.published.until(lambda: harness.lab.nodes["pgha1"].shells)
        (terminal,) = harness.lab.nodes["pgha1"].shells
        for piece in (b"one", b"two", b"three"):
            terminal.say(piece)
        await tester.published.until(lambda: drawn)
        for _ in range(20):
            await asyncio.sleep(0)
        assert drawn == [b"one"]
        may.set()
        await tester.published.until(lambda: len(drawn) == 3)


async def test_shell_that_cannot_open_has_a_reason(harness):
    async with shell_tester(harness, START) as tester:
        with pytest.raises(LabError, match="no node pgha9"):
            tester.session.shells.open("pgha9", "root", (80, 24), tester.draw)
        tester.link("pgha1", "down", "it does not answer.")
        shell = tester.session.shells.open("pgha1", "root", (80, 24), tester.draw)
        await tester.published.until(lambda: shell.state == "closed")
        assert tester.shell_events() == [ShellClosed(1, "pgha1", "root", None, "pgha1: it does not answer.")]
    closed = Session(SessionState("pgha"), connect=harness.connect)
    with pytest.raises(LabError, match="not open yet"):
        closed.shells.open("pgha1", "root", (80, 24), tester.draw)


async def test_busy_node_gets_another_attempt(harness):
    node = harness.lab.nodes["pgha1"]
    opens = node.opens
    attempts = []

    def slow(*args):
        attempts.append(args)
        if len(attempts) == 1:
            raise LabError("the shell did not open in time.", node="pgha1", kind="timeout")
        return opens(*args)

    node.opens = slow
    async with shell_tester(harness, START) as tester:
        shell = tester.session.shells.open("pgha1", "root", (80, 24), tester.draw)
        await tester.published.until(lambda: shell.state == "open")
        assert len(attempts) == 2


async def test_shell_reopens_when_its_node_returns(harness):
    async with shell_tester(harness, START) as tester:
        shell, terminal = await tester.open()
        shell.write(b"select 1")
        terminal.end(None)
        tester.link("pgha2", "down", "it is frozen.")
        await tester.published.until(lambda: shell.state == "lost")
        assert tester.shell_events()[-1] == ShellLost(1, "pgha2", "postgres", "it is frozen.", unsure=8)
        assert b"connection to this shell lost: it is frozen." in tester.drawn and b"last 8 bytes" in tester.drawn
        assert tester.drawn.index(b"\x1b[?1049l") < tester.drawn.index(b"connection to this shell lost")
        shell.write(b"more")
        shell.write(b" and more")
        assert [text for text in tester.published.notices() if "not sent" in text] == [
            "postgres@pgha2: input is not sent: it is frozen."
        ]
        tester.link("pgha2", "connecting")
        tester.link("pgha2", "up")
        await tester.published.until(lambda: shell.state == "open")
        again = harness.lab.nodes["pgha2"].shells[-1]
        assert again is not terminal and again.typed == b"" and terminal.closed
        assert tester.shell_events()[-1] == ShellOpened(1, "pgha2", "postgres", again=True)
        assert b"pgha2 is back. This is a new shell" in tester.drawn
        shell.write(b"x")
        assert again.typed == b"x"


@pytest.mark.parametrize("program", [b"", b"\x1b[?1049h\x1b[2J\x1b[3;5Hvim"], ids=["a command", "a program's screen"])
async def test_lost_shell_keeps_its_output(harness, program):
    pane = TerminalEmulator(60, 12, lambda reply: None)
    async with shell_tester(harness, START) as tester:
        shell, terminal = await tester.open()
        terminal.say(b"first\r\nsecond\r\n$ sleep 60\r\n" + program)
        await tester.published.until(lambda: tester.drawn.endswith(program) and b"sleep" in tester.drawn)
        tester.link("pgha2", "down", "it is frozen.")
        terminal.end(None)
        await tester.published.until(lambda: shell.state == "lost")
        await tester.published.until(lambda: b"lost" in tester.drawn)
    pane.screen.feed(tester.drawn)
    pane.screen.update()
    shown = [line for line in pane.screen.text.splitlines() if line]
    assert shown == ["$ first", "second", "$ sleep 60", "[pghalab: connection to this shell lost: it is frozen.]"]


async def test_short_link_loss_reopens_the_shell(harness):
    async with shell_tester(harness, START) as tester:
        shell, terminal = await tester.open()
        tester.link("pgha2", "down", "it was lost.")
        tester.link("pgha2", "up")
        terminal.end(None)
        await tester.published.until(lambda: len(harness.lab.nodes["pgha2"].shells) == 2 and shell.state == "open")
        kinds = [type(event) for event in tester.shell_events() if not isinstance(event, ShellTrackingChanged)]
        assert kinds == [ShellOpened, ShellLost, ShellOpened]


async def test_killed_shell_stays_closed(harness, monkeypatch):
    monkeypatch.setattr("pghalab.session.shells.open_shells.LINK_REPORT_SECONDS", 0.05)
    async with shell_tester(harness, START) as tester:
        shell, terminal = await tester.open()
        terminal.end(None)
        await tester.published.until(lambda: shell.state == "closed")
        assert tester.shell_events()[-1] == ShellClosed(1, "pgha2", "postgres", None, "it was killed by a signal")
        assert len(harness.lab.nodes["pgha2"].shells) == 1


async def test_close_ends_the_terminal(harness):
    async with shell_tester(harness, START) as tester:
        one, terminal = await tester.open()
        two, other = await tester.open("pgha1", "root")
        assert [shell.number for shell in tester.session.shells.all] == [1, 2]
        await one.close()
        await one.close()
        assert terminal.closed and not other.closed and tester.session.shells.all == [two]
        never = tester.session.shells.open("pgha3", "root", (80, 24), tester.draw)
        await never.close()
        assert never.state == "closed"
    assert other.closed and two.state == "closed"


async def test_typed_command_is_in_the_journal(harness):
    async with shell_tester(harness, START) as tester:
        tester.session.progress_actions.open_step("start")
        _, terminal = await tester.open("pgha1", "root")
        typed = await tester.type(terminal, "ls \x1b[31m/nowhere", "ls: no such\x07 file\n", 2)
        assert typed.step == "start" and typed.command == "ls /nowhere" and typed.status == 2
        started, ended = list(harness.runner.journal.entries())[-2:]
        assert started["event"] == "CommandStarted"
        assert started["typed"] is True
        assert (started["node"], started["user"], started["command"]) == ("pgha1", "root", "ls /nowhere")
        assert Path(started["log"]).read_text() == "ls: no such\x07 file\n"
        assert ended["event"] == "CommandEnded" and ended["ended"]["exit_status"] == 2
        assert "start" not in tester.session.task_runner.runs


async def test_typed_command_completes_the_step(harness):
    async with shell_tester(harness, START) as tester:
        tester.session.progress_actions.open_step("start")
        _, terminal = await tester.open("pgha1")
        await tester.wait_for_checks()
        terminal.begin("nohup etcd &")
        harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
        terminal.finish()
        await tester.published.until(lambda: tester.session.state.steps["start"] == "done")
        await tester.wait_for_checks()
        words = tester.session.state.describe_completion("start")
        assert words.startswith("done by your command in postgres@pgha1, ") and words.count(":") == 2
        run = tester.session.task_runner.runs["start"]
        assert run.outcome == "done" and run.command == "nohup etcd &"
        assert run.facts.startswith("typed in postgres@pgha1 · 0.")
    again = SessionHarness(harness.folder, harness.lab, harness.sources)
    async with shell_tester(again, START) as later:
        assert later.session.state.describe_completion("start") == words


async def test_effect_of_a_typed_command_is_awaited(harness):
    async with shell_tester(harness, substitute(START, {"within: 0.2": "within: 600"})) as tester:
        tester.session.progress_actions.open_step("start")
        _, terminal = await tester.open("pgha1")
        terminal.ran("start etcd", "", 0)
        await tester.published.until(lambda: "start" in tester.session.task_runner.runs)
        run = tester.session.task_runner.runs["start"]
        assert run.awaits_effect and not run.active
        assert run.activity.startswith("checking · typed in postgres@pgha1 · 0.")
        harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
        tester.session.step_watcher.check_soon()
        await tester.published.until(lambda: tester.session.state.describe_completion("start"))
        assert tester.session.task_runner.runs["start"].outcome == "done"
        assert tester.session.state.describe_completion("start").startswith("done by your command")


async def test_command_is_described_as_it_ran(harness):
    step_text = PRINTS.replace("node: pgha2", 'node: "{{leader}}"').replace("member list", "--leader {{leader}}")
    harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    async with shell_tester(harness, step_text) as tester:
        session = tester.session
        step = session.state.course.step("prints")
        session.progress_actions.open_step("prints")
        harness.feed_leader("pgha2")
        before = session.get_command(step)
        assert (before.who, before.text) == ("postgres@pgha2", "etcdctl --leader pgha2")
        _, terminal = await tester.open("pgha2")
        await tester.type(terminal, "PGPASSWORD=hidden etcdctl  --leader pgha2", LISTED)
        harness.feed_leader("pgha3")
        assert session.state.get_target(step).node == "pgha3"
        assert session.get_command(step) == before, "the step shows the command that ran"
        await tester.type(terminal, "echo pgha1 started", LISTED)
        assert session.task_runner.runs["prints"].command == "echo pgha1 started"
        assert session.get_command(step).who == "postgres@pgha3"


async def test_typed_command_without_effect_fails(harness):
    async with shell_tester(harness, START) as tester:
        tester.session.progress_actions.open_step("start")
        _, terminal = await tester.open("pgha1")
        await tester.type(terminal, "start etcd")
        await tester.published.until(lambda: tester.session.task_runner.runs["start"].outcome == "failed")
        assert tester.session.task_runner.runs["start"].reason.startswith("etcd is not running on pgha1")


@pytest.mark.parametrize(("command", "is_awaited"), [("ls -l", False), ("touch /tmp/a", True)])
async def test_no_effect_is_awaited_after_a_navigation_command(harness, monkeypatch, command, is_awaited):
    async with shell_tester(harness, START) as tester:
        step = tester.session.state.course.step("start")
        watcher = tester.session.step_watcher
        monkeypatch.setattr(watcher, "command_ended", Mock())
        monkeypatch.setattr(watcher, "check_now", AsyncMock())
        tester.session.progress_actions.open_step("start")
        _, terminal = await tester.open("pgha1")
        await tester.type(terminal, command)
        await tester.published.until(lambda: not tester.session.command_tracker.is_checking(step))
        watcher.check_now.assert_awaited_with("start")
        assert watcher.command_ended.called is is_awaited


async def test_output_of_an_editor_is_left_out(harness):
    edits = """id: edit
kind: edit
node: pgha1
edit: {ttl: 20}
checks:
  - config: {values: {ttl: 20}}
    within: 0.2"""
    cluster_of_three(harness.lab, harness.sources)
    async with shell_tester(harness, edits) as tester:
        tester.session.progress_actions.open_step("edit")
        _, terminal = await tester.open("pgha1")
        drawn = "\x1b[?1049h\x1b[H~\r\n~\x1b[?1049l"
        await tester.type(terminal, "patronictl edit-config", f"{drawn}+ttl: 21\r\nConfiguration changed\r\n")
        await tester.published.until(lambda: tester.session.task_runner.runs["edit"].outcome == "failed")
        run = tester.session.task_runner.runs["edit"]
        assert run.buffer.lines == ["+ttl: 21", "Configuration changed"] and "ttl is 30" in run.reason


async def test_running_command_can_complete_the_step(harness):
    async with shell_tester(harness, START) as tester:
        tester.session.progress_actions.open_step("start")
        _, terminal = await tester.open("pgha1")
        terminal.begin("etcd")
        await tester.published.until(tester.session.command_tracker.running_command)
        harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
        tester.session.step_watcher.check_soon()
        await tester.published.until(lambda: tester.session.state.describe_completion("start"))
        assert tester.session.task_runner.runs["start"].how is None


async def test_change_without_a_typed_command(harness):
    async with shell_tester(harness, START) as tester:
        tester.session.progress_actions.open_step("start")
        await tester.open("pgha1")
        harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
        tester.session.step_watcher.check_soon()
        await tester.published.until(lambda: tester.session.state.steps["start"] == "done")
        assert tester.session.state.describe_completion("start") == DONE_BY_CHECKS


@pytest.mark.parametrize(
    ("node", "user", "printed", "ahead", "done"),
    [
        ("pgha2", "postgres", LISTED, b"", True),
        ("pgha2", "postgres", "unhealthy\n", b"", False),
        ("pgha1", "postgres", LISTED, b"", True),
        ("pgha2", "root", LISTED, b"", True),
        ("pgha2", "postgres", LISTED, b"etcdctl --write-out=simple member list\rls", True),
    ],
)
async def test_output_completes_a_step(harness, node, user, printed, ahead, done):
    async with shell_tester(harness, PRINTS) as tester:
        tester.session.progress_actions.open_step("prints")
        shell, terminal = await tester.open(node, user)
        shell.write(ahead)
        await tester.type(terminal, "etcdctl --write-out=simple member list", printed)
        assert (tester.session.state.steps["prints"] == "done") is done
        assert (harness.runner.progress.record("prints").output is not None) is done
        assert ("prints" in tester.session.task_runner.runs) is done
        assert bool(tester.session.state.describe_completion("prints")) is done
        await tester.type(terminal, "ls", "nothing\n")
        assert (tester.session.state.steps["prints"] == "done") is done


async def test_failed_command_is_the_last_run(harness):
    async with shell_tester(harness, PRINTS) as tester:
        tester.session.progress_actions.open_step("prints")
        _, terminal = await tester.open()
        await tester.type(terminal, "etcdctl  member list", "connection refused\n", 1)
        run = tester.session.task_runner.runs["prints"]
        assert run.outcome == "failed" and run.buffer.lines == ["connection refused"] and run.reason
        assert harness.runner.progress.record("prints").output == "connection refused\n", "it proves no earlier run"


async def test_typed_input_is_no_output(harness):
    async with shell_tester(harness, PRINTS) as tester:
        tester.session.progress_actions.open_step("prints")
        shell, terminal = await tester.open()
        terminal.begin("cat")
        await tester.published.until(lambda: b"Y2F0" in tester.drawn)
        shell.write(b"pgha1 started\r")
        terminal.say(b"waiting\r\npgha1 started\r\n")
        terminal.finish()
        await tester.published.until(lambda: tester.typed)
        await tester.wait_for_checks()
        assert tester.typed[0].output == "waiting\n"
        assert tester.session.state.steps["prints"] == "todo"


async def test_open_dialogue_completes_a_step(harness, monkeypatch):
    monkeypatch.setattr("pghalab.session.shells.command_tracker.OPEN_STEP_INTERVAL", 0.01)
    async with shell_tester(harness, PRINTS) as tester:
        tester.session.progress_actions.open_step("prints")
        shell, terminal = await tester.open()
        terminal.begin("PGUSER=postgres psql -h pgha1")
        terminal.say(b"postgres=# ")
        await tester.published.until(lambda: b"postgres=#" in tester.drawn)
        shell.write(b"\\du\r")
        terminal.say(LISTED.encode())
        await tester.published.until(lambda: tester.session.state.steps["prints"] == "done")
        assert tester.typed == [], "psql is still open"
        terminal.finish()
        await tester.published.until(lambda: tester.typed)


async def test_pasted_lines_are_separate_commands(harness):
    async with shell_tester(harness, PRINTS) as tester:
        tester.session.progress_actions.open_step("prints")
        shell, terminal = await tester.open()
        shell.write(b"\x1b[200~member\nls\x1b[201~")
        shell.write(b"\r")
        terminal.begin("member")
        terminal.say(LISTED.encode())
        terminal.begin("ls")
        terminal.finish()
        await tester.published.until(lambda: len(tester.typed) == 2)
        await tester.wait_for_checks()
        assert [(typed.command, typed.status) for typed in tester.typed] == [("member", None), ("ls", 0)]
        assert tester.session.state.steps["prints"] == "done"
        assert tester.session.task_runner.runs["prints"].reason == "", "an unknown status is no failure"


async def test_last_line_of_a_command_decides(harness):
    command = "command: |\n  etcdctl member list\n  start etcd"
    starts = "started]}\n  - process: {on: [pgha2], name: etcd}\n    within: 0.1"
    step = substitute(PRINTS, {"command: etcdctl member list": command, "started]}": starts})
    async with shell_tester(harness, step) as tester:
        tester.session.progress_actions.open_step("prints")
        _, terminal = await tester.open()
        terminal.begin("etcdctl member list")
        terminal.say(LISTED.encode())
        terminal.begin("start etcd")
        await tester.published.until(lambda: tester.typed)
        await tester.wait_for_checks()
        assert "prints" not in tester.session.task_runner.runs, "the second line still runs"
        harness.lab.nodes["pgha2"].processes["etcd"] = "postgres"
        terminal.finish()
        await tester.published.until(lambda: len(tester.typed) == 2)
        await tester.wait_for_checks()
        run = tester.session.task_runner.runs["prints"]
        assert run.outcome == "done" and run.command == "etcdctl member list\nstart etcd"


async def test_parallel_commands_in_two_shells(harness):
    async with shell_tester(harness, PRINTS, START) as tester:
        tester.session.progress_actions.open_step("prints")
        _, one = await tester.open()
        _, two = await tester.open("pgha1", "root")
        one.begin("member")
        two.begin("ls")
        one.say(LISTED[:20].encode())
        two.say(b"file\r\n")
        two.finish(1)
        one.say(LISTED[20:].encode())
        one.finish(0)
        await tester.published.until(lambda: len(tester.typed) == 2)
        await tester.wait_for_checks()
        assert {(typed.node, typed.command, typed.status) for typed in tester.typed} == {
            ("pgha2", "member", 0),
            ("pgha1", "ls", 1),
        }
        assert tester.session.state.steps["prints"] == "done"
        assert "postgres@pgha2" in tester.session.state.describe_completion("prints")


async def test_one_line_of_a_step_can_be_retyped(harness):
    several = substitute(PRINTS, {"command: etcdctl member list": "command: |\n  hostname\n  etcdctl endpoint status"})
    async with shell_tester(harness, several) as tester:
        tester.session.progress_actions.open_step("prints")
        _, terminal = await tester.open()
        await tester.type(terminal, "hostname", "pgha1\n")
        await tester.type(terminal, "etcdctl endpoint stats", "unknown command\n", 1)
        await tester.type(terminal, "ls", "nothing\n")
        assert tester.session.state.steps["prints"] == "todo"
        await tester.type(terminal, "etcdctl endpoint status", "started\n")
        assert tester.session.state.steps["prints"] == "done"


async def test_line_that_was_typed_again_in_full_counts_once(harness):
    lines = "command: |\n  hostname | head\n  echo 'all\n  started'"
    async with shell_tester(harness, substitute(PRINTS, {"command: etcdctl member list": lines})) as tester:
        tester.session.progress_actions.open_step("prints")
        _, terminal = await tester.open()
        await tester.type(terminal, "hostname", "unfiltered\n")
        await tester.type(terminal, "hostname | head", "pgha1\n")
        await tester.type(terminal, "echo 'all started'", "all started\n")
        assert harness.runner.progress.record("prints").output == "pgha1\nall started\n"


async def test_lines_of_a_step_typed_one_by_one(harness):
    several = substitute(PRINTS, {"command: etcdctl member list": "command: |\n  hostname\n  etcdctl endpoint status"})
    async with shell_tester(harness, several) as tester:
        tester.session.progress_actions.open_step("prints")
        _, terminal = await tester.open()
        await tester.type(terminal, "echo started", "started\n")
        await tester.type(terminal, "ls", "nothing\n")
        await tester.type(terminal, "hostname", "pgha1\n")
        # Two lines before: the step has no more than two.
        assert harness.runner.progress.record("prints").output is None
        await tester.type(terminal, "echo started", "started\n", 1)
        assert tester.session.state.steps["prints"] == "done"
        run = tester.session.task_runner.runs["prints"]
        assert run.command == "hostname\necho started" and run.buffer.lines == ["pgha1", "started"]
        assert harness.runner.progress.record("prints").output == "pgha1\nstarted\n"
        assert "an error (status 1)" in run.facts and tester.session.state.describe_completion("prints")


async def test_shell_without_marks_is_reported(harness):
    async with shell_tester(harness, PRINTS) as tester:
        shell = tester.session.shells.open("pgha2", "postgres", (80, 24), tester.draw)
        await tester.published.until(lambda: shell.state == "open")
        (terminal,) = harness.lab.nodes["pgha2"].shells
        terminal.say(b"$ ")
        await tester.published.until(lambda: tester.drawn)
        shell.write(b"l")
        assert shell.untracked_reason == ""
        shell.write(b"s\r")
        assert tester.shell_events()[-1] == ShellTrackingChanged(1, "this shell does not report its commands")
        terminal.prompt()
        await tester.published.until(lambda: not shell.untracked_reason)
        assert tester.shell_events()[-1] == ShellTrackingChanged(1)
        terminal.begin("exec sh")
        await tester.published.until(lambda: b"ZXhlYyBzaA" in tester.drawn)
        shell.write(b"etcdctl member list\r")
        assert shell.untracked_reason == "`exec sh` is reading the input"
        terminal.say(LISTED.encode())
        terminal.end(0)
        await tester.published.until(lambda: tester.typed)
        await tester.wait_for_checks()
        assert tester.typed[0].status is None and tester.session.state.steps["prints"] == "todo"


async def test_read_only_console_writes_nothing(harness):
    harness.driver = "another console"
    async with shell_tester(harness, PRINTS) as tester:
        tester.session.progress_actions.open_step("prints")
        _, terminal = await tester.open()
        await tester.type(terminal, "member", LISTED)
        assert tester.session.state.read_only and tester.session.state.steps["prints"] == "todo"
        assert list(harness.runner.journal.entries()) == [] and not (harness.folder / "journal").exists()


async def test_step_run_by_the_console_is_not_typed(harness):
    async with shell_tester(harness, START) as tester:
        tester.session.progress_actions.open_step("start")
        _, terminal = await tester.open("pgha1")
        await tester.type(terminal, "ls")

        harness.lab.nodes["pgha1"].script = starts_etcd
        assert tester.session.task_runner.run_step("start")
        await tester.published.until(
            lambda: tester.session.state.steps["start"] == "done" and not tester.session.task_runner.busy
        )
        await tester.wait_for_checks()
        assert tester.session.state.describe_completion("start") == ""
        assert tester.session.task_runner.runs["start"].typed is False


def test_loop_is_recognised_as_the_shell_stores_it():
    typed = "for n in pgha2 pgha3; do   ssh $n date; done"
    assert split_command(typed) == split_command("for n in pgha2 pgha3; do\n  ssh $n date\ndone\n")
    assert split_command(typed) != split_command("for n in pgha2; do\n  ssh $n date\ndone\n")
