"""The presentation screen: its keys, and the content that it hides."""

from __future__ import annotations

import asyncio
import json
import re
import socket
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest
from textual.app import App, ComposeResult
from textual.containers import Vertical
from textual.widgets import OptionList, Static

from pghalab.app import PghalabApp
from pghalab.course.journal.journal import Versions
from pghalab.course.recording import RecordingHeader, serialize_run, write_recording
from pghalab.course.run import Run
from pghalab.course.running.preparation import Preparation
from pghalab.lab.types import CommandResult, Output
from pghalab.presenter import recorded_playback, step_player
from pghalab.presenter.confirmation import Confirmation
from pghalab.presenter.screens.audience_widgets import AudienceCard, AudiencePage
from pghalab.presenter.screens.presentation import PresentationScreen
from pghalab.presenter.typing_simulator import TypingSpeed
from pghalab.screens.dialogs import Choose, Confirm, HelpScreen
from pghalab.session.events import VotesCounted
from pghalab.session.live_run import LiveRun
from pghalab.session.snapshots import DISABLE_VARIABLE
from pghalab.session.steps.step_command import StepCommand
from pghalab.widgets.lesson.output import OutputView
from pghalab.widgets.shell.shell_pane import ShellPane
from pghalab.widgets.shell.terminal import TerminalView
from tests.support.cluster import views
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.projector import BashTerminal
from tests.support.fake_lab.recording import PASSWORD
from tests.support.fake_lab.setup_step_lesson import play_on
from tests.support.fake_lab.shell import FakeTerminal
from tests.support.fake_lab.shop_lesson import SHOP, write_shop
from tests.support.substitution import substitute
from tests.support.ui.console import Console, at_step, painted, until
from tests.support.ui.presentation import presentation

START = "nohup etcd --config-file /pgha/config/etcd.yaml > /var/log/etcd/etcd-standalone.log 2>&1 &"


async def test_keys_of_a_remote_are_enough(console):
    async with presentation(console, (80, 24)) as tester:
        await tester.wait_for("text", "first-read")
        await tester.wait_for_text("First things", "What is read")
        assert tester.text.splitlines()[-1].startswith(" First things · 1/3")
        assert "First things · 1 of 2" in tester.text and "1  First things" not in tester.text
        await tester.type_command()
        await tester.wait_for_text("etcd runs as a background process", START[:46])
        await tester.press("b")
        assert tester.presentation.switches.black and not tester.text.strip()
        await tester.press("b", "pageup")
        await tester.wait_for_text("Five members of etcd are started.")
        await tester.press("escape")
        await tester.wait_for_text(START[:46])
        await tester.press("pagedown")
        await tester.wait_for("result")
        await tester.wait_for_text("started", "1 of 1 pass", "etcd is running")
        (entered,) = tester.shell.entered
        assert entered.replace("\\\n", "") == START and console.runner.ran == []
        # The start button of a remote, which sends F5 and then Escape, runs nothing.
        await tester.press("f5", "escape", "f5")
        await tester.until(lambda: console.app.screen is tester.screen)
        assert tester.presentation.position.phase == "result"
        await tester.wait_for_text("The process goes on after the command has ended.")
        # One key never ends the presentation.
        for keys in (["pagedown"], ["pageup", "pagedown"], ["escape"]):
            await tester.press("escape")
            await tester.wait_for_text("PgDn continues, PgUp twice ends it")
            await tester.press(*keys)
            await tester.until(lambda: console.app.screen is tester.screen)
        await tester.press("pagedown")
        await tester.wait_for("ready", "second-edit")
        # Going back shows the output again, and undoes nothing.
        await tester.press("pageup")
        await tester.wait_for_text("postgres@pgha1 $", "started", "1 of 1 pass", "◂")
        assert tester.shell.entered == [entered]
        await tester.press("escape", "escape", "pageup", "pageup")
        await tester.until(lambda: console.app.presentation is None)


