"""A presentation on a lab in memory: its keys, its automatic mode, and the problems that stop it."""

from __future__ import annotations

import asyncio
import re

import pytest

from pghalab.lab.types import CommandResult, LabError, LinkChanged, Output
from pghalab.presenter import step_player
from pghalab.presenter.lab_preparation import SNAPSHOT
from pghalab.presenter.playlist import create_playlist, playlist_from
from pghalab.presenter.presentation import CONTINUED, MIN_PAGE_SECONDS, RESTART_SECONDS
from pghalab.presenter.status import PresentationChanged
from pghalab.presenter.typing_simulator import TypingSpeed
from pghalab.session.events import CommandTyped, NoticePosted, QuestionHidden, QuestionShown, VotesCounted
from pghalab.session.shells.command_tracker import EFFECT_SECONDS
from tests.support.cluster import views
from tests.support.course.patronictl_refusals import RESTART, RESTART_FAILED
from tests.support.course.sample_steps import QUESTION, READ, START
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.board import BECOMES, BashTerminal
from tests.support.fake_lab.course import write_course
from tests.support.fake_lab.shell import FakeTerminal
from tests.support.session.presentation import presentation
from tests.support.substitution import substitute
from tests.support.waiting import until

PRINTS = """id: prints
kind: command
node: pgha2
user: root
command: |
  for node in 1 2; do
  echo $node
  done
checks:
  - output: {contains: ["1", "2"]}
    within: 0.3"""
TWO_COMMANDS = """id: two
kind: command
node: pgha2
command: |
  echo first
  echo second
checks:
  - output: {contains: ["1", "2"]}"""
EVERYWHERE = """id: everywhere
kind: command
node: all
command: hostname
no_check: it only shows"""
WAITS = """id: waits
kind: wait
checks:
  - process: {on: [pgha1], name: etcd, user: postgres}
    within: 0.2"""
GUARDED = """id: guarded
kind: command
node: pgha1
command: rm -rf /pgdata/17/data
guard:
  - process: {on: [pgha1], name: etcd, running: false}
    otherwise: End it first.
guard_reason: It would take the data of a server that runs.
no_check: it empties a directory"""
ETCD_IS_STOPPED = "process: {on: [pgha1], name: etcd, running: false}"
ONLY_IF_STOPPED = f"""id: start
kind: command
node: pgha1
command: |
  start etcd
  echo started
only_if:
  - {ETCD_IS_STOPPED}
    for: start etcd
checks:
  - output: {{contains: ["1"]}}"""


def start_etcd_silently(node, command):
    node.processes.update(etcd="postgres")
    return [CommandResult("exited", 0, 0.1)]


async def test_step_goes_through_its_phases(harness_with_shells):
    async with presentation(harness_with_shells, START, READ) as tester:
        await tester.wait_for("say")
        assert tester.status.does == "type the command" and tester.status.command is not None
        assert (tester.status.command.who, tester.status.command.text) == ("postgres@pgha1", "start etcd")
        assert tester.session.state.shown == "start", "a typed command belongs to the shown step"
        tester.show.next()
        await tester.until(lambda: tester.show.player.is_typing)
        assert tester.is_at("typing") and tester.shell.typed == b""
        tester.advance(0.3)
        assert 0 < len(tester.shell.typed) < len("start etcd") and b"start etcd".startswith(tester.shell.typed)
        await tester.wait_for("ready")
        assert tester.shell.typed == b"start etcd" and tester.status.does == "run the command"
        tester.show.next()
        await tester.wait_for("seen")
        assert tester.shell.entered == ["start etcd"] and tester.session.state.steps["start"] == "done"
        assert [(held.check, held.ok) for held in tester.status.checks] == [("etcd is running", True)]
        assert [command.text for command in tester.status.commands] == ["start etcd"]
        assert harness_with_shells.runner.ran == [], "the console ran no command"
        tester.show.next()
        await tester.wait_for("say", "read")
        assert tester.status.does == "end the presentation" and tester.status.next_step == ""
        tester.show.next()
        assert tester.is_at("over") and tester.status.remaining == 0.0
        assert tester.session.state.steps["read"] == "done"


async def test_each_command_has_its_prompt_and_the_last_one_ends_the_step(harness_with_shells, monkeypatch):
    monkeypatch.setattr(BashTerminal, "slow", True)
    async with presentation(harness_with_shells, TWO_COMMANDS) as tester:
        await tester.wait_for("say")
        await tester.run_command()
        await tester.until(lambda: tester.shell.entered)
        assert tester.shell.entered == ["echo first"] and tester.shell.line == b""
        tester.shell.finish()
        await tester.until(lambda: len(tester.shell.entered) == 2)
        assert tester.is_at("running") and "two" not in tester.session.task_runner.runs
        tester.shell.finish()
        await tester.wait_for("seen")
        assert tester.shell.entered == ["echo first", "echo second"]
        assert [line for line in tester.session.task_runner.runs["two"].buffer.lines if line] == ["1", "2", "1", "2"]


