"""A program in a pseudo-terminal: start it, wait for text on its screen, press keys, measure its process."""

import fcntl
import os
import pty
import re
import select
import signal
import struct
import subprocess
import termios
import time
import tty
from pathlib import Path

_ESCAPE = re.compile(rb"\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b]*(?:\x07|\x1b\\)|[PX^_].*?\x1b\\|[@-Z\\-_])")
_TICKS = os.sysconf("SC_CLK_TCK")
_ENVIRONMENT = {"TERM": "xterm-256color", "COLORTERM": "truecolor", "PYTHONFAULTHANDLER": "1"}
KEPT = 400_000


class Terminal:
    """A program in a pseudo-terminal, which ends with the context."""

    def __init__(self, argv, *, columns=120, rows=40, env=None):
        self.started = time.perf_counter()
        master, slave = pty.openpty()
        fcntl.ioctl(master, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))
        # pytest-xdist sets a size for its processes. The program has to ask its terminal.
        inherited = {name: value for name, value in os.environ.items() if name not in ("COLUMNS", "LINES")}
        self._process = subprocess.Popen(
            argv,
            stdin=slave,
            stdout=slave,
            stderr=slave,
            start_new_session=True,
            env={**inherited, **_ENVIRONMENT, **(env or {})},
        )
        os.close(slave)
        self._master = master
        self.seen = bytearray()
        """The end of the output, at least `KEPT` bytes."""

    def __enter__(self):
        return self

    def __exit__(self, *error):
        self._process.send_signal(signal.SIGTERM)
        deadline = time.perf_counter() + 10
        while self.is_running and time.perf_counter() < deadline:
            self.read(0.1)
        if self.is_running:
            self._print_stacks()
            self._process.kill()
        self._process.wait()
        os.close(self._master)

    def _print_stacks(self):
        """Show where a Python program is blocked, so that a rare hang has its cause in the test's output."""
        self._process.send_signal(signal.SIGABRT)
        stacks = b""
        while self.is_running and (data := self.read(2)):
            stacks += data
        print(f"The program has ignored SIGTERM:\n{(stacks + self.read(0)).decode(errors='replace')}")

    @property
    def pid(self):
        return self._process.pid

    @property
    def is_running(self):
        return self._process.poll() is None

    @property
    def echoes(self):
        return bool(termios.tcgetattr(self._master)[tty.LFLAG] & termios.ECHO)

    def read(self, patience):
        """Return the next output; empty if there is none within `patience` seconds."""
        ready, _, _ = select.select([self._master], [], [], patience)
        if not ready:
            return b""
        try:
            data = os.read(self._master, 65536)
        except OSError:  # The program has closed its side.
            return b""
        self.seen += data
        if len(self.seen) > 2 * KEPT:
            del self.seen[:-KEPT]
        return data

    def wait_for(self, text, limit=60.0):
        """Wait for text on the screen, and return the seconds since the start; raises TimeoutError."""
        deadline = time.perf_counter() + limit
        while time.perf_counter() < deadline:
            if self.read(0.05) and text.encode() in _ESCAPE.sub(b"", self.seen):
                return time.perf_counter() - self.started
            if not self.is_running:
                break
        tail = _ESCAPE.sub(b" ", self.seen)[-600:].decode(errors="replace")
        raise TimeoutError(f"{text!r} did not appear; the screen ended with: {tail}")

    def press(self, keys):
        self.send(keys.encode())

    def send(self, data):
        os.write(self._master, data)

    def hang_up(self):
        """Close the terminal, as when its window is closed."""
        os.close(self._master)
        self._master = os.open(os.devnull, os.O_RDONLY)
        self._process.send_signal(signal.SIGHUP)

    def signal(self, number, limit=60.0):
        """Send a signal, and return the exit status; raises TimeoutError."""
        self._process.send_signal(number)
        return self.wait_for_exit(limit)

    def wait_for_exit(self, limit=60.0):
        """Read the rest of the output, and return the exit status; raises TimeoutError."""
        deadline = time.perf_counter() + limit
        # A program that restores its terminal blocks until its output is read.
        while self.is_running and time.perf_counter() < deadline:
            self.read(0.05)
        if self._process.returncode is None:
            raise TimeoutError(f"it is still running after {limit:g} s")
        while self.read(0):
            pass
        return self._process.returncode

    def idle(self, seconds):
        """Return the share of a core that the program uses for some seconds."""
        before = self._cpu_seconds()
        start = time.perf_counter()
        while time.perf_counter() < start + seconds:
            self.read(0.2)
        return (self._cpu_seconds() - before) / (time.perf_counter() - start)

    def _cpu_seconds(self):
        fields = Path(f"/proc/{self.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / _TICKS
