"""Detect that the machine is slow because its CPUs are overloaded, and extend timeouts while it is.

A late answer does not prove overload, because a service that hangs is late too. So a node runs a short busy loop, and
divides the wall-clock time by the CPU time that it got. This *slowdown factor* reveals both competing programs and a
CPU quota of the container.

Every timeout for a node, its services or the container engine is a `Deadline`, or is set with `stretch_timeout`.
A wait that must not grow, such as one of a drill, has a `Deadline.fixed`.
"""

from __future__ import annotations

import asyncio
import math
import os
import re
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from typing import Final, TypeVar

SAMPLE_COMMAND: Final = "LC_ALL=C; TIMEFORMAT='%3R %3U %3S'; time for ((i = 0; i < 10000; i++)); do :; done"
MIN_SLOWDOWN: Final = 4.0
"""The slowdown factor from which the machine counts as slow. Five nodes on two cores already cause a factor of 2.5."""
MAX_SAMPLE_SECONDS: Final = 20.0
MIN_SAMPLE_INTERVAL_SECONDS: Final = 5.0
SLOW_RESULT_TTL_SECONDS: Final = 60.0
"""Seconds for which the machine counts as slow after a measurement, since the nodes must catch up after the load."""
SLOW_TIMEOUT_FACTOR: Final = 5
"""On a slow machine, a wait without any progress may take this many times its normal timeout."""
MAX_TIMEOUT_FACTOR: Final = 10
"""On a slow machine, a wait may take at most this many times its normal timeout, even if it makes progress."""

T = TypeVar("T")
Sample = Callable[[], Awaitable[float | None]]
"""Returns how many times longer a computation takes than on an idle machine; None if no node answers."""


def parse_slowdown(output: str) -> float | None:
    """Return the slowdown factor from the output of `SAMPLE_COMMAND`; None if the output has no usable times."""
    times = re.search(r"^(\d+\.\d+) (\d+\.\d+) (\d+\.\d+)$", output, re.MULTILINE)
    if times is None:
        return None
    elapsed, user, system = map(float, times.groups())
    return elapsed / (user + system) if user + system else None


async def sample_load() -> float | None:
    """Return this machine's load average per CPU, as a fallback for the slowdown factor that needs no node."""
    try:
        load, _, _ = os.getloadavg()
    except OSError:
        return None
    return load / (os.cpu_count() or 1)


class SpeedMeter:
    """Determines whether the machine is slow. It measures only on demand, so that an idle lab uses no CPU time.

    `sample` measures the slowdown factor. Without it, the machine never counts as slow.
    """

    def __init__(self, sample: Sample | None = None, clock: Callable[[], float] = time.monotonic) -> None:
        self.clock = clock
        self._sample = sample
        self._sampled_at = -math.inf
        self._slow_at = -math.inf
        self._measuring: asyncio.Task[None] | None = None

    @property
    def was_slow(self) -> bool:
        """Whether a recent measurement has found the machine slow."""
        return self.clock() - self._slow_at < SLOW_RESULT_TTL_SECONDS

    def stretch_timeout(self, seconds: float) -> float:
        """Return `seconds`, multiplied by `SLOW_TIMEOUT_FACTOR` if the machine was recently slow.

        Use it for timeouts that cannot be extended once they have started, such as that of a program on a node.
        """
        return SLOW_TIMEOUT_FACTOR * seconds if self.was_slow else seconds

    async def is_slow(self) -> bool:
        """Return whether the machine is slow, and measure that first unless a recent result is cached."""
        now = self.clock()
        is_due = now - self._sampled_at >= MIN_SAMPLE_INTERVAL_SECONDS
        # A slow result is renewed before it expires, so that the machine does not count as fast in between.
        is_ageing = now - self._slow_at >= SLOW_RESULT_TTL_SECONDS / 2
        if is_due and is_ageing:
            await self.is_slow_now()
        return self.was_slow

    async def is_slow_now(self) -> bool:
        """Measure whether the machine is slow at this moment, whatever an earlier measurement has found."""
        if self._sample is None:
            return False
        if self._measuring is None or self._measuring.done():
            self._measuring = asyncio.create_task(self._measure(self._sample), name="measuring the speed")
        await asyncio.shield(self._measuring)
        return self._slow_at == self._sampled_at

    async def close(self) -> None:
        """Wait for a running measurement. Close the SSH connections first, which makes it end."""
        if self._measuring is not None:
            await asyncio.wait([self._measuring])

    async def _measure(self, sample: Sample) -> None:
        slowdown = await sample()
        if slowdown is not None and slowdown >= MIN_SLOWDOWN:
            # One sample can fall into a short peak.
            slowdown = await sample()
        self._sampled_at = self.clock()
        if slowdown is not None and slowdown >= MIN_SLOWDOWN:
            self._slow_at = self._sampled_at


