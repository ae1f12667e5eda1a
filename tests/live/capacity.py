"""Let a live test wait until the machine can carry its lab.

A lab needs the processor also while it waits: for heartbeats, writers and polls. Too many of them leave nothing for the
work, so that leases expire and the whole run takes longer. How many are too many depends on the machine.
"""

import contextlib
import fcntl
import os
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

LOAD_PER_CORE = 7
"""A lab has many processes that run briefly, so the cores are still partly idle at a lower load."""
LOAD_OF_A_START = 5
"""What a new test is expected to add to the load."""
AVERAGE_SECONDS = 60
"""The time until the load average shows a new test."""


def has_capacity(ages: Sequence[float], load: float, cores: int) -> bool:
    """Return whether a test may begin beside others, which have run for these seconds."""
    starting = [age for age in ages if age < AVERAGE_SECONDS]
    # The load may come from other programs, so some tests always run.
    return len(ages) <= cores or load + LOAD_OF_A_START * len(starting) < LOAD_PER_CORE * cores


@contextlib.contextmanager
def reserve_capacity(folder: Path) -> Iterator[None]:
    """Wait for capacity, and count as a running test for all processes that share the folder."""
    mark = folder / f"{os.getpid()}.running"
    with (folder / "capacity.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        while not has_capacity(list_ages(folder), os.getloadavg()[0], os.cpu_count() or 1):
            time.sleep(0.5)
        mark.touch()
    try:
        yield
    finally:
        mark.unlink()


def list_ages(folder: Path) -> list[float]:
    """Return the seconds for which each running test has run."""
    ages = []
    for mark in folder.glob("*.running"):
        # A test can end at any moment.
        with contextlib.suppress(FileNotFoundError):
            ages.append(time.time() - mark.stat().st_mtime)
    return ages
