"""A player on the screen of a night, from the initial state to the debrief."""

from __future__ import annotations

import time
from contextlib import nullcontext
from dataclasses import replace
from types import SimpleNamespace

import pytest

from pghalab.app import PghalabApp
from pghalab.classroom.screens.participant import ParticipantApp
from pghalab.cluster.models import WriterStatus
from pghalab.course.parsing.discovery import LESSONS_FOLDER
from pghalab.lab.types import LabError, StallReason
from pghalab.oncall import session
from pghalab.oncall.results import NightResult, read_results, save_results
from pghalab.screens.home import HomeScreen
from pghalab.screens.next_app import OpenNight
from pghalab.screens.oncall import incident
from pghalab.session.shells.screen_programs import LIST_PROCESSES
from pghalab.terminal.engine import NoEngineError
from pghalab.widgets.shell import terminal
from tests.support import waiting
from tests.support.cluster.member_tables import HEALTHY
from tests.support.fake_lab.shell import FakeTerminal
from tests.support.ui.console import Console, notified, opened, until
from tests.support.ui.home import select
from tests.support.ui.night import MINUTES, Player, read_screen, see

SELLING = WriterStatus("writer", True, 0.0, 20, server="pgha1", per_second=(20,) * 30)
CLOSED = replace(SELLING, silent=12.0, error="password authentication failed", per_second=(20,) * 30 + (0,) * 12)


@pytest.fixture
def player(tmp_path, monkeypatch):
    return Player(tmp_path, monkeypatch)


async def test_member_table_fits_the_narrow_shell(player):
    async with player.app.run_test(size=(80, 24)):
        await player.wake()
        await waiting.until(lambda: player.node.shells[0].sizes[-1][0] == 80)
        player.node.shells[0].ran("patronictl list", f"\n{HEALTHY}")
        await see(player.app, "| pgon2  | Replica | streaming |  1 |   0/5000000 |   0 |  0/5000000 |   0 |")


async def test_night_waits_for_a_key_after_its_build(player):
    app = player.app
    async with app.run_test(size=(80, 24)) as pilot:
        await see(app, "first start")
        await pilot.press("enter")
        assert "Begin the night" not in read_screen(app)
        player.initial_state_ready.set()
        await see(app, "Press Enter when you are ready.", "Begin the night")
        assert player.attempt.phase == "preparing" and not player.attempt.began
        await pilot.press("enter")
        await see(app, " left", "$ ")


async def test_editor_gets_rows_and_shows_its_keys(player):
    player.node.answers[LIST_PROCESSES] = "S+ 0 nano\n"
    async with player.app.run_test(size=(80, 24)):
        await player.wake()
        shell = player.node.shells[0]
        await see(player.app, "type exit")
        await waiting.until(lambda: shell.sizes[-1] == player.app.focused.available_size)
        before = shell.sizes[-1]
        shell.begin("nano patroni.yaml")
        shell.say(b"\x1b[?1049h")
        await see(player.app, "Ctrl+X: quit nano")
        await waiting.until(lambda: shell.sizes[-1] == (80, 16))
        shell.say(b"\x1b[?1049l")
        shell.finish()
        await waiting.until(lambda: shell.sizes[-1] == before and "nano" not in read_screen(player.app))


