"""The program `writer` of the image."""

import json
import socket
import subprocess
import sys
from argparse import Namespace
from unittest.mock import MagicMock

from pghalab.image.node_programs import ledger
from pghalab.image.node_programs import writer as program

STOP_IN_PAUSE = """
import pathlib, signal, sys
from pghalab.image.node_programs import ledger, writer as program
ledger.FOLDER, program.read_nodes = pathlib.Path(sys.argv[1]), dict
writer = program.Writer("writer", "no connection string", 20)

def stop(frame, event, function):
    # The pause between two rows: a sleep, or a wait for a condition, which holds a lock at its start.
    if writer.status.error and (frame.f_code.co_qualname == "Condition.wait" or function.__name__ == "sleep"):
        sys.setprofile(None)
        signal.raise_signal(signal.SIGTERM)

sys.setprofile(lambda frame, event, function: event == "c_call" and stop(frame, event, function))
writer.run()
"""


def test_writer_ends_if_it_is_stopped_as_its_pause_begins(tmp_path):
    assert subprocess.run([sys.executable, "-c", STOP_IN_PAUSE, tmp_path], timeout=60).returncode == 0


def test_each_row_has_its_own_server_behind_a_pooler(tmp_path, monkeypatch):
    monkeypatch.setattr(ledger, "FOLDER", tmp_path)
    nodes = {"pgha1": "10.0.0.1", "pgha2": "10.0.0.2"}
    for name, value in {"read_nodes": lambda: nodes, "Thread": MagicMock(), "signal": MagicMock()}.items():
        monkeypatch.setattr(program, name, value)
    writer = program.Writer("writer", "", 1000)
    addresses = list(nodes.values())

    def fetch_row():
        writer.ended = len(addresses) == 1
        return addresses.pop(0), ""

    connection = MagicMock()
    connection.execute().fetchone = fetch_row
    monkeypatch.setattr(program.psycopg, "connect", lambda *_, **__: connection)
    writer.run()
    assert [row.server for row in program.read_rows("writer", 0.0)] == ["pgha1", "pgha2"]
    assert writer.status.server == "pgha2"


def test_resumed_writer_keeps_its_confirmed_rows(tmp_path, monkeypatch):
    monkeypatch.setattr(ledger, "FOLDER", tmp_path)
    for name, value in {"RESUMES": True, "read_nodes": dict, "Thread": MagicMock(), "signal": MagicMock()}.items():
        monkeypatch.setattr(program, name, value)
    (tmp_path / "writer.rows").write_text("1 10.0 pgha1\n3 10.1 pgha1\n")
    writer = program.Writer("writer", "", 1000)

    def execute(query, values=()):
        writer.ended = query.startswith("insert")
        # The server has only one of the two rows.
        return MagicMock(fetchall=lambda: [(1, "")], fetchone=lambda: ("pgha2", ""))

    monkeypatch.setattr(program.psycopg, "connect", lambda *_, **__: MagicMock(execute=execute))
    writer.run()
    rows = program.read_rows("writer", 0.0)
    assert [row.number for row in rows] == [1, 3, 4] and writer.status.lost == 1
    (longest, _), (restore, _) = program.describe_gaps(rows, [20.0])
    assert "0.1 s" in longest and restore == "not measured    the gap around a restore, pgha1 to pgha2"


RUN_AGAINST = """
import pathlib, sys
from pghalab.image.node_programs import ledger, writer as program
ledger.FOLDER, program.read_nodes = pathlib.Path(sys.argv[1]), dict
program.Writer("writer", f"host=127.0.0.1 port={sys.argv[2]} connect_timeout=600", 20).run()
"""


def test_stop_ends_a_writer_whose_server_does_not_answer(tmp_path, monkeypatch):
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(60)
        writer = subprocess.Popen([sys.executable, "-c", RUN_AGAINST, tmp_path, str(server.getsockname()[1])])
        try:
            with server.accept()[0]:
                monkeypatch.setattr(program, "read_pid", lambda name: writer.pid if writer.poll() is None else 0)
                assert program.stop("writer") and writer.poll() is not None
        finally:
            writer.kill()
            writer.wait()


def test_report_saves_the_figures_of_its_lines(tmp_path, monkeypatch):
    monkeypatch.setattr(ledger, "FOLDER", tmp_path)
    monkeypatch.setattr(ledger, "FIGURES", tmp_path / "figures")
    monkeypatch.setattr(program, "format_clock", lambda at: "T")
    (tmp_path / "writer.rows").write_text("1 10.0 pgha1\n2 10.1 pgha1\n4 35.54 pgha2\n")
    connection = MagicMock()
    connection.__enter__().execute().fetchall.return_value = [(1, ""), (3, ""), (4, "")]
    monkeypatch.setattr("psycopg.connect", lambda *_, **__: connection)
    lines = program.report(Namespace(name="writer", wait=False, since=0.0, host="pgha2")).splitlines()
    assert lines == ["confirmed rows  3", "lost rows       1 (2)", "longest gap     25.4 s, T to T, pgha1 to pgha2"]
    saved = json.loads((tmp_path / "figures").read_text())
    assert [saved[line] for line in lines] == [{}, {"lost": 1}, {"outage": 25.4}]


def test_failed_row_and_lasting_silence_are_interruptions():
    rows = [ledger.Row(number, at, "pgha1") for number, at in ((1, 10.0), (2, 11.0), (5, 11.5), (6, 11.6))]
    gaps = program.find_interruptions(rows, 20.0)
    assert [(gap.begin, gap.end, gap.new_server) for gap in gaps] == [(11.0, 11.5, "pgha1"), (11.6, 20.0, "")]


def test_deadline_interrupts_a_wait():
    script = f"import signal, {program.__name__} as writer\nwith writer.limit_time(1): signal.pause()"
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, timeout=60)
    assert "psycopg.OperationalError: no answer within 1 s" in done.stderr
