"""The measurement of a slow machine, and time limits that follow it."""

import pytest

from pghalab.lab.speed import Deadline, SpeedMeter, parse_slowdown


class Machine:
    """A machine with a clock that the test sets. Its last sample repeats."""

    def __init__(self, *samples):
        self.now = 0.0
        self.samples = list(samples)
        self.speed = SpeedMeter(self.sample, lambda: self.now)

    async def sample(self):
        return self.samples.pop(0) if len(self.samples) > 1 else self.samples[0]


@pytest.mark.parametrize(("output", "factor"), [("2.000 0.150 0.100\n", 8), ("0.001 0.000 0.000\n", None), ("", None)])
def test_slowdown_is_the_elapsed_time_by_the_processor_time(output, factor):
    assert parse_slowdown(output) == factor


@pytest.mark.parametrize(("samples", "is_slow"), [([9], True), ([2], False), ([9, 1], False), ([None], False)])
async def test_slow_needs_two_slow_samples(samples, is_slow):
    assert await Machine(*samples).speed.is_slow() == is_slow


async def test_verdict_ends_after_the_load():
    machine = Machine(9, 9, 1)
    assert await machine.speed.is_slow()
    machine.now = 61
    assert not await machine.speed.is_slow()


@pytest.mark.parametrize(("slowdown", "last_progress", "end"), [(1, 999, 10), (9, 0, 50), (9, 20, 70), (9, 999, 100)])
async def test_limit_grows_only_on_a_slow_machine_and_is_bounded(slowdown, last_progress, end):
    machine = Machine(slowdown)
    deadline = Deadline(10, machine.speed)
    while not await deadline.is_over():
        machine.now += 1
        if machine.now <= last_progress:
            deadline.note_progress()
    assert machine.now == deadline.seconds == end


async def test_limit_stops_growing_when_the_load_has_ended():
    machine = Machine(9, 9, 1)
    deadline = Deadline(90, machine.speed)
    while not await deadline.is_over():
        machine.now += 1
    assert machine.now == 180
    assert not deadline.is_slow
