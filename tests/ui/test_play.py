"""A user on the screen of “What if?”."""

import random
from contextlib import asynccontextmanager, nullcontext
from unittest.mock import AsyncMock

import pytest

from pghalab.lab.types import CommandOutput, LabError
from pghalab.play import repair, session
from pghalab.play.questions import QUESTIONS
from pghalab.play.settings import Settings
from pghalab.screens.play.app import PlayApp
from tests.support.fake_lab.playground import FakeWorld
from tests.support.fake_lab.shell import EchoTerminal
from tests.support.ui.night import read_screen, see
from tests.support.waiting import until

REMOTE_KEYS = ("left", "right", "pageup", "pagedown", "space", "enter", "enter", "b", "full_stop", "f5")


@pytest.fixture
def world(monkeypatch):
    monkeypatch.setattr(session, "PLAY", AsyncMock())
    return FakeWorld(monkeypatch)


@asynccontextmanager
async def play(world, size=(80, 24), **options):
    app = PlayApp(lambda: nullcontext(world.lab), **options)
    async with app.run_test(size=size) as pilot:
        try:
            await see(app, "t: try it")
            yield app, pilot
        finally:
            await app.stop_nodes()


async def let_settle(app, world):
    await see(app, "Waiting for any key that is not renewed to expire (up to")
    await until(lambda: not app.session.playground.is_busy)
    world.now += 60


async def click_text(app, pilot, text):
    await see(app, text)
    row, line = next((row, line) for row, line in enumerate(read_screen(app).splitlines()) if text in line)
    await pilot.click(offset=(line.index(text), row))


@pytest.mark.parametrize("size", [(80, 24), (100, 28), (200, 50)])
async def test_guess_stands_beside_the_result_and_the_earlier_setting(world, size):
    async with play(world, size) as (app, pilot):
        await see(app, "holds the leader key", "pgha5")
        await pilot.press("g", "x", "5", "enter")
        await see(app, "You guessed 5 s.")
        world.set_figures(lost=0, outage=18)
        await pilot.press("t")
        await see(app, "$ pkill -9 -x postgres")
        await let_settle(app, world)
        await see(app, "You guessed 5 s. No failover. The shop was down for 18 s", "Lesson 15", QUESTIONS[1].text)
        assert world.lab.nodes[world.leader].ran == ["pkill -9 -x postgres"]

        world.settings = Settings(ttl=20)
        world.pending = {"ttl"}
        await pilot.press("l")
        await see(app, "not in effect yet", "-s ttl=20")
        assert "The change is in effect" not in read_screen(app)
        world.pending = set()
        await see(app, "The change is in effect: ttl 20 s.", "t: try it")
        world.set_figures(lost=3, outage=7)
        await pilot.press("enter", "2")
        await let_settle(app, world)
        await see(app, "ttl 30 s: down 18 s, 0 lost  │  ttl 20 s: down 7 s, 3 lost", "holds the leader key")


async def test_each_question_fits_one_line(world):
    async with play(world) as (app, pilot):
        for question in QUESTIONS:
            await see(app, f"{question.text} g: guess  t: try it")
            await pilot.press("n")


@pytest.mark.parametrize("presenting", [False, True])
async def test_keys_of_a_remote_change_nothing(world, presenting):
    keys = (*REMOTE_KEYS, "up", "down", "tab") if presenting else REMOTE_KEYS
    async with play(world, presenting=presenting) as (app, pilot):
        for key in keys:
            await pilot.press("enter", key, "enter")
            await see(app, "Cut the power")
            await pilot.press("escape")
        await pilot.press(*random.Random(1).choices(keys, k=20))
        assert not app.session.playground.is_busy
        assert world.list_commands() == []


async def test_mouse_breaks_a_member_and_the_keys_bring_it_back(world):
    async with play(world) as (app, pilot):
        await click_text(app, pilot, "pgha5")
        await see(app, "it has no database")
        await pilot.press("1")
        await click_text(app, pilot, "Stop its etcd member")
        await see(app, "stopped the etcd member on pgha5")
        await pilot.press("enter", "down", "enter")
        await see(app, "brought pgha5 back", "$ sudo systemctl start etcd")
        assert world.list_commands() == ["pkill -9 -x etcd", "set -e\nsudo systemctl start etcd"]


async def test_machine_without_power_can_only_be_brought_back(world):
    async with play(world) as (app, pilot):
        await pilot.press("enter", "4")
        await see(app, "✗ power off", f"$ power-off --at-once --no-wait {world.leader}")
        await pilot.press("s", "enter")
        await see(app, "Bring it back")
        assert read_screen(app).count("its power is off") == 9
        assert not world.lab.nodes[world.leader].shells


