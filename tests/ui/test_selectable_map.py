"""Clicks on the map."""

from pghalab.cluster.map.overlay import Overlay
from pghalab.screens.companion_app import CompanionApp
from pghalab.widgets.cluster_map import SelectableMap
from tests.support.cluster.map_states import load_state


class MapApp(CompanionApp):
    CSS = "SelectableMap { height: 12; padding: 0 3; }"

    def compose(self):
        yield SelectableMap()

    def on_selectable_map_clicked(self, event):
        self.query_one(SelectableMap).set_overlay(Overlay(event.node))


async def test_click_selects_a_box_or_a_member():
    async with MapApp().run_test() as pilot:
        view = pilot.app.query_one(SelectableMap)
        view.show(load_state("healthy"))
        for text in (" pgha2", "● pgha5", "● pgha4"):
            rows = str(view.content).splitlines()
            await pilot.click(offset=next((row.index(text) + 3, y) for y, row in enumerate(rows) if text in row))
            await pilot.pause()
            assert f"┃{text}" in str(view.content)
