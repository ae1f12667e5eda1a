"""Decide how long to pause between the attempts of a poll."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable

from pghalab.lab.speed import SpeedMeter

MAX_PAUSE_SECONDS = 3.0
IDLE_AFTER_SECONDS = 20.0
"""Two loops of Patroni, in which it reacts to a command."""
SLOW_POLL_FACTOR = 2.0
"""On a slow machine, an interval is this many times as long, which leaves more processor time to Patroni."""


class Backoff:
    """Lengthens the intervals of polls while nothing happens, or the machine is slow."""

    def __init__(self, speed: SpeedMeter, idle_factor: float, is_active: Callable[[], bool]) -> None:
        """`is_active` returns whether something is going on that could cause a change, such as a running command."""
        self._speed = speed
        self._idle_factor = idle_factor
        self._is_active = is_active
        self._active_at = speed.clock()

    def reset(self) -> None:
        """Return to the normal intervals, because something has happened."""
        self._active_at = self._speed.clock()

    def is_idle(self) -> bool:
        """Return whether nothing has happened for a while."""
        if self._is_active():
            self.reset()
        return self._speed.clock() - self._active_at >= IDLE_AFTER_SECONDS

    def get_factor(self) -> float:
        """Return how many times longer than normal the intervals are now."""
        if self.is_idle():
            return self._idle_factor
        return SLOW_POLL_FACTOR if self._speed.was_slow else 1.0


async def rest_after(began: float, shortest: float, longest: float = MAX_PAUSE_SECONDS, *, factor: float = 4.0) -> None:
    """Pause `factor` times as long as the attempt that began at this `time.monotonic`, within some limits in seconds.

    On a busy machine, attempts without a pause would take the processor from the service that they wait for.
    """
    elapsed = time.monotonic() - began
    await asyncio.sleep(max(shortest, min(longest, factor * elapsed)))
