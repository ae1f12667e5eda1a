"""Find the decisive line in the logs of etcd and Patroni: why one has exited, or the line that it repeats."""

from __future__ import annotations

import asyncio
import json
import math
import re
import shlex
from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from fnmatch import fnmatch
from itertools import takewhile
from typing import Final, Literal

from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.checks.server_log import SERVER_LOGS, find_fatal_error
from pghalab.course.tool_errors import TOOL_ERROR
from pghalab.image.node_programs.paths import PGDATA
from pghalab.lab.types import Node
from pghalab.redact import Secrets
from pghalab.text import one_line, truncate

Program = Literal["etcd", "patroni"]
PROGRAMS: Final[tuple[Program, ...]] = ("etcd", "patroni")
LOGS = {
    "etcd": ("/var/log/etcd/etcd-standalone.log",),
    "patroni": ("/var/log/patroni/patroni.log", "/var/log/patroni/patroni.out", "/var/lib/postgresql/patroni.log"),
    "postgres": (),
}
"""The log files of the lessons, including nohup's output. Without a directory, that lands in postgres's home."""
PATRONI_STARTED = "Patroni global thread_pool_size"
"""The first line that Patroni logs after each start."""
BOOTSTRAP_FAILED = "Failed to bootstrap cluster"
"""Patroni's last log message after any error during the bootstrap."""
MAX_LOG_BYTES = 50_000
MAX_QUOTE_CHARACTERS = 240
_SAME_MOMENT_SECONDS = 3
"""Seconds by which the last lines of two logs can differ when a program exits."""
_RECENT_SECONDS = 25
"""The age up to which a log line is recent: long enough for two of Patroni's HA loops."""
_MIN_REPEAT_SECONDS = 2
_MIN_FLOOD_LINES = 10
"""So many lines also count as a repeated error: etcd can log so fast that the tail spans less than a second."""
_MAX_START_SECONDS = 60
_LAST_LINES = 20
"""The lines at the end of a log that cover at least two attempts of a program that fails in a loop."""
_NOT_A_DECISION = ("Lock owner:", "establishing a new patroni ", "Retry got exception: ")
"""The first line of each HA loop, and the lines that each REST request causes while PostgreSQL is starting."""
_UNDER_WAY = " in progress"
_NO_ACTION = "no action."
_MARK = "==> pghalab "
_FAILED_SERVER_LOGS = SERVER_LOGS.replace(PGDATA, f"{PGDATA}.failed")
"""Patroni moves the data, with PostgreSQL's log files, to this directory after a failed bootstrap."""
_FIRST_LINE = re.compile(f"Running: $|{PATRONI_STARTED}")
_PATRONI_LINE = re.compile(r"(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}) ([A-Z]+): (.*)")
_OUTERMOST_FRAME = re.compile(r'File "[^"]*bin/patroni", line')
_CANNOT_RUN = re.compile(
    r"(?:nohup|sudo|bash|sh|panic|\S*etcd): |patroni: error: |Config is empty|.* does not contain a dict"
)
_NOHUP_NOTICES = ("nohup: ignoring input", "nohup: appending output", "nohup: redirecting")
"""nohup prints these at every start from a terminal."""
_PEER_IS_AWAY = re.compile(r"connection re|timed out|timeout|deadline|EOF|no route|no leader|canceled|not permitted")
"""Matches the errors that an etcd member logs merely because other members are stopped."""
_NO_LOGIN = "Error communicating with PostgreSQL"
_FAILED_ATTEMPT = re.compile(r"- host: .*?(connection to server .* FATAL: .*)")
"""Matches the server's error in psycopg's list of connection attempts. psycopg's first line has only the last one."""
_REFUSED_LOGIN = re.compile(r"host=(?:127\.0\.0\.1|::1) FATAL:  (?!the database system is )(.*)")


@dataclass(frozen=True, slots=True)
class LogTail:
    """The end of a log file."""

    path: str
    age: int
    """Seconds since its last change."""
    text: str


