"""The panes of a lesson: their keys, their layout, and their state after a resize."""

from __future__ import annotations

import pytest
from textual.app import App
from textual.content import Content
from textual.events import Resize
from textual.geometry import Offset
from textual.selection import Selection
from textual.widgets import Static

from pghalab.screens.cluster import ClusterScreen
from pghalab.screens.lesson.shells import ShellArea
from pghalab.widgets.cluster_map import MapView
from pghalab.widgets.common import StableStatic
from pghalab.widgets.lesson.output import OutputView
from pghalab.widgets.lesson.step import StepView
from pghalab.widgets.live_pane import LivePane, PaneColumn
from pghalab.widgets.outline import Outline
from tests.support.cluster import views
from tests.support.ui.console import Console, at_step, notified, opened, painted, shown, until
from tests.support.ui.lesson_layout import areas
from tests.support.ui.shell_pane import area, drawn, entered

KEYS = {"0": "map", "2": "nodes", "5": "etcd", "6": "patroni", "7": "events"}
LARGE = (120, 40)
SMALL = (80, 24)


async def begun(console, pilot):
    """Open a lesson beside a running cluster, and return its screen."""
    screen = await at_step(console, pilot, "second-start")
    console.feed(views.nodes(), views.etcd(), views.patroni(), *[views.event("pgha1 leads")] * 30)
    await until(pilot, lambda: screen.query_one("#map").cluster.nodes.value)
    return screen


def visible(screen):
    return [str(pane.id) for pane in screen.query(LivePane) if pane.display and pane.size.width]


def in_sight(pane):
    """Return whether the title of a pane is on the screen."""
    return pane.screen.query_one(PaneColumn).region.contains_point(pane.region.offset)


async def test_each_pane_has_a_key(folder):
    console = Console(folder)
    async with console.app.run_test(size=SMALL) as pilot:
        screen = await begun(console, pilot)
        await pilot.press("r")
        await until(pilot, lambda: "✓ done" in shown(console))
        for key, name in KEYS.items():
            pane = screen.query_one(f"#{name}", LivePane)
            await pilot.press(key)
            await until(pilot, lambda pane=pane: pane.has_focus and in_sight(pane))
            assert str(pane.query_one(".pane-title", Static).content).startswith(f"━ [{key}] {pane.TITLE}")
        await pilot.press("8")
        await until(pilot, lambda: isinstance(screen.focused, OutputView) and screen.query_one(StepView).size.width)
        await pilot.press("3")
        await until(pilot, lambda: screen.query_one(Outline).has_focus)
        await pilot.press("z", "5")
        await until(pilot, lambda: screen.maximized is None and screen.query_one("#etcd").has_focus)
        await pilot.press("1")
        await until(pilot, lambda: screen.query_one(StepView).has_focus)
        await pilot.press("4")
        await until(pilot, lambda: screen.query_one(ShellArea).has_focus_within)


async def test_visible_areas_follow_the_size(folder):
    console = Console(folder)
    async with console.app.run_test(size=LARGE) as pilot:
        screen = await at_step(console, pilot, "second-start")
        console.feed(views.nodes(), views.etcd(alive=2), views.patroni())
        await until(pilot, lambda: areas(screen) == ["StepView", "PaneColumn"])
        await pilot.resize_terminal(1, 1)
        await pilot.resize_terminal(200, 50)
        await until(pilot, lambda: areas(screen) == ["Outline", "StepView", "PaneColumn"])
        console.app.theme = "ansi-light"
        await pilot.pause()
        assert "NO&#160;QUORUM" in console.app.export_screenshot()
        outline = screen.query_one(Outline)
        await pilot.press("3")
        await until(pilot, lambda: outline.has_focus)
        await pilot.press("H")
        await until(pilot, lambda: not outline.size.width and screen.query_one(StepView).has_focus)
        await pilot.press("3")
        await until(pilot, lambda: outline.size.width and outline.has_focus)


