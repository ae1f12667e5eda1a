import asyncio
import re

from textual.app import App
from textual.widgets import Button, Static

from pghalab.lab.types import LabError
from pghalab.widgets.lesson import recorded_failover
from pghalab.widgets.lesson.recorded_failover import STEP, RecordedFailover, draw, find_moments
from tests.shipped import shipped_recording


def test_outage_is_the_recorded_one():
    recorded = shipped_recording()
    moments = list(find_moments(recorded))
    measured = float(re.search(r"longest gap +([\d.]+) s", recorded.steps[STEP].output)[1])
    assert sum(not moment.accepts_writes for moment in moments) == round(measured) > 15
    assert [moments[at].accepts_writes for at in (0, -1)] == [True, True]
    assert draw(moments[:1]).plain.endswith("The application is writing.")


async def test_failover_is_played_again(monkeypatch):
    monkeypatch.setenv("TEXTUAL_ANIMATIONS", "none")

    class Console(App):
        def compose(self):
            yield RecordedFailover()

    app = Console()
    async with app.run_test() as pilot:
        # Without animations, the end is shown at once.
        while "is writing again" not in (text := str(app.query_one(Static).visual)):
            await pilot.pause()
        app.query_one(Static).update("")
        await pilot.click(Button)
        while str(app.query_one(Static).visual) != text:
            await pilot.pause()


async def test_unreadable_recording_is_reported(monkeypatch):
    def damaged(path):
        raise LabError("The recording cannot be read.")

    monkeypatch.setattr(recorded_failover, "read_recording", damaged)

    class Console(App):
        def compose(self):
            yield RecordedFailover()

    app = Console()
    async with app.run_test() as pilot, asyncio.timeout(5):
        while "cannot be read" not in str(app.query_one(Static).visual):
            await pilot.pause()


async def test_unexpected_error_is_logged(monkeypatch, caplog):
    monkeypatch.setattr(recorded_failover, "read_recording", lambda path: 1 / 0)
    app = App()
    async with app.run_test() as pilot, asyncio.timeout(5):
        await app.mount(RecordedFailover())
        while "ZeroDivisionError" not in caplog.text:
            await pilot.pause()
