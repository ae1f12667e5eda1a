"""The report that the machine is slow."""

import asyncio

import pytest

from pghalab.course.running import slow_machine
from pghalab.lab.speed import SpeedMeter


@pytest.mark.parametrize(("slowdowns", "reports"), [([9, 9, 1, 9, 9], 0), ([9, 9, 9, 9], 1)])
async def test_short_peak_is_not_reported(monkeypatch, slowdowns, reports):
    monkeypatch.setattr(slow_machine, "MEASURE_EVERY_SECONDS", 0.001)
    samples = list(slowdowns)
    lines = []

    async def sample():
        return samples.pop(0) if samples else 1

    async with slow_machine.watch_speed(SpeedMeter(sample), lines.append):
        while samples:
            await asyncio.sleep(0.01)
        await asyncio.sleep(0.05)
    assert len(lines) == reports