async def test_failure_waits_until_the_replicas_have_joined(world):
    world.state = "copying"
    async with play(world) as (app, pilot):
        await pilot.press("t", "t")
        await see(app, "Waiting for the cluster")
        assert world.list_commands() == []
        world.show("healthy")
        await until(lambda: not app.session.playground.is_busy)
        assert world.list_commands() == ["pkill -9 -x postgres"]


async def test_failed_command_begins_no_experiment(world):
    world.client.answers["switchover"] = "Switchover failed, details: 412, [bold]no\x1b[31m candidate"
    async with play(world, (120, 40)) as (app, pilot):
        await pilot.press("enter", "9")
        await see(app, "That has failed. pgha4: Switchover failed, details: 412, [bold]no candidate", "t: try it")
        assert app.session.playground.experiment is None


async def test_node_that_was_started_in_a_shell_is_no_longer_crashed(world):
    async with play(world) as (app, pilot):
        playground = app.session.playground
        await pilot.press("enter", "1")
        await until(lambda: playground.list_failures(world.leader) == ["crash"])
        world.set_processes(world.leader, "S etcd", "S patroni", "S postgres")
        world.now += 5
        await until(lambda: not playground.list_failures(world.leader))
        assert playground.find_obstacle("freeze", world.leader) == ""
        world.show("healthy")
        world.now += 10
        await until(lambda: playground.experiment.is_over)


@pytest.mark.parametrize("times_out", [True, False])
async def test_move_that_works_despite_an_error_can_be_undone(world, times_out):
    node = world.lab.nodes[world.leader]
    node.slow = int(times_out)
    node.answers["pkill"] = CommandOutput(1, "", "no", 0.0)
    world.set_processes(world.leader, "S etcd")
    async with play(world) as (app, pilot):
        await pilot.press("enter", "1")
        await see(app, "That has failed.")
        assert app.session.playground.find_obstacle("bring-back", world.leader) == ""


async def test_top_line_shows_a_split_brain(world):
    async with play(world) as (app, _):
        world.show("split-brain")
        await until(lambda: "✗ split brain" in read_screen(app).splitlines()[0])


async def test_help_defines_the_settings(world):
    async with play(world) as (app, pilot):
        await pilot.press("question_mark")
        await see(app, "Synchronous mode: A commit waits", "Failsafe mode: A leader", "ttl: The leader key")


async def test_new_failure_ends_the_scrolling(world):
    async with play(world) as (app, pilot):
        for digit in "67830":
            await pilot.press("enter", digit)
            await until(lambda: not app.session.playground.is_busy)
        await pilot.press("enter", "6")
        await see(app, "↑ more")
        await pilot.press(*["up"] * 6)
        await see(app, "↓ ")
        await pilot.press("enter", "4")
        await see(app, "cut the power of")


async def test_result_without_the_shop_is_unknown(world):
    world.client.answers["writer measure"] = CommandOutput(1, "", "writer: not running", 0.0)
    async with play(world) as (app, pilot):
        await pilot.press("t")
        await let_settle(app, world)
        await see(app, "The result cannot be measured. pgha4: writer: not running")


async def test_repair_drops_the_rest_of_a_question(world):
    async with play(world) as (app, pilot):
        await pilot.press("p", "p", "t")
        await see(app, "Stop its etcd member, in ")
        await pilot.press("B")
        await see(app, "The cluster is healthy.", "t: try it")
        assert world.list_commands().count("pkill -9 -x etcd") == 2
        assert app.session.playground.list_failures("pgha5") == []


async def test_repair_that_cannot_succeed_restores_the_snapshot(world, monkeypatch):
    monkeypatch.setattr(repair, "MAX_REPAIR_SECONDS", 0)
    async with play(world, (120, 40)) as (app, pilot):
        session.PLAY.restore.side_effect = lambda *_: world.show("healthy")
        world.show("crash")
        await pilot.press("B")
        await see(app, "The repair has failed, so the snapshot is being restored.", "the settings of the snapshot")
        assert session.PLAY.restore.await_count == 2


async def test_shell_gets_the_keys_and_stays_open(world):
    node = world.lab.nodes[world.leader]
    node.opens = EchoTerminal
    async with play(world) as (app, pilot):
        await pilot.press("s")
        await see(app, "$ ", "holds the leader key")
        await pilot.press(*"tyB")
        await see(app, "$ tyB")
        await until(lambda: "Repair all" not in read_screen(app))
        await pilot.press("f12")
        await see(app, "t: try it", "Repair all")
        await pilot.press("s")
        await see(app, "$ tyB")
        assert len(node.shells) == 1
        assert world.list_commands() == []


async def test_shop_that_does_not_open_ends_the_app_with_its_error(world):
    world.client.answers["writer start"] = CommandOutput(1, "", "writer: no server accepts writes", 0.0)
    app = PlayApp(lambda: nullcontext(world.lab))
    async with app.run_test():
        await until(lambda: app.return_code is not None)
    assert isinstance(app.error, LabError)
    assert "no server accepts writes" in str(app.error)
    assert app.error.fix
