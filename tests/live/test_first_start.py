"""The first key of a new user, in a real terminal. The console watches a lab from before it has any nodes."""

import asyncio
from contextlib import closing

from pghalab.lab.settings import save_settings
from tests.support.live.course_lab import PGHALAB
from tests.support.terminal.drawn import Drawn


def see_a_cluster(lab):
    with closing(Drawn([*PGHALAB, "--lab", lab], 200, 50, {})) as console:
        console.until(lambda screen: "no nodes" in screen and "▸ See a failover" in screen, "the first screen", 120)
        console.press("\r")
        console.until(lambda screen: "Prepare the lesson" in screen, "the preparation", 120)
        console.until(lambda screen: "Prepare the lesson" not in screen, "its end", 600)
        console.until(lambda screen: f"{lab}1 accepts writes" in screen, "the leader", 60)


async def test_console_shows_the_cluster_that_it_has_built(make_settings):
    settings = await make_settings(5)
    save_settings(settings)
    await asyncio.to_thread(see_a_cluster, settings.name)
