"""Draw the map in each of its tested states, side by side."""

from textual.app import App
from textual.containers import Grid

from pghalab.theme import DARK
from pghalab.widgets.cluster_map import MapView
from tests.recorders.drawing import to_png
from tests.support.cluster.map_states import TITLES, load_state

SIZE = (147, 58)


class Gallery(App):
    CSS = """
    Grid { grid-size: 3; grid-rows: auto; grid-gutter: 1 3; padding: 1 3 0 3; }
    MapView { border-top: solid $panel; border-title-color: $text-primary; border-title-style: bold; }
    """

    def compose(self):
        yield Grid(*(MapView(id=name) for name in TITLES))

    def on_mount(self):
        self.register_theme(DARK)
        self.theme = DARK.name
        for view in self.query(MapView):
            view.border_title = TITLES[view.id]
            view.show(load_state(view.id))


async def take_map(lab):
    """Return `map.png`. The states are stored, so the lab is not used."""
    app = Gallery()
    async with app.run_test(size=SIZE) as pilot:
        await pilot.pause()
        await pilot.wait_for_scheduled_animations()
        return {"map.png": await to_png(app.export_screenshot(title="pghalab"))}
