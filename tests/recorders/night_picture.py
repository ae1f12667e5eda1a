"""The manual's picture of a night."""

from contextlib import asynccontextmanager

from pghalab.commands.lab_context import open_lab_for_course
from pghalab.commands.night_launcher import find_night, use_nights
from pghalab.course.running.runner import Runner
from pghalab.lab.host.paths import state_dir
from pghalab.screens.oncall.app import NightApp
from pghalab.suggested_commands import NIGHT_LAB, use_lab
from tests.recorders.drawing import to_png
from tests.recorders.labs import Labs
from tests.recorders.screens import MAX_WAIT_SECONDS, enter_command, settle
from tests.support.ui.night import begin_night, see
from tests.support.waiting import until

NIGHT = "gitlab"
COMMAND = "patronictl list"
SIZE = (160, 34)
FIRST_START = 600.0
"""The most seconds until the night's lab is built."""
SOLD_FOR = 25
"""Seconds for which the shop has sold before the picture."""


async def take_night(_):
    """A night after its first command. Nights change their lab, so this one has its own."""
    async with Labs().reserve(prefix=NIGHT_LAB) as name:
        with use_nights() as course, use_lab(name):

            @asynccontextmanager
            async def open_lab():
                async with open_lab_for_course(name) as lab:
                    yield lab, Runner.open(lab, state_dir(name), course=course)

            screen = await play(NightApp(find_night(course, NIGHT), open_lab))
    return {"night.png": await to_png(screen)}


async def play(app):
    """Return the night's screen after the first command, as SVG."""
    async with app.run_test(size=SIZE) as pilot:
        await begin_night(app, FIRST_START)
        await see(app, "The shop is open: ", seconds=FIRST_START)
        attempt = app.session.attempt
        parser = app.session.shell.parser
        await until(lambda: attempt.shop is not None and len(attempt.shop.per_second) >= SOLD_FOR, MAX_WAIT_SECONDS)
        await enter_command(app, pilot, COMMAND)
        await until(lambda: parser.is_idle, MAX_WAIT_SECONDS)
        await settle(app)
        screen = app.export_screenshot(title=f"pghalab night {NIGHT}")
        await pilot.press("f8", "y")
        await until(lambda: app.return_code is not None, MAX_WAIT_SECONDS)
    return screen
