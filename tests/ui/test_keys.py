"""Keys: those of the user's settings, the line of keys, the help and the palette."""

from __future__ import annotations

import asyncio
import re

import pytest
from textual.binding import Binding
from textual.command import CommandList
from textual.events import AppBlur, AppFocus

from pghalab.actions import ACTIONS, KEY_CONTEXTS
from pghalab.actions.help_groups import HELP_GROUPS
from pghalab.app import PghalabApp
from pghalab.keymap import format_key
from pghalab.lab.host.paths import user_settings_file
from pghalab.lab.types import CommandResult
from pghalab.screens.dialogs import About, Choose, Confirm, HelpScreen
from pghalab.screens.doctor import DoctorScreen
from pghalab.screens.home import HomeScreen
from pghalab.screens.input_parser import InputParser
from pghalab.screens.lab_menu import LabMenuScreen
from pghalab.screens.lesson.screen import LessonScreen
from pghalab.widgets.keys import KeyLine
from pghalab.widgets.shell.terminal import TerminalView
from tests.support.ui.console import Console, at_step, notified, offered, opened, painted, shown, until


def line(console):
    return {key.label: key.name for _, key in console.app.screen.query_one(KeyLine).visible_keys}


async def test_keys_of_the_settings_work_and_are_named_everywhere(folder):
    user_settings_file().parent.mkdir(parents=True, exist_ok=True)
    user_settings_file().write_text(
        '[keymap]\nlesson.next = "f10, K"\nlesson.hint = "n"\nlesson.run = "R"\nshell.leave = "ctrl+g"\n'
        'home.fly = "f13"\nhome.live = "f10"\n'
    )
    console = Console(folder)
    async with console.app.run_test(size=(120, 40)) as pilot:
        await opened(console, pilot)
        await until(pilot, lambda: "`home.fly`: there is no such action" in shown(console))
        assert line(console)["Live"] == "f10"
        screen = await at_step(console, pilot, "second-start")
        await until(pilot, lambda: "F10: next" in offered(console))
        assert "n: hint" in offered(console)
        await pilot.press("r", "h")
        assert not console.app.session.task_runner.busy and screen.step_view.hints_shown == 0
        await pilot.press("n", "question_mark")
        await until(
            pilot, lambda: isinstance(console.app.screen, HelpScreen) and re.search("F10 K +Next page", shown(console))
        )
        assert screen.step_view.hints_shown == 1
        await pilot.press("escape", "s")
        await until(pilot, lambda: any(node.shells for node in console.lab.nodes.values()))
        await pilot.press("ctrl+right_square_bracket", "K")
        (terminal,) = [shell for node in console.lab.nodes.values() for shell in node.shells]
        await until(pilot, lambda: terminal.typed == b"\x1dK")
        assert isinstance(console.app.focused, TerminalView)
        await pilot.press("ctrl+g", "K")
        await until(pilot, lambda: screen.step.id == "second-edit")


def send_bytes(console, data):
    for event in InputParser().feed(data):
        console.app.post_message(event)


@pytest.mark.parametrize("typed", [b"\x1b[49:33;4u", b"\x1b[49:33;4;33u"], ids=["without text", "with text"])
async def test_own_combination_works_if_the_terminal_reports_alternate_keys(folder, typed):
    user_settings_file().parent.mkdir(parents=True, exist_ok=True)
    user_settings_file().write_text('[keymap]\nlesson.hint = "alt+shift+1"\n')
    console = Console(folder)
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        send_bytes(console, typed)
        await until(pilot, lambda: screen.step_view.hints_shown == 1)


async def test_alt_keys_without_an_action_do_not_leave_the_lesson(folder):
    console = Console(folder)
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        # Option+Left and Option+Right in the Mac's Terminal, Alt+Up in rxvt, Alt+Shift+Q, Alt+Enter and Alt+H.
        for typed in (b"\x1bb", b"\x1bf", b"\x1b\x1b[A", b"\x1bQ", b"\x1b\r", b"\x1bh", b"?"):
            send_bytes(console, typed)
        await until(pilot, lambda: isinstance(console.app.screen, HelpScreen) or not console.app.is_running)
        assert console.app.screen_stack[-2] is screen
        assert (screen.step.id, screen.step_view.hints_shown) == ("second-start", 0)


async def test_key_of_another_layout_is_explained(folder):
    user_settings_file().parent.mkdir(parents=True, exist_ok=True)
    user_settings_file().write_text('[keymap]\nlesson.hint = "h, р"\n')
    console = Console(folder)
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        await pilot.press("р", "é", "s")
        await until(pilot, lambda: screen.step_view.hints_shown == 1)
        await until(pilot, lambda: any(node.shells for node in console.lab.nodes.values()))
        await pilot.press("т")
        (terminal,) = [shell for node in console.lab.nodes.values() for shell in node.shells]
        await until(pilot, lambda: terminal.typed == "т".encode())
        assert "layout" not in notified(console), "the key has an action, is Latin, or types text"
        await pilot.press("ctrl+right_square_bracket", "т", "ω")
        await until(pilot, lambda: "This key is т: switch to a Latin layout, or use Enter and F1." in notified(console))
        assert notified(console).count("layout") == 1


async def test_keys_of_the_home_screen_can_be_clicked(folder):
    console = Console(folder)
    async with console.app.run_test(size=(80, 24)) as pilot:
        await opened(console, pilot)
        await until(pilot, lambda: "Help" in line(console))
        places = {key.label: at for at, key in console.app.screen.query_one(KeyLine).visible_keys}
        await pilot.click(KeyLine, offset=(places["Help"] - 1, 0))
        assert isinstance(console.app.screen, HomeScreen), "between two keys there is none"
        await pilot.click(KeyLine, offset=(places["Help"], 0))
        await until(pilot, lambda: isinstance(console.app.screen, HelpScreen))


