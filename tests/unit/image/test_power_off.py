"""The program `power-off` of the image follows a failover, and decides when no server takes over."""

from types import SimpleNamespace
from unittest.mock import patch

import pytest

from pghalab.image.node_programs import power_off

KEY_RUNS_OUT = 25


def follow(capsys, *, key, sells_at=float("inf"), sees_vacancy_at=0):
    """Follow the death of db1 on a simulated clock; `key` is its owner at the end. Return the result and the lines."""

    def sleep(seconds):
        clock.now += seconds

    clock = SimpleNamespace(now=0.0, time=lambda: clock.now, sleep=sleep)
    with patch.multiple(
        power_off,
        time=clock,
        list_servers=lambda: ["db1", "db2", "db3"],
        read_nodes=dict,
        is_shop=lambda name: False,
        read_leader_key=lambda nodes: "db1" if clock.now < KEY_RUNS_OUT else key,
        has_missed_vacancy=lambda server: clock.now < sees_vacancy_at,
        find_leaders=lambda servers: ["db2"] if clock.now >= sells_at else [],
    ):
        result = power_off.follow_failover(power_off.PowerCut(0.0, 0.0), ["db1"], leader_died=True)
    return result, [line.strip() for line in capsys.readouterr().out.splitlines()]


def test_takeover_is_printed_with_its_seconds(capsys):
    assert follow(capsys, key="db2", sells_at=28) == (
        True,
        [
            "25 s  The leader key in etcd runs out.",
            "25 s  db2 takes the key.",
            "28 s  db2 takes over. It accepts writes.",
        ],
    )


@pytest.mark.parametrize(
    ("key", "sees_vacancy_at", "last"),
    [
        ("", 0, "35 s  No server takes over."),
        ("", 33, "43 s  No server takes over."),
        (None, 0, "65 s  etcd does not answer. No server takes over."),
        ("db2", 0, "66 s  db2 has the key, but no write gets through."),
    ],
)
def test_missing_takeover_ends_the_wait(capsys, key, sees_vacancy_at, last):
    result, lines = follow(capsys, key=key, sees_vacancy_at=sees_vacancy_at)
    assert not result and lines[-1] == last
