import asyncio
import re
from dataclasses import replace

from textual.app import App
from textual.widgets import Button, Static

from pghalab.lab.types import LabError
from pghalab.widgets.lesson import recorded_failover
from pghalab.widgets.lesson.recorded_failover import STEP, RecordedFailover, build_frames, draw
from tests.support.course.shipped import shipped_recording


def draw_frames(recorded):
    moments = list(build_frames(recorded))
    return [draw(moments[: count + 1]).plain for count in range(len(moments))]


def test_orders_stop_and_come_back():
    captions = dict.fromkeys(frame.splitlines()[-1] for frame in draw_frames(shipped_recording()))
    assert list(captions) == [
        "The shop is writing its orders.",
        "The orders have stopped: no server accepts writes.",
        "The shop is writing again, to a new leader.",
    ]


def test_frames_do_not_give_the_seconds_away():
    recorded = shipped_recording()
    output = re.sub(r"longest gap +[\d.]+ s", "longest gap     99.0 s", recorded.steps[STEP].output)
    slower = replace(recorded, steps={STEP: replace(recorded.steps[STEP], output=output)})
    assert draw_frames(slower) == draw_frames(recorded)
    assert not re.search(r"\b\d", "\n".join(draw_frames(recorded)))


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
