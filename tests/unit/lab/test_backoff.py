"""The intervals of polls grow while nothing happens, and on a slow machine."""

from pghalab.lab.polling import IDLE_AFTER_SECONDS, SLOW_POLL_FACTOR, Backoff

IDLE_FACTOR = 10


def test_interval_grows_until_something_happens(lab):
    lab.speed.clock = lambda: 0.0
    backoff = Backoff(lab.speed, IDLE_FACTOR, lambda: False)
    assert backoff.get_factor() == 1
    lab.speed.clock = lambda: IDLE_AFTER_SECONDS
    assert backoff.get_factor() == IDLE_FACTOR
    backoff.reset()
    assert backoff.get_factor() == 1


def test_idle_time_counts_from_the_end_of_an_activity(lab):
    is_active = True
    lab.speed.clock = lambda: 0.0
    backoff = Backoff(lab.speed, IDLE_FACTOR, lambda: is_active)
    lab.speed.clock = lambda: 1000.0
    assert not backoff.is_idle()
    is_active = False
    assert not backoff.is_idle()
    lab.speed.clock = lambda: 1000.0 + IDLE_AFTER_SECONDS
    assert backoff.is_idle()


async def test_slow_machine_is_polled_less_often(lab):
    lab.slowdown = 10
    assert await lab.speed.is_slow()
    assert Backoff(lab.speed, IDLE_FACTOR, lambda: True).get_factor() == SLOW_POLL_FACTOR
