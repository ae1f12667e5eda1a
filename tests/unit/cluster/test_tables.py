"""Formats of sizes, ages, durations and positions."""

import pytest

from pghalab.cluster.tables import Cell, fit_line, format_age, format_cell, format_duration, format_lsn, join_cells
from pghalab.text import format_size


@pytest.mark.parametrize(
    ("count", "words"),
    [
        (0, "0 B"),
        (999, "999 B"),
        (1000, "1.0 kB"),
        (9_940, "9.9 kB"),
        (10_000, "10 kB"),
        (999_000, "999 kB"),
        (1_000_000, "1.0 MB"),
        (25_000_000, "25 MB"),
        (3_000_000_000, "3.0 GB"),
        (5_000_000_000_000, "5000 GB"),
    ],
)
def test_format_size(count, words):
    assert format_size(count) == words


@pytest.mark.parametrize(
    ("seconds", "words"),
    [(-1, "0 s"), (0.9, "0 s"), (89.9, "89 s"), (90, "1 min"), (5399, "89 min"), (5400, "1 h"), (7200, "2 h")],
)
def test_format_age(seconds, words):
    assert format_age(seconds) == words


@pytest.mark.parametrize(
    ("seconds", "words"),
    [(0, "0:00"), (59.6, "1:00"), (61, "1:01"), (3599, "59:59"), (3600, "1:00:00"), (7325, "2:02:05")],
)
def test_format_duration(seconds, words):
    assert format_duration(seconds) == words


def test_format_lsn():
    assert [format_lsn(one) for one in (None, 0x4000060, 0x1F_0000_00AB)] == ["", "0/4000060", "1F/AB"]


@pytest.mark.parametrize(
    ("width", "text"),
    [
        (60, "nodes up · no quorum · leader is silent; 17 s left"),
        (45, "no quorum · leader is silent; 17 s left"),
        (20, "no quorum"),
        (1, "no quorum"),
    ],
)
def test_fitted_line_keeps_whole_statements_and_the_worst_one(width, text):
    line = join_cells([Cell("nodes up", "ok"), Cell("no quorum", "bad"), Cell("leader is silent; 17 s left", "warn")])
    assert "".join(map(format_cell, fit_line(line, width))) == text


@pytest.mark.parametrize(
    ("width", "text"), [(40, "shop writes · no quorum · 17 s left"), (25, "shop writes · 17 s left")]
)
def test_bold_statements_outlast_the_others(width, text):
    cells = [Cell("shop writes", "ok", bold=True), Cell("nodes up", "ok"), Cell("no quorum", "bad")]
    line = join_cells([*cells, Cell("17 s left", "warn", bold=True)])
    assert "".join(map(format_cell, fit_line(line, width))) == text
