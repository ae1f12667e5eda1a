"""The table of `patronictl list` in the narrow terminal of a night."""

import pytest

from pghalab.session.shells.member_table import MemberTableFilter
from tests.support.cluster.member_tables import HEALTHY, TAGGED

RECOVERING = HEALTHY.replace("State    ", "State" + 14 * " ").replace("streaming", "in archive recovery")
RECOVERING = RECOVERING.replace("running  ", "running" + 12 * " ")


def show(text, width=80, piece=100_000):
    data = text.replace("\n", "\r\n").encode()
    tables = MemberTableFilter()
    title = data.find(b"\r")
    pieces = [data[:title], *(data[at : at + piece] for at in range(title, len(data), piece))]
    return b"".join(tables.feed(part, width) for part in pieces).decode().replace("\r\n", "\n")


@pytest.mark.parametrize("piece", [1, 7, 100_000])
def test_table_fits_without_the_host(piece):
    assert show(f"{HEALTHY} Maintenance mode: on\n$ ", piece=piece).splitlines() == [
        "+ Cluster: pgha_patroni_cluster (7723559706336198943) --+------------+-----+",
        "| Member | Role    | State     | TL | Receive LSN | Lag | Replay LSN | Lag |",
        "+--------+---------+-----------+----+-------------+-----+------------+-----+",
        "| pgon1  | Leader  | running   |  1 |             |     |            |     |",
        "| pgon2  | Replica | streaming |  1 |   0/5000000 |   0 |  0/5000000 |   0 |",
        "+--------+---------+-----------+----+-------------+-----+------------+-----+",
        " Maintenance mode: on",
        "$ ",
    ]


def test_tags_move_below_the_table():
    lines = show(f"{TAGGED}$ ").splitlines()
    assert max(map(len, lines)) <= 80
    assert [line.split()[0] for line in lines if "streaming" in line] == ["pgon2", "pgon3"]
    assert lines[-3:] == [" pgon2  Tags: clonefrom: true", " pgon2  Tags: nofailover: true", "$ "]


@pytest.mark.parametrize(
    ("table", "value"), [(RECOVERING, "in archive recovery"), (HEALTHY.replace("| pgon2 |", "| other |"), "other")]
)
def test_no_value_is_lost(table, value):
    shown = show(f"{table}$ ")
    assert max(map(len, shown.splitlines())) <= 80 and value in shown and shown.count("0/5000000") == 2


def test_table_is_drawn_without_further_output():
    assert show(2 * HEALTHY) == 2 * show(HEALTHY) != ""


@pytest.mark.parametrize("width", [84, 30])
def test_table_stays_if_it_fits_or_cannot_fit(width):
    assert show(f"{HEALTHY}$ ", width) == f"{HEALTHY}$ "


@pytest.mark.parametrize("text", ["$ echo 1 +", "+ Cluster: ", "".join(HEALTHY.splitlines(keepends=True)[:3]) + "$ "])
def test_other_output_is_not_held_back(text):
    assert MemberTableFilter().feed(data := text.replace("\n", "\r\n").encode(), 80) == data
