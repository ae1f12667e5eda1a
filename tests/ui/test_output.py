"""The output of a command: on the screen, and complete in its log."""

from __future__ import annotations

import asyncio
from functools import partial
from pathlib import Path

import pytest
from textual.app import App

import pghalab
from pghalab.lab.types import CommandResult, Output
from pghalab.screens import text_viewer
from pghalab.screens.lesson.screen import LessonScreen
from pghalab.screens.text_viewer import LogScreen
from pghalab.session.live_run import LiveRun
from pghalab.session.output_buffer import MAX_SHOWN_LINES
from pghalab.widgets.lesson.output import OutputView
from pghalab.widgets.lesson.step import StepView
from tests.support.cluster import views
from tests.support.ui.console import Console, at_step, opened, shown, until
from tests.support.ui.output_widths import WIDTHS


async def test_output_is_shown_as_text_and_its_log_is_whole(folder):
    console = Console(folder)
    every_byte = bytes(range(256)).decode("latin-1")

    async def asks(node, command):
        # The question comes between two repaints, and nothing follows it.
        yield Output("stdout", "one\n")
        yield Output("stdout", "Are you sure? ")
        await asyncio.Event().wait()

    async def floods(node, command):
        yield Output("stdout", f"host all [all] 0/0 [/foo]\x1b[31m\x07\n{every_byte}\n")
        for _ in range(3):
            yield Output("stdout", ("x" * 99 + "\n") * 1000)
        console.start_etcd()
        yield CommandResult("exited", 0, 0.1)

    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        node = console.lab.nodes["pgha1"]
        node.script = asks
        await pilot.press("r")
        await until(pilot, lambda: screen.query_one(OutputView).text == "one\nAre you sure? ")
        await pilot.press("x")
        await until(pilot, lambda: not console.app.session.task_runner.busy)
        node.script = floods
        await pilot.press("r")
        await until(pilot, lambda: "✓ done" in shown(console) and "1003 lines in the middle not kept" in shown(console))
        lines = screen.query_one(OutputView).text.splitlines()
        assert len(lines) == MAX_SHOWN_LINES + 1 and lines[0] == "host all [all] 0/0 [/foo]"
        assert "\x1b" not in "".join(lines) and "\x07" not in "".join(lines)
        await pilot.press("l")
        await until(pilot, lambda: isinstance(console.app.screen, LogScreen))
        log = console.app.screen.query_one(OutputView)
        await until(pilot, lambda: log.text.startswith("host all [all]") and log.text.count("x" * 99) == 3000)
        await pilot.press("escape")
        await until(pilot, lambda: isinstance(console.app.screen, LessonScreen))


async def test_further_output_is_shown_without_the_clock(folder, monkeypatch):
    monkeypatch.setattr(StepView, "tick", lambda self: None)
    console = Console(folder)
    lines = asyncio.Queue()

    async def prints(node, command):
        while True:
            yield Output("stdout", await lines.get() + "\n")

    async def print_and_see(line):
        lines.put_nowait(line)
        await until(pilot, lambda: any(view.text.endswith(line) for view in console.app.screen.query(OutputView)))

    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_step(console, pilot, "second-start")
        console.lab.nodes["pgha1"].script = prints
        await pilot.press("r")
        await print_and_see("one")
        await print_and_see("two")
        await print_and_see("three")
        await pilot.press("w")
        await until(pilot, lambda: not isinstance(console.app.screen, LessonScreen))
        await print_and_see("four")
        await print_and_see("five")


async def test_full_log_follows_the_file(folder, tmp_path, monkeypatch):
    monkeypatch.setattr(text_viewer, "CHECK_EVERY", 0.02)
    monkeypatch.setattr(text_viewer, "PAGE_BYTES", 1000)
    console = Console(folder)
    log = tmp_path / "step.log"
    log.write_text("".join(f"line {number}\n" for number in range(50)))
    async with console.app.run_test(size=(80, 24)) as pilot:
        await opened(console, pilot)
        console.app.push_screen(LogScreen(log))
        await until(pilot, lambda: isinstance(console.app.screen, LogScreen))
        view = console.app.screen.query_one(OutputView)
        await until(pilot, lambda: view.text.endswith("line 49") and view.is_vertical_scroll_end)
        with log.open("a") as file:
            file.write("line 50\n")
        await until(pilot, lambda: view.text.endswith("line 50") and view.is_vertical_scroll_end)
        # A reader who scrolled up keeps the place.
        await pilot.press("k", "k")
        at = view.scroll_y
        with log.open("a") as file:
            file.write("line 51\n")
        await until(pilot, lambda: view.text.endswith("line 51"))
        assert view.scroll_y == at
        # A reader at the end sees the next piece.
        await pilot.press("end")
        with log.open("a") as file:
            file.write("x" * 600)
        await until(pilot, lambda: "piece 2 of 2" in shown(console) and view.text.endswith("xxx"))


@pytest.mark.parametrize(("size", "width"), WIDTHS.items(), ids=str)
async def test_column_that_the_text_names_is_visible(folder, size, width):
    """The text is about the last column of the output."""
    console = Console(folder, lessons=Path(pghalab.__file__).parent / "lessons")
    async with console.app.run_test(size=size) as pilot:
        await opened(console, pilot)
        console.feed(views.nodes(), views.etcd(), views.patroni())
        state = console.app.session.state
        run = LiveRun("inherited-list")
        run.buffer.feed(state.course.step(run.step).expect)
        run.end("done", "", 1.0)
        console.app.session.task_runner.runs[run.step] = run
        console.app.open_step(run.step)
        await until(pilot, lambda: "step 5 of" in shown(console))
        view = console.app.screen.query_one("StepCard OutputView")
        await until(pilot, lambda: view._text_width == width and view.size.height >= 4)
        rows = [view.render_line(row).text for row in range(view.size.height)]
        assert any("nofailover: true" in row for row in rows)


def is_wrapped(view: OutputView, width: int) -> bool:
    """The rows fit a terminal of this width, and the place is restored."""
    return view.size.width == width - 2 and view._wrap_width == view._text_width and view._place is None


@pytest.mark.parametrize(("follow", "row", "at"), [(True, 24, "end"), (True, 3, "3"), (False, 0, "0")])
async def test_resize_keeps_the_place(follow, row, at):
    app = App[None]()
    view = OutputView()
    async with app.run_test(size=(100, 24)) as pilot:
        await app.mount(view)
        view.show([f"{number} {'word ' * 16}" for number in range(40)], follow=follow)
        await until(pilot, lambda: view.max_scroll_y == 24 and view.scroll_y == (24 if follow else 0))
        # The view scrolls to the end once more after its layout.
        await pilot.pause()
        view.scroll_to(y=row, animate=False, immediate=True)
        for width in (50, 100, 30):
            await pilot.resize_terminal(width, 24)
            await until(pilot, partial(is_wrapped, view, width))
            top = view.render_line(0).text.split()[0]
            last = view.scroll_y == view.max_scroll_y
            assert last if at == "end" else top == at, (width, top)