async def test_no_command_follows_a_refusal_of_patronictl(harness_with_shells, monkeypatch):
    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: f"{RESTART_FAILED}\n"))
    async with presentation(
        harness_with_shells, substitute(TWO_COMMANDS, {"echo first": RESTART, '"1", "2"': "Success"})
    ) as tester:
        await tester.wait_for("say")
        await tester.run_command()
        await tester.until(lambda: tester.is_at("stopped"))
        assert tester.shell.entered == [RESTART]
        assert any(RESTART_FAILED in warning for warning in tester.status.warnings)


async def test_no_command_follows_in_a_shell_that_the_presenter_took(harness_with_shells, monkeypatch):
    monkeypatch.setattr(BashTerminal, "slow", True)
    async with presentation(harness_with_shells, TWO_COMMANDS) as tester:
        await tester.wait_for("say")
        await tester.run_command()
        await tester.until(lambda: tester.shell.entered)
        tester.show.player.yield_shell()
        tester.shell.finish()
        await tester.wait_for("seen")
        assert tester.shell.entered == ["echo first"]


async def test_command_of_several_lines_is_typed_whole(harness_with_shells):
    async with presentation(harness_with_shells, PRINTS) as tester:
        await tester.wait_for("say")
        tester.show.next()
        await tester.until(lambda: tester.show.player.is_typing)
        tester.show.next()
        assert tester.is_at("ready") and tester.shell.entered == []
        await tester.until(lambda: tester.shell.line.count(b"\n") == 2)
        tester.show.next()
        await tester.wait_for("seen")
        assert tester.shell.who[1:] == ("root", "pgha2") and len(tester.shell.entered) == 1


async def test_step_runs_until_its_last_line_has_ended(harness_with_shells, monkeypatch):
    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: ""))
    monkeypatch.setattr(BashTerminal, "slow", True)
    # The lines after a subshell are entered together, and bash reports each line when it begins.
    monkeypatch.setattr(BashTerminal, "begin", lambda self, text: FakeTerminal.begin(self, text.partition("\n")[0]))
    async with presentation(
        harness_with_shells, substitute(START, {"command: start etcd": "command: |\n  (ls)\n  start"})
    ) as tester:
        await tester.wait_for("say")
        await tester.run_command()
        tester.shell.begin("start")
        await tester.until(lambda: any(isinstance(event, CommandTyped) for event in tester.published.events))
        tester.advance(EFFECT_SECONDS + 1)
        tester.advance(1.0)
        await asyncio.sleep(0)
        assert "start" not in tester.session.task_runner.runs and tester.is_at("running")
        harness_with_shells.lab.nodes["pgha1"].processes["etcd"] = "postgres"
        tester.shell.finish()
        await tester.wait_for("seen")


async def test_step_that_only_prints_runs_again(harness_with_shells, monkeypatch):
    async with presentation(harness_with_shells, PRINTS) as tester:
        await tester.wait_for("say")
        await tester.run_command()
        await tester.wait_for("seen")
        monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: "nothing\n"))
        tester.show.begin()
        await tester.wait_for("say")
        await tester.until(lambda: tester.session.state.steps["prints"] == "done")
        await tester.run_command()
        await tester.wait_for("stopped")
        assert tester.session.state.is_done("prints"), "it stays done"


async def test_finished_step_runs_again_only_on_request(harness_with_shells):
    harness_with_shells.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    async with presentation(harness_with_shells, START) as tester:
        await tester.wait_for("say")
        await tester.until(lambda: tester.status.does == "show that the step is already done")
        tester.show.next()
        await tester.wait_for("seen")
        assert tester.board.front is None
        tester.show.again()
        await tester.until(lambda: tester.show.player.is_typing)
        tester.show.next()
        tester.show.next()
        await tester.wait_for("seen")
        assert tester.shell.entered == ["start etcd"]
        entries = [entry for entry in harness_with_shells.runner.journal.entries() if entry.get("step") == "start"]
        assert [entry["event"] for entry in entries][-3:] == ["CommandStarted", "CommandEnded", "StepSeen"]
        assert entries[-1]["state"] == "done", "the journal has the state at the end of the step"


async def test_command_that_is_not_needed_is_not_typed(harness_with_shells):
    harness_with_shells.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    async with presentation(harness_with_shells, ONLY_IF_STOPPED) as tester:
        await tester.wait_for("say")
        await tester.run_command()
        await tester.wait_for("seen")
        assert tester.shell.entered == ["echo started"]


async def test_step_without_a_needed_command_only_waits_for_its_checks(harness_with_shells):
    harness_with_shells.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    async with presentation(harness_with_shells, f"{START}\nonly_if:\n  - {ETCD_IS_STOPPED}") as tester:
        await tester.wait_for("say")
        tester.show.next()
        await tester.wait_for("seen")
        tester.show.again()
        await tester.until(lambda: tester.status.commands and tester.is_at("seen"))
        assert tester.board.front is None
        assert [command.text for command in tester.status.commands] == [""]