async def test_audience_sees_neither_problems_nor_private_data(console, monkeypatch):
    monkeypatch.setattr(step_player, "EFFECT_SECONDS", 0.3)
    monkeypatch.setattr(Path, "home", lambda: Path("/home/ada-lovelace"))
    monkeypatch.setattr(socket, "gethostname", lambda: "analytical-engine")
    printed = f"{PASSWORD}\n/home/ada-lovelace/.ssh on analytical-engine\npassword: {'x' * 9}{PASSWORD}\n"
    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: printed))
    async with presentation(console, (60, 20)) as tester:
        await tester.type_command()
        await tester.press("right")
        await tester.wait_for_text("•••", " on ")
        console.app.notify("/home/ada-lovelace cannot be written", severity="error", markup=False)
        await tester.wait_for("failed")
        await tester.wait_for_text("◇")
        assert (
            tester.screen.query_one("#strip").styles.background != tester.screen.query_one("#title").styles.background
        )
        assert tester.screen.query_one("#strip").has_class("-stopped")
        flat = "".join(tester.text.split())
        for text in (PASSWORD, PASSWORD[:8], PASSWORD[-8:], "ada-lovelace", "analytical-engine", "notrunning", "✗"):
            assert text not in flat
        assert not console.app._notifications
        assert "/home/ada-lovelace cannot be written" in tester.presentation.notes.warnings
        assert any("etcd is not running" in warning for warning in tester.presentation.notes.warnings)
        await tester.press("w")
        await tester.wait_for_text("etcd is not running")


async def test_refused_command_is_not_shown(console, monkeypatch):
    async def refuse(step):
        return "It would delete the data of a server that runs."

    async with presentation(console) as tester:
        await tester.type_command()
        await tester.wait_for_text("etcd --config-file")
        monkeypatch.setattr(console.runner, "find_refusal", refuse)
        await tester.press("pagedown")
        await tester.wait_for("refused")
        await tester.until(lambda: "etcd --config-file" not in tester.text)
        monkeypatch.undo()


async def test_shell_is_awaited_while_its_node_is_connected(console, monkeypatch):
    monkeypatch.setattr(ShellPane, "PROMPT_TIMEOUT_SECONDS", 0.01)
    node = console.lab.nodes["pgha1"]
    node.opens = FakeTerminal
    async with presentation(console) as tester:
        await tester.skip_to("second-start")
        await tester.press("space")
        await tester.wait_for_text("◐ Waiting for a prompt on pgha1 · ")
        assert tester.presentation.position.phase == "typing"
        node.shells[-1].end(0)
        await tester.wait_for("refused")
        assert "the shell has ended" in tester.presentation.notes.warnings[0]


async def test_presenter_types_in_a_shell_of_their_own(console):
    async with presentation(console, typing_speed=TypingSpeed(0.25, 0.0)) as tester:
        await tester.skip_to("second-start")
        await tester.press("right")
        await tester.until(lambda: tester.presentation.player.is_typing)
        demonstrated = tester.shell
        await tester.press("s")
        await tester.until(lambda: isinstance(console.app.focused, TerminalView) and tester.shell is not demonstrated)
        await tester.press("l", "s", "b", "space", "pagedown")
        await tester.until(lambda: tester.shell.typed.startswith(b"lsb "))
        assert (
            tester.presentation.switches.own_shell
            and not tester.presentation.switches.black
            and tester.presentation.position.phase == "typing"
        )
        assert "] leaves the shell" in tester.text.splitlines()[-1]
        await tester.press("ctrl+right_square_bracket")
        await tester.until(lambda: not tester.presentation.switches.own_shell and console.app.focused is None)
        await tester.press("right")
        await tester.wait_for("ready")
        assert demonstrated.line.decode() == START
        await tester.press("t")
        await tester.until(lambda: isinstance(console.app.focused, TerminalView))
        await tester.press("enter")
        await tester.until(lambda: console.app.session.state.steps["second-start"] == "done")
        await tester.press("f12")
        await tester.wait_for("result")


async def test_text_for_a_shell_that_is_still_opening_runs_no_step(console, monkeypatch):
    async def never_open(*_):
        await asyncio.Event().wait()

    async with presentation(console) as tester:
        await tester.type_command()
        monkeypatch.setattr(tester.screen.projector.shell, "open", never_open)
        await tester.press("s")
        await tester.until(lambda: tester.presentation.switches.own_shell)
        await tester.press(*"pmSR")
        assert (
            tester.presentation.position.step.id,
            tester.presentation.position.phase,
            tester.presentation.switches.paused,
        ) == (
            "second-start",
            "ready",
            False,
        )


