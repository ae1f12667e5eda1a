"""Two consoles on one lab, each in a terminal: one controls the lab, the other is read-only."""

import signal
import sys
import time
from pathlib import Path

import pytest

from pghalab.lab.lab_lock import LabLock
from tests.support.terminal.program import Terminal

CONSOLE = [sys.executable, "-m", "pghalab"]


@pytest.fixture
def env(tmp_path):
    """Without an engine, the consoles share only the state folder."""
    return {"DOCKER_HOST": f"unix://{tmp_path}/none.sock", "PYTHONPATH": str(Path(__file__).parents[2])}


def drives(terminal, limit=60.0):
    """Wait until this console controls the lab."""
    until = time.monotonic() + limit
    while time.monotonic() < until:
        terminal.read(0.05)
        holder = LabLock("pgha").holder()
        if holder is not None and holder.pid == terminal.pid:
            return True
    return False


def test_second_console_takes_control_after_the_first(env):
    with Terminal(CONSOLE, env=env) as first:
        assert drives(first)
        with Terminal(CONSOLE, env=env) as second:
            second.wait_for(f"Read-only. Another console controls the lab: process {first.pid}")
            assert first.signal(signal.SIGKILL) == -signal.SIGKILL
            assert LabLock("pgha").holder() is None
            assert drives(second)
            assert second.signal(signal.SIGTERM) == 128 + signal.SIGTERM
    with Terminal(CONSOLE, env=env) as third:
        assert drives(third)
        third.wait_for("No container engine answers")
        assert b"Read-only" not in third.seen
