"""A presentation on a lab in memory: its keys, its automatic mode, and the problems that stop it."""

from __future__ import annotations

import asyncio
import re

import pytest

from pghalab.lab.types import CommandResult, LabError, LinkChanged, Output
from pghalab.presenter import step_player
from pghalab.presenter.countdown import RESTART_SECONDS
from pghalab.presenter.lab_preparation import SNAPSHOT
from pghalab.presenter.playlist import create_playlist, playlist_from
from pghalab.presenter.presentation import MIN_PAGE_SECONDS
from pghalab.presenter.typing_simulator import TypingSpeed
from pghalab.presenter.warnings import CONTINUED
from pghalab.session.events import CommandTyped, NoticePosted, QuestionHidden, QuestionShown, VotesCounted
from pghalab.session.shells.command_tracker import EFFECT_SECONDS
from tests.support.cluster import views
from tests.support.course.patronictl_refusals import RESTART, RESTART_FAILED
from tests.support.course.sample_steps import QUESTION, READ, START
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.course import write_course
from tests.support.fake_lab.projector import BECOMES, BashTerminal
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
        await tester.wait_for("text")
        assert tester.notes.does == "type the command" and tester.notes.command is not None
        assert (tester.notes.command.who, tester.notes.command.text) == ("postgres@pgha1", "start etcd")
        assert tester.session.state.shown == "start", "a typed command belongs to the shown step"
        tester.presentation.press("next")
        await tester.until(lambda: tester.presentation.player.is_typing)
        assert tester.is_at("typing") and tester.shell.typed == b""
        tester.advance(0.3)
        assert 0 < len(tester.shell.typed) < len("start etcd") and b"start etcd".startswith(tester.shell.typed)
        await tester.wait_for("ready")
        assert tester.shell.typed == b"start etcd" and tester.notes.does == "run the command"
        tester.presentation.press("next")
        await tester.wait_for("result")
        assert tester.shell.entered == ["start etcd"] and tester.session.state.steps["start"] == "done"
        assert [(held.check, held.ok) for held in tester.notes.checks] == [("etcd is running", True)]
        assert [command.text for command in tester.notes.commands] == ["start etcd"]
        assert harness_with_shells.runner.ran == [], "the console ran no command"
        tester.presentation.press("next")
        await tester.wait_for("text", "read")
        assert tester.notes.does == "end the presentation" and tester.notes.next_step == ""
        tester.presentation.press("next")
        assert tester.is_at("ended") and tester.notes.remaining == 0.0
        assert tester.session.state.steps["read"] == "done"


async def test_each_command_has_its_prompt_and_the_last_one_ends_the_step(harness_with_shells, monkeypatch):
    monkeypatch.setattr(BashTerminal, "slow", True)
    async with presentation(harness_with_shells, TWO_COMMANDS) as tester:
        await tester.wait_for("text")
        await tester.run_command()
        await tester.until(lambda: tester.shell.entered)
        assert tester.shell.entered == ["echo first"] and tester.shell.line == b""
        tester.shell.finish()
        await tester.until(lambda: len(tester.shell.entered) == 2)
        assert tester.is_at("running") and "two" not in tester.session.task_runner.runs
        tester.shell.finish()
        await tester.wait_for("result")
        assert tester.shell.entered == ["echo first", "echo second"]
        assert [line for line in tester.session.task_runner.runs["two"].buffer.lines if line] == ["1", "2", "1", "2"]


async def test_no_command_follows_a_refusal_of_patronictl(harness_with_shells, monkeypatch):
    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: f"{RESTART_FAILED}\n"))
    async with presentation(
        harness_with_shells, substitute(TWO_COMMANDS, {"echo first": RESTART, '"1", "2"': "Success"})
    ) as tester:
        await tester.wait_for("text")
        await tester.run_command()
        await tester.until(lambda: tester.is_at("failed"))
        assert tester.shell.entered == [RESTART]
        assert any(RESTART_FAILED in warning for warning in tester.notes.warnings)


async def test_no_command_follows_in_a_shell_that_the_presenter_took(harness_with_shells, monkeypatch):
    monkeypatch.setattr(BashTerminal, "slow", True)
    async with presentation(harness_with_shells, TWO_COMMANDS) as tester:
        await tester.wait_for("text")
        await tester.run_command()
        await tester.until(lambda: tester.shell.entered)
        tester.presentation.player.yield_shell()
        tester.shell.finish()
        await tester.wait_for("result")
        assert tester.shell.entered == ["echo first"]


async def test_command_of_several_lines_is_typed_whole(harness_with_shells):
    async with presentation(harness_with_shells, PRINTS) as tester:
        await tester.wait_for("text")
        tester.presentation.press("next")
        await tester.until(lambda: tester.presentation.player.is_typing)
        tester.presentation.press("next")
        assert tester.is_at("ready") and tester.shell.entered == []
        await tester.until(lambda: tester.shell.line.count(b"\n") == 2)
        tester.presentation.press("next")
        await tester.wait_for("result")
        assert tester.shell.who[1:] == ("root", "pgha2") and len(tester.shell.entered) == 1