async def test_any_key_types_the_next_character(console):
    async with presentation(console) as tester:
        await tester.skip_to("second-start")
        await tester.press("K", "right")
        await tester.until(lambda: tester.presentation.player.is_typing)
        await tester.press(*"absqS w")
        await tester.until(lambda: tester.shell.typed.endswith(b"nohup e"))
        assert tester.presentation.position.phase == "typing" and not tester.presentation.switches.black
        await tester.press("pagedown")
        await tester.wait_for("ready")
        assert tester.shell.line.decode() == START


async def test_keys_for_panes_lessons_and_questions(console):
    async with presentation(console, (80, 24)) as tester:
        await tester.wait_for("text")
        await tester.press("L", "D", "T", "B", "exclamation_mark", "ctrl+p", "tab", "H")
        assert console.app.screen is tester.screen and console.app.focused is None, "keys of the console are disabled"
        await tester.press("c")
        await tester.wait_for_text("[6] Patroni", "members 5, majority 3", "pgha2 ← pgha1")
        await tester.press("0")
        await tester.until(lambda: "[6] Patroni" not in tester.text and "copies from pgha1" in tester.text)
        await tester.press("5")
        await tester.until(lambda: "copies from" not in tester.text and "members 5, majority 3" in tester.text)
        await tester.press("5")
        await tester.wait_for_text("What is read")
        await tester.press("k", "p", "f1")
        await tester.until(lambda: isinstance(console.app.screen, HelpScreen))
        await tester.press("escape")
        await tester.wait_for_text("p F1")
        await tester.press("k", "p")
        await tester.skip_to("first-question")
        await tester.wait_for_text("How many members survive two failures?", "a  three", "c  four")
        console.app.session.bus.publish(VotesCounted("first-question", (1, 3, 0)))
        await tester.until(lambda: tester.presentation.notes.question.votes == (1, 3, 0))
        assert "█" not in tester.text and "Five members have" not in tester.text, "votes would influence the others"
        await tester.press("right")
        await tester.wait_for_text(
            "✓ b  five", "Five members have a majority of three.", "███████████████ 3", "█████ 1"
        )
        await tester.press("j")
        await tester.until(lambda: isinstance(console.app.screen, Choose))
        await tester.press("down", "enter")
        await tester.wait_for("text", "second-start")


@pytest.mark.parametrize(("size", "beside"), [((120, 40), False), ((200, 50), True)])
async def test_named_pane_is_shown_with_its_step(console, size, beside):
    async with presentation(console, size) as tester:
        await tester.type_command()
        await tester.wait_for_text(START[:46], "[5] etcd", "members 5, majority 3")
        assert "[6] Patroni" not in tester.text and "hidden" not in tester.text
        pane = tester.screen.query_one("#etcd").region
        shells = tester.screen.projector.shell.region
        assert pane.x >= shells.right if beside else pane.y >= shells.bottom
        assert shells.width >= 80 and shells.height >= 3, "room for the command"
        await tester.press("right")
        await tester.wait_for("result")
        await tester.wait_for_text("The process goes on after the command has ended.", "[5] etcd")
        # The keys for panes still fill the screen.
        await tester.press("6")
        await tester.wait_for_text("[6] Patroni")
        assert "[5] etcd" not in tester.text and "The process goes on" not in tester.text
        await tester.press("6", "right")
        await tester.wait_for("ready", "second-edit")
        await tester.wait_for_text("Change the configuration")
        assert "[5] etcd" not in tester.text


async def test_explanation_keeps_the_output(console, monkeypatch):
    console.app.pane_layout.set_corrections_visible(True)

    def obeys(line):
        console.start_etcd()
        return "".join(f"line {number} of the output\n" for number in range(1, 13))

    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(obeys))
    async with presentation(console) as tester:
        await tester.type_command()
        await tester.press("right")
        await tester.wait_for("result")
        await tester.press("right")
        await tester.wait_for_text("The process goes on", *(f"line {number} of" for number in range(1, 13)))
        await tester.pilot.resize_terminal(80, 22)
        await tester.wait_for_text("yours is in /var/log/etcd", "line 1 of", "more lines", "line 12 of")


async def test_small_screen_cuts_neither_the_command_nor_the_bottom_line(console):
    async with presentation(console, (80, 24)) as tester:
        await tester.type_command()
        await tester.wait_for_text("/var/log/etcd/etcd-standalone.log", "● pgha1 accepts writes")
        assert "…" not in tester.text.splitlines()[-1]


