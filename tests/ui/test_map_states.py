"""Each state of a real cluster is whole on the screen: in a lesson at both sizes, and on the projector."""

from functools import partial

import pytest

from pghalab.cluster.map.drawing import draw_map
from pghalab.cluster.map.summary import draw_activity, draw_summary
from pghalab.cluster.tables import format_cell
from tests.support.cluster.map_states import NAMES, load_state
from tests.support.ui.console import Console, at_step, until
from tests.support.ui.presentation import present
from tests.support.ui.screen_text import lines


async def show_states(console, pilot, draw):
    """Feed each state, and yield its name once every line of its drawing is on the screen."""

    def is_shown(cluster):
        # A state can change the map's size, because the story appears or ends. So each poll draws it again.
        drawn = ["".join(map(format_cell, line)).strip() for line in draw(cluster)]
        rows = lines(console.app)
        return all(any(part in row for row in rows) for part in drawn)

    for name in NAMES:
        cluster = load_state(name)
        console.feed(*cluster.readings.items())
        await until(pilot, partial(is_shown, cluster))
        yield name


@pytest.mark.parametrize(
    ("size", "draw"),
    [
        ((80, 24), lambda cluster: [draw_summary(cluster, 39), *draw_activity(cluster, 78)]),
        ((120, 40), lambda cluster: draw_map(cluster, 45)),
    ],
    ids=["summary", "column"],
)
async def test_lesson_shows_each_state(folder, size, draw):
    console = Console(folder)
    async with console.app.run_test(size=size) as pilot:
        await at_step(console, pilot, "second-start")
        assert tuple([name async for name in show_states(console, pilot, draw)]) == NAMES


async def test_projector_shows_each_state_large(console):
    async with console.app.run_test(size=(100, 28)) as pilot:
        await (await present(console, pilot)).press("0")
        view = console.app.screen.query_one("#large-map")
        await until(pilot, lambda: view.size.width >= 90)
        names = [name async for name in show_states(console, pilot, lambda cluster: draw_map(cluster, *view.size))]
        assert tuple(names) == NAMES
