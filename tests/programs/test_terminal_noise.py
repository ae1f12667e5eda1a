"""The terminal engine survives random input. It runs in a process of its own, which a crash would end."""

import subprocess
import sys


def test_random_input_does_not_crash_the_terminal():
    command = [sys.executable, "-m", "tests.support.terminal.noise", "0", "300"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr[-3000:]