async def test_player_wins_with_hints_and_tries_the_solution(player):
    app = player.app
    async with app.run_test(size=(80, 24)) as pilot:
        await see(app, "starting the nodes", f"{MINUTES} minutes", "first start")
        assert "behind" not in read_screen(app), "the preparation shows no cause"
        app.session._note_progress(StallReason("The lock file is empty.\n"))
        await see(app, "The lab is not ready. The lock file is empty.")
        await player.wake()
        await see(
            app, "23:00. No replica", " s left", "The phone wakes you", "No figures from the shop", "Phone colleague"
        )
        assert player.node.shells[0].sizes[-1][1] >= 12 and "Insert solution" not in read_screen(app)
        player.attempt.shop = CLOSED
        await see(app, "No order for 12 s", "×" * 12)
        assert "password" not in read_screen(app) and "pgha1" not in read_screen(app)

        await pilot.press("f2")
        await see(app, "I took [bold]pgha3[/] out.")
        await pilot.press("f2")
        await see(app, "1. Delete its data.")
        await pilot.press("f2")
        await waiting.until(lambda: player.node.shells[0].sizes[-1] == (80, 20))

        player.node.shells[0].ran("patronictl list", status=1)
        player.node.shells[0].ran("patronictl list")
        await pilot.press("f4")
        await see(app, "hint 1 of 3? Your result counts it.")
        await pilot.press("n", "f4")
        await see(app, "hint 1 of 3?")
        await pilot.press("y")
        await see(app, "Ask who leads.")
        await pilot.press(*"hint", "enter")
        await see(app, "hint 2 of 3?")
        await pilot.press("y")
        await see(app, "Ask who leads.", "Look at pgha2.")

        await pilot.press(*"exit", "enter")
        await see(app, "Go back to bed?")
        await pilot.press("n")
        await waiting.until(lambda: len(player.node.shells) == 2)
        await pilot.press("f6")
        await see(app, "Go back to bed?")
        await pilot.press("y")
        player.ending.put_nowait("The key runs out.")
        await see(app, "You fall asleep", "The machine of the leader dies", "The key runs out.", "No order for 12 s")
        await pilot.press("x", "enter")
        assert player.node.shells[1].closed and player.node.shells[1].typed == b""
        player.end("The shop sells.")
        await see(app, "The shop is taking orders.", "It is over.")
        await pilot.press("enter")
        await see(
            app,
            "You won the night with a clean win",
            "0 orders lost, 31 s without the shop, 2 hints",
            "✗ pgha4  patronictl list  error (status 1)",
            "↳ Here you could see who leads.",
            "◆ You go to bed.",
            "into a runbook.",
        )
        assert "new best" not in read_screen(app), "there is no earlier result"
        assert [command.command for command in player.attempt.commands] == ["patronictl list"] * 2
        await waiting.until(lambda: player.lab.acted == ["stop"])

        await pilot.press("s")
        await see(app, "A new copy has every order.", "night solution <leader>")
        await pilot.press("r")
        await see(app, " left", "night solution <leader>", "Insert solution")
        await waiting.until(lambda: len(player.node.shells) == 3 and app.session.shell.parser.is_idle)
        player.node.shells[2].say(b"\x1b[?2004h")
        await waiting.until(lambda: app.focused.accepts_pastes)
        await pilot.press("f7")
        assert player.node.shells[2].typed == b"\x1b[200~night solution <leader>\x1b[201~"
        await pilot.press("f6", "y")
        player.end("sells")
        await see(app, "It is over.")
        await pilot.press("enter")
        await see(app, "31 s without the shop, after the solution")
        assert "new best" not in read_screen(app)
        await pilot.press("q")
        await waiting.until(lambda: app.return_code == 0)
    assert read_results() == {"acme/dark": NightResult("0 orders lost, 31 s without the shop", seconds=31, hints=2)}
    assert app.finished.attempt.after_solution and player.lab.acted == ["stop", "stop"] and app.error is None


async def test_time_runs_out_and_the_phone_rings_again(player):
    app = player.app
    player.count = "583 orders lost"
    async with app.run_test(size=(160, 40)) as pilot:
        await player.wake()
        await see(app, "The phone wakes you", "I took", "A REPLICA IS BEHIND")
        assert player.node.shells[0].sizes[-1][0] >= 86, "the width of `patronictl list`"
        assert not notified(player)
        player.attempt.deadline = time.time() + 60
        await waiting.until(lambda: "One minute is left" in notified(player))

        await pilot.press("f4")
        await see(app, "hint 1 of 3?")
        player.reach_deadline()
        await see(app, "Your time is over.")
        await pilot.press("y", "q", "escape")
        player.end("No server takes over.")
        await see(app, "The phone rings again", "No server takes over.", " left")
        await waiting.until(lambda: len(player.node.shells) == 2)
        await pilot.press(*"heal", "enter")
        await see(app, "heal: well")
        player.reach_deadline()
        await see(app, "It is over.")
        await pilot.press("enter")
        await see(app, "You lost the night", "583 orders lost", "The phone rings again.", "pgha4  heal")
    assert player.attempt.hints == 0 and read_results() == {}


async def test_headline_says_that_something_is_still_broken(player):
    save_results({"acme/dark": NightResult("0 orders lost", broken=2)})
    async with player.app.run_test(size=(80, 24)) as pilot:
        await player.wake()
        del player.lab.nodes["pgha3"].processes["patroni"]
        await pilot.press("f6", "y")
        player.end("sells")
        await see(player.app, "It is over.")
        await pilot.press("enter")
        await see(
            player.app,
            "! You won the night, but it is not a clean win · new best",
            "31 s without the shop, 1 still broken",
            "pgha3 is not streaming: Patroni is not running.",
        )


async def test_lost_shell_is_opened_again(player):
    async with player.app.run_test(size=(80, 24)) as pilot:
        await player.wake()
        player.node.shells[0].end(None)
        await see(player.app, "the shell was lost")
        await waiting.until(lambda: len(player.node.shells) == 2)
        await pilot.press(*"ls", "enter", "f1")
        await see(player.app, "A night on call")
        assert player.node.shells[1].typed == b"ls\r" and "Ctrl+P" not in read_screen(player.app)