async def test_step_runs_until_its_last_line_has_ended(harness_with_shells, monkeypatch):
    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: ""))
    monkeypatch.setattr(BashTerminal, "slow", True)
    # The lines after a subshell are entered together, and bash reports each line when it begins.
    monkeypatch.setattr(BashTerminal, "begin", lambda self, text: FakeTerminal.begin(self, text.partition("\n")[0]))
    async with presentation(
        harness_with_shells, substitute(START, {"command: start etcd": "command: |\n  (ls)\n  start"})
    ) as tester:
        await tester.wait_for("text")
        await tester.run_command()
        tester.shell.begin("start")
        await tester.until(lambda: any(isinstance(event, CommandTyped) for event in tester.published.events))
        tester.advance(EFFECT_SECONDS + 1)
        tester.advance(1.0)
        await asyncio.sleep(0)
        assert "start" not in tester.session.task_runner.runs and tester.is_at("running")
        harness_with_shells.lab.nodes["pgha1"].processes["etcd"] = "postgres"
        tester.shell.finish()
        await tester.wait_for("result")


async def test_step_that_only_prints_runs_again(harness_with_shells, monkeypatch):
    async with presentation(harness_with_shells, PRINTS) as tester:
        await tester.wait_for("text")
        await tester.run_command()
        await tester.wait_for("result")
        monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: "nothing\n"))
        tester.presentation.press("restart")
        await tester.wait_for("text")
        await tester.until(lambda: tester.session.state.steps["prints"] == "done")
        await tester.run_command()
        await tester.wait_for("failed")
        assert tester.session.state.is_done("prints"), "it stays done"


async def test_finished_step_runs_again_only_on_request(harness_with_shells):
    harness_with_shells.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    async with presentation(harness_with_shells, START) as tester:
        await tester.wait_for("text")
        await tester.until(lambda: tester.notes.does == "show that the step is already done")
        tester.presentation.press("next")
        await tester.wait_for("result")
        assert tester.projector.front is None
        tester.presentation.press("again")
        await tester.until(lambda: tester.presentation.player.is_typing)
        tester.presentation.press("next")
        tester.presentation.press("next")
        await tester.wait_for("result")
        assert tester.shell.entered == ["start etcd"]
        entries = [entry for entry in harness_with_shells.runner.journal.entries() if entry.get("step") == "start"]
        assert [entry["event"] for entry in entries][-3:] == ["CommandStarted", "CommandEnded", "StepSeen"]
        assert entries[-1]["state"] == "done", "the journal has the state at the end of the step"


async def test_command_that_is_not_needed_is_not_typed(harness_with_shells):
    harness_with_shells.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    async with presentation(harness_with_shells, ONLY_IF_STOPPED) as tester:
        await tester.wait_for("text")
        await tester.run_command()
        await tester.wait_for("result")
        assert tester.shell.entered == ["echo started"]


async def test_step_without_a_needed_command_only_waits_for_its_checks(harness_with_shells):
    harness_with_shells.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    async with presentation(harness_with_shells, f"{START}\nonly_if:\n  - {ETCD_IS_STOPPED}") as tester:
        await tester.wait_for("text")
        tester.presentation.press("next")
        await tester.wait_for("result")
        tester.presentation.press("again")
        await tester.until(lambda: tester.notes.commands and tester.is_at("result"))
        assert tester.projector.front is None
        assert [command.text for command in tester.notes.commands] == [""]


async def test_typed_command_is_not_entered_when_it_is_no_longer_needed(harness_with_shells):
    async with presentation(harness_with_shells, ONLY_IF_STOPPED) as tester:
        await tester.wait_for("text")
        tester.presentation.press("next")
        await tester.wait_for("ready")
        harness_with_shells.lab.nodes["pgha1"].processes["etcd"] = "postgres"
        tester.presentation.press("next")
        await tester.wait_for("refused")
        assert tester.shell.entered == []
        assert "The cluster has changed since the command was typed." in " ".join(tester.notes.warnings)


async def test_step_is_done_only_according_to_a_new_check(harness_with_shells):
    harness_with_shells.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    async with presentation(harness_with_shells, START) as tester:
        await tester.wait_for("text")
        await tester.until(lambda: tester.session.state.is_done("start"))
        harness_with_shells.lab.nodes["pgha1"].processes.clear()
        tester.presentation.press("next")
        assert tester.notes.does == "nothing until the step is ready"
        await tester.until(lambda: tester.presentation.player.is_typing)
        assert [result.ok for result in tester.session.state.statuses["start"].results] == [False]