@dataclass(frozen=True, slots=True)
class Exit:
    """The error with which a program has ended."""

    error: str
    age: int
    seconds: int | None = None
    """The seconds from its first log line to its last; None if unknown, or if it did not fail during startup."""

    def describe(self) -> str:
        """Return a text such as `exited after 3 s: ERROR`, before which the caller puts the program's name."""
        return f"exited: {self.error}" if self.seconds is None else f"exited after {self.seconds} s: {self.error}"


@dataclass(frozen=True, slots=True)
class _Entry:
    """One log message, with its severity and, if known, its time."""

    text: str
    level: Literal["info", "error", "fatal"] = "info"
    at: float | None = None


async def list_logs(probe: ClusterProbe, node: Node, program: str) -> list[str]:
    """Return the files to which etcd or Patroni logs, its own log first, followed by those of the lessons."""
    services = await probe.services(node)
    current = {"etcd": services.etcd.logs, "patroni": services.patroni.logs}.get(program, ())
    return list(dict.fromkeys([*current, *LOGS[program]]))


async def find_server_logs(probe: ClusterProbe, node: Node) -> str:
    """Return a shell pattern for PostgreSQL's log files. Those of a stopped server are expected in the usual place."""
    logs = (await probe.services(node)).postgres.logs
    return shlex.quote(logs[0]) if logs and not fnmatch(logs[0], SERVER_LOGS) else SERVER_LOGS


async def fetch_logs(probe: ClusterProbe, node: Node, paths: Sequence[str], patterns: str = "") -> list[LogTail]:
    """Return the tail of each log that exists, the newest first. `patterns` are further paths, as shell globs."""
    if not paths and not patterns:
        return []
    output = await probe.read(
        node,
        f'for f in {shlex.join(dict.fromkeys(paths))} {patterns}; do [ -f "$f" ] && '
        f'echo "{_MARK}$(($(date +%s) - $(stat -c %Y "$f"))) $f" && tail -c {MAX_LOG_BYTES} "$f" && echo; done; true',
    )
    logs = []
    for part in output.split(_MARK)[1:]:
        head, _, text = part.partition("\n")
        age, _, path = head.partition(" ")
        if re.fullmatch("-?[0-9]{1,12}", age):
            logs.append(LogTail(path, max(0, int(age)), text))
    return sorted(logs, key=lambda log: log.age)


async def read_exit(probe: ClusterProbe, node: Node, program: str) -> Exit | None:
    """Return the error with which a program exited after its latest start.

    Return None if it is running, was stopped on purpose, or never ran.
    """
    if any(process.name == program for process in await probe.processes(node)):
        return None
    logs = await fetch_logs(probe, node, await list_logs(probe, node, program))
    ended = _find_exit(logs)
    if ended is None:
        return None
    error = ended.error
    if BOOTSTRAP_FAILED in error:
        server_log = await _read_server_log(probe, node, ended.age + _SAME_MOMENT_SECONDS)
        error = _find_bootstrap_error(logs, server_log) or error
    return replace(ended, error=format_log_excerpt(probe, error))


async def read_repeated_line(probe: ClusterProbe, node: Node, program: Program) -> str:
    """Return the error that a running program keeps logging, or else Patroni's repeated decision; empty without any."""
    logs = await fetch_logs(probe, node, await list_logs(probe, node, program))
    errors = [error for log in logs for error in _list_repeated_errors(log)]
    if program == "etcd":
        own_errors = [error for error in errors if not _PEER_IS_AWAY.search(error)]
        if own_errors or not await _is_majority_running(probe):
            errors = own_errors
    if not errors:
        return format_log_excerpt(probe, _find_repeated_decision(logs)) if program == "patroni" else ""
    # Patroni only reports that a program or a login has failed. The reason is in another log.
    if _NO_LOGIN in errors[0]:
        reasons = _REFUSED_LOGIN.findall(await _read_server_log(probe, node, _RECENT_SECONDS))
    else:
        reasons = _list_tool_errors([log for log in logs if log.age <= _RECENT_SECONDS])
    return format_log_excerpt(probe, reasons[-1] if reasons else errors[0])


