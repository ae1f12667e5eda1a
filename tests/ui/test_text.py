"""Text on the screen."""

from __future__ import annotations

import re
from pathlib import Path

from textual.screen import Screen
from textual.widgets import Static

import pghalab.app
from pghalab.app import PghalabApp
from pghalab.widgets.text import format_node_names
from tests.support.ui.console import until

HOSTILE = "owned \x1b]0;t\x07\x1b[31m\x9b2J\u202e\udc9b\U000e0041 end"


def test_nodes_are_listed_in_short():
    assert format_node_names(["pgha1", "pgha2", "pgha3"]) == "pgha1-3"
    assert format_node_names(["pgha1", "pgha3", "pgha1"]) == "pgha1, pgha3"


class UncleanedApp(PghalabApp):
    """A console without styles of its own, on which a test shows text that was not cleaned."""

    CSS_PATH = [Path(pghalab.app.__file__).parent / path for path in PghalabApp.CSS_PATH]  # noqa: RUF012


async def test_uncleaned_text_reaches_no_terminal():
    app = UncleanedApp(lessons=Path("nowhere"))
    async with app.run_test(notifications=True) as pilot:
        app.push_screen(Screen())
        await app.screen.mount(Static(HOSTILE, markup=False))
        app.notify(HOSTILE, title=HOSTILE, markup=False, timeout=60)

        def painted():
            return "".join(strip.text for strip in app.screen._compositor.render_strips())

        # On the page, in the notice and in its title.
        await until(pilot, lambda: painted().count("owned") >= 3)
        assert not re.search("[\x00-\x1f\x7f-\x9f\u202e\ud800-\udfff\U000e0041]", painted())
