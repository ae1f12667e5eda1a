"""Ctrl+O: from a finished step to the next page and its shell, without leaving the shell."""

import pytest
from textual import events

from pghalab.lab.types import LinkChanged
from pghalab.session.events import CourseRead
from pghalab.widgets.shell.shell_pane import Tab
from pghalab.widgets.shell.terminal import TerminalView
from tests.support.course.sample_steps import READ, START_ON_NODE, START_ON_PGHA1
from tests.support.fake_lab.projector import BECOMES, BashTerminal
from tests.support.ui.console import alerts, at_step, notified, offered, painted, shown, until
from tests.support.ui.shell_pane import GO_ON, LEAVE, area, open_shell, post, wait_for_prompt

SECOND = START_ON_NODE.format(node="pgha2")
QUESTION = """id: asks
kind: question
question:
  text: How many run?
  choices:
    - {text: One, explain: Count again.}
    - {text: Two, right: true, explain: Both run.}"""


async def finish_step(console, pilot):
    post(console, "start etcd\r")
    await until(pilot, lambda: "Ctrl+O: continue" in offered(console))


async def test_key_opens_the_next_page_and_the_shell_of_its_node(create_shell_console):
    console = create_shell_console(START_ON_PGHA1, SECOND, READ)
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


def cut_power(console, name):
    node = console.lab.nodes[name]
    node.link = "down"
    node.link_reason = "ssh does not answer"
    console.lab.tell(LinkChanged(name, node.link, node.link_reason))
    node.shells[-1].end(None)


def list_tabs(screen):
    return [str(tab.label) for tab in screen.query(Tab)]


async def test_dead_shell_closes_once_it_no_longer_has_the_keys(create_shell_console):
    console = create_shell_console(START_ON_PGHA1, SECOND, START_ON_NODE.format(node="pgha3"))
    async with console.app.run_test(size=(120, 50)) as pilot:
        screen = await at_step(console, pilot, "start-pgha1")
        await open_shell(console, pilot)
        await finish_step(console, pilot)
        await pilot.press(GO_ON)
        await wait_for_prompt(console, pilot, "pgha2")
        await finish_step(console, pilot)

        cut_power(console, "pgha1")
        await until(pilot, lambda: list_tabs(screen) == ["postgres@pgha2"])
        cut_power(console, "pgha2")
        await until(pilot, lambda: "ssh does not answer" in alerts(console))
        await pilot.press("p")
        assert screen.step.id == "start-pgha2", "a key that was meant for the shell does not act on the lesson"
        assert "Ctrl+O: continue" in offered(console)

        await pilot.press(GO_ON)
        await wait_for_prompt(console, pilot, "pgha3")
        await until(pilot, lambda: list_tabs(screen) == ["postgres@pgha3"])
        assert "ssh does not answer" not in alerts(console)
        assert [shell.node for shell in console.app.session.shells.all] == ["pgha3"]


@pytest.mark.parametrize("size", [(80, 24), (120, 40)])
@pytest.mark.parametrize("paragraphs", [1, 30])
async def test_hint_appears_while_the_shell_keeps_its_line(create_shell_console, size, paragraphs):
    long_hint = "Read the manual. " * 5 * paragraphs
    console = create_shell_console(f"{START_ON_PGHA1}\nhints: [Look at the log., {long_hint}The end.]")
    async with console.app.run_test(size=size) as pilot:
        screen = await at_step(console, pilot, "start-pgha1")
        terminal = await open_shell(console, pilot)
        await pilot.press("s", "f4")
        await until(pilot, lambda: "Hint 1 of 2  Look at the log." in painted(console))
        await pilot.press("f4")
        await until(pilot, lambda: "Hint 2 of 2" in painted(console))
        assert screen.focus_manager.is_reading == (paragraphs > 1), "the page replaces a view that is too small"
        await pilot.press("t")
        await until(pilot, lambda: terminal.typed == b"st")


