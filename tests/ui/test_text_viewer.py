"""The output of a step at full width, beside the expected one."""

from __future__ import annotations

from textual import events
from textual.selection import Selection

from pghalab.lab.types import CommandResult, Output
from pghalab.screens.text_viewer import FullScreenTextViewer
from pghalab.widgets.lesson.output import OutputView
from tests.support.fake_lab.course import write_course
from tests.support.ui.console import Console, at_step, shown, until

STEP = """id: look
kind: command
node: pgha1
command: look
expect: |2
  pgha1 answers at 10:00:00
  pgha4 answers
  term 2
no_check: it only looks"""
NEXT = "id: next\nkind: read"


async def test_wide_output_is_compared_scrolled_and_copied_whole(folder):
    write_course(folder / "lessons", STEP, NEXT)
    console = Console(folder, lessons=folder / "lessons")
    wide_line = f"| pgha1 | {'x' * 150} | last |"
    printed = f"pgha1 answers at 12:30:00\nterm 3\n{wide_line}\n"
    console.lab.nodes["pgha1"].script = lambda node, command: [
        Output("stdout", printed),
        CommandResult("exited", 0, 0.1),
    ]
    async with console.app.run_test(size=(80, 40)) as pilot:
        screen = await at_step(console, pilot, "look")
        await pilot.press("r")
        await until(pilot, lambda: "w shows both beside each other" in shown(console))
        assert console.app.session.state.steps["look"] == "done", "a difference fails no step"
        # Keys that are typed before their screen is open belong to it.
        for key in ("w", "tab"):
            console.app.post_message(events.Key(key, key if len(key) == 1 else None))
        await until(pilot, lambda: isinstance(console.app.screen, FullScreenTextViewer))
        view = console.app.screen.query_one(OutputView)
        await until(pilot, lambda: view.text == printed.rstrip("\n"))
        await pilot.press("right", "right", "right")
        await until(pilot, lambda: "| last |" in view.render_line(2).text)
        assert view.get_selection(Selection(None, None)) == (printed.rstrip("\n"), "\n")
        await pilot.press("tab", "tab", "tab")
        await until(pilot, lambda: "≠ expected: term 2\n≠ printed:  term 3" in view.text)
        await pilot.resize_terminal(130, 40)
        await until(pilot, lambda: "≠ term 2                    │ term 3" in view.text)
        for key in ("w", "n"):
            console.app.post_message(events.Key(key, key))
        await until(pilot, lambda: console.app.screen is screen and screen.step.id == "next")