async def test_line_of_keys_is_complete_and_can_be_clicked(folder):
    console = Console(folder)
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "first-question")
        assert "stop" not in offered(console)
        # No binding is active while the terminal window has no focus.
        console.app.post_message(AppBlur())
        await until(pilot, lambda: not console.app.app_focus)
        screen.go_to("second-start")
        await until(pilot, lambda: "Start etcd on pgha1" in shown(console))
        ended = asyncio.Event()

        async def wait_for_end(node, command):
            await ended.wait()
            yield CommandResult("exited", 0, 0.1)

        console.lab.nodes["pgha1"].script = wait_for_end
        console.app.session.task_runner.run_step("second-start")
        await until(pilot, lambda: "◐ running" in shown(console))
        console.app.post_message(AppFocus())
        await until(pilot, lambda: "x: stop" in offered(console))
        console.start_etcd()
        ended.set()
        await until(pilot, lambda: "x: stop" not in offered(console))
        for width in (60, 120, 80):
            await pilot.resize_terminal(width, 24)
            await until(pilot, lambda: painted(console).endswith("Escape: home  ?: help "))
            assert ("r: run again" in offered(console)) is (width > 60)
        await pilot.click(offset=(76, 23))
        await until(pilot, lambda: isinstance(console.app.screen, HelpScreen))
        text = shown(console)
        places = [text.index(words) for words in ("Do the step", "Other keys", "Presenter's notes", "Doctor")]
        assert places == sorted(places), "the important keys come first, then the screen's own"
        assert "Leave the shell, to the cluster" in text


def test_help_names_real_actions_and_few_of_them():
    for place, purposes in HELP_GROUPS.items():
        names = [name for purpose, labels in purposes.items() if purpose != "Symbols" for name in labels]
        assert place in KEY_CONTEXTS and len(names) <= 11
        for name in set(names) - {"Enter"}:
            assert name in ACTIONS and name.partition(".")[0] in (place, "app", "panes", "shell", "typing"), name


async def test_help_names_the_setting_of_vs_code(folder, monkeypatch):
    monkeypatch.setenv("TERM_PROGRAM", "vscode")
    console = Console(folder)
    async with console.app.run_test() as pilot:
        await pilot.press("question_mark")
        await until(pilot, lambda: "terminal.integrated.sendKeybindingsToShell" in shown(console))


async def test_help_lists_every_key_of_the_screen(folder):
    console = Console(folder)
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        keys = {format_key(key) for key, active in screen.active_bindings.items() if active.binding.id in ACTIONS}
        await pilot.press("question_mark")
        await until(pilot, lambda: isinstance(console.app.screen, HelpScreen) and "Other keys" in shown(console))
        assert keys <= set(shown(console).split())
        assert max(map(len, shown(console).splitlines())) <= console.app.screen.query_one("#keys").size.width


async def test_palette_has_the_keys_of_the_screen_and_the_lab_menu(folder):
    console = Console(folder)
    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_step(console, pilot, "second-start")
        commands = {command.title: command for command in console.app.get_system_commands(console.app.screen)}
        assert {"Run", "Next", "Hint", "Shell", "Copy the command", "Full log", "Help"} <= set(commands)
        commands["Run"].callback()
        await until(
            pilot, lambda: console.runner.closed == ["second-start"] and not console.app.session.task_runner.busy
        )
        commands["Lab: Remove all"].callback()
        await until(pilot, lambda: isinstance(console.app.screen, Confirm))
        await pilot.press("y")
        await until(pilot, lambda: console.lab.acted[-1] == "down volumes")


async def test_palette_finds_lessons_by_their_text(folder):
    console = Console(folder)
    async with console.app.run_test(size=(120, 40)) as pilot:
        await opened(console, pilot)
        await pilot.press("ctrl+p", *"majority")
        choices = console.app.screen.query_one(CommandList)
        await until(pilot, lambda: "First things › A table to play with" in str(choices.options[0].prompt))
        await pilot.press("enter")
        await until(pilot, lambda: isinstance(console.app.screen, LessonScreen))
        assert console.app.screen.step.id == "first-table"


def test_bindings_have_unique_ids_and_important_ones_two_keys():
    seen = {}
    important = {
        "lesson.run",
        "lesson.stop",
        "lesson.next",
        "lesson.previous",
        "lesson.hint",
        "lesson.shell",
        "lesson.edit",
        "lesson.copy",
        "lesson.home",
        "lesson.log",
        "home.continue",
        "app.help",
    }
    screens = (HomeScreen, LessonScreen, LabMenuScreen, DoctorScreen, HelpScreen, Confirm, Choose, About)
    for kind in (PghalabApp, *screens):
        for binding in kind.BINDINGS:
            assert isinstance(binding, Binding) and binding.id and binding.id not in seen, binding
            seen[binding.id] = binding.key
    assert [name for name in important if "," not in seen[name]] == []


def test_every_key_of_a_lesson_has_a_handler():
    """Textual ignores a key whose action has no method."""
    screen = LessonScreen("second-start")
    calls = [action.action for place in ("lesson", "panes") for action in KEY_CONTEXTS[place].actions]
    names = {call.partition("(")[0] for call in calls if not call.startswith("app.")}
    assert [name for name in names if not hasattr(screen, f"action_{name}")] == []