async def test_earlier_step_runs_again(harness_with_shells):
    async with presentation(harness_with_shells, START, PRINTS, READ) as tester:
        await tester.wait_for("text")
        for step in ("start", "prints"):
            await tester.wait_for("text", step)
            await tester.run_command()
            await tester.wait_for("result")
            tester.presentation.press("next")
        await tester.wait_for("text", "read")
        for _ in range(3):
            tester.presentation.press("back")
        assert tester.notes.looking == "start"
        tester.presentation.press("again")
        await tester.until(lambda: tester.presentation.player.is_typing)
        assert tester.presentation.position.step.id == "start" and tester.notes.looking == ""
        tester.presentation.press("next")
        tester.presentation.press("next")
        await tester.wait_for("result")
        entered = [line for shell in harness_with_shells.lab.nodes["pgha1"].shells for line in shell.entered]
        assert entered == ["start etcd", "start etcd"]
        tester.presentation.press("next")
        assert tester.is_at("text") and tester.presentation.position.step.id == "read", (
            "the presentation returns to its step"
        )


async def test_opening_a_postgres_shell_is_not_recorded(harness_with_shells):
    async with presentation(harness_with_shells, START) as tester:
        await tester.wait_for("text")
        await tester.projector.open_shell(tester.presentation.position.step, "pgha1", "root")
        tester.projector.type_text(BECOMES)
        tester.projector.press_enter()
        tester.shell.end(None)
        await tester.until(lambda: tester.projector.problem)
        assert not [
            entry for entry in harness_with_shells.runner.journal.entries() if entry["event"] == "CommandStarted"
        ]


@pytest.mark.parametrize("is_there", [True, False])
async def test_saved_progress_alone_does_not_skip_a_step(harness_with_shells, is_there):
    if is_there:
        harness_with_shells.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    harness_with_shells.done = ["start"]
    async with presentation(harness_with_shells, START) as tester:
        await tester.wait_for("text")
        assert tester.session.state.steps["start"] == "done"
        assert tester.notes.does == "type the command" and tester.notes.warnings == ()
        tester.presentation.press("next")
        tester.presentation.press("next")
        if is_there:
            await tester.wait_for("result")
            assert tester.projector.front is None
        else:
            await tester.until(lambda: tester.presentation.player.is_typing)


async def test_console_runs_steps_that_are_not_typed(harness_with_shells):
    harness_with_shells.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    for node in harness_with_shells.lab.nodes.values():
        node.script = lambda node, command: [Output("stdout", f"{node.name}\n"), CommandResult("exited", 0, 0.1)]
    async with presentation(harness_with_shells, EVERYWHERE, WAITS) as tester:
        await tester.wait_for("text")
        assert tester.notes.does == "prepare the step"
        tester.presentation.press("next")
        await tester.wait_for("ready")
        tester.presentation.press("next")
        assert not tester.presentation.player.is_busy, "a double click runs nothing"
        tester.advance(1.0)
        tester.presentation.press("next")
        await tester.wait_for("result")
        assert [ran.step for ran in harness_with_shells.runner.ran] == ["everywhere"] and tester.projector.front is None
        assert tester.notes.commands[-1].who == "postgres on every node"
        harness_with_shells.lab.nodes["pgha1"].processes.clear()
        tester.presentation.press("next")
        await tester.wait_for("text", "waits")
        tester.presentation.press("again")
        await tester.wait_for("running")
        await tester.wait_for("failed")
        assert "etcd is not running on pgha1" in tester.notes.warnings[0]


async def test_question_is_asked_and_revealed(harness_with_shells):
    async with presentation(harness_with_shells, QUESTION, READ) as tester:
        await tester.wait_for("text")
        await tester.until(lambda: tester.notes.question is not None)
        shown = [event for event in tester.published.events if isinstance(event, QuestionShown)]
        assert shown == [QuestionShown("quorum", "How many may fail?", ("one", "two"), shown[0].at)]
        tester.session.bus.publish(VotesCounted("another", (9, 9)))
        tester.session.bus.publish(VotesCounted("quorum", (1, 3)))
        asked = tester.notes.question
        assert (asked.votes, asked.revealed, asked.right) == ((1, 3), False, 1)
        assert QuestionHidden("quorum") not in tester.published.events
        tester.presentation.press("next")
        assert tester.is_at("result") and QuestionHidden("quorum") in tester.published.events
        asked = tester.notes.question
        assert asked.revealed and asked.votes == (1, 3)
        assert tester.session.state.steps["quorum"] == "done"
        tester.advance(0.15)
        tester.presentation.press("next")
        assert tester.is_at("result"), "a double click does not hide the answer"
        tester.advance(MIN_PAGE_SECONDS)
        tester.presentation.press("next")
        await tester.wait_for("text", "read")
        assert tester.notes.question is None and tester.presentation.status.votes_by_step == {"quorum": (1, 3)}