async def test_hint_key_waits_for_the_page_and_its_hint_outlasts_a_new_rendering(create_shell_console):
    console = create_shell_console(START_ON_PGHA1, f"{SECOND}\nhints: [Look at the log., Start it.]")
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "start-pgha1")
        await open_shell(console, pilot)
        screen.go_to("start-pgha2")
        screen.action_hint_in_shell()
        await until(pilot, lambda: "Hint 1 of 2" in painted(console))
        hints = screen.step_view.query_one(".hints")
        console.app.session.bus.publish(CourseRead())
        await until(pilot, lambda: not hints.is_attached and screen.step_view.ready and screen.step_view.hints_shown)


async def test_key_does_not_leave_a_step_that_is_not_done(create_shell_console):
    console = create_shell_console(START_ON_PGHA1, SECOND)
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
async def test_key_knows_that_a_question_was_answered(create_shell_console, presented, choice, notice):
    console = create_shell_console(QUESTION, READ)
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


async def test_key_waits_for_an_empty_prompt(create_shell_console):
    console = create_shell_console(START_ON_PGHA1, SECOND)
    async with console.app.run_test(size=(120, 50)) as pilot:
        screen = await at_step(console, pilot, "start-pgha1")
        terminal = await open_shell(console, pilot)
        await finish_step(console, pilot)
        await pilot.press("r", "m", GO_ON)
        await until(pilot, lambda: "Run or delete the text at the prompt first." in notified(console))
        assert screen.step.id == "start-pgha1"
        assert terminal.typed.endswith(b"rm")


async def test_running_program_gets_the_key(create_shell_console, monkeypatch):
    console = create_shell_console(START_ON_PGHA1, SECOND)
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


async def test_key_leads_from_a_wrong_shell_to_the_right_one(create_shell_console):
    console = create_shell_console(START_ON_PGHA1, SECOND)
    async with console.app.run_test(size=(120, 50)) as pilot:
        screen = await at_step(console, pilot, "start-pgha1")
        await open_shell(console, pilot)
        screen.go_to("start-pgha2")
        await until(pilot, lambda: "This step needs postgres@pgha2" in alerts(console))
        screen.set_focus(area(console).view)
        await until(pilot, lambda: "Ctrl+O: open the right shell" in offered(console))
        await pilot.press(GO_ON)
        await wait_for_prompt(console, pilot, "pgha2")


async def test_keys_typed_ahead_wait_for_the_shell_with_roots_variables(create_shell_console):
    console = create_shell_console(f"{START_ON_PGHA1}\ndiagnoses: [nodelist-lost]")
    async with console.app.run_test(size=(120, 50)) as pilot:
        await at_step(console, pilot, "start-pgha1")
        post(console, "sstart etcd\r")
        await until(pilot, lambda: console.app.session.state.is_done("start-pgha1"))
        (terminal,) = console.lab.nodes["pgha1"].shells
        assert terminal.typed == f"{BECOMES}\rstart etcd\r".encode()


async def test_key_that_is_on_its_way_to_the_placeholder_reaches_the_shell(create_shell_console):
    console = create_shell_console(START_ON_PGHA1)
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


async def test_small_terminal_shows_each_page_before_the_shell_covers_it(create_shell_console):
    console = create_shell_console(START_ON_PGHA1, SECOND)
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


async def test_last_line_of_the_shell_is_about_the_open_step(create_shell_console):
    console = create_shell_console(
        START_ON_PGHA1, START_ON_NODE.format(node="pgha1").replace("start-pgha1", "more").replace("etcd}", "vi}")
    )
    async with console.app.run_test(size=(120, 50)) as pilot:
        await at_step(console, pilot, "start-pgha1")
        await open_shell(console, pilot)
        await finish_step(console, pilot)
        await pilot.press(LEAVE, "n", "s")
        await until(pilot, lambda: "step 2 of 2" in shown(console) and area(console).has_focus_within)
        assert "continue" not in offered(console)