async def test_text_that_grows_during_a_resize_is_not_cut_off():
    app = App()
    async with app.run_test(size=SMALL) as pilot:
        text = StableStatic("one")
        await app.mount(text)
        await until(pilot, lambda: text.size.height == 1)
        # A real terminal causes this order: a request for a layout, a layout at once, and then the new text.
        text.refresh(layout=True)
        app.screen._clear_arrangement_cache()
        app.screen._refresh_layout()
        text.set_text(Content("one\ntwo\nthree"))
        await until(pilot, lambda: text.size.height == 3)


async def test_hidden_panes_return_with_their_key_and_are_saved(folder):
    console = Console(folder)
    async with console.app.run_test(size=LARGE) as pilot:
        screen = await begun(console, pilot)

        async def hide(key, name):
            await pilot.press(key)
            await until(pilot, lambda: screen.query_one(f"#{name}").has_focus)
            await pilot.press("H")
            await until(pilot, lambda: name not in visible(screen))

        assert visible(screen) == ["map", "etcd", "patroni"], "the step names etcd"
        await hide("5", "etcd")
        await until(pilot, lambda: screen.query_one("#map").has_focus)
        await hide("7", "events")
        await hide("6", "patroni")
        await until(pilot, lambda: "hidden: [5] etcd · [6] Patroni" in shown(console))
        await hide("2", "nodes")
        await hide("0", "map")
        await until(pilot, lambda: not screen.query_one(PaneColumn).size.width and screen.query_one(StepView).has_focus)
        assert screen.query_one(StepView).size.width > 110
        await pilot.press("H")
        await until(pilot, lambda: "itself stays" in notified(console))
        for key, name in (("2", "nodes"), ("6", "patroni")):
            await pilot.press(key)
            await until(pilot, lambda name=name: screen.query_one(f"#{name}").has_focus)
        assert visible(screen) == ["nodes", "patroni"]
        await pilot.press("z")
        await until(pilot, lambda: screen.maximized is screen.query_one("#patroni"))
    console = Console(folder)
    async with console.app.run_test(size=LARGE) as pilot:
        screen = await begun(console, pilot)
        await until(pilot, lambda: screen.maximized is screen.query_one("#patroni"))
        await pilot.press("z")
        await until(pilot, lambda: visible(screen) == ["nodes", "patroni"])


async def test_live_screen_shares_hidden_panes(folder):
    console = Console(folder)
    async with console.app.run_test(size=LARGE) as pilot:
        await opened(console, pilot)
        console.feed(views.nodes(), views.etcd(), views.patroni())
        await pilot.press("v")
        await until(
            pilot, lambda: isinstance(console.app.screen, ClusterScreen) and console.app.screen.focused is not None
        )
        live = console.app.screen
        for left in (3, 2, 1):
            await pilot.press("H")
            await until(pilot, lambda left=left: len(visible(live)) == left and live.focused is not None)
        await pilot.press("H")
        await until(pilot, lambda: "last pane" in notified(console))
        assert visible(live) == ["events"]
        await pilot.press("2")
        await until(pilot, lambda: visible(live) == ["nodes", "events"] and live.query_one("#nodes").has_focus)
        await pilot.press("escape")
        await until(pilot, lambda: console.app.screen is not live)
        screen = await begun(console, pilot)
        await until(pilot, lambda: visible(screen) == ["nodes"])


async def test_panes_that_another_screen_resumed_are_live(folder):
    console = Console(folder)
    async with console.app.run_test(size=LARGE) as pilot:
        lesson = await begun(console, pilot)
        title = lesson.query_one("#map .pane-title")
        await pilot.press("P")
        await until(pilot, lambda: "PAUSED" in str(title.content))
        await pilot.press("escape", "v")
        await until(pilot, lambda: isinstance(console.app.screen, ClusterScreen))
        await until(pilot, lambda: "pgha1" in str(console.app.screen.query_one("#map MapView").content))
        await pilot.press("P", "escape")
        console.app.open_step(lesson.step.id)
        await until(pilot, lambda: console.app.screen is lesson and "PAUSED" not in str(title.content), 5)


