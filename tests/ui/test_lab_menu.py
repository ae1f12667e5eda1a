"""The lab menu and its dialogs, which open only as the direct answer to a key."""

from __future__ import annotations

import asyncio
import re

from textual.widgets import Checkbox, Input, OptionList, Static

from pghalab.lab.settings import load_settings
from pghalab.lab.types import LabError, ProgressLine
from pghalab.presenter.audience.process import PageProcess
from pghalab.presenter.screens import audience_page
from pghalab.screens.dialogs import Choose, Confirm, SettingsDialog
from pghalab.screens.doctor import DoctorScreen
from pghalab.screens.home import HomeScreen
from pghalab.screens.lab_menu import LabMenuScreen
from pghalab.screens.snapshots import SnapshotListDialog, SnapshotNameDialog
from pghalab.widgets.lesson.output import OutputView
from pghalab.widgets.lesson.step_card import TaskProgressBar
from tests.support.fake_lab.lab import FakeLab
from tests.support.ui import screen_text
from tests.support.ui.console import Console, at_step, held_back, notified, opened, shown, until


async def choose(console, pilot, entry):
    """Open the lab menu and press Enter on an entry."""
    if not isinstance(console.app.screen, LabMenuScreen):
        await pilot.press("L")
        await until(pilot, lambda: isinstance(console.app.screen, LabMenuScreen))
    options = console.app.screen.query_one(OptionList)
    options.highlighted = options.get_option_index(entry)
    await pilot.press("enter")


async def asks(console, pilot, kind=Confirm):
    """Wait for a dialog, and return its text."""
    await until(pilot, lambda: isinstance(console.app.screen, kind) and console.app.focused is not None)
    return shown(console)


def idle(console):
    return isinstance(console.app.screen, LabMenuScreen) and not console.app.session.task_runner.busy


async def test_lab_is_created_with_other_settings(folder):
    console = Console(folder)
    console.lab.put("absent")
    async with console.app.run_test(size=(80, 24)) as pilot:
        await opened(console, pilot)
        await choose(console, pilot, "Create with settings…")
        await asks(console, pilot, SettingsDialog)
        screen = console.app.screen
        right = {"nodes": "3", "prefix": "node", "network": "mynet", "subnet": "10.77.7", "password": "s3cret"}
        for wrong, error in (
            ({"prefix": "node2"}, "'node2' is not a valid prefix"),
            ({"nodes": "many"}, "'many' is not a number"),
            ({}, ""),
        ):
            for name, value in (right | wrong).items():
                screen.query_one(f"#{name}", Input).value = value
            screen.query_one("#md5", Checkbox).value = True
            await pilot.press("f5")
            if error:
                await until(pilot, lambda error=error: error in str(screen.query_one("#wrong", Static).content))
        await until(pilot, lambda: console.lab.acted == ["up"] and idle(console))
        stored = load_settings("pgha")
        assert stored.origin == "file" and stored == console.lab.settings
        assert (stored.node_names, stored.subnet) == (("node1", "node2", "node3"), "10.77.7")
        assert (stored.network, stored.password, stored.auth_method) == ("mynet", "s3cret", "md5")
        await choose(console, pilot, "Create with settings…")
        await until(pilot, lambda: "already exist" in notified(console))


async def test_menu_asks_before_it_removes_and_shows_results(folder):
    console = Console(folder, done=["first-read"])
    failing = asyncio.Event()

    async def fails(report):
        report(ProgressLine("copying\n", 3, 7, "copying [files]"))
        await failing.wait()
        raise LabError("pgha1 does not start.")

    async with console.app.run_test(size=(100, 30)) as pilot:
        await at_step(console, pilot, "second-start")
        depth = len(console.app.screen_stack)
        for key, kind in (("L", LabMenuScreen), ("d", DoctorScreen), ("l", LabMenuScreen)):
            await pilot.press(key)
            await until(pilot, lambda kind=kind: isinstance(console.app.screen, kind))
        assert len(console.app.screen_stack) == depth + 1, "they replace each other"
        await pilot.press("end", "enter")
        await asks(console, pilot)
        await pilot.press("enter")
        await until(pilot, lambda: idle(console))
        assert console.lab.acted == [], "No is the default"
        await pilot.press("enter")
        await asks(console, pilot)
        await pilot.press("y")
        await until(pilot, lambda: "✓ Remove all: done" in shown(console))
        assert console.app.screen.query_one(OutputView).text == "down volumes: pgha1, pgha2, pgha3, pgha4, pgha5"
        await choose(console, pilot, "Reset progress")
        await asks(console, pilot)
        await pilot.press("y")
        await until(pilot, lambda: set(console.app.session.state.steps.values()) == {"todo"})
        await until(pilot, lambda: idle(console))
        console.lab.start = fails
        await choose(console, pilot, "Start nodes")
        bar = console.app.screen.query_one(TaskProgressBar)
        await until(pilot, lambda: bar.display and (bar.progress, bar.total) == (2.5, 7))
        await pilot.press("q", "escape")
        await until(pilot, lambda: isinstance(console.app.screen, HomeScreen))
        await until(pilot, lambda: "3 of 7: copying [files]" in shown(console))
        failing.set()
        await until(pilot, lambda: re.search(r"Start nodes: failed after [\d.]+ s. Press L", notified(console)))