async def test_typed_command_is_not_entered_when_it_is_no_longer_needed(harness_with_shells):
    async with presentation(harness_with_shells, ONLY_IF_STOPPED) as tester:
        await tester.wait_for("say")
        tester.show.next()
        await tester.wait_for("ready")
        harness_with_shells.lab.nodes["pgha1"].processes["etcd"] = "postgres"
        tester.show.next()
        await tester.wait_for("stopped")
        assert tester.shell.entered == []
        assert "The cluster has changed since the command was typed." in " ".join(tester.status.warnings)


async def test_step_is_done_only_according_to_a_new_check(harness_with_shells):
    harness_with_shells.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    async with presentation(harness_with_shells, START) as tester:
        await tester.wait_for("say")
        await tester.until(lambda: tester.session.state.is_done("start"))
        harness_with_shells.lab.nodes["pgha1"].processes.clear()
        tester.show.next()
        assert tester.status.does == "nothing until the step is ready"
        await tester.until(lambda: tester.show.player.is_typing)
        assert [result.ok for result in tester.session.state.statuses["start"].results] == [False]


async def test_earlier_step_runs_again(harness_with_shells):
    async with presentation(harness_with_shells, START, PRINTS, READ) as tester:
        await tester.wait_for("say")
        for step in ("start", "prints"):
            await tester.wait_for("say", step)
            await tester.run_command()
            await tester.wait_for("seen")
            tester.show.next()
        await tester.wait_for("say", "read")
        for _ in range(3):
            tester.show.back()
        assert tester.status.looking == "start"
        tester.show.again()
        await tester.until(lambda: tester.show.player.is_typing)
        assert tester.show.step.id == "start" and tester.status.looking == ""
        tester.show.next()
        tester.show.next()
        await tester.wait_for("seen")
        entered = [line for shell in harness_with_shells.lab.nodes["pgha1"].shells for line in shell.entered]
        assert entered == ["start etcd", "start etcd"]
        tester.show.next()
        assert tester.is_at("say") and tester.show.step.id == "read", "the presentation returns to its step"


async def test_opening_a_postgres_shell_is_not_recorded(harness_with_shells):
    async with presentation(harness_with_shells, START) as tester:
        await tester.wait_for("say")
        await tester.board.open_shell("pgha1", "root")
        tester.board.type_text(BECOMES)
        tester.board.press_enter()
        tester.shell.end(None)
        await tester.until(lambda: tester.board.problem)
        assert not [
            entry for entry in harness_with_shells.runner.journal.entries() if entry["event"] == "CommandStarted"
        ]


@pytest.mark.parametrize("is_there", [True, False])
async def test_saved_progress_alone_does_not_skip_a_step(harness_with_shells, is_there):
    if is_there:
        harness_with_shells.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    harness_with_shells.done = ["start"]
    async with presentation(harness_with_shells, START) as tester:
        await tester.wait_for("say")
        assert tester.session.state.steps["start"] == "done"
        assert tester.status.does == "type the command" and tester.status.warnings == ()
        tester.show.next()
        tester.show.next()
        if is_there:
            await tester.wait_for("seen")
            assert tester.board.front is None
        else:
            await tester.until(lambda: tester.show.player.is_typing)


async def test_console_runs_steps_that_are_not_typed(harness_with_shells):
    harness_with_shells.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    for node in harness_with_shells.lab.nodes.values():
        node.script = lambda node, command: [Output("stdout", f"{node.name}\n"), CommandResult("exited", 0, 0.1)]
    async with presentation(harness_with_shells, EVERYWHERE, WAITS) as tester:
        await tester.wait_for("say")
        assert tester.status.does == "prepare the step"
        tester.show.next()
        await tester.wait_for("ready")
        tester.show.next()
        assert not tester.show.player.preparing, "a double click runs nothing"
        tester.advance(1.0)
        tester.show.next()
        await tester.wait_for("seen")
        assert [ran.step for ran in harness_with_shells.runner.ran] == ["everywhere"] and tester.board.front is None
        assert tester.status.commands[-1].who == "postgres on every node"
        harness_with_shells.lab.nodes["pgha1"].processes.clear()
        tester.show.next()
        await tester.wait_for("say", "waits")
        tester.show.again()
        await tester.wait_for("running")
        await tester.wait_for("stopped")
        assert "etcd is not running on pgha1" in tester.status.warnings[0]


