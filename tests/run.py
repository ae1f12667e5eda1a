"""Run the tests for `make`: `python -m tests.run quick|unit|slow [ARGUMENTS OF PYTEST]`.

The output ends with the time of each part, the skipped and the failed tests, and the counts.
"""

import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import contextmanager
from pathlib import Path

from tests.support.paths import ROOT, list_quick_folders
from tests.support.results import read_results, summarize

PYTEST = [sys.executable, "-m", "pytest"]
# tests/conftest.py sets the number of processes.
IN_PARALLEL = ["-n", "logical", "--maxprocesses", "6", "--dist", "loadgroup", "--no-loadscope-reorder"]
SLOWEST = ["--durations", "20", "--durations-min", "10"]
CHECKS = ["make", "--no-print-directory", "check"]
TUTORIAL = "tests/live/test_tutorial.py"
PAGES = "tests/pages"
LIVE = "tests/live"


class Parts:
    """Runs the parts of a run, and collects their times and results."""

    def __init__(self, folder):
        self._results = folder / "results.jsonl"
        self._times = []
        self._failed = []

    def create_pytest_command(self, *arguments):
        return [*PYTEST, f"--results={self._results}", *arguments]

    def run_tests(self, title, *arguments):
        self.run(title, lambda: subprocess.call(self.create_pytest_command(*IN_PARALLEL, *SLOWEST, *arguments)))

    def run(self, title, function):
        """Call a function that returns an exit status, and return whether it has succeeded."""
        began = time.monotonic()
        status = function()
        self._times.append(f"{time.monotonic() - began:4.0f} s  {title}")
        if status:
            self._failed.append(title)
        return not status

    def finish(self, *notes):
        """Print the summary, with some notes before the counts, and return the exit status."""
        *problems, counts = summarize(read_results(self._results).values())
        # pytest can fail although no test has, such as for an unknown option.
        problems += [f"FAILED: the part “{title}”" for title in self._failed]
        print("", *self._times, *problems, *notes, counts, sep="\n")
        return 1 if self._failed else 0


@contextmanager
def run_in_background(command, output):
    """Yield a process in a group of its own. If it is still running at the exit, interrupt it and wait for it."""
    process = subprocess.Popen(command, stdout=output, stderr=subprocess.STDOUT, start_new_session=True)
    try:
        yield process
    finally:
        if process.poll() is None:
            # With SIGINT, pytest removes its lab.
            os.killpg(process.pid, signal.SIGINT)
        process.wait()


def list_slow_folders():
    """Return the folders of tests that `make test` leaves out, and that need neither a lab nor a browser."""
    folders = {f"tests/{path.relative_to(ROOT / 'tests').parts[0]}" for path in ROOT.glob("tests/**/test_*.py")}
    return sorted(folders - {*list_quick_folders(), PAGES, LIVE})


def run_quick(parts, arguments):
    # The checks use one core. The other one compiles the tests, which each process would otherwise do itself.
    with run_in_background([*PYTEST, "--collect-only", *arguments], subprocess.DEVNULL) as compiling:
        has_passed = parts.run("checks", lambda: subprocess.call(CHECKS))
        if has_passed:
            compiling.wait()
    if has_passed:
        parts.run_tests("tests", *arguments)
    notes = []
    if shutil.which("shellcheck") is None:
        notes.append("SKIPPED: the check of the shell scripts. Install ShellCheck, and run: make check")
    return parts.finish(*notes, "To run the slower tests, which need a container engine and Chromium: make test-slow")


def run_unit(parts, arguments):
    parts.run_tests("unit tests", "tests/unit", *arguments)
    return parts.finish()


def run_slow(parts, arguments):
    if arguments:
        folders = " ".join([*list_slow_folders(), PAGES])
        parts.run_tests("tests", "-o", f"testpaths={folders}", *arguments)
        return parts.finish()
    # The tutorial mostly waits, for the downloads of its image and for Patroni, so it runs beside the other tests.
    with tempfile.TemporaryFile("w+") as output:
        with run_in_background(parts.create_pytest_command("-n", "1", TUTORIAL), output) as tutorial:
            parts.run_tests("screens and programs", *list_slow_folders())
            parts.run("the rest of the tutorial", tutorial.wait)
        output.seek(0)
        print(output.read(), flush=True)
    # Alone, because Chromium drops its requests whenever the network of a lab appears or disappears.
    parts.run_tests("browser tests", "--maxprocesses", "2", PAGES)
    return parts.finish()


def main(kind, *arguments):
    run = {"quick": run_quick, "unit": run_unit, "slow": run_slow}[kind]
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        with tempfile.TemporaryDirectory() as folder:
            return run(Parts(Path(folder)), arguments)
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
