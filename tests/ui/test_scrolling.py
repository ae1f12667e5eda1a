"""The keys of vi, and those beside the arrows, scroll every page and list."""

from __future__ import annotations

from textual.containers import VerticalScroll
from textual.widgets import OptionList

from pghalab.screens import text_viewer
from pghalab.screens.dialogs import Choose, HelpScreen
from pghalab.screens.text_viewer import FullScreenTextViewer, LogScreen, TextPage
from pghalab.widgets.home_list import HomeList
from pghalab.widgets.lesson.output import OutputView
from pghalab.widgets.lesson.step import StepView
from pghalab.widgets.live_pane import PaneColumn
from pghalab.widgets.outline import Outline
from tests.support.cluster import views
from tests.support.ui.console import Console, at_step, opened, until

LINES = [f"line {number}" for number in range(200)]
KEYS = (("G", "g", "j", "k"), ("end", "home", "down", "up"))


async def scrolls(pilot, view):
    """Press every key that scrolls a page."""
    await until(pilot, lambda: view.max_scroll_y > 1)
    for last, first, down, up in KEYS:
        await pilot.press(last)
        await until(pilot, lambda: view.scroll_y == view.max_scroll_y)
        await pilot.press(first)
        await until(pilot, lambda: view.scroll_y == 0)
        await pilot.press(down, down, up)
        await until(pilot, lambda: view.scroll_y == 1)


async def moves(pilot, options):
    """Press every key that moves through a list."""
    await until(pilot, lambda: options.option_count > 2)
    for last, first, down, up in KEYS:
        await pilot.press(last)
        await until(pilot, lambda: options.highlighted == options.option_count - 1)
        await pilot.press(first)
        await until(pilot, lambda: options.highlighted == 0)
        await pilot.press(down, down, up)
        await until(pilot, lambda: options.highlighted == 1)


async def test_areas_of_a_lesson(folder):
    console = Console(folder)
    async with console.app.run_test(size=(80, 12)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        console.feed(views.nodes(), views.etcd(), views.patroni(), *[views.event("pgha1 leads")] * 30)
        view = screen.query_one(StepView)
        await until(pilot, lambda: screen.focused is view)
        await scrolls(pilot, view)
        await pilot.press("g", "space")
        await until(pilot, lambda: view.scroll_y == min(view.max_scroll_y, view.size.height) > 1)
        await pilot.press("2")
        await scrolls(pilot, screen.query_one(PaneColumn))
        await pilot.press("3")
        await until(pilot, lambda: screen.focused is screen.query_one(Outline))
        await moves(pilot, screen.query_one(Outline))


async def test_other_screens(folder, tmp_path, monkeypatch):
    monkeypatch.setattr(text_viewer, "PAGE_BYTES", 1000)
    log = tmp_path / "step.log"
    log.write_text("\n".join(LINES))
    console = Console(folder)
    app = console.app
    async with app.run_test(size=(80, 12)) as pilot:
        await opened(console, pilot)
        lines = app.screen.query_one(HomeList)
        await pilot.press("G")
        await until(pilot, lambda: lines.highlighted == lines.option_count - 1)
        await pilot.press("g")
        await until(pilot, lambda: lines.highlighted == 0)

        async def push(screen, content):
            app.push_screen(screen)
            await until(pilot, lambda: app.screen is screen and screen.query(content))
            return screen.query_one(content)

        await app.run_action("help")
        await until(pilot, lambda: isinstance(app.screen, HelpScreen) and app.screen.query(VerticalScroll))
        await scrolls(pilot, app.screen.query_one(VerticalScroll))
        await moves(pilot, await push(Choose("Which?", [(line, line) for line in LINES[:5]]), OptionList))
        await scrolls(
            pilot, await push(FullScreenTextViewer("an output", [TextPage("Printed", lambda _: LINES)]), OutputView)
        )
        # A long log is read in pieces, and its ends are those of the file.
        view = await push(LogScreen(log), OutputView)
        await until(pilot, lambda: view.text.endswith("line 199") and view.is_vertical_scroll_end)
        for last, first, down, _ in KEYS:
            await pilot.press(first)
            await until(pilot, lambda: view.text.startswith("line 0") and view.scroll_y == 0 and view.max_scroll_y > 0)
            await pilot.press(down, down)
            await until(pilot, lambda: view.scroll_y == 2)
            await pilot.press("n")
            await until(pilot, lambda: not view.text.startswith("line 0") and view.scroll_y == 0)
            await pilot.press(last)
            await until(pilot, lambda: view.text.endswith("line 199") and view.is_vertical_scroll_end)