async def test_repeated_question_has_no_votes(harness_with_shells):
    async with presentation(harness_with_shells, QUESTION, READ) as tester:
        await tester.wait_for("text")
        tester.session.bus.publish(VotesCounted("quorum", (1, 3)))
        tester.presentation.press("next")
        assert tester.is_at("result") and tester.notes.question.votes == (1, 3)
        tester.presentation.press("again")
        asked = [event for event in tester.published.events if isinstance(event, (QuestionShown, QuestionHidden))]
        assert tester.is_at("text") and tester.notes.question.votes == ()
        assert [type(event) for event in asked] == [QuestionShown, QuestionHidden, QuestionShown]
        assert asked[0] != asked[2]


async def test_skipped_question_is_closed(harness_with_shells):
    async with presentation(harness_with_shells, QUESTION, READ) as tester:
        await tester.wait_for("text")
        tester.presentation.press("skip")
        await tester.wait_for("text", "read")
        assert (
            tester.published.events.count(QuestionHidden("quorum")) == 1
            and tester.session.state.steps["quorum"] == "todo"
        )


async def test_going_back_changes_nothing(harness_with_shells):
    async with presentation(harness_with_shells, START, READ) as tester:
        await tester.wait_for("text")
        await tester.run_command()
        await tester.wait_for("result")
        tester.presentation.press("next")
        await tester.wait_for("text", "read")
        seen = []
        for _ in range(4):
            tester.presentation.press("back")
            seen.append((tester.notes.looking, tester.presentation.position.earlier.phase))
        assert seen == [("start", "result"), ("start", "ready"), ("start", "text"), ("start", "text")]
        assert tester.notes.does == "next page"
        tester.presentation.press("next")
        tester.presentation.press("next")
        assert tester.presentation.position.earlier.phase == "result" and tester.presentation.position.step.id == "read"
        tester.presentation.press("next")
        assert tester.notes.looking == "" and tester.is_at("text")
        assert tester.shell.entered == ["start etcd"]
        tester.presentation.press("back")
        assert tester.presentation.show_step() and tester.notes.looking == "" and not tester.presentation.show_step()


async def test_pause_black_and_panes_pause_the_typing(harness_with_shells):
    async with presentation(harness_with_shells, START) as tester:
        await tester.wait_for("text")
        tester.presentation.press("next")
        await tester.until(lambda: tester.presentation.player.is_typing)
        for key in ("pause", "black", "cluster"):
            tester.presentation.press(key)
            tester.advance(9.0)
            assert tester.shell.typed == b"" and tester.is_at("typing")
            tester.presentation.press(key)
        tester.presentation.press("black")
        assert tester.notes.switches.black and tester.notes.does == "show the step again"
        tester.presentation.press("next")
        assert not tester.notes.switches.black and tester.shell.typed == b"" and tester.is_at("typing")
        tester.presentation.press("cluster")
        tester.presentation.press("back")
        assert not tester.presentation.switches.cluster and tester.notes.looking == ""
        tester.presentation.press("pause")
        tester.presentation.press("next")
        assert not tester.notes.switches.paused and tester.is_at("ready")


async def test_each_key_types_one_character(harness_with_shells):
    async with presentation(harness_with_shells, START) as tester:
        tester.presentation.set_switches(by_keys=True)
        await tester.wait_for("text")
        assert not tester.presentation.keystroke()
        tester.presentation.press("next")
        await tester.until(lambda: tester.presentation.player.is_typing)
        tester.advance(30.0)
        assert tester.shell.typed == b""
        for _ in "start et":
            assert tester.presentation.keystroke()
        assert tester.shell.typed == b"start et" and tester.is_at("typing")
        assert (
            tester.presentation.keystroke() and tester.presentation.keystroke() and not tester.presentation.keystroke()
        )
        assert tester.is_at("ready") and tester.shell.typed == b"start etcd" and tester.shell.entered == []


async def test_automatic_presentation_turns_pages(harness_with_shells):
    words = "id: read\nkind: read\npause: 60"
    async with presentation(harness_with_shells, words, START, auto=True) as tester:
        await tester.until(lambda: tester.is_at("text"))
        tester.projector.pages = 3
        tester.advance(0.2)
        assert tester.projector.page == 1
        tester.advance(20.0)
        assert tester.projector.page == 2
        tester.advance(10.0)
        assert tester.projector.page == 2
        tester.presentation.press("pause")
        tester.advance(500.0)
        tester.presentation.press("pause")
        assert tester.projector.page == 2 and tester.presentation.position.step.id == "read"
        tester.advance(10.1)
        assert tester.projector.page == 3
        tester.advance(20.1)
        await tester.wait_for("text", "start")
        tester.advance(60.0)
        tester.advance(60.0)
        await tester.until(lambda: tester.presentation.player.is_typing)
        tester.advance(20.0)
        assert tester.is_at("ready")
        tester.advance(1.1)
        await tester.wait_for("result")
        tester.advance(60.0)
        tester.advance(60.0)
        assert tester.is_at("ended")