def at_top(view):
    """Return the part of the step at the top of the view."""
    parts = [part for part in view.children if part.display and part.region.bottom > view.region.y]
    return f"{type(parts[0]).__name__} {' '.join(sorted(parts[0].classes))}"


async def test_step_keeps_its_place_when_the_size_changes(folder):
    console = Console(folder)
    async with console.app.run_test(size=(120, 13)) as pilot:
        screen = await begun(console, pilot)
        view = screen.query_one(StepView)
        column = screen.query_one(PaneColumn)
        await until(pilot, lambda: view.max_scroll_y > 4)
        view.scroll_to(y=3, animate=False)
        await until(pilot, lambda: view.scroll_y == 3)
        before = at_top(view)
        for size in ((80, 12), (200, 13), (120, 13)):
            await pilot.resize_terminal(*size)
            await until(pilot, lambda size=size: console.app.size == size and view.size.width)
            assert at_top(view) == before, size
        assert view.scroll_y == 3
        # A size at which everything fits needs no scrolling, and loses no place.
        await pilot.resize_terminal(120, 50)
        await until(pilot, lambda: view.max_scroll_y == 0 and column.size.width)
        await pilot.resize_terminal(120, 13)
        await until(pilot, lambda: view.max_scroll_y > 4 and view.scroll_y == 3)


async def test_focus_selection_and_places_survive_a_small_size(folder):
    console = Console(folder)
    async with console.app.run_test(size=LARGE) as pilot:
        screen = await begun(console, pilot)
        column, view, outline = (screen.query_one(kind) for kind in (PaneColumn, StepView, Outline))
        title = screen.query_one("#title")
        await pilot.press("7", "G")
        await until(pilot, lambda: column.scroll_y == column.max_scroll_y > 0)
        screen.selections = {title: Selection(Offset(2, 0), Offset(10, 0))}
        at = column.scroll_y
        selected = screen.get_selected_text()
        assert selected
        pane = screen.focused
        await pilot.resize_terminal(*SMALL)
        await until(pilot, lambda: areas(screen) == ["PaneColumn"])
        assert pane.has_focus and screen.get_selected_text() == selected
        await pilot.press("3", "j")
        await until(pilot, lambda: areas(screen) == ["Outline"] and outline.has_focus)
        highlighted = outline.highlighted
        await pilot.press("1")
        await until(pilot, lambda: areas(screen) == ["StepView"])
        await pilot.resize_terminal(*LARGE)
        await until(pilot, lambda: column.size.width and view.has_focus)
        assert column.scroll_y == at and outline.highlighted == highlighted
        assert screen.get_selected_text() == selected


@pytest.mark.parametrize(("before", "after"), [(LARGE, SMALL), (SMALL, LARGE)])
async def test_shell_keeps_its_size_until_the_screen_is_resized(folder, before, after):
    console = Console(folder)
    async with console.app.run_test(size=before) as pilot:
        screen = await begun(console, pilot)
        terminal = await entered(console, pilot)
        view = area(console).view
        screen.display_controller.update()
        await pilot.pause()
        size = view.content_size
        # Textual passes a Resize from the app to the screen on a timer. This keeps that gap open.
        screen.disable_messages(Resize)
        await pilot.resize_terminal(*after)
        await until(pilot, lambda: console.app.size == after)
        screen.display_controller.update()
        await pilot.pause()
        assert view.content_size == size
        screen.enable_messages(Resize)
        screen.post_message(Resize(console.app.size, console.app.size))
        await until(pilot, lambda: terminal.sizes[-1][0] == after[0])


