"""The terminal widget: output, keys, mouse, pastes, and hostile bytes."""

from __future__ import annotations

import asyncio
import threading
from typing import Any

from textual.widgets import Input

from pghalab.terminal import engine
from pghalab.widgets.shell import terminal
from pghalab.widgets.shell.terminal import MAX_BACKLOG_BYTES
from tests.support.ui.console import until
from tests.support.ui.terminal_widget import COLUMNS, ROWS, TerminalApp, drawn, open_terminal, reversed_cells, shown


async def test_output_is_drawn():
    async with open_terminal() as (app, pilot):
        assert app.said[0] == ("size", COLUMNS, ROWS)
        await drawn(app, pilot, "$ echo \x1b[1;32mhi\x1b[m\r\nhi\r\n$ ")
        assert shown(app)[:3] == ["$ echo hi", "hi", "$"]
        [green] = [segment for segment in app.view.render_line(0) if segment.text == "hi"]
        assert green.style is not None and green.style.bold and green.style.color is not None
        assert green.style.color.number == 2
        assert reversed_cells(app, 2) == [2], "the cursor"
        assert all(app.view.render_line(y).cell_length == COLUMNS for y in range(ROWS))
        app.query_one("#other").focus()
        await pilot.pause()
        assert reversed_cells(app, 2) == []
        assert [s.text for s in app.view.render_line(2) if s.style and s.style.underline] == [" "]


async def test_only_changed_rows_are_painted(monkeypatch):
    async with open_terminal() as (app, pilot):
        await drawn(app, pilot, "one\r\ntwo\r\nthree")
        painted: list[int] = []
        monkeypatch.setattr(app.view, "refresh", lambda *regions: painted.extend(region.y for region in regions))
        await drawn(app, pilot, "!")
        assert painted == [2]


async def test_program_gets_every_key_except_leave():
    async with open_terminal() as (app, pilot):
        await pilot.press("l", "s", "space", "A", "$", "tab", "up", "ctrl+c", "ctrl+d", "escape", "enter", "f1", "?")
        await pilot.press("backspace", "ctrl+a", "ctrl+backslash", "ctrl+underscore", "alt+b", "shift+tab", "ctrl+left")
        assert app.took() == (b"ls A$\t\x1b[A\x03\x04\x1b\r\x1bOP?" + b"\x7f\x01\x1c\x1f\x1bb\x1b[Z\x1b[1;5D")
        await pilot.press("ctrl+right_square_bracket")
        assert app.said[-1] == "left"
        await pilot.press("x")
        assert app.took() == b""
        assert app.query_one("#other", Input).value == "x"


async def test_keys_before_the_engine_is_loaded_are_sent(monkeypatch):
    gate = threading.Event()

    def slow() -> None:
        assert gate.wait(20)

    monkeypatch.setattr(terminal, "warm_up", slow)
    app = TerminalApp()
    async with app.run_test(size=(COLUMNS, ROWS + 1)) as pilot:
        app.view.focus()
        app.view.feed(b"early")
        await pilot.press("l", "s")
        assert app.view.terminal is None
        gate.set()
        await until(pilot, lambda: app.typed == b"ls")
        await until(pilot, lambda: shown(app)[0] == "early")


async def test_missing_engine_is_reported(monkeypatch):
    def none() -> None:
        raise engine.NoEngineError("this machine has no terminal engine (musl)")

    monkeypatch.setattr(terminal, "warm_up", none)
    async with open_terminal((120, 9)) as (app, pilot):
        app.view.feed(b"x")
        await pilot.press("l", "enter")
        assert shown(app)[0] == (
            "Shells beside the lesson do not work on this machine. Press Enter for a shell on the whole screen."
        )
        assert app.said[-1] == "full screen"
        assert app.typed == b""
        await pilot.press("ctrl+right_square_bracket")
        assert app.said[-1] == "left"


async def test_scrolling_by_keys():
    async with open_terminal() as (app, pilot):
        await drawn(app, pilot, "\r\n".join(f"line {number}" for number in range(100)))
        await pilot.press("shift+pageup")
        assert shown(app)[0] == "line 85"
        assert app.said[-1] == ("below", ROWS - 1)
        await pilot.press("alt+pageup", "shift+pagedown", "shift+pageup")
        await drawn(app, pilot, "\r\nmore")
        assert shown(app)[0] == "line 78", "the scrolled view stays"
        await pilot.press("x")
        assert shown(app)[-1] == "more"
        assert app.said[-1] == ("below", 0)
        assert app.took() == b"x"


async def test_mouse_wheel():
    async with open_terminal() as (app, pilot):
        await drawn(app, pilot, "\r\n".join(f"line {number}" for number in range(100)))
        await pilot._post_mouse_events([wheel_up()], widget=app.view, button=0)
        await pilot.pause()
        assert shown(app)[0] == "line 89"
        await drawn(app, pilot, "\x1b[?1049h\x1b[?1h")
        await pilot._post_mouse_events([wheel_up()], widget=app.view, button=0)
        assert app.took() == b"\x1bOA" * 3, "less and vim without their mouse"
        await drawn(app, pilot, "\x1b[?1000h\x1b[?1006h")
        await pilot._post_mouse_events([wheel_up()], widget=app.view, button=0, offset=(4, 2))
        assert app.took() == b"\x1b[<64;5;3M"


def wheel_up() -> Any:
    from textual.events import MouseScrollUp

    return MouseScrollUp


