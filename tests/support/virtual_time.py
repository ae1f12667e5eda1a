"""An event loop whose clock jumps to the next timer, so that a test with long waits is quick and repeatable."""

import asyncio
import selectors
from unittest.mock import patch


class _JumpingSelector(selectors.DefaultSelector):
    now = 1000.0

    def select(self, timeout=None):
        assert timeout is not None, "Every task is waiting, and no timer is set."
        # A timer that is due in less than the clock's resolution would otherwise never fire.
        self.now += max(timeout, 1e-6)
        return super().select(0)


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