async def test_question_is_asked_and_revealed(harness_with_shells):
    async with presentation(harness_with_shells, QUESTION, READ) as tester:
        await tester.wait_for("say")
        await tester.until(lambda: tester.status.question is not None)
        shown = [event for event in tester.published.events if isinstance(event, QuestionShown)]
        assert shown == [QuestionShown("quorum", "How many may fail?", ("one", "two"), shown[0].at)]
        tester.session.bus.publish(VotesCounted("another", (9, 9)))
        tester.session.bus.publish(VotesCounted("quorum", (1, 3)))
        asked = tester.status.question
        assert (asked.votes, asked.revealed, asked.right) == ((1, 3), False, 1)
        assert QuestionHidden("quorum") not in tester.published.events
        tester.show.next()
        assert tester.is_at("seen") and QuestionHidden("quorum") in tester.published.events
        asked = tester.status.question
        assert asked.revealed and asked.votes == (1, 3)
        assert tester.session.state.steps["quorum"] == "done"
        tester.advance(0.15)
        tester.show.next()
        assert tester.is_at("seen"), "a double click does not hide the answer"
        tester.advance(MIN_PAGE_SECONDS)
        tester.show.next()
        await tester.wait_for("say", "read")
        assert tester.status.question is None and tester.show.votes == ()


async def test_repeated_question_has_no_votes(harness_with_shells):
    async with presentation(harness_with_shells, QUESTION, READ) as tester:
        await tester.wait_for("say")
        tester.session.bus.publish(VotesCounted("quorum", (1, 3)))
        tester.show.next()
        assert tester.is_at("seen") and tester.show.votes == (1, 3)
        tester.show.again()
        asked = [event for event in tester.published.events if isinstance(event, (QuestionShown, QuestionHidden))]
        assert tester.is_at("say") and tester.show.votes == ()
        assert [type(event) for event in asked] == [QuestionShown, QuestionHidden, QuestionShown]
        assert asked[0] != asked[2]


async def test_skipped_question_is_closed(harness_with_shells):
    async with presentation(harness_with_shells, QUESTION, READ) as tester:
        await tester.wait_for("say")
        tester.show.skip()
        await tester.wait_for("say", "read")
        assert (
            tester.published.events.count(QuestionHidden("quorum")) == 1
            and tester.session.state.steps["quorum"] == "todo"
        )


async def test_going_back_changes_nothing(harness_with_shells):
    async with presentation(harness_with_shells, START, READ) as tester:
        await tester.wait_for("say")
        await tester.run_command()
        await tester.wait_for("seen")
        tester.show.next()
        await tester.wait_for("say", "read")
        seen = []
        for _ in range(4):
            tester.show.back()
            seen.append((tester.status.looking, tester.show.history.page[1]))
        assert seen == [("start", "seen"), ("start", "ready"), ("start", "say"), ("start", "say")]
        assert tester.status.does == "next page" and tester.show.is_suspended
        tester.show.next()
        tester.show.next()
        assert tester.show.history.page[1] == "seen" and tester.show.step.id == "read"
        tester.show.next()
        assert tester.status.looking == "" and tester.is_at("say")
        assert tester.shell.entered == ["start etcd"]
        tester.show.back()
        assert tester.show.present() and tester.status.looking == "" and not tester.show.present()


async def test_pause_black_and_panes_pause_the_typing(harness_with_shells):
    async with presentation(harness_with_shells, START) as tester:
        await tester.wait_for("say")
        tester.show.next()
        await tester.until(lambda: tester.show.player.is_typing)
        for switch in (tester.show.pause, tester.show.toggle_black, tester.show.toggle_cluster):
            switch()
            tester.advance(9.0)
            assert tester.shell.typed == b"" and tester.is_at("typing")
            switch()
        tester.show.toggle_black()
        assert tester.status.black and tester.status.does == "show the step again"
        tester.show.next()
        assert not tester.status.black and tester.shell.typed == b"" and tester.is_at("typing")
        tester.show.toggle_cluster()
        tester.show.back()
        assert not tester.show.cluster and tester.status.looking == ""
        tester.show.pause()
        tester.show.next()
        assert not tester.status.paused and tester.is_at("ready")


async def test_each_key_types_one_character(harness_with_shells):
    async with presentation(harness_with_shells, START) as tester:
        tester.show.type_by_keys()
        await tester.wait_for("say")
        assert not tester.show.keystroke()
        tester.show.next()
        await tester.until(lambda: tester.show.player.is_typing)
        tester.advance(30.0)
        assert tester.shell.typed == b""
        for _ in "start et":
            assert tester.show.keystroke()
        assert tester.shell.typed == b"start et" and tester.is_at("typing")
        assert tester.show.keystroke() and tester.show.keystroke() and not tester.show.keystroke()
        assert tester.is_at("ready") and tester.shell.typed == b"start etcd" and tester.shell.entered == []


async def test_automatic_presentation_turns_pages(harness_with_shells):
    words = "id: read\nkind: read\npause: 60"
    async with presentation(harness_with_shells, words, START, auto=True) as tester:
        await tester.until(lambda: tester.is_at("say"))
        tester.board.pages = 3
        tester.advance(0.2)
        assert tester.board.page == 1
        tester.advance(20.0)
        assert tester.board.page == 2
        tester.advance(10.0)
        assert tester.board.page == 2
        tester.show.pause()
        tester.advance(500.0)
        tester.show.pause()
        assert tester.board.page == 2 and tester.show.step.id == "read"
        tester.advance(10.1)
        assert tester.board.page == 3
        tester.advance(20.1)
        await tester.wait_for("say", "start")
        tester.advance(60.0)
        tester.advance(60.0)
        await tester.until(lambda: tester.show.player.is_typing)
        tester.advance(20.0)
        assert tester.is_at("ready")
        tester.advance(1.1)
        await tester.wait_for("seen")
        tester.advance(60.0)
        tester.advance(60.0)
        assert tester.is_at("over")


