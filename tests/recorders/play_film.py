"""The README's animation: a failure in “What if?”, with its story and its result."""

import asyncio
import time
from functools import partial
from itertools import pairwise

from pghalab.commands.lab_context import open_lab
from pghalab.play.observation import find_shop
from pghalab.screens.play.app import PlayApp
from pghalab.suggested_commands import PLAY_LAB
from tests.recorders.drawing import to_gif
from tests.recorders.labs import Labs, RecordingFailed
from tests.recorders.screens import MAX_WAIT_SECONDS
from tests.support.ui.night import read_screen, see
from tests.support.waiting import until

SIZE = (100, 34)
MAX_START_SECONDS = 600.0
SOLD_SECONDS = 30
"""How long the shop has been open before the first frame, so that its bar is filled."""
FRAME_SECONDS = 1.0
LAST_FRAME_SECONDS = 10.0
KEYS_BY_FRAME = (["n", "n"], [], ["enter"], ["down"] * 6, ["enter"])
"""These cut the leader off from etcd."""


async def film_failover(_):
    """A failover in real time, on a lab of its own."""
    async with Labs().reserve(prefix=PLAY_LAB) as name:
        app = PlayApp(partial(open_lab, name, link=True, creates=True))
        async with app.run_test(size=SIZE) as pilot:
            try:
                taken = await film(app, pilot)
            finally:
                await app.stop_nodes()
    frames = [(screen, following - at) for (screen, at), (_, following) in pairwise(taken)]
    return {"failover.gif": await to_gif([*frames, (taken[-1][0], LAST_FRAME_SECONDS)])}


async def film(app, pilot):
    """Return the screens as SVG, each with its time."""
    taken = []

    async def take_frame():
        taken.append((app.export_screenshot(title="pghalab play"), time.monotonic()))
        await asyncio.sleep(FRAME_SECONDS)

    await see(app, "t: try it", seconds=MAX_START_SECONDS)
    await until(lambda: len(find_shop(app.session.playground.cluster).per_second) >= SOLD_SECONDS, MAX_WAIT_SECONDS)
    for keys in KEYS_BY_FRAME:
        await pilot.press(*keys)
        await take_frame()
    async with asyncio.timeout(MAX_WAIT_SECONDS):
        while "deeper" not in read_screen(app):
            await take_frame()
    await take_frame()
    if app.session.playground.experiment.result.is_down:
        raise RecordingFailed(f"No server took over:\n{read_screen(app)}")
    return taken