async def test_audience_sees_how_long_the_lease_of_a_dead_leader_lasts(console):
    async with presentation(console) as tester:
        await tester.skip_to("second-edit")
        name, reading = views.patroni()
        console.feed((name, replace(reading, value=replace(reading.value, lease_left=17))))
        await tester.wait_for_text("[6] Patroni", "expires in 17 s")
        await tester.press("6")
        await tester.wait_for_text("the leader key expires within 17 s")
        assert tester.text.count("expires") == 1


@pytest.fixture
def shop(folder, tmp_path, monkeypatch):
    """A console with a lesson that has setup steps, and a failure with a goal."""
    monkeypatch.setenv(DISABLE_VARIABLE, "1")
    failure = {
        "## Kill it\n": "## Kill it\n\nWatch the map.\n",
        "command: start haproxy\nsilent: true": "command: start haproxy\nwatch: map",
        "name: haproxy}": "name: haproxy}\n    goal: Another server leads",
    }
    made = Console(folder, lessons=write_shop(tmp_path / "shop", substitute(SHOP, failure)))
    play_on(made.lab)

    def obeys(line):
        if "start haproxy" not in line:
            return ""
        made.lab.nodes["pgha2"].processes["haproxy"] = "postgres"
        return "it is gone\n"

    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(obeys))
    monkeypatch.setattr(BashTerminal, "slow", False)
    for node in made.lab.nodes.values():
        node.opens = BashTerminal
    return made


async def test_audience_reads_why_the_cluster_is_repaired(console, monkeypatch):
    repaired = asyncio.Event()

    async def repair(preparation):
        preparation._announce_repair("Patroni on pgha1 must be started again.")
        await repaired.wait()

    monkeypatch.setattr(Preparation, "prepare", repair)
    async with presentation(console, (80, 24)) as tester:
        await tester.wait_for_text("Repairing the cluster first. Patroni on pgha1 must be started again.")
        repaired.set()
        await tester.wait_for_text("What is read")


@pytest.mark.parametrize(("size", "box"), [((80, 24), 23), ((120, 34), 32)])
async def test_failure_has_a_large_map_with_its_command_and_goal(shop, size, box):
    async with presentation(shop, size) as tester:
        await tester.wait_for("text")
        await tester.press("right")
        await tester.wait_for("ready", "kill")
        await tester.wait_for_text("Kill it", "Watch the map.", "│ pgha1 ", "start haproxy", "○ Another server leads")
        await tester.press("right")
        await tester.wait_for("result")
        line = tester.screen.query_one("#cluster")
        assert not line.has_class("-alarm")
        shop.feed(views.nodes(), views.etcd(), views.patroni(), views.writes(1))
        frame = f"╭{'─' * (box - 2)}╮"
        await tester.wait_for_text("start haproxy", "it is gone", "✓ Another server leads", frame, "timeline 1")
        await tester.until(lambda: re.search(r"cannot write: down \d+ s", tester.text.splitlines()[-1]))
        assert line.has_class("-alarm") and "Checks" not in tester.text
        await tester.press("b")
        assert not tester.text.strip()


async def test_failed_setup_step_is_readable_on_the_next_page(shop):
    async with presentation(shop, (80, 24)) as tester:
        await tester.wait_for("text")
        shop.lab.nodes["pgha4"].script = lambda *_: [Output("stderr", "no room\n"), CommandResult("exited", 1, 0.1)]
        await tester.press("right")
        await tester.wait_for("failed")
        await tester.wait_for_text("Kill it", "◇ Open the shop: not done", "no room")


async def test_recorded_run_is_marked(console, tmp_path, monkeypatch):
    head = RecordingHeader(1_700_000_000.0, 5, Versions("1.0", "abc", {"postgresql": "17.5"}))
    run = Run(
        "second-start",
        head.made,
        "pgha1",
        "postgres",
        START,
        output="of another day",
        how="exited",
        status=0,
        seconds=1,
        ended=head.made + 1,
        outcome="done",
    )
    file = tmp_path / "some.gz"
    file.write_bytes(write_recording(head, [json.dumps(serialize_run(run)).encode()]))
    monkeypatch.setattr(recorded_playback, "SHIPPED", file)
    monkeypatch.setattr(BashTerminal, "slow", True)
    async with presentation(console) as tester:
        await tester.type_command()
        await tester.press("right")
        await tester.wait_for("running")
        await tester.press("r")
        await tester.wait_for_text("RECORDED 2023-11-14", "PostgreSQL 17.5", "of another day", START[:46])
        tester.shell.finish()
        await tester.wait_for("result")
        await tester.wait_for_text("started", "1 of 1 pass")
        assert "RECORDED" not in tester.text and "of another day" not in tester.text


