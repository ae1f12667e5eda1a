"""The shells beside a lesson: their keys, their tabs, and the commands inserted or typed in them."""

from __future__ import annotations

import asyncio
import gc
import shutil
import weakref
from dataclasses import replace

import pytest
from textual import events

from pghalab.lab.types import LabError, LinkChanged
from pghalab.screens.home import HomeScreen
from pghalab.widgets.live_pane import MapPane
from pghalab.widgets.shell.shell_pane import Tab
from pghalab.widgets.shell.terminal import TerminalView
from tests.support.cluster import views
from tests.support.fake_lab.projector import BECOMES, BashTerminal
from tests.support.fake_lab.shop_lesson import SHOP, write_shop
from tests.support.substitution import substitute
from tests.support.ui.console import COURSE, Console, alerts, at_step, held_back, notified, offered, shown, until
from tests.support.ui.shell_pane import LEAVE, area, drawn, entered, leave, post


async def test_shell_gets_every_key_except_leave(folder):
    console = Console(folder)
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        terminal = await entered(console, pilot)
        assert isinstance(console.app.focused, TerminalView) and "Ctrl-]: lesson" in offered(console)
        assert terminal.who[1:] == ("postgres", "pgha1"), "the user and node of the step's command"
        await until(pilot, lambda: terminal.sizes[-1] == area(console).view.content_size)
        await pilot.press("l", "s", "space", "n", "question_mark", "ctrl+q", "ctrl+p", "escape", "enter")
        await until(pilot, lambda: terminal.typed == b"ls n?\x11\x10\x1b\r")
        assert console.app.screen is screen and screen.step.id == "second-start"
        terminal.typed = b""
        post(console, "ab")
        console.app.post_message(events.Paste("c" * 9))
        post(console, "d\r")
        await until(pilot, lambda: terminal.typed == b"ab\x1b[200~" + b"c" * 9 + b"\x1b[201~d\r")
        screen.maximize(area(console))
        await until(pilot, lambda: screen.maximized is area(console))
        screen.set_focus(area(console).view)
        await pilot.press("escape", "x")
        await until(pilot, lambda: terminal.typed.endswith(b"\x1bx"))
        assert screen.maximized is area(console)
        # The key after the leave key already belongs to the lesson.
        console.app.post_message(events.Key(LEAVE, None))
        post(console, "n")
        await until(pilot, lambda: screen.step.id == "second-edit" and screen.focus_manager.area == "lesson")
        assert screen.maximized is None
        assert terminal.typed.endswith(b"\x1bx") and not terminal.closed


