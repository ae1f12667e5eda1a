"""A lesson with a mouse or a finger alone."""

import pytest

from pghalab.screens.dialogs import HelpScreen
from pghalab.widgets.common import KeyScroll
from tests.support.ui.console import Console, at_step, offered, shown, until
from tests.support.ui.shell_pane import entered


def find_text(console, text):
    """Return the column and row of a text on the screen."""
    for row, strip in enumerate(console.app.screen._compositor.render_strips()):
        if text in strip.text:
            return strip.text.index(text) + 1, row
    raise AssertionError(f"{text!r} is not on the screen")


@pytest.mark.parametrize("size", [(120, 40), (80, 24)])
async def test_one_button_continues(folder, size):
    console = Console(folder)
    async with console.app.run_test(size=size) as pilot:
        screen = await at_step(console, pilot, "first-read")
        await until(pilot, lambda: "Enter: continue" in offered(console))
        place = find_text(console, "Enter: continue")
        await pilot.click(offset=place)
        await until(pilot, lambda: screen.step.id == "first-table")
        console.app.open_step("second-start")
        await until(pilot, lambda: "Enter: run" in offered(console))
        await pilot.click(offset=place)
        await until(pilot, lambda: "✓ done" in shown(console) and "continue" in offered(console))
        await pilot.click(offset=place)
        await until(pilot, lambda: screen.step.id == "second-edit")


async def test_hint_that_names_a_key_is_a_link(folder):
    console = Console(folder)
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        await pilot.click(offset=find_text(console, "h: hint"))
        await until(pilot, lambda: "Hint 1 of 3" in shown(console))
        await pilot.click(offset=find_text(console, "Outline"))
        await until(pilot, lambda: screen.focus_manager.area == "outline")
        await pilot.click(offset=find_text(console, "1: lesson"))
        await until(pilot, lambda: screen.focus_manager.area == "lesson")


async def test_button_continues_while_a_shell_has_the_keys(folder):
    console = Console(folder)
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "first-read")
        await entered(console, pilot)
        await until(pilot, lambda: "Ctrl+O: continue" in offered(console))
        await pilot.click(offset=find_text(console, "Ctrl+O: continue"))
        await until(pilot, lambda: screen.step.id == "first-table")


async def test_clicks_leave_a_shell_and_close_the_help(folder):
    console = Console(folder)
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "first-read")
        await pilot.press("s")
        await until(pilot, lambda: screen.focus_manager.is_shell_focused and "Ctrl-]: lesson" in offered(console))
        await pilot.click(offset=find_text(console, "Ctrl-]: lesson"))
        await until(pilot, lambda: screen.step_view.has_focus)
        await pilot.press("question_mark")
        await until(pilot, lambda: isinstance(console.app.screen, HelpScreen) and "closes this" in shown(console))
        console.app.screen.query_one(KeyScroll).scroll_end(animate=False)
        await pilot.pause()
        await pilot.click(offset=find_text(console, "closes this"))
        await until(pilot, lambda: console.app.screen is screen)
