"""Decide whether etcd or Patroni has loaded its configuration file. Neither program reports that.

A file is loaded if it is older than the program's start, or than Patroni's last reload on SIGHUP.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import UTC, datetime
from itertools import pairwise
from typing import Final
from weakref import WeakKeyDictionary

from pghalab.image.node_programs.discovery import PATRONI_LOG_FUNCTION
from pghalab.image.node_programs.paths import PGDATA
from pghalab.lab.types import Node

MIN_SLEEP_SECONDS: Final = 0.5
"""The shortest pause before a reload's log line for which the reload is attributed to SIGHUP.

Patroni logs the same line for SIGHUP and for a new dynamic configuration, but reads its file only for SIGHUP. It
handles SIGHUP after its sleep between two loops, and the dynamic configuration directly after a loop's last line.
"""
_CLOCK_ERROR_SECONDS: Final = 0.05
_RELOAD: Final = "INFO: Reloading PostgreSQL configuration"
_READ_RELOADS: Final = f"""{PATRONI_LOG_FUNCTION}
echo written $(stat -c %.3Y {PGDATA}/postgresql.conf {PGDATA}/pg_hba.conf)
awk '/{_RELOAD}/ {{ print last; print }}
     / INFO: / && !/ INFO: (Changed|No local) / || /Exception when reloading/ {{ last = $1 " " $2 }}
     END {{ print last }}' "$(patroni_log || echo /dev/null)\""""
"""Prints the mtimes of the server's two configuration files, and then the reloads in Patroni's log.

Each reload is preceded by the timestamp of the previous log line. The timestamp of the log's last line comes last.
"""
_NUMBER: Final = r"([0-9]+(?:\.[0-9]+)?)"
_PROCESS: Final = re.compile(" ".join([_NUMBER] * 5))
_WRITTEN: Final = re.compile(f"^written {_NUMBER} {_NUMBER}$", re.MULTILINE)
_LOG_TIME: Final = re.compile(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d[.,]\d+")

_starts_by_node: WeakKeyDictionary[Node, dict[float, float]] = WeakKeyDictionary()
"""Caches the wall-clock start time of each process, keyed by its start in clock ticks since boot.

If the time were calculated again after the host was suspended, the process would seem to have started later.
"""


@dataclass(frozen=True, slots=True)
class ConfigLoad:
    """When a running program last loaded its configuration file, and the file's mtime, in seconds since the epoch."""

    loaded_at: float
    changed_at: float

    @property
    def is_current(self) -> bool:
        """Whether the program has loaded the current version of the file."""
        return self.changed_at <= self.loaded_at + _CLOCK_ERROR_SECONDS


def build_load_command(program: str, path: str) -> str:
    """Return the shell command whose output `parse_load` reads. `path` is the program's configuration file."""
    # The ages that `ps` prints have only whole seconds. /proc has the start in hundredths of a second since boot.
    process = (
        f"pid=$(pgrep -o -x {program}) && read -ra stat < /proc/$pid/stat && read -r uptime _ < /proc/uptime && "
        f"echo ${{stat[21]}} $uptime $EPOCHREALTIME $(stat -Lc %.3Y /proc/$pid {path})"
    )
    return f"{process}\n{_READ_RELOADS}" if program == "patroni" else process


def parse_load(node: Node, output: str) -> ConfigLoad | None:
    """Return when a program has loaded its file; None if it is not running, or the file is missing."""
    first_line, _, rest = output.partition("\n")
    process = _PROCESS.fullmatch(first_line)
    if process is None:
        return None
    ticks, uptime, now, first_listed, changed = map(float, process.groups())
    # The mtime of /proc/PID is set when it is first listed. That is an upper bound for the start time, even if this
    # pghalab process has not cached one.
    calculated = min(now - uptime + ticks / 100, first_listed)
    started = _starts_by_node.setdefault(node, {}).setdefault(ticks, calculated)
    return ConfigLoad(max(started, _find_last_reload(rest)), changed)


def parse_log_time(line: str) -> float | None:
    """Return the time with which a line of Patroni or PostgreSQL begins. The nodes use UTC."""
    match = _LOG_TIME.match(line)
    try:
        return None if match is None else datetime.fromisoformat(match[0]).replace(tzinfo=UTC).timestamp()
    except ValueError:
        return None


def _find_last_reload(output: str) -> float:
    lines = [(at, line) for line in output.splitlines() if (at := parse_log_time(line)) is not None]
    reloads = [
        at for (before, _), (at, line) in pairwise(lines) if _RELOAD in line and at - before >= MIN_SLEEP_SECONDS
    ]
    if written := _WRITTEN.search(output):
        written_at = min(map(float, written.groups()))
        # With another log level, or without a log file, the only sign of a reload is that Patroni rewrites
        # postgresql.conf and pg_hba.conf.
        if not lines or lines[-1][0] < written_at:
            reloads.append(written_at)
    return max(reloads, default=0.0)
