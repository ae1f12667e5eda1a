"""Detect that the machine is slow, as `pghalab/lab/speed.py` does, which the nodes cannot import."""

from __future__ import annotations

import statistics
import time
from collections import deque
from threading import Thread
from typing import Final

MIN_SLOWDOWN: Final = 4.0
"""From this ratio of wall-clock time to CPU time, the machine counts as slow."""
SLOW_TIMEOUT_FACTOR: Final = 3
"""On a slow machine, the test's own limits are this many times longer. The customer's 45 seconds never are."""
SAMPLE_CPU_SECONDS: Final = 0.02
SAMPLE_INTERVAL_SECONDS: Final = 2.0
SLOW_RESULT_TTL_SECONDS: Final = 60.0
"""How long the machine counts as slow after a measurement, because the cluster must catch up."""


class SpeedMeter:
    """Samples in the background, because a load that has delayed a failover can be over when the wait ends."""

    def __init__(self) -> None:
        self._slowdowns: deque[float] = deque([1.0] * 3, maxlen=3)
        self._slow_at: float | None = None

    def start(self) -> None:
        Thread(target=self._sample_forever, daemon=True).start()

    def _sample_forever(self) -> None:
        while True:
            began = time.monotonic()
            cpu_began = time.thread_time()
            while time.thread_time() < cpu_began + SAMPLE_CPU_SECONDS:
                sum(range(10000))
            self.add_sample((time.monotonic() - began) / (time.thread_time() - cpu_began))
            time.sleep(SAMPLE_INTERVAL_SECONDS)

    def add_sample(self, slowdown: float) -> None:
        self._slowdowns.append(slowdown)
        # One sample can fall into a short peak.
        if statistics.median(self._slowdowns) >= MIN_SLOWDOWN:
            self._slow_at = time.monotonic()

    @property
    def is_slow(self) -> bool:
        return self._slow_at is not None and time.monotonic() - self._slow_at < SLOW_RESULT_TTL_SECONDS

    @property
    def was_ever_slow(self) -> bool:
        return self._slow_at is not None

    def stretch(self, seconds: float) -> float:
        """Return a limit, which is longer while the machine is slow."""
        return seconds * SLOW_TIMEOUT_FACTOR if self.is_slow else seconds


METER: Final = SpeedMeter()
