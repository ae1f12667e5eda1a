"""Polling until a deadline, and the pause between two attempts."""

from types import SimpleNamespace

import pytest

from pghalab.lab import polling
from pghalab.lab.speed import Deadline, SpeedMeter


@pytest.mark.parametrize(("attempt", "pause"), [(0.01, 0.2), (0.5, 2), (60, polling.MAX_PAUSE_SECONDS)])
async def test_pause_grows_with_the_attempt_within_limits(monkeypatch, attempt, pause):
    pauses = []

    async def sleep(seconds):
        pauses.append(seconds)

    monkeypatch.setattr(polling, "asyncio", SimpleNamespace(sleep=sleep))
    monkeypatch.setattr(polling, "time", SimpleNamespace(monotonic=lambda: attempt))
    await polling.sleep_after_attempt(0, 0.2)
    assert pauses == [pause]


class Clock:
    """A clock that advances only during the pauses and the attempts, which take one second each."""

    def __init__(self):
        self.now = 0.0
        self.pauses = []

    async def sleep(self, seconds):
        self.pauses.append(seconds)
        self.now += seconds

    def make_deadline(self, seconds, slowdown=1):
        async def sample():
            return slowdown

        return Deadline(seconds, SpeedMeter(sample, lambda: self.now))

    def make_attempt(self, *results):
        remaining = iter(results)

        async def attempt():
            self.now += 1
            return next(remaining)

        return attempt


@pytest.fixture
def clock(monkeypatch):
    clock = Clock()
    monkeypatch.setattr(polling, "asyncio", SimpleNamespace(sleep=clock.sleep))
    monkeypatch.setattr(polling, "time", SimpleNamespace(monotonic=lambda: clock.now))
    return clock


async def test_poll_returns_the_first_true_result(clock):
    attempt = clock.make_attempt("", "", "ready", "too late")
    assert await polling.poll(attempt, clock.make_deadline(60), 0.5) == "ready"
    assert clock.pauses == [0.5, 0.5]


@pytest.mark.parametrize(("slowdown", "expected"), [(1, "starting"), (9, "running")])
async def test_poll_returns_the_last_result_at_a_deadline_that_a_slow_machine_extends(clock, slowdown, expected):
    attempt = clock.make_attempt("stopped", "starting", "running")
    deadline = clock.make_deadline(2, slowdown)
    assert await polling.poll(attempt, deadline, 0.5, until=lambda state: state == "running") == expected


async def test_poll_makes_one_attempt_after_its_deadline(clock):
    assert await polling.poll(clock.make_attempt(0, 1), Deadline.fixed(0), 0.5) == 0
    assert clock.pauses == []


async def test_poll_pauses_longer_after_a_slow_attempt_if_allowed(clock):
    await polling.poll(clock.make_attempt(False, True), clock.make_deadline(60), 0.5, max_interval=3)
    assert clock.pauses == [3]


async def test_poll_does_not_retry_an_error(clock):
    async def fail():
        raise ConnectionRefusedError

    with pytest.raises(ConnectionRefusedError):
        await polling.poll(fail, clock.make_deadline(60), 0.5)
    assert clock.pauses == []
