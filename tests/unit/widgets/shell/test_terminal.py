"""When output is drawn: at once if it is little, at intervals if it is much."""

from __future__ import annotations

import asyncio
import time
from contextlib import closing

import pytest

from pghalab.widgets.shell.terminal import LONG_FRAME_SECONDS, MIN_FRAME_SECONDS, SMALL_OUTPUT_BYTES, OutputThrottle
from tests.support.waiting import until


@pytest.fixture
def frames():
    """The time of each frame."""
    return []


@pytest.fixture
async def throttle(frames):
    with closing(OutputThrottle(lambda: frames.append(time.monotonic()), lambda reply: None)) as throttle:
        throttle.start(80, 24)
        await until(lambda: frames)
        yield throttle


async def test_key_after_a_pause_is_drawn_at_once(throttle, frames):
    for _ in range(5):
        await until(lambda: time.monotonic() > frames[-1] + MIN_FRAME_SECONDS)
        before = len(frames)
        throttle.feed(b"x")
        assert len(frames) == before + 1


@pytest.mark.parametrize(("size", "interval"), [(1, MIN_FRAME_SECONDS), (SMALL_OUTPUT_BYTES + 1, LONG_FRAME_SECONDS)])
async def test_steady_output_is_drawn_at_intervals(throttle, frames, size, interval):
    began = time.monotonic()
    frames.clear()
    while len(frames) < 20:
        throttle.feed(b"x" * size)
        await asyncio.sleep(0.001)
    # A slow machine only makes the intervals longer.
    assert frames[-1] - began >= 18 * interval
    await until(lambda: not throttle.backlog)
