"""Report that the machine is slow, and what the user can do about it."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Final

from pghalab.lab.background import run_in_background
from pghalab.lab.speed import Deadline, SpeedMeter
from pghalab.lab.types import ReportText
from pghalab.lab.wait import SLOW_PROBLEM

MEASURE_EVERY_SECONDS: Final = 10.0
SLOW_ADVICE: Final = "Close other programs, or give the container engine more processors. Then try again."


def describe_timeout(deadline: Deadline) -> str:
    """Return the clause that reports a timeout, for use in a longer message."""
    text = f"the time limit of {deadline.seconds:.0f} s ran out"
    return f"{text} on this slow machine" if deadline.is_slow else text


@asynccontextmanager
async def watch_speed(speed: SpeedMeter, report: ReportText) -> AsyncIterator[None]:
    """During the block, keep measuring whether the nodes are short of CPU time, and report once if that lasts."""

    async def watch() -> None:
        was_slow = False
        while True:
            await asyncio.sleep(MEASURE_EVERY_SECONDS)
            is_slow = await speed.is_slow_now()
            # For a few seconds, services that start together use all processors of any small machine.
            if is_slow and was_slow:
                break
            was_slow = is_slow
        report(f"{SLOW_PROBLEM} pghalab waits longer for each step.")
        # Timeouts are extended only while a recent measurement has found the machine slow.
        while True:
            await asyncio.sleep(MEASURE_EVERY_SECONDS)
            await speed.is_slow()

    async with run_in_background(watch()):
        yield
