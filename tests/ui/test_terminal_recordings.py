"""Recorded terminal programs in the widget: the same rows as in tmux, and pictures."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any

import pytest
from textual.pilot import Pilot

from tests.support.terminal.recordings import recording
from tests.support.ui.console import until
from tests.support.ui.terminal_widget import TerminalApp, drawn, open_terminal, reversed_cells, shown


def data(moment: dict[str, Any]) -> bytes:
    """Return the output of one moment."""
    return bytes(moment["data"].encode("latin-1"))


@pytest.mark.parametrize("name", ["psql", "vim"])
async def test_recording_is_painted(name):
    recorded = recording(name)
    async with open_terminal((recorded["columns"], recorded["rows"] + 1)) as (app, pilot):
        for moment in recorded["moments"]:
            await drawn(app, pilot, data(moment))
            painted = [strip.text.rstrip() for strip in app.screen._compositor.render_strips()[: recorded["rows"]]]
            assert painted == shown(app) == moment["rows"], moment["typed"]


async def at(app: TerminalApp, pilot: Pilot[None], name: str, typed: str) -> None:
    """Draw a recording up to the moment after this input."""
    for moment in recording(name)["moments"]:
        await drawn(app, pilot, data(moment))
        if moment["typed"] == typed:
            return
    raise AssertionError(f"{typed!r} was never typed")


async def test_matches_in_less_are_reversed():
    async with open_terminal((80, 25)) as (app, pilot):
        await at(app, pilot, "less", "/tcp\r")
        for y in range(23):
            found = [x for x in range(78) if shown(app)[y][x : x + 3] == "tcp"]
            assert reversed_cells(app, y) == [x + more for x in found for more in range(3)], y
        await at(app, pilot, "less", "G")
        assert reversed_cells(app, 23)[:5] == [0, 1, 2, 3, 4], "(END)"
        await pilot.press("up")
        assert app.took() == b"\x1bOA", "less asked for arrow keys of this kind"


def up_to(name: str, typed: str) -> Callable[[Pilot[Any]], Awaitable[None]]:
    """Return a function that draws a recording for a picture."""

    async def run(pilot: Pilot[Any]) -> None:
        app = pilot.app
        assert isinstance(app, TerminalApp)
        app.view.focus()
        await until(pilot, lambda: app.view.terminal)
        await at(app, pilot, name, typed)

    return run


@pytest.mark.parametrize("theme", ["textual-dark"])
@pytest.mark.parametrize(("name", "typed"), [("vim", ":set number\r"), ("top", "1")], ids=["vim", "top"])
def test_picture(snap_compare, name, typed, theme):
    app = TerminalApp()
    app.theme = theme
    assert snap_compare(app, terminal_size=(80, 25), run_before=up_to(name, typed))