async def test_snapshots_are_saved_restored_and_removed(folder, monkeypatch):
    console = Console(folder)
    async with console.app.run_test(size=(80, 24)) as pilot:
        await opened(console, pilot)
        await choose(console, pilot, "Restart this lesson…")
        assert "The lab does not change" in await asks(console, pilot)
        await pilot.press("n")
        for name, acted in (("first", "snapshot first"), ("", "snapshot kept-2")):
            await choose(console, pilot, "Save snapshot…")
            await asks(console, pilot, SnapshotNameDialog)
            if name:
                await pilot.press("A", "b", "enter")
                await until(pilot, lambda: "'Ab' is not a valid snapshot name" in shown(console))
            console.app.screen.query_one(Input).value = name
            await pilot.press("enter")
            await until(pilot, lambda acted=acted: acted in console.lab.acted and idle(console))
        # The newest is listed first.
        for keys, question, acted in (
            (["j", "enter"], "to the snapshot first", "restore first"),
            (["d"], "Remove the snapshot kept-2", "remove snapshot kept-2"),
        ):
            await choose(console, pilot, "Manage snapshots…")
            await asks(console, pilot, SnapshotListDialog)
            await pilot.press(*keys)
            assert question in await asks(console, pilot)
            await pilot.press("y")
            await until(pilot, lambda acted=acted: console.lab.acted[-1] == acted and idle(console))
        _, undo = console.lab.kept
        await choose(console, pilot, "Undo…")
        await asks(console, pilot, Choose)
        await until(pilot, lambda: "The lab before “Restore first”" in screen_text.text(console.app))
        await pilot.press("enter")
        await until(pilot, lambda: console.lab.acted[-1] == f"restore {undo.name}" and idle(console))
        # A dialog that took too long to prepare would take the next key.
        ready, late = held_back(FakeLab.snapshots)
        monkeypatch.setattr(FakeLab, "snapshots", late)
        await choose(console, pilot, "Manage snapshots…")
        await pilot.press("down")
        ready.set()
        await until(pilot, lambda: "Try again" in notified(console))
        assert isinstance(console.app.screen, LabMenuScreen)


async def test_opening_the_page_to_the_network_is_confirmed(folder, monkeypatch):
    started = []

    async def start(_, listen):
        started.append(listen)
        return ("http://192.0.2.1:80/x/",)

    monkeypatch.setattr(PageProcess, "start", start)
    console = Console(folder)
    async with console.app.run_test(size=(100, 30)) as pilot:
        await opened(console, pilot)
        for answer in ("enter", "y"):
            await pilot.press("V")
            await asks(console, pilot, Choose)
            await pilot.press("down", "enter")
            assert "not encrypted" in await asks(console, pilot)
            assert started == []
            await pilot.press(answer)
            expected = HomeScreen if answer == "enter" else audience_page.PageAddress
            await until(pilot, lambda expected=expected: isinstance(console.app.screen, expected))
        # A projector shows it to the audience.
        assert "http://192.0.2.1:80/x/" in shown(console) and "▀" in shown(console)
        assert started == [audience_page.NETWORK]


async def test_page_of_another_terminal_is_shown_instead_of_a_second_one(folder):
    address = "http://192.0.2.7:8080/abcd2345/"
    console = Console(folder)
    async with console.app.run_test(size=(80, 24)) as pilot:
        await opened(console, pilot)
        console.app.session.state.page_address = address
        await pilot.press("V")
        await until(pilot, lambda: address in shown(console))
        assert "▀" in shown(console) and "press Ctrl+C there" in shown(console)
        assert [option.id for option in console.app.screen.query_one(OptionList).options] == ["close", "copy"]
        assert console.app.page_process.addresses == ()