async def test_automatic_presentation_closes_its_console(console):
    settings = Path(console.folder.parent, "state", "settings.toml")
    settings.parent.mkdir(parents=True, exist_ok=True)
    settings.write_text('[demo]\nspeed = 2\nbackground = "light"\n')
    async with presentation(console, auto=True, alone=True) as tester:
        assert console.app.theme == "pghalab-room-light" and console.app.presenter_settings.typing_speed.speed == 2.0
        await tester.wait_for("ended")
        await tester.wait_for_text("Thank you", "Jorge Torralba")
        await tester.press("pagedown", "pagedown")
        await tester.wait_for_text("Thank you")
        await tester.press("escape")
        await tester.until(lambda: console.app._exit)


async def test_lesson_is_presented_from_the_current_step(console, monkeypatch):
    at_end = []
    end = console.app.show_private_data
    monkeypatch.setattr(
        console.app, "show_private_data", lambda: (at_end.append(console.app.session.state.shown), end())
    )
    async with console.app.run_test(size=(120, 40)) as pilot:
        lesson = await at_step(console, pilot, "second-edit")
        await pilot.press("v")
        await until(pilot, lambda: isinstance(console.app.screen, PresentationScreen))
        screen = console.app.screen
        await until(pilot, lambda: screen.presentation.position.phase == "text")
        assert screen.presentation.position.step.id == "second-edit"
        await pilot.press("S", "escape")
        await until(pilot, lambda: isinstance(console.app.screen, Confirm))
        await pilot.press("y")
        await until(pilot, lambda: console.app.screen is lesson and lesson.step.id == "second-optional")
        await until(pilot, lambda: console.app.session.state.shown == "second-optional")
        assert console.app.theme == "pghalab-dark"
        assert at_end != [""], "the lesson is visible before the presentation is removed"


async def test_presentation_follows_the_size(console):
    async with presentation(console) as tester:
        await tester.skip_to("first-table")
        page = tester.screen.query_one(AudiencePage)
        await tester.pilot.resize_terminal(80, 12)
        await tester.until(lambda: page.max_scroll_y > 0 and tester.screen.projector.pages > 1)
        await tester.press("right")
        await tester.until(lambda: page.scroll_y > 0)
        assert tester.presentation.position.step.id == "first-table", "a long page is read a screenful at a time"
        await tester.type_command()
        for size in ((30, 8), (10, 3), (120, 40)):
            await tester.pilot.resize_terminal(*size)
            await tester.until(partial(lambda columns: tester.shell.sizes[-1][0] <= columns, size[0]))
            small = any(f"has {size[0]}x{size[1]}" in warning for warning in tester.presentation.notes.warnings)
            assert small == (size != (120, 40)), "the warning ends with the problem"
        await tester.wait_for_text(START[:46])
        await tester.press("right")
        await tester.wait_for("result")


async def test_key_does_not_skip_a_page_that_is_not_drawn_yet(console):
    async with presentation(console, typing_speed=TypingSpeed()) as tester:
        await tester.wait_for_text("What is read")
        tester.presentation.press("next")
        following = tester.presentation.position.step
        tester.presentation.press("next")
        assert (tester.presentation.position.step, tester.presentation.position.phase) == (
            following,
            "text",
        ) and following.id != "first-read"


async def test_list_of_lessons_opens_on_the_current_one(console):
    async with presentation(console) as tester:
        await tester.skip_to("second-edit")
        await tester.press("j")
        await tester.until(lambda: isinstance(console.app.screen, Choose))
        choices = console.app.screen.query_one(OptionList)
        selected = [choices.highlighted]
        for key in ("pageup", "2", "9", "1"):
            await tester.press(key)
            selected.append(choices.highlighted)
        assert selected == [1, 0, 1, 1, 0]