async def test_failed_check_stops_the_presentation(harness_with_shells, monkeypatch):
    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: ""))
    async with presentation(harness_with_shells, START, READ, auto=True) as tester:
        await tester.wait_for("text")
        await tester.run_command()
        await tester.wait_for("failed")
        assert (
            tester.notes.warnings[0] == "etcd is not running on pgha1 (expected etcd is running: running as postgres)"
        )
        assert tester.notes.does == "next step, although this one failed"
        tester.advance(600.0)
        assert tester.is_at("failed"), "the presenter decides when to continue"
        # The key for the previous page repeats a stopped step, and its checks are evaluated again.
        tester.presentation.press("back")
        assert tester.is_at("text") and not any("etcd" in warning for warning in tester.notes.warnings)
        monkeypatch.undo()
        tester.harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
        await tester.run_command()
        await tester.wait_for("result")


async def test_one_key_continues_after_a_failed_step(harness_with_shells, monkeypatch):
    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: ""))
    async with presentation(harness_with_shells, START, READ) as tester:
        await tester.wait_for("text")
        await tester.run_command()
        await tester.wait_for("failed")
        tester.presentation.press("next")
        assert tester.is_at("text") and tester.presentation.position.step.id == "read"
        assert {status.position.phase for status in tester.statuses if status.position.step.id == "read"} == {"text"}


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
        await tester.wait_for("text")
        tester.presentation.press("skip")
        await tester.wait_for("text", "database")
        await tester.run_command()
        await tester.wait_for("failed")
        tester.presentation.press("repair")
        assert tester.is_at("preparing")
        await tester.wait_for("failed")
        assert "Repair the lab: failed" in tester.notes.warnings[0], "nothing starts etcd yet"
        assert tester.notes.does == "end the presentation, although this one failed"
        harness_with_shells.lab.nodes["pgha1"].script = starts
        monkeypatch.setattr(BashTerminal, "obeys", staticmethod(obeys))
        tester.presentation.press("repair")
        await tester.wait_for("result", "database")
        assert [ran.step for ran in harness_with_shells.runner.ran] == ["start", "start"], (
            "the console runs only what is missing"
        )
        assert tester.shell.entered[-1] == "start database"


async def test_lost_shell_stops_the_presentation(harness_with_shells, monkeypatch):
    monkeypatch.setattr(BashTerminal, "slow", True)
    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: ""))
    async with presentation(harness_with_shells, START) as tester:
        await tester.wait_for("text")
        await tester.run_command()
        node = harness_with_shells.lab.nodes["pgha1"]
        node.link = "down"
        node.link_reason = "ssh does not answer"
        harness_with_shells.lab.tell(LinkChanged("pgha1", "down", node.link_reason))
        tester.shell.end(None)
        await tester.wait_for("failed")
        assert tester.notes.warnings[0] == "pgha1: ssh does not answer"


@pytest.mark.parametrize(
    "step", [substitute(START, {"0.2": "60"}), substitute(WAITS, {"0.2": "60"})], ids=["typed", "waits"]
)
async def test_node_that_dies_ends_the_wait_for_checks(harness_with_shells, monkeypatch, step):
    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: ""))
    async with presentation(harness_with_shells, step, READ) as tester:
        harness_with_shells.feed(views.nodes())
        await tester.wait_for("text")
        if "kind: wait" in step:
            tester.presentation.press("next")
            await tester.wait_for("running")
        else:
            await tester.run_command()
        now = tester.now
        harness_with_shells.feed(views.nodes(containers=4))
        assert tester.is_at("failed") and tester.now == now
        assert tester.notes.warnings[0] == "pgha5 is down, so this step cannot finish."
        await tester.session.task_runner.wait()
        tester.presentation.press("next")
        await tester.wait_for("text", "read")


async def test_wait_for_a_node_that_was_down_before_ends_too(harness_with_shells):
    async with presentation(harness_with_shells, substitute(WAITS, {"pgha1": "pgha5", "0.2": "60"})) as tester:
        harness_with_shells.lab.put("exited", "pgha5")
        harness_with_shells.feed(views.nodes(containers=4))
        await tester.wait_for("text")
        began = tester.now
        tester.presentation.press("next")
        await tester.wait_for("failed")
        assert tester.now - began < 60, "the time limit of the check"


async def test_stopped_node_stops_the_step_with_its_reason(harness_with_shells):
    harness_with_shells.lab.put("exited", "pgha1")
    async with presentation(harness_with_shells, START) as tester:
        await tester.wait_for("text")
        tester.presentation.press("next")
        await tester.wait_for("refused")
        assert tester.notes.warnings[0] == f"pgha1: {harness_with_shells.lab.nodes['pgha1'].link_reason}"


