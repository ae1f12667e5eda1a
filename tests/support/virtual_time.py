"""An event loop whose clock jumps to the next timer, so that a test with long waits is quick and repeatable."""

import asyncio
import functools
import selectors
import time
from contextlib import closing
from unittest.mock import patch

from pghalab.lab.speed import SpeedMeter


class _JumpingSelector(selectors.DefaultSelector):
    now = 1000.0

    def select(self, timeout=None):
        if ready := super().select(0):
            return ready
        assert timeout is not None, "Every task is waiting, and no timer is set."
        # A timer that is due in less than the clock's resolution would otherwise never fire.
        self.now += max(timeout, 1e-6)
        return []


class VirtualLoop(asyncio.SelectorEventLoop):
    """While `run` is running, `time.monotonic` is virtual too. Work for a thread is done at once."""

    def __init__(self):
        self._jumping = _JumpingSelector()
        super().__init__(self._jumping)

    def time(self):
        return self._jumping.now

    def run_in_executor(self, executor, function, *arguments):
        future = self.create_future()
        try:
            future.set_result(function(*arguments))
        except Exception as error:
            future.set_exception(error)
        return future

    def run(self, coroutine):
        with patch("time.monotonic", self.time):
            return self.run_until_complete(coroutine)


def read_clock():
    """Return the virtual time. A default argument would keep the real `time.monotonic`."""
    return time.monotonic()


def on_virtual_clock(test):
    """Run an async test in a `VirtualLoop`. The timeouts of its fixture `lab` follow that clock too."""

    @functools.wraps(test)
    def run(**fixtures):
        fixtures["lab"].speed = SpeedMeter(clock=read_clock)
        with closing(VirtualLoop()) as loop:
            loop.run(test(**fixtures))

    return run