@pytest.mark.parametrize(
    ("address", "participants", "line"),
    [
        ("http://127.0.0.1:8400/abcdefgh", 0, "Vote at http://127.0.0.1:8400/abcdefgh · 4 votes"),
        ("", 5, "Vote in your console · 4 of 5 answered"),
        ("http://127.0.0.1:8400/abcdefgh", 5, "Vote in your console or at http://127.0.0.1:8400/abcdefgh · 4 votes"),
    ],
)
async def test_open_vote_shows_where_to_vote_and_the_number_of_votes(console, address, participants, line):
    async with presentation(console, (80, 24)) as tester:
        tester.presentation.session.state.page_address = address
        tester.presentation.session.state.participants = participants
        await tester.skip_to("first-question")
        tester.presentation.session.bus.publish(VotesCounted("first-question", (1, 3, 0)))
        await tester.wait_for_text(line)
        await tester.press("pagedown")
        await tester.wait_for_text("✓ b  five")
        assert line not in tester.text


async def test_preparation_shows_its_last_line_until_it_is_stopped(console, monkeypatch):
    async def hang(preparation):
        preparation._report("Waiting for the cluster: it has no leader")
        await asyncio.Event().wait()

    monkeypatch.setattr(Preparation, "prepare", hang)
    async with presentation(console, (80, 24)) as tester:
        await tester.until(lambda: re.search(r"· [1-9]\d* s · Waiting for the cluster: it has no leader", tester.text))
        await tester.press("S")
        await tester.wait_for_text("The cluster is not ready yet.")
        assert "Preparing" not in tester.text and "Press L" not in " ".join(tester.presentation.notes.warnings)


async def test_first_command_shows_the_snapshot_that_it_waits_for(console, monkeypatch):
    async def hang(**_):
        await asyncio.Event().wait()

    monkeypatch.delenv(DISABLE_VARIABLE)
    monkeypatch.setattr(console.lab, "snapshot", hang)
    async with presentation(console, (80, 24)) as tester:
        await tester.skip_to("second-start")
        await tester.press("pagedown")
        await tester.wait_for_text("◐ Saving a snapshot · ", "etcd runs as a background process")
        await tester.press("S")
        await tester.wait_for("ready", "second-start")


async def test_console_of_a_presentation_never_shows_the_home_screen():
    async def hang(*_):
        await asyncio.Event().wait()

    app = PghalabApp(connect=hang, presents=True)
    async with app.run_test() as pilot:
        await until(pilot, lambda: app.state.is_course_loaded)
        assert re.fullmatch(r"◐ Opening the presentation · \d+ s · Escape leaves", painted(pilot).strip())


BUILD = shipped_course().step("image-build")


class CardApp(App[None]):
    """A card above the checks."""

    def compose(self) -> ComposeResult:
        with Vertical():
            yield AudienceCard()
            below = Static("checks\n" * 8)
            below.display = False
            yield below


async def test_end_of_the_output_stays_visible_above_the_checks() -> None:
    run = LiveRun(BUILD.id)
    run.buffer.feed("".join(f"line {number}\n" for number in range(60)))
    app = CardApp()
    async with app.run_test(size=(80, 24)) as pilot:
        card = app.query_one(AudienceCard)
        below = app.query_one("CardApp Vertical > Static", Static)
        view = card.query_one(OutputView)
        card.show(BUILD, StepCommand(), run)
        await until(pilot, lambda: view.max_scroll_y > 0 and view.is_vertical_scroll_end)
        height = view.size.height
        below.display = True
        await until(pilot, lambda: view.size.height < height)
        card.show(BUILD, StepCommand(), run)
        await until(pilot, lambda: view.is_vertical_scroll_end)


@pytest.mark.parametrize("size", [(80, 24), (120, 40)])
async def test_title_page_has_the_lessons_the_credit_and_the_address(console, size):
    async with presentation(console, size, titled=True) as tester:
        await tester.wait_for_text("• First things")
        assert "http" not in tester.text and not tester.text.splitlines()[-1].strip()
        for address, words in (("127.0.0.1", "On this machine only"), ("192.0.2.7", "Follow and vote")):
            tester.presentation.session.state.page_address = f"http://{address}:8080/abcdefgh/"
            await tester.wait_for_text(f"{words}: http://{address}:8080/abcdefgh/", "Jorge")
            assert ("█" in tester.text) == (address != "127.0.0.1")
        await tester.press("pagedown")
        await tester.wait_for_text("What is read")


