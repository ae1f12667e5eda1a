"""Pause between the attempts of a poll."""

from __future__ import annotations

import asyncio
import time

MAX_PAUSE_SECONDS = 3.0


async def rest_after(began: float, shortest: float, longest: float = MAX_PAUSE_SECONDS, *, factor: float = 4.0) -> None:
    """Pause `factor` times as long as the attempt that began at this `time.monotonic`, within some limits in seconds.

    On a busy machine, attempts without a pause would take the processor from the service that they wait for.
    """
    elapsed = time.monotonic() - began
    await asyncio.sleep(max(shortest, min(longest, factor * elapsed)))
