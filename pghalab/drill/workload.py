"""Learn the workload of the user's program before a failure, and compare it with the workload afterwards.

The kinds of "work" are the program's writes, its writes to each table, its inserts, updates and deletes in each table,
and its answers to the probe. The program has recovered when each kind that it did regularly has returned to a third of
its rate.
"""

from __future__ import annotations

import math
from bisect import bisect_right
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise

from pghalab.drill.commits import find_longest_gap
from pghalab.drill.models import ANSWERS, SLOW_SHARE, WRITES, Rate

MIN_REGULAR_PERIODS = 3
"""Work is regular if it occurs in each of so many periods in a row."""
MIN_PERIOD_SECONDS = 6
MAX_PERIOD_SECONDS = 90
"""The range of a program's period: the shortest time that is longer than each of its pauses."""
MAX_STARTUP_SECONDS = 60.0
"""Seconds after the first work in which a write to another table shows that the program is still starting."""
MIN_SUSTAINED_SECONDS = 12.0
"""Seconds for which work has to continue after a failure."""
AWAITED_INTERVALS = 20
"""Rare work may occur at random, so the drill waits for this many of its usual intervals."""
MAX_WAIT_SECONDS = 60.0
"""The most seconds to wait for rare work."""
MIN_UNEVEN_COMMITS = 10
"""With fewer commits, an operation can occur in each period by chance, so it is regular only at even intervals."""
MAX_EVEN_RATIO = 1.1
"""Intervals count as even if the longest is at most this many times the shortest."""
_LABELS_BY_VERB = {"insert": "inserts into", "update": "updates of", "delete": "deletes from"}


@dataclass(frozen=True, slots=True, order=True)
class Operation:
    """The inserts, the updates or the deletes of one table.

    They are counted separately, so that a queue's running producer does not hide its stalled worker.
    """

    verb: str
    table: str

    @property
    def name(self) -> str:
        """Such as `updates of jobs`."""
        return f"{_LABELS_BY_VERB[self.verb]} {self.table}"


@dataclass(frozen=True, slots=True)
class Activity:
    """The times of a program's work since its start, each list in ascending order."""

    writes: Sequence[float]
    tables: Mapping[str, Sequence[float]]
    answers: Sequence[float] = ()
    requests: Sequence[float] = ()
    """When a request of the probe has ended, with or without an answer."""
    operations: Mapping[Operation, Sequence[float]] = field(default_factory=dict)

    def list_work(self) -> dict[str, Sequence[float]]:
        """Return the times of each kind of work, by its name."""
        tables = {_name_writes(name): times for name, times in self.tables.items()}
        return {ANSWERS: self.answers, WRITES: self.writes, **tables}


@dataclass(frozen=True, slots=True)
class Workload:
    """The regular work of a program."""

    period: int
    counts: Mapping[str, Sequence[int]]
    """By the name of the work: how often it occurred in each period."""
    requests: int
    """The number of the probe's requests in all periods."""
    pause: float
    """The longest time between two answers, or without a probe between two writes."""
    irregular: tuple[str, ...]
    """The tables that were written, but not in each period."""
    counts_by_operation: Mapping[Operation, Sequence[int]]
    """Like `counts`, for the regular operations of the tables that have more than one kind of operation."""
    irregular_operations: tuple[str, ...]
    """The names of the other operations of those tables."""

    @property
    def window(self) -> int:
        """The seconds over which rates are measured."""
        return MIN_REGULAR_PERIODS * self.period

    @property
    def comparison_timeout(self) -> float:
        """The longest time in seconds that the comparison can need once the program works again."""
        rarest = min(map(min, [*self.counts.values(), *self.counts_by_operation.values()]))
        return max(self.window, min(AWAITED_INTERVALS * self.period / rarest, MAX_WAIT_SECONDS))


def learn_workload(activity: Activity, now: float) -> Workload | None:
    """Return the regular work of a program; None until it has been watched for long enough."""
    measured = activity.answers or activity.writes
    if not measured:
        return None
    # A program with a probe may write only at its start, as a migration does.
    still_writes = bool(_select(activity.writes, max(measured[0] + MIN_PERIOD_SECONDS, now - MAX_PERIOD_SECONDS), now))
    regular = [measured, activity.writes] if still_writes else [measured]
    first_writes = [times[0] for times in activity.tables.values() if times[0] < measured[0] + MAX_STARTUP_SECONDS]
    for period in range(MIN_PERIOD_SECONDS, MAX_PERIOD_SECONDS + 1):
        begin = now - MIN_REGULAR_PERIODS * period
        if begin < measured[0]:
            break
        is_starting = any(at > begin + period for at in first_writes)
        pauses = (_measure_pause([begin, *_select(times, begin, now), now]) for times in regular)
        if not is_starting and all(pause < period for pause in pauses):
            return _describe(activity, period, now)
    return None