async def test_failed_check_stops_the_presentation(harness_with_shells, monkeypatch):
    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: ""))
    async with presentation(harness_with_shells, START, READ, auto=True) as tester:
        await tester.wait_for("say")
        await tester.run_command()
        await tester.wait_for("stopped")
        assert (
            tester.status.warnings[0] == "etcd is not running on pgha1 (expected etcd is running: running as postgres)"
        )
        assert tester.status.does == "next step, although this one failed"
        tester.advance(600.0)
        assert tester.is_at("stopped"), "the presenter decides when to continue"
        # The key for the previous page repeats a stopped step, and its checks are evaluated again.
        tester.show.back()
        assert tester.is_at("say") and not any("etcd" in warning for warning in tester.status.warnings)
        monkeypatch.undo()
        tester.harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
        await tester.run_command()
        await tester.wait_for("seen")


async def test_one_key_continues_after_a_failed_step(harness_with_shells, monkeypatch):
    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: ""))
    async with presentation(harness_with_shells, START, READ) as tester:
        await tester.wait_for("say")
        await tester.run_command()
        await tester.wait_for("stopped")
        tester.show.next()
        assert tester.is_at("say") and tester.show.step.id == "read"
        published = [event.status for event in tester.published.events if isinstance(event, PresentationChanged)]
        assert {status.phase for status in published if status.step == "read"} == {"say"}


async def test_repaired_step_runs_before_the_audience(harness_with_shells, monkeypatch):
    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: ""))
    renamed = {"id: start": "id: database", "start etcd": "start database", "name: etcd": "name: db"}
    database = substitute(START, renamed)

    def obeys(line):
        if "database" in line and "etcd" in harness_with_shells.lab.nodes["pgha1"].processes:
            harness_with_shells.lab.nodes["pgha1"].processes["db"] = "postgres"
        return ""

    def starts(node, command):
        node.processes["etcd"] = "postgres"
        return [CommandResult("exited", 0, 0.1)]

    async with presentation(harness_with_shells, START, database) as tester:
        await tester.wait_for("say")
        tester.show.skip()
        await tester.wait_for("say", "database")
        await tester.run_command()
        await tester.wait_for("stopped")
        tester.show.repair()
        assert tester.is_at("moving")
        await tester.wait_for("stopped")
        assert "Repair the lab: failed" in tester.status.warnings[0], "nothing starts etcd yet"
        assert tester.status.does == "end the presentation, although this one failed"
        harness_with_shells.lab.nodes["pgha1"].script = starts
        monkeypatch.setattr(BashTerminal, "obeys", staticmethod(obeys))
        tester.show.repair()
        await tester.wait_for("seen", "database")
        assert [ran.step for ran in harness_with_shells.runner.ran] == ["start", "start"], (
            "the console runs only what is missing"
        )
        assert tester.shell.entered[-1] == "start database"


async def test_lost_shell_stops_the_presentation(harness_with_shells, monkeypatch):
    monkeypatch.setattr(BashTerminal, "slow", True)
    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: ""))
    async with presentation(harness_with_shells, START) as tester:
        await tester.wait_for("say")
        await tester.run_command()
        node = harness_with_shells.lab.nodes["pgha1"]
        node.link = "down"
        node.link_reason = "ssh does not answer"
        harness_with_shells.lab.tell(LinkChanged("pgha1", "down", node.link_reason))
        tester.shell.end(None)
        await tester.wait_for("stopped")
        assert tester.status.warnings[0] == "pgha1: ssh does not answer"


@pytest.mark.parametrize(
    "step", [substitute(START, {"0.2": "60"}), substitute(WAITS, {"0.2": "60"})], ids=["typed", "waits"]
)
async def test_node_that_dies_ends_the_wait_for_checks(harness_with_shells, monkeypatch, step):
    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: ""))
    async with presentation(harness_with_shells, step, READ) as tester:
        harness_with_shells.feed(views.nodes())
        await tester.wait_for("say")
        if "kind: wait" in step:
            tester.show.next()
            await tester.wait_for("running")
        else:
            await tester.run_command()
        now = tester.now
        harness_with_shells.feed(views.nodes(containers=4))
        assert tester.is_at("stopped") and tester.now == now
        assert tester.status.warnings[0] == "pgha5 is down, so this step cannot finish."
        await tester.session.task_runner.wait()
        tester.show.next()
        await tester.wait_for("say", "read")


async def test_wait_for_a_node_that_was_down_before_ends_too(harness_with_shells):
    async with presentation(harness_with_shells, substitute(WAITS, {"pgha1": "pgha5", "0.2": "60"})) as tester:
        harness_with_shells.lab.put("exited", "pgha5")
        harness_with_shells.feed(views.nodes(containers=4))
        await tester.wait_for("say")
        began = tester.now
        tester.show.next()
        await tester.wait_for("stopped")
        assert tester.now - began < 60, "the time limit of the check"


