"""Learn what a program does before a failure, and compare it with what the program does afterwards.

Each kind of work that it did regularly has to return at a third of its rate: its writes, its writes to each table, and
the answers of its probe.
"""

from __future__ import annotations

import math
from bisect import bisect_right
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from pghalab.drill.commits import find_longest_gap
from pghalab.drill.models import ANSWERS, WRITES, Rate

PERIODS = 3
"""Work is regular if it occurs in each of so many periods in a row."""
SHORTEST_PERIOD, LONGEST_PERIOD = 6, 90
"""Seconds. The period of a program is its longest pause."""
STARTING = 60.0
"""Seconds after the first work in which a write to another table shows that the program is still starting."""
LASTING = 12.0
"""Seconds for which work has to continue after a failure."""
CHANCES, LONGEST_WAIT = 20, 60.0
"""Rare work may be random. It is waited for until it was due so many times, but at most for so many seconds."""


@dataclass(frozen=True, slots=True)
class Activity:
    """When a program has worked since its start. All times are in ascending order."""

    writes: Sequence[float]
    tables: Mapping[str, Sequence[float]]
    answers: Sequence[float] = ()
    requests: Sequence[float] = ()
    """When a request of the probe has ended, with or without an answer."""

    def list_work(self) -> dict[str, Sequence[float]]:
        """Return the times of each kind of work, by its name."""
        tables = {f"{WRITES} to {name}": times for name, times in self.tables.items()}
        return {ANSWERS: self.answers, WRITES: self.writes, **tables}


@dataclass(frozen=True, slots=True)
class Workload:
    """The regular work of a program."""

    period: int
    counts: Mapping[str, Sequence[int]]
    """By the name of the work: how often it occurred in each period."""
    requests: int
    """The requests of the probe in all periods."""
    pause: float
    """The longest time between two answers, or without a probe between two writes."""
    irregular: tuple[str, ...]
    """The tables that were written, but not in each period."""

    @property
    def window(self) -> int:
        """The seconds over which rates are measured."""
        return PERIODS * self.period

    @property
    def patience(self) -> float:
        """The seconds that a comparison can need after the program has begun to work again."""
        rarest = min(map(min, self.counts.values()))
        return max(self.window, min(CHANCES * self.period / rarest, LONGEST_WAIT))


def learn_workload(activity: Activity, now: float) -> Workload | None:
    """Return the regular work of a program; None until it has been watched for long enough."""
    measured = activity.answers or activity.writes
    if not measured:
        return None
    # A program with a probe may write only at its start, as a migration does.
    still_writes = bool(_select(activity.writes, max(measured[0] + SHORTEST_PERIOD, now - LONGEST_PERIOD), now))
    regular = [measured, activity.writes] if still_writes else [measured]
    first_writes = [times[0] for times in activity.tables.values() if times[0] < measured[0] + STARTING]
    for period in range(SHORTEST_PERIOD, LONGEST_PERIOD + 1):
        begin = now - PERIODS * period
        if begin < measured[0]:
            break
        is_starting = any(at > begin + period for at in first_writes)
        if not is_starting and all(
            _measure_pause([begin, *_select(times, begin, now), now]) < period for times in regular
        ):
            return _describe(activity, period, now)
    return None


def compare_work(workload: Workload, activity: Activity, since: float, now: float) -> tuple[Rate, ...]:
    """Return the latest rate of each kind of regular work, counted from `since` at the earliest."""
    begin, work = max(since, now - workload.window), activity.list_work()
    # A slower probe sends fewer requests, and so causes less work.
    expected_requests = workload.requests * (now - begin) / workload.window
    pace = min(1.0, len(_select(activity.requests, begin, now)) / expected_requests) if expected_requests else 1.0
    rates = []
    for name, counts in workload.counts.items():
        resumed = _select(work.get(name, ()), since, now)
        latest = _select(resumed, begin, now)
        # The count of one period, within three periods, is a third of the rate.
        is_enough = len(latest) >= max(1, math.floor(min(counts) * pace))
        is_rare_table = min(counts) == 1 and name not in (WRITES, ANSWERS)
        is_back = is_enough and (is_rare_table or resumed[-1] - resumed[0] >= LASTING)
        seconds = max(workload.period, now - max(begin, resumed[0])) if latest else math.inf
        rates.append(Rate(name, sum(counts) / workload.window, len(latest) / seconds, is_back))
    return tuple(rates)


def _describe(activity: Activity, period: int, now: float) -> Workload:
    begin = now - PERIODS * period
    begins = [begin + number * period for number in range(PERIODS)]
    counts = {
        name: [len(_select(times, at, at + period)) for at in begins] for name, times in activity.list_work().items()
    }
    return Workload(
        period,
        counts={name: numbers for name, numbers in counts.items() if all(numbers)},
        requests=len(_select(activity.requests, begin, now)),
        pause=_measure_pause(_select(activity.answers or activity.writes, begin, now)),
        irregular=tuple(sorted(name for name in activity.tables if not all(counts[f"{WRITES} to {name}"]))),
    )


def _select(times: Sequence[float], begin: float, end: float) -> Sequence[float]:
    return times[bisect_right(times, begin) : bisect_right(times, end)]


def _measure_pause(times: Sequence[float]) -> float:
    begin, end = find_longest_gap(times)
    return end - begin