async def test_slow_prompt_is_reported_and_awaited(harness_with_shells):
    node = harness_with_shells.lab.nodes["pgha1"]
    node.opens = FakeTerminal
    async with presentation(harness_with_shells, START) as tester:
        await tester.wait_for("text")
        tester.presentation.press("next")
        await tester.until(lambda: node.shells)
        tester.advance(7)
        assert re.fullmatch(r"◐ Waiting for a prompt on pgha1 · \d+ s", tester.notes.wait.text)
        assert tester.notes.does == "nothing until the step is ready"
        node.shells[-1].prompt()
        await tester.wait_for("ready")
        assert node.shells[-1].typed == b"start etcd" and tester.notes.wait is None


async def test_command_may_take_longer_on_a_slow_machine(harness_with_shells, monkeypatch):
    monkeypatch.setattr(BashTerminal, "slow", True)
    monkeypatch.setattr(step_player, "MEASURE_EVERY_SECONDS", 0.01)
    harness_with_shells.lab.slowdown = 10
    async with presentation(harness_with_shells, f"{START}\ntimeout: 20") as tester:
        await tester.wait_for("text")
        await tester.run_command()
        await tester.until(lambda: tester.notes.wait and tester.notes.wait.text.endswith("slow machine"))
        tester.advance(60.0)
        assert tester.is_at("running")
        tester.advance(70.0)
        assert tester.notes.warnings[0] == "The command had not ended after 125 s."


async def test_endless_command_stops_the_presentation(harness_with_shells, monkeypatch):
    monkeypatch.setattr(BashTerminal, "slow", True)
    async with presentation(
        harness_with_shells, substitute(START, {"command: start": "timeout: 20\ncommand: start"}), READ
    ) as tester:
        await tester.wait_for("text")
        await tester.run_command()
        tester.advance(24.0)
        assert tester.is_at("running")
        tester.advance(2.0)
        await tester.wait_for("failed")
        assert tester.notes.warnings[0] == "The command had not ended after 25 s."
        assert harness_with_shells.lab.nodes["pgha1"].shells[-1].typed.endswith(b"\x03")
        tester.presentation.press("skip")
        await tester.wait_for("text", "read")


async def test_guard_stops_a_dangerous_command(harness_with_shells):
    harness_with_shells.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    async with presentation(harness_with_shells, GUARDED) as tester:
        await tester.wait_for("text")
        tester.presentation.press("next")
        await tester.wait_for("refused")
        assert tester.notes.warnings[0].startswith(
            "It would take the data of a server that runs. Found: etcd is running"
        )
        assert tester.projector.front is None, "no command was typed"
        harness_with_shells.lab.nodes["pgha1"].processes.clear()
        tester.presentation.press("back")
        tester.presentation.press("next")
        await tester.until(lambda: tester.presentation.player.is_typing)
        tester.presentation.press("next")
        # Minutes may pass before the command is run.
        harness_with_shells.lab.nodes["pgha1"].processes["etcd"] = "postgres"
        tester.presentation.press("next")
        await tester.wait_for("refused")
        assert tester.shell.entered == []
        tester.presentation.press("skip")
        await tester.until(lambda: tester.shell.line == b"")


async def test_presenter_uses_the_shell(harness_with_shells):
    async with presentation(harness_with_shells, START) as tester:
        await tester.wait_for("text")
        tester.presentation.press("next")
        await tester.until(lambda: tester.presentation.player.is_typing)
        tester.advance(0.3)
        tester.presentation.set_switches(own_shell=True)
        assert tester.notes.switches.own_shell
        tester.advance(9.0)
        assert tester.is_at("typing")
        tester.presentation.return_from_shell(touched=False)
        tester.presentation.set_switches(own_shell=True)
        tester.projector.front.write(b" something else")
        tester.presentation.return_from_shell(touched=True)
        await tester.until(lambda: tester.presentation.player.is_typing)
        assert tester.shell.line == b"", "the typed text is removed"
        tester.presentation.set_switches(own_shell=True)
        tester.projector.front.write(b"\x03start etcd\r")
        await tester.until(lambda: tester.session.state.steps["start"] == "done")
        tester.presentation.return_from_shell(touched=True)
        await tester.wait_for("result")
        assert tester.shell.entered == ["start etcd"]


async def test_notes_have_no_checks_of_a_step_that_has_not_run(harness_with_shells):
    guard = (
        "\nguard:\n  - process: {on: [pgha1], name: patroni}\n    otherwise: Start it.\nguard_reason: It needs Patroni."
    )
    async with presentation(harness_with_shells, START + guard) as tester:
        await tester.wait_for("text")
        await tester.until(lambda: tester.session.state.statuses["start"].results)
        assert tester.notes.checks == ()
        tester.presentation.press("next")
        await tester.wait_for("refused")
        assert tester.notes.checks == ()