async def test_stopped_node_stops_the_step_with_its_reason(harness_with_shells):
    harness_with_shells.lab.put("exited", "pgha1")
    async with presentation(harness_with_shells, START) as tester:
        await tester.wait_for("say")
        tester.show.next()
        await tester.wait_for("stopped")
        assert tester.status.warnings[0] == f"pgha1: {harness_with_shells.lab.nodes['pgha1'].link_reason}"


async def test_slow_prompt_is_reported_and_awaited(harness_with_shells):
    node = harness_with_shells.lab.nodes["pgha1"]
    node.opens = FakeTerminal
    async with presentation(harness_with_shells, START) as tester:
        await tester.wait_for("say")
        tester.show.next()
        await tester.until(lambda: node.shells)
        tester.advance(7)
        assert re.fullmatch(r"◐ Waiting for a prompt on pgha1 · \d+ s", tester.status.wait.text)
        assert tester.status.does == "nothing until the step is ready"
        node.shells[-1].prompt()
        await tester.wait_for("ready")
        assert node.shells[-1].typed == b"start etcd" and tester.status.wait is None


async def test_command_may_take_longer_on_a_slow_machine(harness_with_shells, monkeypatch):
    monkeypatch.setattr(BashTerminal, "slow", True)
    monkeypatch.setattr(step_player, "MEASURE_EVERY_SECONDS", 0.01)
    harness_with_shells.lab.slowdown = 10
    async with presentation(harness_with_shells, f"{START}\ntimeout: 20") as tester:
        await tester.wait_for("say")
        await tester.run_command()
        await tester.until(lambda: tester.status.wait and tester.status.wait.text.endswith("slow machine"))
        tester.advance(60.0)
        assert tester.is_at("running")
        tester.advance(70.0)
        assert tester.status.warnings[0] == "The command had not ended after 125 s."


async def test_endless_command_stops_the_presentation(harness_with_shells, monkeypatch):
    monkeypatch.setattr(BashTerminal, "slow", True)
    async with presentation(
        harness_with_shells, substitute(START, {"command: start": "timeout: 20\ncommand: start"}), READ
    ) as tester:
        await tester.wait_for("say")
        await tester.run_command()
        tester.advance(24.0)
        assert tester.is_at("running")
        tester.advance(2.0)
        await tester.wait_for("stopped")
        assert tester.status.warnings[0] == "The command had not ended after 25 s."
        assert harness_with_shells.lab.nodes["pgha1"].shells[-1].typed.endswith(b"\x03")
        tester.show.skip()
        await tester.wait_for("say", "read")


async def test_guard_stops_a_dangerous_command(harness_with_shells):
    harness_with_shells.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    async with presentation(harness_with_shells, GUARDED) as tester:
        await tester.wait_for("say")
        tester.show.next()
        await tester.wait_for("stopped")
        assert tester.status.warnings[0].startswith(
            "It would take the data of a server that runs. Found: etcd is running"
        )
        assert tester.board.front is None, "no command was typed"
        harness_with_shells.lab.nodes["pgha1"].processes.clear()
        tester.show.back()
        tester.show.next()
        await tester.until(lambda: tester.show.player.is_typing)
        tester.show.next()
        # Minutes may pass before the command is run.
        harness_with_shells.lab.nodes["pgha1"].processes["etcd"] = "postgres"
        tester.show.next()
        await tester.wait_for("stopped")
        assert tester.shell.entered == []
        tester.show.skip()
        await tester.until(lambda: tester.shell.line == b"")


async def test_presenter_uses_the_shell(harness_with_shells):
    async with presentation(harness_with_shells, START) as tester:
        await tester.wait_for("say")
        tester.show.next()
        await tester.until(lambda: tester.show.player.is_typing)
        tester.advance(0.3)
        tester.show.enter_shell()
        assert tester.status.own_shell
        tester.advance(9.0)
        assert tester.is_at("typing")
        tester.show.return_from_shell(touched=False)
        tester.show.enter_shell()
        tester.board.front.write(b" something else")
        tester.show.return_from_shell(touched=True)
        await tester.until(lambda: tester.show.player.is_typing)
        assert tester.shell.line == b"", "the typed text is removed"
        tester.show.enter_shell()
        tester.board.front.write(b"\x03start etcd\r")
        await tester.until(lambda: tester.session.state.steps["start"] == "done")
        tester.show.return_from_shell(touched=True)
        await tester.wait_for("seen")
        assert tester.shell.entered == ["start etcd"]


