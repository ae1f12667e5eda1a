"""Ctrl+O: from a finished step to the next page and its shell, without leaving the shell."""

import pytest
from textual import events

from pghalab.widgets.shell.terminal import TerminalView
from tests.support.fake_lab.board import BECOMES, BashTerminal
from tests.support.fake_lab.course import write_course
from tests.support.ui.console import Console, alerts, at_step, notified, offered, shown, until
from tests.ui.test_shell_pane import LEAVE, area, post

GO_ON = "ctrl+o"
START = """id: start-{node}
kind: command
node: {node}
command: start etcd
silent: true
checks:
  - process: {{on: [{node}], name: etcd}}
    within: 0.2"""
FIRST = START.format(node="pgha1")
SECOND = START.format(node="pgha2")
READ = "id: read\nkind: read"
QUESTION = """id: asks
kind: question
question:
  text: How many run?
  choices:
    - {text: One, explain: Count again.}
    - {text: Two, right: true, explain: Both run.}"""


@pytest.fixture
def create_console(folder, tmp_path, monkeypatch):
    def create(*steps):
        write_course(tmp_path / "lessons", *steps)
        console = Console(folder, lessons=tmp_path / "lessons")
        for node in console.lab.nodes.values():
            node.opens = BashTerminal

        def obey(command):
            if command == "start etcd":
                console.start_etcd(area(console).shell.node)
            return ""

        monkeypatch.setattr(BashTerminal, "obeys", staticmethod(obey))
        return console

    return create


async def open_shell(console, pilot, node="pgha1"):
    await pilot.press("s")
    await wait_for_prompt(console, pilot, node)
    return console.lab.nodes[node].shells[-1]


async def wait_for_prompt(console, pilot, node):
    def is_ready():
        shell = area(console).shell
        return shell is not None and shell.location == (node, "postgres") and shell.is_idle

    await until(pilot, lambda: is_ready() and console.app.focused is area(console).view)


async def finish_step(console, pilot):
    post(console, "start etcd\r")
    await until(pilot, lambda: "Ctrl+O: continue" in offered(console))


async def test_key_opens_the_next_page_and_the_shell_of_its_node(create_console):
    console = create_console(FIRST, SECOND, READ)
    async with console.app.run_test(size=(120, 50)) as pilot:
        screen = await at_step(console, pilot, "start-pgha1")
        first = await open_shell(console, pilot)
        await finish_step(console, pilot)
        await pilot.press(GO_ON)
        await wait_for_prompt(console, pilot, "pgha2")
        assert screen.step.id == "start-pgha2"
        assert "continue" not in offered(console)
        assert first.typed == b"start etcd\r"

        await finish_step(console, pilot)
        await pilot.press(GO_ON)
        await until(pilot, lambda: screen.step.id == "read" and screen.focus_manager.area == "lesson")
        assert not isinstance(console.app.focused, TerminalView)


async def test_key_does_not_leave_a_step_that_is_not_done(create_console):
    console = create_console(FIRST, SECOND)
    async with console.app.run_test(size=(120, 50)) as pilot:
        screen = await at_step(console, pilot, "start-pgha1")
        terminal = await open_shell(console, pilot)
        await pilot.press(GO_ON, "x")
        await until(pilot, lambda: terminal.typed == b"x")
        assert screen.step.id == "start-pgha1"


@pytest.mark.parametrize(
    ("presented", "choice", "notice"),
    [
        ("", "a", "Choose another answer."),
        ("asks", "a", "Wait for the instructor's answer."),
        ("asks", "b", "Wait for the instructor's answer."),
    ],
)
async def test_key_knows_that_a_question_was_answered(create_console, presented, choice, notice):
    console = create_console(QUESTION, READ)
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "asks")
        state = console.app.session.state
        state.presented_question = presented
        await pilot.press(GO_ON)
        await until(pilot, lambda: "Answer the question first." in shown(console))
        await pilot.press(choice)
        await until(pilot, lambda: state.get_record("asks").choice is not None)
        await pilot.press(GO_ON)
        await until(pilot, lambda: notice in shown(console))
        assert screen.step.id == "asks"


