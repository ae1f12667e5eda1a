"""Invalid input does not end a program, and a crash is logged and ends it with status 70."""

import os
import signal
import subprocess
import sys

import pytest

from pghalab.classroom.consoles.console_process import build_environment
from pghalab.lab.host.paths import log_file, state_root
from tests.support.paths import ROOT
from tests.support.terminal.program import Terminal
from tests.support.web import recorded_participant

APP = (sys.executable, str(ROOT / "tests/support/fake_lab/failing_app.py"))
ENV = {"PYTHONPATH": str(ROOT)}
NOISE = b"\xfc1\x1b[MC\x84*2\x1b[9999999u3"
ENTER_SCREEN = b"\x1b[?1049h"
LEAVE_SCREEN = b"\x1b[?1049l"


def assert_logged(error="RuntimeError: on purpose"):
    log = log_file().read_text()
    assert "Traceback" in log and error in log


def test_invalid_input_is_dropped_before_and_after_a_shell():
    with Terminal(APP, env=ENV) as terminal:
        terminal.wait_for("typed <>")
        terminal.send(NOISE)
        terminal.wait_for("typed <123>")
        terminal.press("s")
        terminal.wait_for("typed <123s>")
        terminal.send(NOISE)
        terminal.wait_for("typed <123s123>")


@pytest.mark.timeout(60)
def test_stopped_app_repaints_and_reads_input_when_it_continues():
    with Terminal(APP, env=ENV) as terminal:
        terminal.wait_for("typed <>")
        terminal.press("0")
        terminal.wait_for("typed <0>")
        terminal.press("z")
        while not os.waitpid(terminal.pid, os.WUNTRACED | os.WNOHANG)[0]:
            terminal.read(0.05)
        while terminal.read(0):
            pass
        terminal.seen.clear()
        os.kill(terminal.pid, signal.SIGCONT)
        terminal.wait_for("typed <0>", limit=20)
        terminal.send(NOISE)
        terminal.wait_for("typed <0123>")


def test_app_returns_from_a_failed_shell():
    with Terminal(APP, env=ENV) as terminal:
        terminal.wait_for("typed <>")
        terminal.press("f")
        terminal.wait_for("on purpose; more in the log.", limit=20)
        terminal.press("1")
        terminal.wait_for("typed <f1>")
    assert_logged()


@pytest.mark.parametrize("key", "hwtid", ids=["handler", "worker", "timer", "input thread", "during a shell"])
def test_crash_is_logged_and_restores_the_terminal(key):
    with Terminal(APP, env=ENV) as terminal:
        terminal.wait_for("typed <>")
        terminal.press(key)
        assert terminal.wait_for_exit() == 70
        assert terminal.echoes
    assert terminal.seen.rindex(LEAVE_SCREEN) > terminal.seen.rindex(ENTER_SCREEN)
    assert terminal.seen.endswith(f"RuntimeError: on purpose; details are in the log: {log_file()}\r\n".encode())
    assert b"Traceback" not in terminal.seen
    assert_logged()


def test_console_reports_its_crash():
    with Terminal([sys.executable, "-m", "tests.support.fake_lab.console"], env=ENV) as terminal:
        terminal.wait_for("First things")
        assert terminal.signal(signal.SIGXCPU) == 70
    assert_logged("a fault on purpose")


def test_console_of_a_class_survives_noise_and_reports_a_crash():
    argv = [*recorded_participant.COMMAND, "class-a1"]
    env = build_environment({**ENV, "PGHALAB_STATE_DIR": str(state_root())}, (80, 24))
    with subprocess.Popen(argv, env=env, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, bufsize=0) as process:
        for kind, payload in ((b"D", NOISE), (b"M", b"not JSON")):
            process.stdin.write(kind + len(payload).to_bytes(4) + payload)
        assert process.wait(timeout=60) == 70
    assert_logged("JSONDecodeError")


def test_console_of_a_class_reports_a_crash_at_its_start():
    code = (
        "from pghalab import suggested_commands; from pghalab.classroom import participant\n"
        "suggested_commands.use_lab = None; raise SystemExit(participant.main())"
    )
    assert subprocess.run([sys.executable, "-c", code, "class-a1"], cwd=ROOT, check=False).returncode == 70
    assert_logged("TypeError")
