"""The program `shop` of the image counts the orders and seconds of a night."""

import json
import sys
from types import SimpleNamespace
from unittest.mock import MagicMock

import psycopg
import pytest

from pghalab.codec import from_json
from pghalab.course.figures import Figures
from pghalab.image.node_programs import ledger, power_off, shop, writer

ORDERS = [(1, 90.0, "db1"), (2, 105.0, "db1"), (3, 105.1, "db1"), (4, 108.1, "db1"), (5, 140.1, "db2")]
"""The alert comes at 100. The shop pauses for 10 s before it, and for 5, 3 and 32 s after it."""


@pytest.fixture(autouse=True)
def stored(tmp_path, monkeypatch):
    """The rows of each server of an open shop."""
    for module in (ledger, shop, power_off):
        monkeypatch.setattr(module, "SHOP", tmp_path)
    monkeypatch.setattr(ledger, "FIGURES", tmp_path / "figures")
    (tmp_path / "alert").write_text("100\n")
    (tmp_path / "shop.rows").write_text("".join(f"{n} {at} {server} print{n}\n" for n, at, server in ORDERS))
    stored = {"db2": [(n, f"print{n}") for n, _, _ in ORDERS]}

    def connect(server, role):
        if server not in stored:
            raise psycopg.OperationalError("no answer")
        connection = MagicMock()
        orders = MagicMock(fetchall=lambda: stored[server])
        connection.__enter__().execute = lambda query, *_: orders if isinstance(query, str) else stored["table"]
        return connection

    for module in (shop, power_off):
        monkeypatch.setattr(module, "list_servers", lambda: ["db1", "db2", "db3"])
    monkeypatch.setattr(writer, "read_pid", lambda name: 1)
    monkeypatch.setattr(shop, "connect", connect)
    monkeypatch.setattr(shop, "wait_for_order", lambda seconds: "db2")
    monkeypatch.setattr(shop, "time", SimpleNamespace(time=lambda: 140.2))
    return stored


def cut_power(ended, problem=""):
    (shop.SHOP / "power-off").write_text(json.dumps({"began": 108.1, "ended": ended, "problem": problem}))


def count():
    return shop.count(with_copies=False).splitlines()


@pytest.mark.parametrize(("ended", "own", "failover"), [(140.1, 8, 32), (128.1, 20, 20)])
def test_only_the_players_seconds_count(ended, own, failover):
    cut_power(ended)
    assert count() == [
        f"0 orders lost, {own} s without the shop",
        f"Not counted against you: 10 s before the alert, and {failover} s that any failover needs.",
    ]


@pytest.mark.parametrize(("stop", "seconds"), [(109.5, 33.4), (109.4, 33.4), (108.7, 33.6), (107.9, 0.4)])
def test_screen_timeline_and_result_give_an_outage_one_length(monkeypatch, capsys, stop, seconds):
    """The power cut begins at 107.6, and is verified at 113."""
    end = stop + seconds
    rows = [(1, stop - 0.1, "db1"), (2, stop, "db1"), (3, end, "db2")]
    notes = [f"{n} {at:.3f} {server} print{n}\n" for n, at, server in rows]
    monkeypatch.setattr(power_off, "read_nodes", dict)
    monkeypatch.setattr(power_off, "time", SimpleNamespace(time=lambda: stop + 0.01))
    cut = power_off.PowerCut(107.6, 113.0, "")
    (shop.SHOP / "shop.rows").write_text("".join(notes[:2]))
    power_off.announce(cut, ["db1"])
    (shop.SHOP / "shop.rows").write_text("".join(notes))
    power_off.follow_failover(cut, ["db1"], leader_died=True)
    cut.save()
    shop.time.time = lambda: end
    result = count()

    _, stops, sells = (int(line.split()[0]) for line in capsys.readouterr().out.splitlines())
    figures = from_json(Figures, json.loads((shop.SHOP / "figures").read_text())[result[0]])
    assert [sells - stops] == [outage.seconds for outage in figures.outages] == [round(seconds)]
    if seconds > 1:
        assert result[1:] == [f"Not counted against you: {round(seconds)} s that any failover needs."]
    else:
        assert result[1:] == []
    assert (figures.outage, figures.lost) == (0, 0)


def test_result_is_the_sum_of_the_outages_on_the_timeline():
    rows = "".join(f"{n} {100 + 2.4 * n} db2 print{n}\n" for n in range(1, 5))
    (shop.SHOP / "shop.rows").write_text(rows)
    shop.time.time = lambda: 110.0
    assert count() == ["0 orders lost, 6 s without the shop"]


def test_invented_row_is_no_order(stored):
    stored["db2"][1] = (2, "invented")
    assert count()[0] == "1 orders lost, 40 s without the shop"


@pytest.mark.parametrize(("has_orders", "lost"), [(True, 2), (False, 0)])
def test_recorded_table_is_compared(stored, has_orders, lost):
    table = {"columns": ["id"], "rows": ["a", "a", "b"], "has_orders": has_orders}
    (shop.SHOP / "tables").write_text(json.dumps({"baskets": table}))
    stored["table"] = [("a",), ("other",)]
    lines = count()
    assert lines[0].startswith(f"{lost} orders lost")
    assert ("Table baskets: 2 of 3 rows are missing." in lines) is not has_orders


@pytest.mark.parametrize(("kept", "title"), [(5, "A complete copy is left:"), (3, "No server that answers has")])
def test_closed_shop_is_no_win_and_has_a_number(stored, monkeypatch, kept, title):
    monkeypatch.setattr(shop, "wait_for_order", lambda seconds: "")
    stored.update(db2=stored["db2"][:kept], db3=[])
    first, *_, heading, db1, _, db3 = count()
    assert first == f"The shop is closed: {5 - kept} orders missing, 40 s without the shop"
    assert heading.startswith(title) and (db1, db3) == ("  db1: no answer", "  db3: lacks 5 orders")


def test_failed_power_cut_has_no_result():
    cut_power(109.0, "db1 still answers")
    with pytest.raises(SystemExit, match=r"No result.*db1 still answers"):
        count()


def test_unreadable_orders_have_no_result(stored):
    stored.clear()
    with pytest.raises(SystemExit, match="the orders on db2 cannot be read"):
        count()


@pytest.mark.parametrize("words", ["start", "stop", "run", "start --name shop"])
def test_player_cannot_reset_the_shop(monkeypatch, words):
    monkeypatch.setattr("os.geteuid", lambda: 102)
    monkeypatch.setattr(sys, "argv", ["writer", *words.split()])
    with pytest.raises(SystemExit, match="this is the shop"):
        writer.main()
