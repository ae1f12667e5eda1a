"""Poll until a deadline, and adapt polling intervals to the activity in the lab and to the machine's load."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable
from typing import TypeVar

from pghalab.lab.speed import Deadline, SpeedMeter

MAX_PAUSE_SECONDS = 3.0
IDLE_AFTER_SECONDS = 20.0
"""Seconds without activity after which polling slows down: two of Patroni's HA loops, enough to react to a command."""
SLOW_POLL_FACTOR = 2.0
"""On a slow machine, an interval is this many times as long, which leaves more processor time to Patroni."""

T = TypeVar("T")


class Backoff:
    """Lengthens the intervals of polls while nothing happens, or the machine is slow."""

    def __init__(self, speed: SpeedMeter, idle_factor: float, is_active: Callable[[], bool]) -> None:
        """`idle_factor` multiplies the intervals while the lab is idle.

        `is_active` returns whether something could cause a change right now, such as a running command.
        """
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


async def wait_for_event(event: asyncio.Event, seconds: float | None) -> bool:
    """Wait until an event is set, and return False if that takes longer than `seconds`."""
    try:
        async with asyncio.timeout(seconds):
            await event.wait()
    except TimeoutError:
        return False
    return True


async def sleep_after_attempt(
    began: float, shortest: float, longest: float = MAX_PAUSE_SECONDS, *, factor: float = 4.0
) -> None:
    """Sleep between two attempts, `factor` times as long as the last attempt took.

    `began` is the `time.monotonic()` at which that attempt started. The delay is clamped to between `shortest` and
    `longest` seconds. On a busy machine, polling without a delay would take CPU time from the awaited service.
    """
    elapsed = time.monotonic() - began
    await asyncio.sleep(max(shortest, min(longest, factor * elapsed)))


async def poll(
    attempt: Callable[[], Awaitable[T]],
    deadline: Deadline,
    interval: float,
    *,
    until: Callable[[T], bool] = bool,
    max_interval: float | None = None,
) -> T:
    """Repeat `attempt` until `until` accepts its result or the deadline expires, and return the last result.

    By default, any true result is accepted. There is at least one attempt, and the deadline never cancels one.
    With `max_interval`, the interval grows after a slow attempt, as in `sleep_after_attempt`.
    """
    while True:
        began = time.monotonic()
        result = await attempt()
        if until(result) or await deadline.is_over():
            return result
        await sleep_after_attempt(began, interval, max_interval or interval)