async def test_presentation_continues_where_the_last_one_ended(harness_with_shells):
    steps = START, PRINTS, READ
    async with presentation(harness_with_shells, *steps) as tester:
        await tester.wait_for("text")
        tester.advance(100.0)
        await tester.run_command()
        await tester.wait_for("result")
        # A killed console closes nothing.
    async with presentation(harness_with_shells, *steps) as tester:
        await tester.wait_for("text", "prints")
        assert tester.notes.warnings == (CONTINUED,) and tester.notes.elapsed >= 100
        assert harness_with_shells.runner.ran == [] and tester.projector.front is None, "nothing runs again"
        tester.presentation.press("back")
        assert (tester.notes.looking, tester.presentation.position.earlier.phase) == ("start", "result")
        tester.presentation.show_step()
        tester.presentation.press("skip")
        await tester.wait_for("text", "read")
        assert not tester.presentation.position.is_continued and tester.notes.warnings == ()
    async with presentation(harness_with_shells, *steps) as tester:
        await tester.wait_for("text", "read")
        tester.presentation.press("restart")
        await tester.answer("past the start of lesson 1", yes=False)
        await tester.wait_for("text", "start")
        assert tester.notes.elapsed < 100 and not tester.presentation.position.is_continued


async def test_completed_or_chosen_presentation_starts_at_its_beginning(harness_with_shells):
    async with presentation(harness_with_shells, READ, START) as tester:
        await tester.wait_for("text", "read")
    async with presentation(harness_with_shells, READ, START) as tester:
        await tester.wait_for("text", "read")
        assert not tester.presentation.position.is_continued, "the first page is no place to continue"
        tester.presentation.press("next")
        await tester.wait_for("text", "start")
    async with presentation(
        harness_with_shells, READ, START, start=tester.presentation.position.playlist.steps[0]
    ) as tester:
        await tester.wait_for("text", "read")
        tester.presentation.press("skip")
        tester.presentation.press("skip")
        assert tester.is_at("ended")
    async with presentation(harness_with_shells, READ, START) as tester:
        await tester.wait_for("text", "read")
        assert not tester.presentation.position.is_continued


async def test_automatic_detour_runs_the_prerequisites_of_its_first_command(harness_with_shells):
    async with presentation(harness_with_shells, START, READ, PRINTS, auto=True) as tester:
        await tester.wait_for("text")
        harness_with_shells.lab.nodes["pgha1"].script = start_etcd_silently
        tester.presentation.jump("prints")
        assert tester.is_at("text") and harness_with_shells.runner.ran == []
        tester.advance(600)
        tester.presentation.jump("read")
        assert tester.is_at("preparing") and tester.presentation.position.step.id == "prints", "only one jump at a time"
        await tester.wait_for("ready", "prints")
        assert tester.session.state.is_done("start")
        with pytest.raises(KeyError):
            tester.presentation.jump("nowhere")


async def test_end_of_the_presentation_stops_a_jump(harness_with_shells):
    started = asyncio.Event()

    async def hang(node, command):
        yield Output("stdout", "starting\n")
        started.set()
        await asyncio.Event().wait()

    async with presentation(harness_with_shells, START, PRINTS) as tester:
        await tester.wait_for("text")
        harness_with_shells.lab.nodes["pgha1"].script = hang
        tester.presentation.jump("prints")
        tester.presentation.press("next")
        await until(started.is_set)
        tester.presentation.close()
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
        await tester.wait_for("text", "prints")
        await tester.run_command()
        await tester.wait_for("result")
    harness_with_shells.lab.nodes["pgha1"].script = start_etcd_silently
    async with presentation(harness_with_shells, READ, first=1) as tester:
        await tester.wait_for("text", "read")
        assert tester.session.state.is_done("back")


async def test_jump_to_an_earlier_lesson_keeps_the_history(harness_with_shells):
    write_course(harness_with_shells.folder.parent / "lessons", "id: earlier\nkind: read", lesson="earlier")
    async with presentation(harness_with_shells, READ, first=1) as tester:
        await tester.wait_for("text", "read")
        tester.presentation.jump("earlier")
        await tester.wait_for("text", "earlier")
        tester.presentation.press("back")
        assert tester.notes.looking == "read"


async def test_failed_prerequisite_stops_the_presentation(harness_with_shells):
    harness_with_shells.lab.nodes["pgha1"].script = lambda node, command: [CommandResult("exited", 1, 0.1)]
    async with presentation(harness_with_shells, START, PRINTS) as tester:
        await tester.wait_for("text")
        tester.presentation.jump("prints")
        tester.presentation.press("next")
        await tester.wait_for("unprepared")
        assert "Prepare the lab: failed" in tester.notes.warnings[0] and tester.presentation.position.earlier is None
        tester.presentation.press("back")
        assert tester.is_at("preparing"), "the jump is repeated"
        await tester.wait_for("unprepared")
        tester.presentation.press("next")
        await tester.wait_for("text", "prints")


