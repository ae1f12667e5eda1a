"""Take the manual's picture of a night, on the lab of the nights.

`python -m tests.recorders.night_picture` writes `docs/night.png`. It needs Chromium and Pillow (`pip install pillow`).
"""

import asyncio
from functools import partial

from textual import events

from pghalab.advice import NIGHT_LAB, use_lab
from pghalab.commands.night_access import find_night, open_night_lab, use_nights
from pghalab.screens.night.app import NightApp
from tests.recorders.console_pictures import draw, write_png
from tests.ui.night import see
from tests.waiting import until

COMMANDS = ("patronictl list",)
SECONDS = 600.0


async def take_picture():
    """Return the screen of `gitlab` after the first commands, as SVG."""
    with use_nights() as course, use_lab(NIGHT_LAB):
        app = NightApp(find_night(course, "gitlab"), partial(open_night_lab, course))
        async with app.run_test(size=(160, 34)) as pilot:
            await see(app, "The shop sells: ", seconds=SECONDS)
            attempt, parser = app.session.attempt, app.session.shell.parser
            await until(lambda: attempt.shop is not None and len(attempt.shop.per_second) >= 25, SECONDS)
            for command in COMMANDS:
                app.focused.post_message(events.Paste(command))
                await pilot.press("enter")
                await until(lambda: parser.is_idle, SECONDS)
            await pilot.pause(1)
            picture = app.export_screenshot(title="pghalab night gitlab")
            await pilot.press("f8", "y")
            await until(lambda: app.return_code is not None, SECONDS)
    return picture


async def main():
    (picture,) = await draw([await take_picture()], 1300)
    write_png("night", picture)


if __name__ == "__main__":
    asyncio.run(main())