async def test_remote_answers_a_question_with_two_keys(console):
    async with presentation(console, (80, 24)) as tester:
        await tester.wait_for("text")
        answers = []
        for keys in (["pagedown"], ["pageup", "pagedown"], ["pageup", "pageup"], []):
            tester.presentation.confirmations.ask(Confirmation("Go back to that start?", "Go back"), answers.append)
            await tester.wait_for_text("Go back to that start?", "twice is yes")
            await tester.press(*keys)
            if not keys:
                tester.presentation.confirmations.press("next")
            await tester.until(
                lambda: console.app.screen is tester.screen and not tester.presentation.confirmations.current
            )
        assert answers == [False, False, True, False] and tester.presentation.position.step.id == "first-read"


def record_map_heights(screen, monkeypatch):
    """Return a list that gets the rows of the map at each layout."""
    heights = []
    cluster_views = screen.query_one("#content")
    show = cluster_views._show

    def record(cluster, map_rows, *rest):
        heights.append(map_rows)
        show(cluster, map_rows, *rest)

    monkeypatch.setattr(cluster_views, "_show", record)
    return heights


@pytest.mark.parametrize("size", [(80, 24), (100, 28), (120, 40)])
async def test_map_keeps_its_place_during_a_failure_and_on_earlier_pages(shop, tmp_path, monkeypatch, size):
    lesson = tmp_path / "shop/01-shop.md"
    lesson.write_text(substitute(lesson.read_text(), {"watch: map": "watch: map\ndrill: true"}))

    def find_frames():
        return [(row, line.index("╭")) for row, line in enumerate(tester.text.splitlines()) if "╭" in line]

    async with presentation(shop, size) as tester:
        await tester.wait_for("text")
        await tester.press("right")
        await tester.wait_for("ready", "kill")
        await tester.wait_for_text("Watch the map.", "│ pgha1 ")
        await tester.pilot.pause()
        before = find_frames()
        # As after a long question.
        tester.screen.projector.page.preferred_rows = tester.screen.projector.page.least_rows = size[1]
        heights = record_map_heights(tester.screen, monkeypatch)
        await tester.press("right")
        await tester.wait_for("result")
        shop.feed(views.patroni(leader="pgha2"), views.writes(1), views.event("pgha1 has lost the key", good=False))
        await tester.wait_for_text("✓ Another server leads", "cannot write")
        await tester.until(lambda: find_frames() == before)
        assert len(set(heights)) == 1
        await tester.press("left")
        await tester.wait_for_text("Watch the map.", "◂ EARLIER", "pgha1 accepts writes")
        await tester.until(lambda: find_frames() == before and "cannot write" not in tester.text)


async def test_each_output_is_below_its_command(shop, tmp_path, monkeypatch):
    lesson = tmp_path / "shop/01-shop.md"
    commands = "command: |\n  echo one\n  echo two\n  start haproxy"
    lesson.write_text(substitute(lesson.read_text(), {"command: start haproxy\nwatch: map": commands}))
    obeys = BashTerminal.obeys
    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: obeys(line) or f"{line[5:].upper()}\n"))
    async with presentation(shop, (80, 24)) as tester:
        await tester.wait_for("text")
        await tester.press("right")
        await tester.wait_for("ready", "kill")
        await tester.press("right")
        await tester.wait_for_text("✓ Another server leads")
        await tester.until(lambda: tester.presentation.slide.content == "result" and "it is gone" in tester.text)
        lines = [line.split("$ ")[-1].strip() for line in tester.text.splitlines()]
        start = lines.index("echo one")
        assert lines[start : start + 6] == ["echo one", "ONE", "echo two", "TWO", "start haproxy", "it is gone"]


async def test_command_that_did_not_run_is_marked(shop):
    shop.lab.nodes["pgha2"].processes["haproxy"] = "postgres"
    async with presentation(shop, (80, 24)) as tester:
        await tester.wait_for("text")
        await tester.press("right")
        await tester.wait_for_text("Not run, because its goal was already reached.", "start haproxy")
        await tester.press("a")
        await tester.wait_for("ready", "kill")
        await tester.press("right")
        await tester.wait_for_text("it is gone", "✓ Another server leads")
        assert "Not run" not in tester.text