@pytest.mark.parametrize("key", ["s", "i"])
async def test_keys_typed_while_a_shell_opens_keep_their_order(folder, key):
    console = Console(folder)
    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_step(console, pilot, "second-start")
        text = "run it, typed ahead\r"
        for number, character in enumerate(key + text):
            post(console, character)
            # Some keys arrive while the focus moves to the shell.
            for _ in range(number // 3):
                await asyncio.sleep(0)
        await until(pilot, lambda: any(node.shells for node in console.lab.nodes.values()))
        (terminal,) = [one for node in console.lab.nodes.values() for one in node.shells]
        await until(pilot, lambda: len(terminal.typed) >= len(text))
        assert terminal.typed == text.encode()
        assert console.runner.ran == [], "no key reached the lesson"
        view = area(console).view
        assert view is not None and console.app.focused is view
        await until(pilot, lambda: terminal.sizes[-1] == view.available_size)


async def test_keys_typed_while_returning_to_a_shell_keep_their_order(folder):
    console = Console(folder)
    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_step(console, pilot, "second-start")
        terminal = await entered(console, pilot)
        for turns in (0, 9, 24):
            await leave(console, pilot)
            terminal.typed = b""
            post(console, "s")
            for _ in range(turns):
                await asyncio.sleep(0)
            post(console, "2 yards\r")
            await until(pilot, lambda: terminal.typed.endswith(b"\r"))
            assert terminal.typed == b"2 yards\r", turns


async def test_command_is_inserted_but_not_run(folder):
    console = Console(folder)
    console.sources.dcs["leader"] = "pgha1"
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        terminal = await entered(console, pilot)
        await leave(console, pilot)
        await pilot.press("i")
        await until(pilot, lambda: terminal.typed.endswith(b"\x1b[201~"))
        assert terminal.typed.startswith(b"\x1b[200~") and b"etcd" in terminal.typed
        assert isinstance(console.app.focused, TerminalView) and len(list(screen.query(Tab))) == 1
        # A change of the configuration is inserted as a command with the whole change.
        console.start_etcd()
        await leave(console, pilot)
        await pilot.press("n")
        await until(pilot, lambda: screen.step.id == "second-edit")
        await pilot.press("i")
        await until(pilot, lambda: terminal.typed.endswith(b"PATCH\x1b[201~"))
        assert b"edit-config --apply - --force <<'PATCH'" in terminal.typed


async def test_shell_is_always_that_of_the_step(folder, tmp_path):
    lessons = tmp_path / "lessons"
    shutil.copytree(COURSE, lessons)
    second = lessons / "02-second.md"
    before, _, after = second.read_text().rpartition("node: pgha1")
    second.write_text(f"{before}node: pgha2{after}")
    console = Console(folder, lessons=lessons)
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        await entered(console, pilot)
        first = area(console).shell
        await pilot.press(LEAVE)
        screen.go_to("second-optional")
        await until(pilot, lambda: screen.step.id == "second-optional")
        await pilot.press("s")
        await until(pilot, lambda: area(console).shell is not None and area(console).shell.node == "pgha2")
        second = area(console).shell
        area(console).select_shell(first.number)
        assert "! This step needs postgres@pgha2" in alerts(console)
        await leave(console, pilot)
        await pilot.press("s")
        assert area(console).shell is second and "This step needs" not in alerts(console)


async def test_shell_follows_the_leader_and_a_wrong_kill_is_named(folder, tmp_path):
    lesson = substitute(SHOP, {'node: "{{victim}}"': 'node: "{{leader}}"', "start haproxy": "pkill -9 patroni"})
    console = Console(folder, lessons=write_shop(tmp_path / "lessons", lesson), done=("open", "fill"))
    async with console.app.run_test(size=(80, 24)) as pilot:
        await at_step(console, pilot, "kill")
        source, nodes = views.nodes()
        console.feed((source, nodes))
        console.feed_leader("pgha3")
        terminal = await entered(console, pilot)
        assert area(console).shell.node == "pgha3"
        console.feed_leader("pgha2")
        await until(pilot, lambda: "! This step needs postgres@pgha2" in alerts(console))

        # The checks never answer.
        _, console.runner.evaluate = held_back(console.runner.evaluate)
        terminal.ran("sudo killall -9 patroni", "", 0)
        await until(pilot, lambda: "ran as postgres on pgha3; this step needs postgres on pgha2." in shown(console))
        assert "stopped on pgha3" not in shown(console)
        rows = tuple(replace(row, patroni="stopped") if row.name == "pgha3" else row for row in nodes.value)
        console.feed((source, replace(nodes, value=rows)))
        await until(pilot, lambda: "Since then, Patroni has stopped on pgha3" in shown(console))
        assert "sudo systemctl start patroni" in shown(console)

        await leave(console, pilot)
        await pilot.press("s")
        await until(pilot, lambda: area(console).shell is not None and area(console).shell.node == "pgha2")


@pytest.mark.parametrize("key", ["s", "i"])
async def test_command_that_needs_roots_environment_gets_another_shell(folder, tmp_path, key):
    lessons = tmp_path / "lessons"
    shutil.copytree(COURSE, lessons)
    second = lessons / "02-second.md"
    step = "id: second-optional\n"
    second.write_text(substitute(second.read_text(), {step: f"{step}diagnoses: [nodelist-lost]\n"}))
    console = Console(folder, lessons=lessons)
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        login = await entered(console, pilot)
        screen.go_to("second-optional")
        await until(pilot, lambda: "This shell lacks a variable" in alerts(console))
        await leave(console, pilot)
        console.lab.nodes["pgha1"].opens = BashTerminal
        await pilot.press(key)
        shells = console.lab.nodes["pgha1"].shells
        await until(pilot, lambda: len(shells) == 2 and shells[1].who[1] == "postgres")
        assert shells[1].typed.startswith(f"{BECOMES}\r".encode()), "only root can pass its environment with sudo -E"
        await until(pilot, lambda: login.typed == b"\x04")
        assert not login.closed, "a hangup would kill its background jobs"
        login.end(0)
        await until(pilot, lambda: len(screen.query(Tab)) == 1 and screen.focus_manager.is_shell_focused)
        await until(pilot, lambda: "lacks" not in alerts(console))
        if key == "i":
            await until(pilot, lambda: shells[1].line == b"cat /etc/hosts")


async def test_failed_insertion_returns_to_the_lesson(folder, monkeypatch):
    async def unknown(step):
        raise LabError("the cluster has no leader")

    console = Console(folder)
    monkeypatch.setattr(console.app.session, "fetch_target", unknown)
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        await pilot.press("i")
        await until(pilot, lambda: "Cannot insert the command" in notified(console))
        await until(pilot, lambda: screen.focus_manager.area == "lesson" and not list(screen.query(TerminalView)))
        await entered(console, pilot)
        console.app.clear_notifications()
        await pilot.press(LEAVE, "i")
        await until(pilot, lambda: "Cannot insert the command" in notified(console))
        assert console.app.focused is area(console).view and area(console).shell is not None, "an open shell stays open"


async def test_typed_command_completes_the_step(folder):
    console = Console(folder)
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        terminal = await entered(console, pilot)
        terminal.begin("etcd --config-file /pgha/config/etcd.yaml")
        console.start_etcd()
        terminal.finish()
        await until(pilot, lambda: "done by your command in postgres@pgha1" in shown(console))
        await until(pilot, lambda: "Ctrl+O: continue" in offered(console))
        await leave(console, pilot)
        await until(pilot, lambda: "Enter: continue" in offered(console))
        # A shell that connects to another node gets that node's name.
        terminal.begin("ssh a-node-with-a-longer-name")
        terminal.who = ("00000000000000aa", "root", "a-node-with-a-longer-name")
        terminal.prompt()
        (tab,) = area(console).query(Tab)
        label = "root@a-node-with-a-longer-name via pgha1"
        await until(pilot, lambda: str(tab.label) == label and tab.content_size.width >= len(label))
        terminal.end(0)
        await until(pilot, lambda: area(console).shell is None and not screen.has_class("-shell"))
        assert screen.focus_manager.area == "lesson" and not list(screen.query(Tab))


async def test_shell_survives_other_screens_and_a_restart_of_its_node(folder):
    console = Console(folder)
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        terminal = await entered(console, pilot)
        node = console.lab.nodes["pgha1"]
        await leave(console, pilot)
        await pilot.press("escape")
        await until(pilot, lambda: isinstance(console.app.screen, HomeScreen))
        terminal.say(b"meanwhile\r\n")
        console.app.open_step("second-edit")
        await until(pilot, lambda: console.app.screen is screen and screen.step.id == "second-edit")
        await pilot.press("s")
        await until(pilot, lambda: "meanwhile" in drawn(console))
        assert not terminal.closed and [tab.shell.state for tab in screen.query(Tab)] == ["open"]

        def link(state, reason=""):
            node.link = state
            node.link_reason = reason
            console.lab.tell(LinkChanged("pgha1", state, reason))

        link("down", "ssh does not answer.")
        terminal.end(None)
        await until(pilot, lambda: "✗ ssh does not answer · it reopens when the node is back" in alerts(console))
        link("up")
        await until(
            pilot, lambda: len(node.shells) == 2 and "Ctrl-]: lesson" in offered(console) and "✗" not in alerts(console)
        )
        node.shells[1].say(b"fresh\r\n")
        await until(pilot, lambda: "fresh" in drawn(console) and "This is a new shell" in drawn(console))


async def test_several_shells(folder):
    console = Console(folder)
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        await entered(console, pilot)
        await leave(console, pilot)
        await pilot.press("plus")
        await until(pilot, lambda: console.app.screen is not screen)
        await pilot.press("down")
        post(console, "\r")
        # The next keys are typed as soon as the dialog has closed.
        async with asyncio.timeout(20):
            while console.app.screen is not screen:
                await asyncio.sleep(0)
        post(console, "rn")
        await until(pilot, lambda: len(list(screen.query(Tab))) == 2)
        other = console.lab.nodes["pgha2"].shells
        await until(pilot, lambda: [one.typed for one in other] == [b"rn"])
        assert screen.step.id == "second-start" and not console.app.session.task_runner.busy
        labels = [str(tab.label) for tab in screen.query(Tab)]
        assert [label.split()[-1] for label in labels] == ["postgres@pgha1", "postgres@pgha2"]
        second = area(console).shell
        await pilot.press("ctrl+pageup")
        await until(pilot, lambda: area(console).shell is not second)
        assert [tab.has_class("-front") for tab in screen.query(Tab)] == [True, False]
        await until(pilot, lambda: "Ctrl-]: lesson" in offered(console))
        console.lab.nodes["pgha1"].shells[0].end(0)
        await until(pilot, lambda: len(list(screen.query(Tab))) == 1 and area(console).has_focus_within)
        await pilot.pause()
        assert "Ctrl-]: lesson" in offered(console), "the other shell has the keys"
        other[0].say(b"picked")
        await until(pilot, lambda: area(console).view.find("picked") == (1, 1))
        await pilot.press("ctrl+shift+c")
        await until(pilot, lambda: console.app.clipboard == "picked")
        await leave(console, pilot)
        await until(pilot, lambda: "Enter: run" in offered(console))
        await pilot.click("#shell-new")
        await until(pilot, lambda: console.app.screen is not screen)


async def test_shell_fills_a_small_terminal(folder):
    console = Console(folder)
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        console.feed(views.nodes(), views.etcd())
        terminal = await entered(console, pilot, "4")
        view = area(console).view
        assert view is not None and not screen.step_view.display and view.content_size.height >= 12
        assert view.content_size.width == 80
        await pilot.resize_terminal(120, 40)
        await until(pilot, lambda: terminal.sizes[-1][0] == 120)
        assert screen.query_one("#areas").region.height > 8
        await pilot.resize_terminal(80, 24)
        await until(pilot, lambda: terminal.sizes[-1][0] == 80)
        await pilot.press("alt+2")
        pane = screen.query_one(MapPane)
        await until(pilot, lambda: pane.has_focus and pane.size.width)
        assert terminal.typed == b"" and not terminal.closed
        await pilot.press("s")
        await until(pilot, lambda: isinstance(console.app.focused, TerminalView))
        await pilot.press(LEAVE)
        await until(pilot, lambda: screen.step_view.display)


async def test_no_shell_on_a_missing_node(folder):
    console = Console(folder)
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        source, reading = views.nodes()
        absent = tuple(replace(row, container="absent", ssh="down") for row in reading.value or ())
        console.feed((source, replace(reading, value=absent)))
        await pilot.press("4")
        await until(pilot, lambda: "the lab has no nodes yet. Press L and choose Create nodes." in notified(console))
        assert screen.focus_manager.area == "lesson" and not list(screen.query(TerminalView))
        await pilot.press("n")
        await until(pilot, lambda: screen.step.id == "second-edit")


async def test_closed_shell_is_freed(folder):
    console = Console(folder)
    async with console.app.run_test(size=(80, 24)) as pilot:
        await at_step(console, pilot, "second-start")
        await entered(console, pilot)
        closed = weakref.ref(area(console).view)
        await console.app.session.shells.all[0].close()
        await area(console).open("pgha1", "postgres")
        await until(pilot, lambda: all(shell.state == "open" for shell in console.app.session.shells.all))
        await until(pilot, lambda: area(console).view is not None and area(console).view is not closed())
        async with asyncio.timeout(60):
            while closed() is not None:
                gc.collect()
                await asyncio.sleep(0.2)