async def _is_majority_running(probe: ClusterProbe) -> bool:
    """Return whether etcd is running on so many nodes that a member should not have to wait for the others."""
    nodes = probe.lab.nodes.values()
    lists = await asyncio.gather(*map(probe.processes, nodes), return_exceptions=True)
    running = [one for one in lists if isinstance(one, Sequence) and any(process.name == "etcd" for process in one)]
    return len(running) > len(nodes) // 2


def _find_repeated_decision(logs: Sequence[LogTail]) -> str:
    """Return the last line of Patroni, at any level, if it has repeated it since it was last a healthy member.

    Work that takes several loops, such as a bootstrap, is not a fault.
    """
    for log in logs:
        lines = [entry.text for entry in _parse_last_start(log.text) if entry.at is not None]
        if log.age <= _RECENT_SECONDS and lines:
            latest_first = (line for line in reversed(lines[-_LAST_LINES:]) if not line.startswith(_NOT_A_DECISION))
            decisions = list(takewhile(lambda line: _NO_ACTION not in line, latest_first))
            if not decisions or decisions[0].endswith(_UNDER_WAY):
                return ""
            return decisions[0] if decisions.count(decisions[0]) > 1 else ""
    return ""


async def read_repeated_server_error(probe: ClusterProbe, node: Node) -> str:
    """Return the fatal error that PostgreSQL keeps logging; empty if there is none."""
    lines = (await _read_server_log(probe, node, _RECENT_SECONDS)).splitlines()[-_LAST_LINES:]
    # If the error occurs in both halves, the server has not recovered from it since.
    middle = len(lines) // 2
    earlier = find_fatal_error("\n".join(lines[:middle]))
    latest = find_fatal_error("\n".join(lines[middle:]))
    return format_log_excerpt(probe, latest) if latest == earlier else ""


def find_last_error(text: str) -> str:
    """Return the last error in a log, else its last line."""
    entries = _parse_last_start(text)
    errors = [entry for entry in entries if entry.level != "info"]
    return (errors or entries)[-1].text if entries else ""


def format_log_excerpt(probe: ClusterProbe, line: str) -> str:
    """Return a line of a log for a message: short, and without passwords."""
    return truncate(one_line(Secrets([probe.lab.password]).redact(line)), MAX_QUOTE_CHARACTERS)


async def _read_server_log(probe: ClusterProbe, node: Node, max_age: int) -> str:
    logs = await fetch_logs(probe, node, (), f"{await find_server_logs(probe, node)} {_FAILED_SERVER_LOGS}")
    return logs[0].text if logs and logs[0].age <= max_age else ""


def _find_exit(logs: Sequence[LogTail]) -> Exit | None:
    # An older log belongs to an earlier start.
    current = [log for log in logs if log.age <= logs[0].age + _SAME_MOMENT_SECONDS]
    for log in current:
        entries = _parse_last_start(log.text)
        # A program that has logged much more has survived the error.
        timed = [index for index, entry in enumerate(entries) if entry.at is not None]
        final = entries[timed[-5] :] if len(timed) >= 5 else entries
        if fatal := [entry for entry in final if entry.level == "fatal"]:
            # Patroni opens its log only after it has read its file.
            has_logged = "= Config(" not in log.text and not _CANNOT_RUN.match(fatal[-1].text)
            return Exit(fatal[-1].text, log.age, _measure_start(current) if has_logged else None)
    return None


def _measure_start(logs: Sequence[LogTail]) -> int | None:
    for log in logs:
        entries = _parse_last_start(log.text)
        times = [entry.at for entry in entries if entry.at is not None]
        if times and _FIRST_LINE.match(entries[0].text) and times[-1] - times[0] < _MAX_START_SECONDS:
            return max(1, math.ceil(times[-1] - times[0]))
    return None


def _find_bootstrap_error(logs: Sequence[LogTail], server_log: str) -> str:
    """Return the error of initdb, else that of the new server, else that of Patroni."""
    current = [log for log in logs if log.age <= logs[0].age + _MAX_START_SECONDS]
    if tool_errors := _list_tool_errors(current):
        return tool_errors[0]
    if server_error := find_fatal_error("\n".join([*(log.text for log in current), server_log])):
        return server_error
    errors = [entry.text for log in current for entry in _parse_last_start(log.text) if entry.level == "error"]
    return errors[-1] if errors else ""


