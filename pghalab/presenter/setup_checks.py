"""Check that this machine is ready for a presentation."""

from __future__ import annotations

import os
import stat
from collections.abc import Iterable
from pathlib import Path

import psutil

from pghalab.lab.doctor import check_machine
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import LabSettings
from pghalab.lab.types import DoctorFinding, LabError
from pghalab.out import is_terminal

SETUP_CHECKS = ("engine", "image", "disk", "subnet", "terminal", "terminal size", "terminal type")
"""The checks of `pghalab doctor` that are listed even if they pass."""
_TERMINALS = Path("/dev/pts")


async def check_setup(settings: LabSettings) -> list[DoctorFinding]:
    """Return the results of the machine's checks that matter for a presentation.

    Those in `SETUP_CHECKS` come first, then any other check that failed, and last the check for a second terminal.
    """
    facts = [fact for fact in await check_machine(settings) if fact.check in SETUP_CHECKS or not fact.ok]
    order = {check: at for at, check in enumerate(SETUP_CHECKS)}
    facts.sort(key=lambda fact: order.get(fact.check, len(order)))
    return [*facts, check_second_terminal(_terminals(), in_terminal=is_terminal())]


NODE_MEMORY_MIB = 150
"""MiB that a node takes in a presentation.

These three values are rounded from readings of the cgroups and `/proc`, once a second, during `pghalab demo 15 --auto
--speed 3`: 141 MiB, 173 MiB, and on a 2 GHz Xeon 0.4 cores on average and 1.1 at most.
"""
PROGRAM_MEMORY_MIB = 200
"""MiB that the console, the notes and the audience's page take."""
PROCESSOR_CORES = 1.0
"""Cores that the nodes and these programs use together at peak load."""


async def check_resources(settings: LabSettings) -> list[DoctorFinding]:
    """Check that the memory and the processor of this machine are free enough for a presentation now."""
    lab = LocalLab(settings, read_only=True)
    try:
        stopped = sum(node.state != "running" for node in await lab.containers())
    except LabError:
        stopped = settings.nodes
    finally:
        await lab.close()
    available = psutil.virtual_memory().available // 1024**2
    return [check_free_memory(available, stopped), check_processor(os.cpu_count() or 1, os.getloadavg()[0])]


def check_free_memory(available: int, stopped: int) -> DoctorFinding:
    """Check that the `available` MiB of memory suffice, also once the `stopped` nodes have started."""
    needed = PROGRAM_MEMORY_MIB + stopped * NODE_MEMORY_MIB
    text = f"{available / 1024:.1f} GiB; a presentation needs {needed / 1024:.1f} GiB"
    return DoctorFinding(
        "free memory", available >= needed, text, "" if available >= needed else "Close other programs."
    )


def check_processor(cores: int, load: float) -> DoctorFinding:
    """Check that enough cores are free; `load` is the one-minute load average."""
    free = max(0.0, cores - load)
    text = f"{free:.1f} of {cores} cores free in the last minute; a presentation needs {PROCESSOR_CORES:g}"
    fix = "" if free >= PROCESSOR_CORES else "Close other programs, and check again after a minute."
    return DoctorFinding("processor", free >= PROCESSOR_CORES, text, fix)


def check_second_terminal(count: int | None, *, in_terminal: bool) -> DoctorFinding:
    """Check that the user has another terminal for the presenter's notes; `count` is how many are open."""
    command = "pghalab notes"
    if count is None or not in_terminal:
        return DoctorFinding("second terminal", True, f"not checked; run `{command}` in it to show the notes")
    if count < 2:
        fix = "Open another terminal for the notes, where the audience cannot see it."
        return DoctorFinding("second terminal", False, "this is your only terminal", fix, command)
    return DoctorFinding(
        "second terminal", True, f"{count} terminals are open; run `{command}` in one to show the notes"
    )


def _terminals() -> int | None:
    """Return how many terminals the user has open; None if that is unknown on this system."""
    try:
        return count_terminals((terminal.stat() for terminal in _TERMINALS.iterdir()), os.getuid())
    except OSError:
        return None


def count_terminals(files: Iterable[os.stat_result], uid: int) -> int:
    """Count the terminal devices that belong to a user."""
    return sum(stat.S_ISCHR(file.st_mode) and file.st_uid == uid for file in files)