async def test_notes_have_no_checks_of_a_step_that_has_not_run(harness_with_shells):
    guard = (
        "\nguard:\n  - process: {on: [pgha1], name: patroni}\n    otherwise: Start it.\nguard_reason: It needs Patroni."
    )
    async with presentation(harness_with_shells, START + guard) as tester:
        await tester.wait_for("say")
        await tester.until(lambda: tester.session.state.statuses["start"].results)
        assert tester.status.checks == ()
        tester.show.next()
        await tester.wait_for("stopped")
        assert tester.show.is_refused and tester.status.checks == ()


async def test_presentation_continues_where_the_last_one_ended(harness_with_shells):
    steps = START, PRINTS, READ
    async with presentation(harness_with_shells, *steps) as tester:
        await tester.wait_for("say")
        tester.advance(100.0)
        await tester.run_command()
        await tester.wait_for("seen")
        # A killed console closes nothing.
    async with presentation(harness_with_shells, *steps) as tester:
        await tester.wait_for("say", "prints")
        assert tester.status.warnings == (CONTINUED,) and tester.status.elapsed >= 100
        assert harness_with_shells.runner.ran == [] and tester.board.front is None, "nothing runs again"
        tester.show.back()
        assert (tester.status.looking, tester.show.history.page[1]) == ("start", "seen")
        tester.show.present()
        tester.show.skip()
        await tester.wait_for("say", "read")
        assert not tester.show.is_continued and tester.status.warnings == ()
    async with presentation(harness_with_shells, *steps) as tester:
        await tester.wait_for("say", "read")
        tester.show.restart()
        await tester.answer("past the start of lesson 1", yes=False)
        await tester.wait_for("say", "start")
        assert tester.status.elapsed < 100 and not tester.show.is_continued


async def test_completed_or_chosen_presentation_starts_at_its_beginning(harness_with_shells):
    async with presentation(harness_with_shells, READ, START) as tester:
        await tester.wait_for("say", "read")
    async with presentation(harness_with_shells, READ, START) as tester:
        await tester.wait_for("say", "read")
        assert not tester.show.is_continued, "the first page is no place to continue"
        tester.show.next()
        await tester.wait_for("say", "start")
    async with presentation(harness_with_shells, READ, START, start=tester.show.playlist.steps[0]) as tester:
        await tester.wait_for("say", "read")
        tester.show.skip()
        tester.show.skip()
        assert tester.is_at("over")
    async with presentation(harness_with_shells, READ, START) as tester:
        await tester.wait_for("say", "read")
        assert not tester.show.is_continued


async def test_automatic_jump_runs_the_prerequisites(harness_with_shells):
    async with presentation(harness_with_shells, START, READ, QUESTION, auto=True) as tester:
        await tester.wait_for("say")
        harness_with_shells.lab.nodes["pgha1"].script = start_etcd_silently
        tester.show.jump("quorum")
        assert tester.is_at("moving")
        tester.show.jump("read")
        assert tester.show.step.id == "quorum", "only one jump at a time"
        await tester.wait_for("say", "quorum")
        await tester.until(lambda: tester.session.state.is_done("start"))
        with pytest.raises(KeyError):
            tester.show.jump("nowhere")


async def test_end_of_the_presentation_stops_a_jump(harness_with_shells):
    started = asyncio.Event()

    async def hang(node, command):
        yield Output("stdout", "starting\n")
        started.set()
        await asyncio.Event().wait()

    async with presentation(harness_with_shells, START, PRINTS) as tester:
        await tester.wait_for("say")
        harness_with_shells.lab.nodes["pgha1"].script = hang
        tester.show.jump("prints")
        tester.show.next()
        await until(started.is_set)
        tester.show.close()
        await until(lambda: not tester.session.task_runner.busy)
        assert not tester.session.state.is_done("start")


async def test_half_a_presentation_does_not_stop_the_next_one(harness_with_shells):
    """It has ended in the middle of a lesson that puts everything back with its last step."""
    lessons = harness_with_shells.folder.parent / "lessons"
    back = substitute(WAITS, {"id: waits": "id: back", "wait\n": "command\nnode: pgha1\ncommand: start etcd\n"})
    write_course(lessons, PRINTS, back, lesson="earlier")
    file = lessons / "01-earlier.md"
    file.write_text(file.read_text().replace("credit:", "end: back\ncredit:"))
    async with presentation(harness_with_shells, READ) as tester:
        await tester.wait_for("say", "prints")
        await tester.run_command()
        await tester.wait_for("seen")
    harness_with_shells.lab.nodes["pgha1"].script = start_etcd_silently
    async with presentation(harness_with_shells, READ, first=1) as tester:
        await tester.wait_for("say", "read")
        assert tester.session.state.is_done("back")


async def test_jump_to_an_earlier_lesson_keeps_the_history(harness_with_shells):
    write_course(harness_with_shells.folder.parent / "lessons", "id: earlier\nkind: read", lesson="earlier")
    async with presentation(harness_with_shells, READ, first=1) as tester:
        await tester.wait_for("say", "read")
        tester.show.jump("earlier")
        await tester.wait_for("say", "earlier")
        tester.show.back()
        assert tester.status.looking == "read"


