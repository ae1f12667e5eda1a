"""Wait for a console's screen, and export it."""

import asyncio

from textual import events

from pghalab.suggested_commands import DEFAULT_LAB
from tests.support.ui.night import read_screen

MAX_WAIT_SECONDS = 120.0
"""The most seconds to wait for anything that a picture needs."""
STILL_FOR = 1.5
"""Seconds without a change after which a screen counts as painted."""
STILL_WITHIN = 8.0
"""Seconds after which a screen is taken as it is: a running writer changes it all the time."""


async def settle(app):
    """Wait until the screen stops changing."""
    shown = None
    for _ in range(round(STILL_WITHIN / STILL_FOR)):
        if shown == (shown := read_screen(app)):
            return
        await asyncio.sleep(STILL_FOR)


def export_screen(app, lab, title="pghalab"):
    """Return the screen as SVG, with the default lab's name in place of the lab's."""
    return app.export_screenshot(title=title).replace(lab, DEFAULT_LAB)


async def enter_command(app, pilot, command):
    """Enter a command in the shell that has the focus."""
    app.focused.post_message(events.Paste(command))
    await pilot.press("enter")