async def test_drag_selects_and_copies():
    async with open_terminal() as (app, pilot):
        await drawn(app, pilot, "one two three\r\nfour")
        await pilot.mouse_down(app.view, offset=(4, 0))
        await pilot.hover(app.view, offset=(2, 1))
        assert reversed_cells(app, 0) == list(range(4, COLUMNS))
        await pilot.mouse_up(app.view, offset=(2, 1))
        assert app.said[-1] == ("copied", "two three\nfou")
        await pilot.press("x")
        assert reversed_cells(app, 0) == [], "typing removes the selection"
        await pilot.mouse_down(app.view, offset=(5, 0))
        await pilot.mouse_up(app.view, offset=(5, 0))
        assert app.said[-1] == ("copied", "two three\nfou"), "a click copies nothing"
        await pilot.mouse_down(app.view, offset=(5, 0))
        await pilot.mouse_up(app.view, offset=(5, 0))
        assert app.said[-1] == ("copied", "two"), "a double click is a word"


async def test_shift_selects_while_the_program_has_the_mouse():
    async with open_terminal() as (app, pilot):
        await drawn(app, pilot, "\x1b[?1002h\x1b[?1006hhello")
        await pilot.mouse_down(app.view, offset=(1, 0))
        await pilot.hover(app.view, offset=(3, 0))
        await pilot.mouse_up(app.view, offset=(3, 0))
        assert app.took() == b"\x1b[<0;2;1M\x1b[<32;4;1M\x1b[<0;4;1m"
        await pilot.mouse_down(app.view, offset=(0, 0), shift=True)
        await pilot.hover(app.view, offset=(2, 0))
        await pilot.mouse_up(app.view, offset=(2, 0), shift=True)
        assert app.took() == b""
        assert app.said[-1] == ("copied", "hel")


async def test_search():
    async with open_terminal() as (app, pilot):
        await drawn(app, pilot, "needle 1\r\n" + "x\r\n" * 40 + "needle 2\r\n" + "x\r\n" * 40)
        await pilot.press("f3", *"Needle", "enter")
        assert "needle 2" in shown(app)
        count = app.view.query("SearchLine Static").first()
        assert str(count.render()) == "1 of 2"
        await pilot.press("up")
        assert "needle 1" in shown(app) and str(count.render()) == "2 of 2"
        await pilot.press("down")
        assert "needle 2" in shown(app)
        app.view.copy()
        await pilot.press(*"zz", "enter")
        assert app.said[-1] == ("copied", "needle")
        assert str(count.render()) == "not found"
        await pilot.press("escape")
        assert app.focused is app.view and app.took() == b""
        await pilot.press("q")
        assert app.took() == b"q"


async def test_resize():
    async with open_terminal() as (app, pilot):
        await drawn(app, pilot, "0123456789" * 5)
        assert shown(app)[1] == "0123456789"
        await pilot.resize_terminal(60, 12)
        await pilot.pause()
        assert shown(app)[0] == "0123456789" * 5
        assert app.said[-1] == ("size", 60, 11)
        app.view.display = False
        await pilot.pause()
        assert app.said[-1] == ("size", 60, 11), "a hidden terminal keeps its size"


async def test_replies_are_limited():
    async with open_terminal() as (app, pilot):
        await drawn(app, pilot, "ab\x1b[6n")
        assert app.took() == b"\x1b[1;3R"
        await drawn(app, pilot, "\x1b[6n" * 200_000)
        assert 0 < len(app.took()) < 200_000


async def test_ambiguous_characters_keep_the_columns():
    async with open_terminal() as (app, pilot):
        await drawn(app, pilot, "中|\r\n👩‍💻|\r\n🇩🇪|\r\n☁️|\r\ne\u0301|\r\n\u0e33|")
        for y in range(6):
            strip = app.view.render_line(y)
            assert strip.cell_length == COLUMNS == sum(segment.cell_length for segment in strip)
        assert shown(app)[0] == "中|"


async def test_reader_waits_for_a_large_backlog(monkeypatch):
    data = b"".join(b"%d\r\n" % number for number in range(100_000))
    async with open_terminal((120, 41)) as (app, pilot):
        most = 0

        async def read() -> None:
            nonlocal most
            for start in range(0, len(data), 32 * 1024):
                if (waits := app.view.receive(data[start : start + 32 * 1024])) is not None:
                    await waits
                most = max(most, app.view.backlog)

        reading = asyncio.ensure_future(read())
        await until(pilot, reading.done)
        assert most <= MAX_BACKLOG_BYTES
        await until(pilot, lambda: "99999" in shown(app))
        # A removed view ends the wait, here of a terminal that draws nothing.
        monkeypatch.setattr(terminal, "MAX_FEEDING_SECONDS", 0.0)
        app.view.feed(data)
        waits = app.view.receive(b"x")
        assert waits is not None
        waiting = asyncio.ensure_future(waits)
        await app.view.remove()
        await asyncio.wait_for(waiting, 5)


async def test_keys_are_answered_during_large_output():
    """Keys must not wait until 2 MB are drawn."""
    async with open_terminal((120, 41)) as (app, pilot):
        app.view.feed(b"".join(b"%d\r\n" % number for number in range(300_000)))
        answered = 0
        while app.view.backlog:
            app.simulate_key("x")
            async with asyncio.timeout(5):
                while not app.typed:
                    await asyncio.sleep(0)
            answered += bool(app.took() and app.view.backlog)
        assert answered >= 3
        await pilot.pause()
        assert shown(app)[-2] == "299999"
