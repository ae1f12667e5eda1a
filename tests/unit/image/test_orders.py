"""The program `orders` of the image passes only a client that recovers from the power cut by itself."""

from types import SimpleNamespace

import pytest

from pghalab.image.node_programs import orders

CLIENT = 100
OTHER_COPY = 200


@pytest.fixture(autouse=True)
def started(tmp_path, monkeypatch):
    """The client has started, and an earlier test has passed."""
    monkeypatch.setattr(orders, "VERDICT", tmp_path / "verdict")
    monkeypatch.setattr(orders, "LOG", tmp_path / "log")
    monkeypatch.setattr(orders, "start", lambda: CLIENT)
    orders.VERDICT.write_text("passed\n")
    orders.LOG.write_text("Traceback\n")


def simulate(monkeypatch, *, stores_at, clients, power_off_status=0):
    """Simulate the seconds after the failover, and return the list that gets the name of each program that runs."""

    def sleep(seconds):
        clock.now += seconds

    clock = SimpleNamespace(now=0.0, monotonic=lambda: clock.now, sleep=sleep)
    programs = []

    def run(command, **_):
        programs.append(command[0])
        return SimpleNamespace(returncode=power_off_status if command[0] == "power-off" else 0)

    def query(statement):
        if statement == orders.TIMES:
            return [1.0, 1.5, 33.0]
        return 51 if clock.now >= stores_at else 50

    monkeypatch.setattr(orders, "time", clock)
    monkeypatch.setattr(orders, "subprocess", SimpleNamespace(run=run, DEVNULL=None))
    monkeypatch.setattr(orders, "find_clients", lambda: clients)
    monkeypatch.setattr(orders, "query", query)
    return programs


@pytest.mark.parametrize(
    ("stores_at", "clients", "verdict", "line"),
    [
        (19, [CLIENT], "passed", "Passed: orders.py stores orders again, after 31.5 s."),
        (22, [CLIENT], "failed", "Failed: orders.py still runs, but has stored no order."),
        (19, [], "failed", "Failed: orders.py has ended. Its log ends with:\nTraceback"),
    ],
)
def test_verdict_follows_the_stored_orders(monkeypatch, capsys, stores_at, clients, verdict, line):
    programs = simulate(monkeypatch, stores_at=stores_at, clients=clients)
    assert orders.test() == (verdict == "passed")
    assert orders.VERDICT.read_text() == f"{verdict}\n"
    assert line in capsys.readouterr().out
    assert programs == ["heal", "power-off", "pkill", "heal"]


@pytest.mark.parametrize(
    ("clients", "power_off_status", "reason"),
    [
        ([OTHER_COPY], 0, "started again"),
        ([CLIENT, OTHER_COPY], 0, "started again"),
        ([CLIENT], 2, "the failover did not work"),
    ],
)
def test_orders_after_a_restart_or_without_a_failover_do_not_count(monkeypatch, clients, power_off_status, reason):
    programs = simulate(monkeypatch, stores_at=0.5, clients=clients, power_off_status=power_off_status)
    with pytest.raises(orders.NoVerdict, match=reason):
        orders.test()
    assert not orders.VERDICT.exists()
    assert programs[-1] == "heal"
