"""The reasons that lesson 41's acceptance test gives, and its verdicts on a slow machine."""

import subprocess
import time

import pytest

from pghalab.image.node_programs.acceptance import failures, shop
from pghalab.image.node_programs.acceptance.logs import LogFile, find_reason, list_new_lines
from pghalab.image.node_programs.acceptance.result import Unknown, Unmet
from pghalab.image.node_programs.acceptance.speed import SpeedMeter
from pghalab.image.node_programs.ledger import Row

DATA = "/pgdata/17/data"
FORKED = "new timeline 2 forked off current database system timeline 1 before current recovery point 0/3000"
NO_RULE = 'no pg_hba.conf entry for host "192.168.50.10", user "postgres", database "postgres", no encryption'
NO_OWN_RULE = 'no pg_hba.conf entry for replication connection from host "192.168.50.10", user "replicator"'


@pytest.mark.parametrize(
    "line",
    [
        "FATAL:  terminating walreceiver process due to administrator command",
        "FATAL:  the database system is starting up",
        'FATAL:  no pg_hba.conf entry for host "192.168.50.13", user "bubba", database "postgres", no encryption',
        'FATAL:  password authentication failed for user "bubba"',
        'FATAL:  role "root" does not exist',
        "FATAL:  could not receive data from WAL stream: server closed the connection unexpectedly",
        'connection to server at "pgha2" (192.168.50.11), port 5432 failed: FATAL:  the database system is starting up',
        f'connection to server at "192.168.50.10", port 5432 failed: FATAL:  {NO_OWN_RULE}',
        "BrokenPipeError: [Errno 32] Broken pipe",
    ],
)
def test_harmless_line_is_not_a_reason(line):
    assert find_reason([line], ("pgha1", "192.168.50.10")) == ""


def test_cause_comes_before_its_effect():
    lines = [f'connection to server at "pgha2" (192.168.50.11), port 5432 failed: FATAL:  {NO_RULE}', f"LOG:  {FORKED}"]
    assert find_reason(lines) == NO_RULE


def test_rewind_ends_the_divergence():
    assert find_reason([f"LOG:  {FORKED}", "INFO: pg_rewind exit code=0"]) == ""


def test_exception_explains_an_exit():
    assert find_reason(["Traceback", "KeyError: 'etcd3'"], has_exited=True) == "KeyError: 'etcd3'"


@pytest.mark.parametrize(
    "line",
    [
        '2027-01-08 10:00:00 CET,,,71,,,,,,0,FATAL,XX000,"could not open ""a""",,,',
        '{"error_severity":"FATAL","message":"could not open \\"a\\""}',
        'FATAL:  XX000: could not open "a"',
    ],
)
def test_reason_is_found_in_each_log_format(line):
    assert find_reason(list_new_lines([LogFile("/var/log/pg", 11, line)], 10, {})) == 'could not open "a"'


def test_lines_before_the_failure_are_left_out():
    files = [LogFile("/srv/patroni.log", 11, "old\nnew\n"), LogFile("/srv/unchanged", 9, "old\n")]
    assert list_new_lines(files, 10, {"/srv/patroni.log": "old\n"}) == ["new"]


def test_leaders_log_that_a_rewind_has_copied_is_left_out():
    copied = LogFile(f"{DATA}/log/a.log", 11, "of the leader\n")
    assert list_new_lines([copied], 10, {}) == []
    appended = LogFile(f"{DATA}/log/b.log", 13, "of the leader\nstarting PostgreSQL 17\nown\n")
    assert list_new_lines([copied, appended, LogFile(f"{DATA}/postmaster.opts", 12, "")], 10, {}) == ["17", "own"]


def create_meter(*slowdowns):
    meter = SpeedMeter()
    for slowdown in slowdowns:
        meter.add_sample(slowdown)
    return meter


def test_one_peak_does_not_make_a_machine_slow():
    assert create_meter(1, 30, 1).stretch(60) == 60
    assert create_meter(1, 30, 30, 1, 1).stretch(60) == 180


@pytest.mark.parametrize(
    ("slowdown", "ttl", "outage", "error"),
    [(9, 20, 46, Unknown), (1, 20, 46, Unmet), (9, 50, 52, Unmet), (9, 20, 999, Unmet)],
)
def test_late_failover_never_passes(monkeypatch, slowdown, ttl, outage, error):
    cut_at = time.time()

    def wait_for_order(clock, since, seconds):
        return Row(1, cut_at + outage, "pgha2") if outage <= seconds else None

    monkeypatch.setattr(failures, "METER", create_meter(slowdown, slowdown))
    monkeypatch.setattr(failures, "_wait_for_order", wait_for_order)
    with pytest.raises(error):
        failures._wait_for_failover(None, cut_at, ttl, str)


@pytest.fixture
def orders(monkeypatch, tmp_path):
    monkeypatch.setattr("pghalab.image.node_programs.ledger.FOLDER", tmp_path)
    monkeypatch.setattr(shop, "read_password", str)
    return tmp_path / "writer.rows"


def test_slow_start_of_the_shop_is_judged_by_its_orders(monkeypatch, orders):
    monkeypatch.setattr(shop, "run", lambda *_: None)
    orders.write_text(f"1 {time.time() - 60} pgha1\n")
    with pytest.raises(Unknown):
        shop.open_shop()
    orders.write_text(f"1 {time.time() + 60} pgha1\n")
    shop.open_shop()


def test_refused_table_fails_the_shop(monkeypatch, orders):
    error = "writer: no server accepts writes: permission denied for schema public\n"
    monkeypatch.setattr(shop, "run", lambda *_: subprocess.CompletedProcess([], 1, "", error))
    with pytest.raises(Unmet, match="permission denied"):
        shop.open_shop()