async def test_loop_restores_the_lab(harness_with_shells):
    async with presentation(
        harness_with_shells, START, READ, loop=True, typing_speed=TypingSpeed(instant=True)
    ) as tester:
        await tester.until(lambda: "restore" in " ".join(harness_with_shells.lab.acted))
        own = [verb for verb in harness_with_shells.lab.acted if SNAPSHOT in verb]
        assert own[:2] == [f"snapshot {SNAPSHOT}", f"restore {SNAPSHOT}"]
        before = tester.now
        await tester.until(lambda: harness_with_shells.lab.acted.count(f"restore {SNAPSHOT}") == 2)
        assert harness_with_shells.lab.acted.count(f"snapshot {SNAPSHOT}") == 1, (
            "one snapshot serves the whole presentation"
        )
        assert tester.notes.elapsed <= tester.now - before
    async with presentation(harness_with_shells, START, loop=True, typing_speed=TypingSpeed(instant=True)) as tester:
        await tester.until(lambda: tester.presentation.position.phase != "preparing")
        assert f"remove snapshot {SNAPSHOT}" in harness_with_shells.lab.acted, (
            "the snapshot of an earlier presentation is removed"
        )


async def test_loop_restarts_after_a_failed_step(harness_with_shells, monkeypatch):
    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: ""))
    async with presentation(harness_with_shells, START, loop=True, typing_speed=TypingSpeed(instant=True)) as tester:
        await tester.wait_for("failed")
        tester.advance(RESTART_SECONDS - 1)
        assert tester.is_at("failed")
        tester.advance(2.0)
        await tester.until(lambda: f"restore {SNAPSHOT}" in harness_with_shells.lab.acted)


async def test_loop_saves_again_after_a_failed_snapshot(harness_with_shells, monkeypatch):
    async def fail(*_, **__):
        raise LabError("The copy took too long.")

    monkeypatch.setattr(harness_with_shells.lab, "snapshot", fail)
    async with presentation(harness_with_shells, START, loop=True, typing_speed=TypingSpeed(instant=True)) as tester:
        await tester.wait_for("unprepared")
        monkeypatch.delattr(harness_with_shells.lab, "snapshot")
        tester.advance(RESTART_SECONDS + 1)
        await tester.until(lambda: any(SNAPSHOT in verb for verb in harness_with_shells.lab.acted))
        assert next(verb for verb in harness_with_shells.lab.acted if SNAPSHOT in verb) == f"snapshot {SNAPSHOT}"


async def test_notices_are_warnings_for_the_presenter(harness_with_shells):
    async with presentation(harness_with_shells, START) as tester:
        await tester.wait_for("text")
        for number in range(5):
            tester.session.bus.publish(NoticePosted(f"word {number}", "warning"))
        assert tester.notes.warnings[-3:] == ("word 2", "word 3", "word 4")


async def test_read_only_console_cannot_present(harness_with_shells):
    harness_with_shells.driver = "The lab is controlled by another console."
    async with presentation(harness_with_shells, START) as tester:
        await tester.wait_for("unprepared")
        assert "read-only" in tester.notes.warnings[0]


async def test_status_has_elapsed_and_planned_time(harness_with_shells):
    async with presentation(harness_with_shells, READ, START) as tester:
        await tester.wait_for("text")
        assert tester.notes.planned == pytest.approx(300.0) == tester.notes.remaining, "the lesson's five minutes"
        tester.advance(61.5)
        assert tester.notes.elapsed == pytest.approx(61, abs=1)
        tester.presentation.press("next")
        await tester.wait_for("text", "start")
        assert 0 < tester.notes.remaining < 300


def test_lessons_are_chosen_by_id_or_number():
    course = shipped_course()
    assert [lesson.number for lesson in create_playlist(course, ["etcd-start", "7"]).lessons] == [7, 8]
    assert create_playlist(course, []).lessons == course.teaching_order[1:]
    with pytest.raises(LabError, match="no step `70`") as error:
        create_playlist(course, ["7", "70"])
    assert "7 etcd-config" in str(error.value)
    assert [lesson.number for lesson in playlist_from(course, course.step("etcd-question-format")).lessons][:2] == [
        7,
        8,
    ]
    program = create_playlist(course, ["7", "9"])
    first = program.steps.index(program.lessons[1].steps[0])
    assert not program.is_consecutive(first) and program.is_consecutive(first + 1) and not program.is_consecutive(0)
    assert program.including(course.lessons[7].steps[0]).lessons == course.lessons[6:9]
