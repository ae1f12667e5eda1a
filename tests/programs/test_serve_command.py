"""`pghalab serve`: its output, its errors and its exit status."""

import re
import signal
import socket
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

from pghalab import cli
from pghalab.commands import serve as verb
from pghalab.presenter.audience.address import Address

ROOT = Path(__file__).parents[2]


@pytest.fixture(autouse=True)
def state(tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "state"))
    return tmp_path / "state"


@contextmanager
def serving(*words):
    """Start the program and read its output until it serves."""
    argv = [sys.executable, "-u", "-m", "pghalab", "serve", *words]
    with subprocess.Popen(argv, cwd=ROOT, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as program:
        assert program.stdout is not None
        printed = []
        for line in program.stdout:
            printed.append(line.rstrip())
            if line.startswith(("Waiting", "The page shows")):
                break
        try:
            yield program, printed
        finally:
            program.kill()


def url(printed):
    (found,) = [line.strip() for line in printed if "http://" in line]
    return found


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_prints_the_address_and_stops_on_a_signal(number):
    with serving() as (program, printed):
        assert re.fullmatch(r"http://127\.0\.0\.1:\d+/[a-z2-9]{8}/", url(printed))
        assert printed[-1] == "Waiting for the console." and any("█" in line for line in printed)
        assert not any("open to the network" in line for line in printed)
        program.send_signal(number)
        assert program.wait(20) == 0
        assert program.stdout is not None and program.stdout.read() == ""


def test_restart_keeps_the_address_unless_a_new_one_is_wanted(state):
    with serving() as (_, printed):
        first = url(printed)
    with serving() as (_, printed):
        assert url(printed) == first
        # The first server still uses the port, so the second one gets a free one.
        with serving() as (_, other):
            assert url(other) != first
    with serving("--new-address") as (_, printed):
        assert url(printed).split("/")[3] != first.split("/")[3]
    assert first.split("/")[3] not in "".join(file.read_text() for file in state.glob("*.log"))


def test_warns_when_open_to_the_network(capsys):
    for host, warned in (("0.0.0.0", True), ("192.0.2.7", True), ("127.0.0.1", False), ("::1", False)):
        verb._print_address("pgha", Address(8080, "abcd2345"), host, with_qr_code=False)
        printed = capsys.readouterr().out
        assert ":8080/abcd2345/\n" in printed and "http://0.0.0.0" not in printed
        assert ("open to the network" in printed, "without encryption" in printed) == (warned, warned)


def test_qr_code_is_black_on_white_in_every_terminal(capsys, monkeypatch):
    monkeypatch.setattr(verb, "can_draw", lambda: True)
    verb._print_address("pgha", Address(8080, "abcd2345"), "127.0.0.1", with_qr_code=True)
    rows = re.findall(r"\x1b\[38;5;16;48;5;231m([ █▀▄]+)\x1b\[0m\n", capsys.readouterr().out)
    # A character has two modules, one above the other. Readers need four light modules on each side.
    assert len(rows[0]) == 33 and len(rows) == 17
    assert {*rows[:2], rows[-2], rows[-1]} == {" " * 33}
    assert all(row.startswith(" " * 4) and row.endswith(" " * 4) for row in rows)
    assert rows[2][4:11] == "█▀▀▀▀▀█"


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["--port", "TAKEN"], ["Port {port} on 127.0.0.1 is in use by another program.", "--port"]),
        (["--listen", "192.0.2.7"], ["This machine does not have the address 192.0.2.7.", "0.0.0.0"]),
        (["--listen", "somewhere"], ["'somewhere' is not an address.", "--listen"]),
        (["--listen", "1.2.3.4/24"], ["'1.2.3.4/24' is not an address."]),
        (["--port", "65536"], ["65536 is not a port.", "1 to 65535"]),
        (["--port", "-1"], ["-1 is not a port."]),
    ],
)
def test_bad_addresses_and_ports_are_refused(words, message, capsys):
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        port = str(taken.getsockname()[1])
        assert cli.main(["serve", *(port if word == "TAKEN" else word for word in words)]) == 1
    printed = capsys.readouterr()
    assert all(each.format(port=port) in printed.err for each in message) and not printed.out