class Deadline:
    """A timeout that is renewed whenever it expires while the machine is slow.

    Without progress, it expires after at most `SLOW_TIMEOUT_FACTOR` times its normal length.
    Even with progress, it expires after `MAX_TIMEOUT_FACTOR` times that length.
    """

    def __init__(self, seconds: float, speed: SpeedMeter, *, waited: float = 0.0) -> None:
        """`waited` is the number of seconds that have passed already."""
        self._normal_seconds = seconds
        self._speed = speed
        self._began = speed.clock() - waited
        self._progress_after = 0.0
        self.seconds = seconds
        """The current timeout including its extensions, counted from the start of the wait."""
        self.is_slow = False
        """Whether the machine was slow when the timeout last expired."""

    @classmethod
    def fixed(cls, seconds: float) -> Deadline:
        """Return a deadline that is not extended on a slow machine."""
        return cls(seconds, SpeedMeter())

    @property
    def remaining(self) -> float:
        """The seconds until the current timeout expires."""
        return self._began + self.seconds - self._speed.clock()

    def describe(self) -> str:
        """Return the current timeout as a phrase for a message, such as `within 3 s`."""
        text = f"within {round(self.seconds, 2):g} s"
        return f"{text} on this slow machine" if self.is_slow else text

    def note_progress(self) -> None:
        """Record that the awaited work has advanced, which allows further extensions on a slow machine."""
        self._progress_after = self._speed.clock() - self._began

    async def is_over(self) -> bool:
        """Return whether the deadline has expired. On a slow machine, it is first extended if possible."""
        if self.remaining > 0:
            return False
        self.is_slow = self._normal_seconds > 0 and await self._speed.is_slow()
        if self.is_slow:
            self.seconds = min(
                self._speed.clock() - self._began + self._normal_seconds,
                self._progress_after + SLOW_TIMEOUT_FACTOR * self._normal_seconds,
                MAX_TIMEOUT_FACTOR * self._normal_seconds,
            )
        return self.remaining <= 0

    async def wait(self) -> None:
        """Return when the time has run out."""
        with suppress(TimeoutError):
            await self.wait_for(asyncio.Event().wait)

    @asynccontextmanager
    async def enforce(self) -> AsyncIterator[None]:
        """Cancel a block when the time has run out, and raise TimeoutError, as `asyncio.timeout` does."""

        async def expire() -> None:
            await self.wait()
            limit.reschedule(0)

        async with asyncio.timeout(None) as limit:
            timer = asyncio.create_task(expire(), name="a deadline")
            try:
                yield
            finally:
                timer.cancel()

    async def wait_for(self, begin: Callable[[], Awaitable[T]]) -> T:
        """Await `begin()` and return its result; raises TimeoutError when the deadline expires.

        Each time the deadline is extended, the awaitable is cancelled and `begin` is called again, so it must be safe
        to retry.
        """
        while True:
            limit = asyncio.timeout(self.remaining if math.isfinite(self._normal_seconds) else None)
            try:
                async with limit:
                    return await begin()
            except TimeoutError:
                if not limit.expired() or await self.is_over():
                    raise