@pytest.mark.parametrize(
    ("phase", "keys", "status"),
    [
        ("preparing", ["ctrl+c"], 130),
        ("awake", ["ctrl+q", "y"], 0),
        ("ending", ["ctrl+c", "y"], 130),
        ("over", ["enter", "q"], 0),
        ("ending", [], 143),
    ],
)
async def test_app_exits_only_when_the_nodes_have_stopped(player, phase, keys, status):
    app = player.app
    player.can_stop.clear()
    async with app.run_test(size=(80, 24)) as pilot:
        await see(app, "starting the nodes")
        if phase != "preparing":
            await player.wake()
        if phase in ("ending", "over"):
            await pilot.press("f6", "y")
            await see(app, "You fall asleep")
        if phase == "over":
            player.end("sells")
            await see(app, "It is over.")
        await pilot.press(*keys)
        if not keys:
            app.leave(status)
        await see(app, "Stopping the nodes")
        await pilot.press("ctrl+c", "ctrl+q")
        assert app.return_code is None
        player.can_stop.set()
        await waiting.until(lambda: app.return_code == status)
    assert player.lab.acted == ["stop"] and (app.finished is not None) == (phase == "over")


async def test_error_ends_the_night_and_stops_the_nodes(player, monkeypatch):
    async def fail(*arguments, **options):
        raise LabError("etcd does not start.")

    monkeypatch.setattr(session, "restore_initial_state", fail)
    await player.app.run_async(headless=True)
    assert str(player.app.error) == "etcd does not start." and player.lab.acted == ["stop"]


async def test_nodes_stop_if_the_screen_fails(player, monkeypatch):
    monkeypatch.setattr(incident.IncidentScreen, "show", lambda self: 1 / 0)
    player.is_built = True
    player.initial_state_ready.set()
    await player.app.run_async(headless=True)
    assert player.app.return_code == 70 and player.lab.acted == ["stop"]


async def test_home_lists_the_nights_and_leaves_for_one(folder):
    save_results({"gitlab": NightResult("0 orders lost", hints=2)})
    console = Console(folder, lessons=LESSONS_FOLDER)
    async with console.app.run_test(size=(80, 30)) as pilot:
        await opened(console, pilot)
        await select(console, pilot, "A night on call")
        await pilot.press("enter")
        await see(console.app, "0 orders lost, 2 hints")
        await select(console, pilot, "No replica is streaming")
        await pilot.press("enter")
        await see(console.app, "Go on call?")
        await pilot.press("y")
        await until(pilot, lambda: console.app.next_app == OpenNight("password"))


async def test_class_has_no_nights(folder, monkeypatch):
    searched = []
    monkeypatch.setattr(HomeScreen, "_find_nights", lambda self: searched.append(self))
    for kind, count in ((ParticipantApp, 0), (PghalabApp, 1)):
        console = Console(folder, kind=kind)
        async with console.app.run_test() as pilot:
            await opened(console, pilot)
            await pilot.pause()
        assert len(searched) == count


@pytest.mark.parametrize("size", [(80, 24), (120, 40)], ids=["80", "120"])
@pytest.mark.parametrize("phase", ["awake", "ending"])
def test_picture(player, snap_compare, monkeypatch, size, phase):
    monkeypatch.setattr(incident, "time", SimpleNamespace(time=lambda: player.attempt.deadline - 312))

    async def run(pilot):
        await player.wake()
        player.attempt.shop = SELLING
        await pilot.press(*"alerts", "enter")
        await see(player.app, "alerts: well", "The shop is open: 20", "The phone wakes you")
        if phase == "ending":
            await pilot.press("f6", "y")
            player.attempt.shop = CLOSED
            player.ending.put_nowait("pgha1 is dead. The orders stop.\nIts key in etcd runs out in 18 s.")
            await see(player.app, "runs out", "No order for 12 s")
        await pilot.pause()

    assert snap_compare(player.app, terminal_size=size, run_before=run)


async def test_machine_without_a_terminal_engine_gets_a_shell_on_the_whole_screen(player, monkeypatch):
    def fail():
        raise NoEngineError("no library")

    async def run_shell(node, user, parser):
        shell = FakeTerminal(user, node.name, (80, 24), 9)
        shell.prompt()
        shell.ran("alerts")
        shell.end(0)
        await shell.listen(parser.feed)

    monkeypatch.setattr(terminal, "warm_up", fail)
    monkeypatch.setattr(incident, "run_shell", run_shell)
    monkeypatch.setattr(player.app, "suspend", nullcontext)
    player.is_built = True
    player.initial_state_ready.set()
    async with player.app.run_test(size=(80, 24)) as pilot:
        await see(player.app, "Press Enter for a shell")
        await pilot.press("enter")
        await see(player.app, "Go back to bed?")
    assert [command.command for command in player.attempt.commands] == ["alerts"]


async def test_screen_is_not_updated_while_the_app_closes(player, monkeypatch):
    async with player.app.run_test(size=(80, 24)):
        await player.wake()
        updates = []
        close_all = player.app._close_all

        async def update_and_close():
            monkeypatch.setattr(incident.IncidentScreen, "show", lambda self: updates.append(self))
            player.app._update()
            await close_all()

        monkeypatch.setattr(player.app, "_close_all", update_and_close)
    assert not updates
