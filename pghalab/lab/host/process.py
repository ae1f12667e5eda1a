"""Identify a process, so that another process can check later whether it is still running."""

from __future__ import annotations

import json
import os
import platform
import re
import time
from dataclasses import asdict, dataclass, field
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING

from pghalab import codec
from pghalab.lab.host.environment import read_tool_output

if TYPE_CHECKING:
    from psutil import Process

_BOOT_ID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class ProcessIdentity:
    """A process that holds a lock on a lab, with enough detail to recognize it despite PID reuse."""

    pid: int
    tty: str
    """Its terminal, empty when it has none."""
    since: float
    """When it began the activity in `doing`, in seconds since 1970."""
    doing: str = field(default="", compare=False)
    """Its activity, worded to follow "which" in a message: `has the console open`."""
    started: str = field(default="", compare=False)
    """The start time of the process as reported by the system, because process IDs are reused."""
    machine: str = field(default="", compare=False)
    """The machine's boot ID and the PID namespace."""
    host: str = field(default="", compare=False)

    def __str__(self) -> str:
        """Return `process 4711 on /dev/pts/3 (since 14:02)`."""
        where = f" on {self.tty}" if self.tty else ""
        if self.is_elsewhere:
            where += f" of {self.host or 'another machine'}"
        return f"process {self.pid}{where} (since {time.strftime('%H:%M', time.localtime(self.since))})"

    def to_json(self) -> str:
        """Return the process as JSON."""
        return json.dumps(asdict(self))

    @classmethod
    def from_json(cls, text: str) -> ProcessIdentity | None:
        """Read the output of `to_json`; None if it is invalid."""
        try:
            process: ProcessIdentity = codec.from_json(cls, json.loads(text))
        except (ValueError, RecursionError):
            return None
        return process

    @property
    def is_elsewhere(self) -> bool:
        """Whether the process is on another machine or in another container, where its ID has no meaning here."""
        return bool(self.machine) and self.machine != machine()

    @property
    def is_from_earlier_boot(self) -> bool:
        """Whether the process ran on this machine before its last restart."""
        its_boot = _BOOT_ID.search(self.machine)
        this_boot = _BOOT_ID.search(machine())
        if its_boot is None or this_boot is None:
            return False
        return self.host == platform.node() and its_boot[0] != this_boot[0]

    @property
    def is_this_process(self) -> bool:
        """Whether it is the current process."""
        return self.pid == os.getpid() and not self.is_elsewhere

    @property
    def is_alive(self) -> bool:
        """Whether the process is running; assumed if it cannot be checked from here."""
        if self.is_elsewhere:
            return not self.is_from_earlier_boot
        start_time = started(self.pid)
        if start_time == "gone":
            return False
        return not self.started or not start_time or start_time == self.started


def this_process(doing: str) -> ProcessIdentity:
    """Return the identity of the current process, with `doing` as the description of its activity."""
    pid = os.getpid()
    return ProcessIdentity(pid, _find_terminal(), time.time(), doing, started(pid), machine(), platform.node())


@cache
def machine() -> str:
    """Return an ID for the machine's current boot and PID namespace."""
    try:
        boot = Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii").strip()
        return f"{boot} {Path('/proc/self/ns/pid').readlink()}"
    except OSError:
        # macOS has no PID namespaces; kern.bootsessionuuid changes with each boot.
        return f"{platform.node()} {read_tool_output(['sysctl', '-n', 'kern.bootsessionuuid']).strip()}"


def started(pid: int) -> str:
    """Return the start time of a process, which tells it apart from a later process with the same PID.

    The result is `gone` for a process that has ended, and empty if the time is unknown.
    """
    import psutil

    try:
        process = psutil.Process(pid)
        return "gone" if process.status() == psutil.STATUS_ZOMBIE else str(read_start_time(process))
    except (psutil.NoSuchProcess, ValueError):
        return "gone"
    except psutil.AccessDenied:
        return ""


def read_start_time(process: Process) -> int:
    """Return a process's start in hundredths of a second, on a clock that is never set; raises psutil's errors."""
    import psutil

    # Linux counts from its boot, whose time moves whenever the clock is set. macOS stores the date.
    origin = psutil.boot_time() if psutil.LINUX else 0.0
    return round((process.create_time() - origin) * 100)


def _find_terminal() -> str:
    for descriptor in (0, 1, 2):
        try:
            return os.ttyname(descriptor)
        except OSError:
            continue
    return ""