async def test_key_waits_for_an_empty_prompt(create_console):
    console = create_console(FIRST, SECOND)
    async with console.app.run_test(size=(120, 50)) as pilot:
        screen = await at_step(console, pilot, "start-pgha1")
        terminal = await open_shell(console, pilot)
        await finish_step(console, pilot)
        await pilot.press("r", "m", GO_ON)
        await until(pilot, lambda: "Run or delete the text at the prompt first." in notified(console))
        assert screen.step.id == "start-pgha1"
        assert terminal.typed.endswith(b"rm")


async def test_running_program_gets_the_key(create_console, monkeypatch):
    console = create_console(FIRST, SECOND)
    async with console.app.run_test(size=(120, 50)) as pilot:
        screen = await at_step(console, pilot, "start-pgha1")
        terminal = await open_shell(console, pilot)
        await finish_step(console, pilot)
        monkeypatch.setattr(BashTerminal, "slow", True)
        post(console, "nano\r")
        await until(pilot, lambda: console.app.session.command_tracker.running_command() is not None)
        await pilot.press(GO_ON)
        await until(pilot, lambda: terminal.typed.endswith(b"\x0f"))
        assert screen.step.id == "start-pgha1"


async def test_key_leads_from_a_wrong_shell_to_the_right_one(create_console):
    console = create_console(FIRST, SECOND)
    async with console.app.run_test(size=(120, 50)) as pilot:
        screen = await at_step(console, pilot, "start-pgha1")
        await open_shell(console, pilot)
        screen.go_to("start-pgha2")
        await until(pilot, lambda: "This step needs postgres@pgha2" in alerts(console))
        screen.set_focus(area(console).view)
        await until(pilot, lambda: "Ctrl+O: open the right shell" in offered(console))
        await pilot.press(GO_ON)
        await wait_for_prompt(console, pilot, "pgha2")


async def test_keys_typed_ahead_wait_for_the_shell_with_roots_variables(create_console):
    console = create_console(f"{FIRST}\ndiagnoses: [nodelist-lost]")
    async with console.app.run_test(size=(120, 50)) as pilot:
        await at_step(console, pilot, "start-pgha1")
        post(console, "sstart etcd\r")
        await until(pilot, lambda: console.app.session.state.is_done("start-pgha1"))
        (terminal,) = console.lab.nodes["pgha1"].shells
        assert terminal.typed == f"{BECOMES}\rstart etcd\r".encode()


async def test_key_that_is_on_its_way_to_the_placeholder_reaches_the_shell(create_console):
    console = create_console(FIRST)
    async with console.app.run_test(size=(120, 50)) as pilot:
        await at_step(console, pilot, "start-pgha1")
        terminal = await open_shell(console, pilot)
        shells = area(console)
        shell = shells.shell
        shells.open_placeholder()
        await pilot.press("a")
        shells.view.post_message(events.Key("b", "b"))
        shells.close_placeholder(shell)
        await pilot.press("c")
        await until(pilot, lambda: terminal.typed.endswith(b"c"))
        assert terminal.typed == b"abc"


async def test_small_terminal_shows_each_page_before_the_shell_covers_it(create_console):
    console = create_console(FIRST, SECOND)
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "start-pgha1")
        await open_shell(console, pilot)
        await finish_step(console, pilot)
        assert screen.focus_manager.is_page_covered

        await pilot.press(GO_ON)
        await until(pilot, lambda: not screen.focus_manager.is_page_covered)
        assert screen.step.id == "start-pgha1", "its explanation comes first"
        for _ in range(3):
            if screen.step.id == "start-pgha1":
                await pilot.press(GO_ON)
                await pilot.pause()
        await wait_for_prompt(console, pilot, "pgha2")
        assert not screen.focus_manager.is_page_covered

        await pilot.press("l")
        await until(pilot, lambda: screen.focus_manager.is_page_covered)
        assert console.lab.nodes["pgha2"].shells[0].typed == b"l"


async def test_last_line_of_the_shell_is_about_the_open_step(create_console):
    console = create_console(FIRST, START.format(node="pgha1").replace("start-pgha1", "more").replace("etcd}", "vi}"))
    async with console.app.run_test(size=(120, 50)) as pilot:
        await at_step(console, pilot, "start-pgha1")
        await open_shell(console, pilot)
        await finish_step(console, pilot)
        await pilot.press(LEAVE, "n", "s")
        await until(pilot, lambda: "step 2 of 2" in shown(console) and area(console).has_focus_within)
        assert "continue" not in offered(console)