async def test_failed_prerequisite_stops_the_presentation(harness_with_shells):
    harness_with_shells.lab.nodes["pgha1"].script = lambda node, command: [CommandResult("exited", 1, 0.1)]
    async with presentation(harness_with_shells, START, PRINTS) as tester:
        await tester.wait_for("say")
        tester.show.jump("prints")
        tester.show.next()
        await tester.wait_for("stopped")
        assert "Prepare the lab: failed" in tester.status.warnings[0] and tester.show.history.page is None
        tester.show.back()
        assert tester.is_at("moving"), "the jump is repeated"
        await tester.wait_for("stopped")
        tester.show.next()
        await tester.wait_for("say", "prints")


async def test_loop_restores_the_lab(harness_with_shells):
    async with presentation(harness_with_shells, START, READ, loop=True, tempo=TypingSpeed(instant=True)) as tester:
        await tester.until(lambda: "restore" in " ".join(harness_with_shells.lab.acted))
        own = [verb for verb in harness_with_shells.lab.acted if SNAPSHOT in verb]
        assert own[:2] == [f"snapshot {SNAPSHOT}", f"restore {SNAPSHOT}"]
        before = tester.now
        await tester.until(lambda: harness_with_shells.lab.acted.count(f"restore {SNAPSHOT}") == 2)
        assert harness_with_shells.lab.acted.count(f"snapshot {SNAPSHOT}") == 1, (
            "one snapshot serves the whole presentation"
        )
        assert tester.status.elapsed <= tester.now - before
    async with presentation(harness_with_shells, START, loop=True, tempo=TypingSpeed(instant=True)) as tester:
        await tester.until(lambda: tester.show.phase != "moving")
        assert f"remove snapshot {SNAPSHOT}" in harness_with_shells.lab.acted, (
            "the snapshot of an earlier presentation is removed"
        )


async def test_loop_restarts_after_a_failed_step(harness_with_shells, monkeypatch):
    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: ""))
    async with presentation(harness_with_shells, START, loop=True, tempo=TypingSpeed(instant=True)) as tester:
        await tester.wait_for("stopped")
        tester.advance(RESTART_SECONDS - 1)
        assert tester.is_at("stopped")
        tester.advance(2.0)
        await tester.until(lambda: f"restore {SNAPSHOT}" in harness_with_shells.lab.acted)


async def test_loop_saves_again_after_a_failed_snapshot(harness_with_shells, monkeypatch):
    async def fail(*_, **__):
        raise LabError("The copy took too long.")

    monkeypatch.setattr(harness_with_shells.lab, "snapshot", fail)
    async with presentation(harness_with_shells, START, loop=True, tempo=TypingSpeed(instant=True)) as tester:
        await tester.wait_for("stopped")
        monkeypatch.delattr(harness_with_shells.lab, "snapshot")
        tester.advance(RESTART_SECONDS + 1)
        await tester.until(lambda: any(SNAPSHOT in verb for verb in harness_with_shells.lab.acted))
        assert next(verb for verb in harness_with_shells.lab.acted if SNAPSHOT in verb) == f"snapshot {SNAPSHOT}"


async def test_notices_are_warnings_for_the_presenter(harness_with_shells):
    async with presentation(harness_with_shells, START) as tester:
        await tester.wait_for("say")
        for number in range(5):
            tester.session.bus.publish(NoticePosted(f"word {number}", "warning"))
        assert tester.status.warnings[-3:] == ("word 2", "word 3", "word 4")


async def test_read_only_console_cannot_present(harness_with_shells):
    harness_with_shells.driver = "The lab is controlled by another console."
    async with presentation(harness_with_shells, START) as tester:
        await tester.wait_for("stopped")
        assert "read-only" in tester.status.warnings[0]


async def test_status_has_elapsed_and_planned_time(harness_with_shells):
    async with presentation(harness_with_shells, READ, START) as tester:
        await tester.wait_for("say")
        assert tester.status.planned == pytest.approx(300.0) == tester.status.remaining, "the lesson's five minutes"
        tester.advance(61.5)
        assert tester.status.elapsed == pytest.approx(61, abs=1)
        tester.show.next()
        await tester.wait_for("say", "start")
        assert 0 < tester.status.remaining < 300


def test_lessons_are_chosen_by_id_or_number():
    course = shipped_course()
    assert [lesson.number for lesson in create_playlist(course, ["etcd-start", "7"]).lessons] == [7, 8]
    assert create_playlist(course, []).lessons == course.lessons
    with pytest.raises(LabError, match="no step `70`") as error:
        create_playlist(course, ["7", "70"])
    assert "7 etcd-config" in str(error.value)
    assert [lesson.number for lesson in playlist_from(course, course.step("etcd-nodelist")).lessons][:2] == [7, 8]
    program = create_playlist(course, ["7", "9"])
    first = program.steps.index(program.lessons[1].steps[0])
    assert not program.is_consecutive(first) and program.is_consecutive(first + 1) and not program.is_consecutive(0)
    assert program.with_lesson(course.lessons[7]).lessons == course.lessons[6:9]