def _list_tool_errors(logs: Sequence[LogTail]) -> list[str]:
    return [entry.text for log in logs for entry in _parse_last_start(log.text) if TOOL_ERROR.match(entry.text)]


def _list_repeated_errors(log: LogTail) -> list[str]:
    """Return the errors that were repeated recently, since Patroni last logged “no action”.

    The most frequent is first.
    """
    timed = [(entry.at, entry) for entry in _parse_last_start(log.text) if entry.at is not None]
    times_by_error: dict[str, list[float]] = {}
    for at, entry in timed:
        if _NO_ACTION in entry.text:
            times_by_error.clear()
        elif entry.level == "error" and timed[-1][0] - at + log.age <= _RECENT_SECONDS:
            times_by_error.setdefault(entry.text, []).append(at)
    repeated = [
        error
        for error, times in times_by_error.items()
        if times[-1] - times[0] >= _MIN_REPEAT_SECONDS or len(times) >= _MIN_FLOOD_LINES
    ]
    return sorted(repeated, key=lambda error: (-len(times_by_error[error]), error))


def _parse_last_start(text: str) -> list[_Entry]:
    """Return the entries since the program last started. A traceback counts as its last line."""
    entries: list[_Entry] = []
    traceback = ""
    for line in text.splitlines():
        if not line.strip() or line.startswith((*_NOHUP_NOTICES, "During handling of", "The above exception")):
            continue
        if line.startswith("Traceback (most") or (traceback and line[0].isspace()):
            traceback += line
            continue
        if attempt := _FAILED_ATTEMPT.fullmatch(line):
            _replace_last_error(entries, attempt[1])
            continue
        if not traceback:
            entry = _parse_line(line.strip())
        elif _OUTERMOST_FRAME.search(traceback):
            entry = _Entry(line, "fatal")
        elif entries and entries[-1].level == "error":
            entry = replace(entries.pop(), text=line)
        else:
            entry = _Entry(line, "error")
        traceback = ""
        if _FIRST_LINE.match(entry.text):
            entries.clear()
        entries.append(entry)
    return entries


def _replace_last_error(entries: list[_Entry], text: str) -> None:
    errors = [index for index, entry in enumerate(entries) if entry.level != "info"]
    if errors:
        entries[errors[-1]] = replace(entries[errors[-1]], text=text)


def _parse_line(line: str) -> _Entry:
    if match := _PATRONI_LINE.match(line):
        moment, level, text = match.groups()
        if level == "CRITICAL" or _CANNOT_RUN.match(text):
            return _Entry(text, "fatal", _parse_time(moment))
        is_error = level == "ERROR" or text.startswith(_NO_LOGIN)
        return _Entry(text, "error" if is_error else "info", _parse_time(moment))
    if line.startswith("{"):
        return _parse_etcd_line(line)
    if _CANNOT_RUN.match(line):
        return _Entry(line, "fatal")
    return _Entry(line, "error" if re.search(" (?:FATAL|PANIC|ERROR): ", line) else "info")


def _parse_etcd_line(line: str) -> _Entry:
    try:
        fields = json.loads(line)
        text = f"{fields['msg']}: {fields['error']}" if fields.get("error") else str(fields["msg"])
    except (ValueError, KeyError, RecursionError):
        return _Entry(line)
    at = _parse_time(str(fields.get("ts")))
    # etcd logs a mistake in its file as a warning, and exits.
    if fields.get("level") in ("fatal", "panic", "dpanic") or fields["msg"] == "failed to verify flags":
        return _Entry(text, "fatal", at)
    is_error = fields.get("level") == "error" or (fields.get("level") == "warn" and "error" in fields)
    return _Entry(text, "error" if is_error else "info", at)


def _parse_time(text: str) -> float | None:
    try:
        return datetime.fromisoformat(text).timestamp()
    except ValueError:
        return None