def compare_work(workload: Workload, activity: Activity, since: float, now: float) -> tuple[Rate, ...]:
    """Return the latest rate of each kind of regular work, counted from `since` at the earliest."""
    begin = max(since, now - workload.window)
    work = activity.list_work()
    # A slower probe sends fewer requests, and so causes less work.
    expected_requests = workload.requests * (now - begin) / workload.window
    pace = min(1.0, len(_select(activity.requests, begin, now)) / expected_requests) if expected_requests else 1.0

    def count_required(counts: Sequence[int]) -> int:
        # Requiring one period's count within three periods means requiring a third of the rate.
        return max(1, math.floor(min(counts) * pace))

    def measure(name: str, counts: Sequence[int], times: Sequence[float], part_of: str) -> Rate:
        resumed = _select(times, since, now)
        latest = _select(resumed, begin, now)
        is_rare_part = min(counts) == 1 and bool(part_of)
        is_back = len(latest) >= count_required(counts) and (
            is_rare_part or resumed[-1] - resumed[0] >= MIN_SUSTAINED_SECONDS
        )
        seconds = max(workload.period, now - max(begin, resumed[0])) if latest else math.inf
        return Rate(name, sum(counts) / workload.window, len(latest) / seconds, is_back, part_of)

    rates = []
    for name, counts in workload.counts.items():
        part_of = "" if name in (WRITES, ANSWERS) else WRITES
        rates.append(measure(name, counts, work.get(name, ()), part_of))
    for operation, counts in workload.counts_by_operation.items():
        times = activity.operations.get(operation, ())
        rate = measure(operation.name, counts, times, _name_writes(operation.table))
        if operation.verb == "insert" and rate.after < SLOW_SHARE * rate.before:
            # The inserts of an upsert turn into updates once its rows exist.
            updates = Operation("update", operation.table)
            usual_updates = min(workload.counts_by_operation.get(updates, [0])) * pace * (now - begin) / workload.period
            extra_updates = len(_select(activity.operations.get(updates, ()), begin, now)) - usual_updates
            if extra_updates >= count_required(counts):
                continue
        rates.append(rate)
    return tuple(rates)


def _describe(activity: Activity, period: int, now: float) -> Workload:
    begin = now - MIN_REGULAR_PERIODS * period
    begins = [begin + number * period for number in range(MIN_REGULAR_PERIODS)]

    def count(times: Sequence[float]) -> list[int]:
        return [len(_select(times, at, at + period)) for at in begins]

    counts = {name: count(times) for name, times in activity.list_work().items()}
    irregular_tables = sorted(name for name in activity.tables if not all(counts[_name_writes(name)]))
    operations_per_table = Counter(operation.table for operation in activity.operations)
    counts_by_operation = {}
    irregular_operations = []
    for operation, times in sorted(activity.operations.items()):
        if operation.table in irregular_tables or operations_per_table[operation.table] == 1:
            continue
        numbers = count(times)
        if all(numbers) and (sum(numbers) >= MIN_UNEVEN_COMMITS or _is_even(_select(times, begin, now))):
            counts_by_operation[operation] = numbers
        else:
            irregular_operations.append(operation.name)
    return Workload(
        period,
        counts={name: numbers for name, numbers in counts.items() if all(numbers)},
        requests=len(_select(activity.requests, begin, now)),
        pause=_measure_pause(_select(activity.answers or activity.writes, begin, now)),
        irregular=tuple(irregular_tables),
        counts_by_operation=counts_by_operation,
        irregular_operations=tuple(irregular_operations),
    )


def _is_even(times: Sequence[float]) -> bool:
    intervals = [later - earlier for earlier, later in pairwise(times)]
    return max(intervals) <= MAX_EVEN_RATIO * min(intervals)


def _name_writes(table: str) -> str:
    return f"{WRITES} to {table}"


def _select(times: Sequence[float], begin: float, end: float) -> Sequence[float]:
    return times[bisect_right(times, begin) : bisect_right(times, end)]


def _measure_pause(times: Sequence[float]) -> float:
    begin, end = find_longest_gap(times)
    return end - begin