async def test_lesson_follows_a_resize_behind_another_screen(folder):
    console = Console(folder)
    async with console.app.run_test(size=LARGE) as pilot:
        screen = await begun(console, pilot)
        await until(pilot, lambda: screen.query_one(PaneColumn).display)
        await console.app.push_screen(ClusterScreen())
        await pilot.resize_terminal(*SMALL)
        await until(pilot, lambda: console.app.screen.outer_size == SMALL)
        await console.app.pop_screen()
        await until(pilot, lambda: screen.outer_size == SMALL)
        assert not screen.query_one(PaneColumn).display


async def test_shell_keeps_its_text_and_selection(folder):
    console = Console(folder)
    async with console.app.run_test(size=LARGE) as pilot:
        screen = await begun(console, pilot)
        terminal = await entered(console, pilot)
        step = screen.query_one(StepView)
        terminal.say("".join(f"row {number}\r\n" for number in range(60)).encode())
        await until(pilot, lambda: "row 59" in drawn(console))
        view = area(console).view
        assert view is not None and view.terminal is not None
        view.scroll(-15)
        await until(pilot, lambda: "row 59" not in drawn(console))
        view.find("row 40")
        first = drawn(console).split("\n")[0]
        selected = view.terminal.selection.text
        for size in (SMALL, LARGE):
            await pilot.resize_terminal(*size)
            await until(pilot, lambda size=size: screen.outer_size == size and terminal.sizes[-1] == view.content_size)
            assert console.app.focused is view and screen.query_one(ShellArea).size.width
            assert view.terminal.selection.text == selected == "row 40" and "row 40" in drawn(console)
        assert drawn(console).split("\n")[0] == first
        await pilot.press("f12")
        await until(pilot, lambda: step.has_focus)
        await pilot.press("H")
        await until(pilot, lambda: not screen.query_one(ShellArea).size.width)
        await pilot.press("4")
        await until(pilot, lambda: screen.query_one(ShellArea).has_focus_within)
        await pilot.press("x")
        await until(pilot, lambda: terminal.typed.endswith(b"x"))
        assert not terminal.closed


@pytest.mark.parametrize("watched", ["patroni", "etcd"])
async def test_map_and_all_members_are_whole_beside_the_shell(folder, watched):
    console = Console(folder)
    async with console.app.run_test(size=LARGE) as pilot:
        screen = await begun(console, pilot)
        console.feed(views.writes())
        column = screen.query_one(PaneColumn)
        step = screen.query_one("#lesson")
        names = ("map", "patroni", "etcd")
        column.put_first([watched])
        await entered(console, pilot)
        await until(pilot, lambda: "rows/s" in shown(console) or " lost" in shown(console))
        assert step.scrollable_content_region.width >= 68 and step.size.height >= 20, "the lesson stays readable"
        assert all(column.region.contains_region(screen.query_one(f"#{name}").region) for name in names)


async def test_cluster_has_one_line_in_a_small_terminal(folder):
    console = Console(folder)
    summary = "★ pgha1  ● pgha2  ● pgha3  etcd ●●●●●"
    async with console.app.run_test(size=SMALL) as pilot:
        await begun(console, pilot)
        await entered(console, pilot)
        top, title, *_ = painted(console).splitlines()
        assert summary in top and title.startswith("─ Start etcd")
        await pilot.press("f12", "0")
        await until(pilot, lambda: "╭" in painted(console) and summary not in painted(console))


async def test_quiet_cluster_repaints_no_map(folder, monkeypatch):
    console = Console(folder)
    async with console.app.run_test(size=LARGE) as pilot:
        screen = await begun(console, pilot)
        view = screen.query_one("#map MapView", MapView)
        await until(pilot, lambda: "★" in str(view.content))
        updates = []
        monkeypatch.setattr(view, "set_text", updates.append)
        # Another member leads etcd, which the map does not show.
        console.feed(views.nodes(), views.patroni(), views.etcd(leader=2))
        await until(pilot, lambda: screen.query_one("#map").cluster.etcd.value.endpoints[2].is_leader)
        assert updates == []
        console.feed(views.patroni(leader="pgha2"))
        await until(pilot, lambda: updates)
