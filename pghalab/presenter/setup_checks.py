"""Check that this machine is ready for a presentation."""

from __future__ import annotations

import os

import psutil

from pghalab.lab.doctor import check_machine
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import LabSettings
from pghalab.lab.types import DoctorFinding, LabError

SETUP_CHECKS = ("engine", "image", "disk", "subnet", "terminal", "terminal size", "terminal type")
"""The checks of `pghalab doctor` that are listed even if they pass."""


async def check_setup(settings: LabSettings) -> list[DoctorFinding]:
    """Return the results of the machine's checks that matter for a presentation.

    Those in `SETUP_CHECKS` come first, then any other check that failed.
    """
    facts = [fact for fact in await check_machine(settings) if fact.check in SETUP_CHECKS or not fact.ok]
    order = {check: at for at, check in enumerate(SETUP_CHECKS)}
    return sorted(facts, key=lambda fact: order.get(fact.check, len(order)))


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
