"""Which work of a program is regular, and when it is back."""

import random

import pytest

from pghalab.drill.workload import Activity, compare_work, learn_workload

BACK = 1000.0
"""When the cluster is back."""


def every(pause, begin=0.0, end=500.0):
    return [begin + number * pause for number in range(int((end - begin) / pause) + 1)]


def observe(now, tables, answers=()):
    seen = {name: times for name in tables if (times := sorted(at for at in tables[name] if at <= now))}
    answers = [at for at in answers if at <= now]
    return Activity(sorted(at for times in seen.values() for at in times), seen, answers, answers)


def learn(tables, answers=()):
    """Return when the workload is known, and the workload."""
    return next((now, known) for now in every(0.5) if (known := learn_workload(observe(now, tables, answers), now)))


def find_missing(workload, tables, answers=()):
    """Return the work that is not back when the time is over. The times count from the cluster's return."""
    tables = {name: [BACK + at for at in times] for name, times in tables.items()}
    for now in every(0.5, BACK + 1, BACK + 15 + workload.comparison_timeout):
        rates = compare_work(workload, observe(now, tables, [BACK + at for at in answers]), BACK, now)
        if not (missing := [rate.work for rate in rates if not rate.is_back]):
            break
    return missing


BURSTS = [begin + at for begin in every(10) for at in every(0.01, 0, 0.3)]


@pytest.mark.parametrize(("times", "seconds"), [(every(0.2), 18), (every(1), 18), (BURSTS, 30), (every(60), 183)])
def test_unchanged_rhythm_is_back(times, seconds):
    learned_at, workload = learn({"orders": times})
    assert learned_at == seconds and find_missing(workload, {"orders": times}) == []


@pytest.mark.parametrize("start", [every(0.1, 0, 4), [*every(0.1, 0, 2), 10], every(1, 0, 11)])
def test_table_of_the_start_is_not_compared(start):
    _, workload = learn({"migrations": start, "orders": every(0.5)})
    assert workload.irregular == ("migrations",) and find_missing(workload, {"orders": every(0.5)}) == []


def test_work_that_begins_after_a_long_migration_is_learned():
    _, workload = learn({"queue": every(0.5), "orders": every(1, 15)})
    assert find_missing(workload, {"queue": every(0.5)}) == ["writes to orders"]


@pytest.mark.parametrize(("pause", "is_back"), [(0.1, True), (0.28, True), (0.35, False), (1, False)])
def test_a_third_of_the_rate_is_needed(pause, is_back):
    _, workload = learn({"orders": every(0.1)})
    assert (find_missing(workload, {"orders": every(pause)}) == []) == is_back


def test_backlog_that_is_followed_by_silence_is_not_back():
    _, workload = learn({"queue": every(0.5), "orders": every(1)})
    assert find_missing(workload, {"queue": every(0.5), "orders": every(0.01, 0, 5)}) == ["writes to orders"]


def test_answers_do_not_hide_missing_writes():
    _, workload = learn({"orders": every(10)}, every(0.3))
    assert find_missing(workload, {}, every(0.3)) == ["writes", "writes to orders"]


def test_writes_of_the_start_leave_a_probe_that_only_reads():
    learned_at, workload = learn({"migrations": every(0.1, 0, 3)}, every(0.3, 4))
    assert learned_at == 22 and list(workload.counts) == ["answers"]


def test_slow_probe_causes_fewer_writes():
    _, workload = learn({"orders": every(0.3)}, every(0.3))
    assert find_missing(workload, {"orders": every(2.5)}, every(2.5)) == []


def test_tables_that_are_written_by_chance_do_not_fail_a_program():
    chance = random.Random(1)

    def draw():
        rare = {f"t{pause}": [chance.uniform(0, 120) for _ in range(120 // pause)] for pause in (2, 4, 8, 15, 30)}
        return {"orders": every(1, 0, 120), **rare}

    assert [missing for _ in range(60) if (missing := find_missing(learn(draw())[1], draw()))] == []
