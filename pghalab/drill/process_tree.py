"""Find and end the processes of a program on this Linux machine."""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
import time
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from pathlib import Path

import psutil

from pghalab.lab.host.process import machine, read_start_time
from pghalab.lab.types import LabError

MARKER_VARIABLE = "PGHALAB_DRILL"
STOP_SECONDS = 3
"""Time between SIGTERM and SIGKILL."""
KILL_SECONDS = 10
POLL_SECONDS = 0.05


@dataclass(frozen=True, slots=True)
class _Process:
    """The IDs, start time and state of a process."""

    pid: int
    parent: int
    session: int
    started: int
    ended: bool


@dataclass(frozen=True, slots=True)
class ProcessTree:
    """A session leader (setsid) and all its descendants."""

    pid: int
    started: int
    """The start time of the process, as `read_start_time` returns it. It guards against a reused PID."""
    machine: str
    marker: str
    """The random value of `MARKER_VARIABLE`. It identifies children that have left the session, or outlived it."""

    @classmethod
    def from_child(cls, pid: int, marker: str) -> ProcessTree:
        """Return the tree of a child process that has not been reaped yet."""
        return cls(pid, _read_process(pid).started, machine(), marker)

    def list_socket_inodes(self) -> set[str]:
        """Return the inodes of the sockets that the processes have open."""
        inodes = set()
        for process in self._find_running():
            # Processes end and close files at any time.
            with contextlib.suppress(OSError):
                for descriptor in Path(f"/proc/{process.pid}/fd").iterdir():
                    with contextlib.suppress(OSError):
                        kind, _, inode = str(descriptor.readlink()).partition(":")
                        if kind == "socket":
                            inodes.add(inode.strip("[]"))
        return inodes

    def list_libraries(self) -> set[str]:
        """Return the paths of the programs and libraries that the processes have loaded."""
        paths = set()
        for process in self._find_running():
            with contextlib.suppress(OSError):
                for line in Path(f"/proc/{process.pid}/maps").read_text(errors="replace").splitlines():
                    if " r-xp " in line and "/" in line:
                        paths.add(line[line.index("/") :])
        return paths

    async def end(self) -> None:
        """Send SIGTERM to all processes, and SIGKILL to those that remain; raises LabError if one survives."""
        running = self._find_running()
        _send(running, signal.SIGTERM)
        kill_at = time.monotonic() + STOP_SECONDS
        while running := self._find_running(running):
            if time.monotonic() > kill_at + KILL_SECONDS:
                pids = " ".join(str(process.pid) for process in running)
                raise LabError("Cannot end all processes of your program.", fix=f"End them: sudo kill -9 {pids}")
            if time.monotonic() > kill_at:
                _send(running, signal.SIGKILL)
            await asyncio.sleep(POLL_SECONDS)

    def _find_running(self, earlier: Collection[_Process] = ()) -> list[_Process]:
        if self.machine != machine():
            return []
        identities = {(self.pid, self.started), *((process.pid, process.started) for process in earlier)}
        candidates = [process for process in _list_processes() if process.started >= self.started]
        members = {
            process
            for process in candidates
            if (process.pid, process.started) in identities or self._has_marker(process.pid)
        }
        while True:
            pids = {member.pid for member in members}
            sessions = {member.session for member in members}
            related = {process for process in candidates if process.parent in pids or process.session in sessions}
            if related <= members:
                return [member for member in members if not member.ended]
            members |= related

    def _has_marker(self, pid: int) -> bool:
        try:
            return psutil.Process(pid).environ().get(MARKER_VARIABLE) == self.marker
        except psutil.Error:
            return False


def _list_processes() -> Iterator[_Process]:
    for pid in psutil.pids():
        with contextlib.suppress(psutil.Error, OSError):
            yield _read_process(pid)


def _read_process(pid: int) -> _Process:
    process = psutil.Process(pid)
    ended = process.status() in (psutil.STATUS_ZOMBIE, psutil.STATUS_DEAD)
    return _Process(pid, process.ppid(), os.getsid(pid), read_start_time(process), ended)


def _send(processes: Collection[_Process], number: signal.Signals) -> None:
    for process in processes:
        # The caller reports a process that remains.
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.kill(process.pid, number)
