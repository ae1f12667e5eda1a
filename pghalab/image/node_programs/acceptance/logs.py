"""Find the error that a server has logged since a moment, and that explains why it is not doing its work."""

from __future__ import annotations

import json
import posixpath
import re
import shlex
import time
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from ..paths import PGDATA
from ..servers import read_nodes
from .cluster import find_services, run_on

MAX_LOG_BYTES: Final = 200_000
ANCHOR_CHARACTERS: Final = 400
"""The length of a file's end by which the lines after it are found again."""
_START_FILE: Final = f"{PGDATA}/postmaster.opts"
"""PostgreSQL writes it at each start. pg_rewind and pg_basebackup do not copy it."""
_READ_FILES: Final = r"""{{ printf '%s\n' {paths}; find {directories} -maxdepth 1 -newermt @{since:.0f}; }} |
sort -u | while IFS= read -r path; do
    [ ! -f "$path" ] || {{ stat --printf '\0%.9Y %n\n' "$path" && tail -c {size} "$path" | tr -d '\0'; }}
done; true"""
_STARTED: Final = "starting PostgreSQL "
_REWOUND: Final = "pg_rewind exit code=0"

_CSV_RECORD: Final = re.compile(r',(FATAL|PANIC|LOG),\w{5},"((?:[^"]|"")*)"')
_SQLSTATE: Final = re.compile(r"\b(FATAL|PANIC|ERROR): +[0-9A-Z]{5}: ")
_NOT_READY: Final = re.compile(r"the database system is |terminating |server closed the connection")
"""Matches the messages of a server that is starting or stopping, which every failover causes."""
_OF_CLIENT: Final = re.compile(
    r"pg_hba\.conf (?:entry|rejects)|authentication|(?:role|database) \".*\" (?:does not exist|is not)"
    r"|permission denied (?:for|to start WAL)|too many|connection slots|requested standby connections"
    r"|connection to client|frontend protocol|startup packet"
)
"""Matches the errors with which a server ends the session of a client, such as one of pghalab's probes."""
_OWN_ERROR: Final = re.compile(r"(?:CRITICAL|FATAL|PANIC): +(.*)")
_REFUSED_LOGIN: Final = re.compile(r'connection to server at "([^"]*)".*? failed: FATAL: +(.*)')
_REWIND_ERROR: Final = re.compile(r"pg_rewind: (?:error|fatal): .*")
_DIVERGED: Final = re.compile(r"new timeline \d+ forked off .*|requested timeline \d+ is not a child .*")
_STREAM_ERROR: Final = re.compile(r"could not (?:start WAL streaming|receive data from WAL stream): ERROR: +(.*)")
_EXCEPTION: Final = re.compile(r"[\w.]+(?:Error|Exception): .*")
_DECISION: Final = re.compile(
    r"(?:following a different leader|PAUSE:|My wal position|My timeline|Watchdog device|I am not healthy enough) .*"
)
"""Matches Patroni's reasons for not taking a free leader key."""


@dataclass(frozen=True)
class LogFile:
    path: str
    modified: float
    text: str
    """Its end, or only its new lines."""


class ServerLog:
    """The logs of Patroni and PostgreSQL on a server, from the creation of this object on. Raises Unknown."""

    def __init__(self, server: str) -> None:
        self.server = server
        self._paths = {_START_FILE}
        self._directories = {f"{PGDATA}/log"}
        self._since = time.time()
        self._anchors = {file.path: file.text[-ANCHOR_CHARACTERS:] for file in self._read_files()}

    def _read_files(self) -> list[LogFile]:
        services = find_services(self.server)
        self._paths.update(services.patroni.logs, services.postgres.logs)
        # Each start of PostgreSQL can begin another file, and only a running server names it.
        self._directories.update(map(posixpath.dirname, {*services.postgres.logs} - {*services.patroni.logs}))
        command = _READ_FILES.format(
            paths=shlex.join(self._paths),
            directories=shlex.join(self._directories),
            since=self._since - 1,
            size=MAX_LOG_BYTES,
        )
        files = []
        for part in run_on(self.server, command).split("\0")[1:]:
            head, _, text = part.partition("\n")
            modified, _, path = head.partition(" ")
            files.append(LogFile(path, float(modified), text))
        return files

    def read_lines(self) -> list[str]:
        return list_new_lines(self._read_files(), self._since, self._anchors)

    def find_error(self, *, has_exited: bool) -> str:
        """Return the error that keeps the server from streaming; empty if it has logged none."""
        return find_reason(self.read_lines(), (self.server, read_nodes()[self.server]), has_exited=has_exited)

    def find_decision(self) -> str:
        """Return Patroni's latest reason for not taking the leader key; empty if it has logged none."""
        return next((match[0] for line in reversed(self.read_lines()) if (match := _DECISION.search(line))), "")


def list_new_lines(files: Sequence[LogFile], since: float, anchors: Mapping[str, str]) -> list[str]:
    """Return the lines that the server has written itself after the time `since`, at which its files had these ends."""
    started = next((file.modified for file in files if file.path == _START_FILE), None)
    lines: list[str] = []
    for file in sorted(files, key=lambda file: file.modified):
        if file.modified < since or file.path == _START_FILE:
            continue
        text = file.text
        if anchor := anchors.get(file.path):
            text = text.rpartition(anchor)[2]
        # pg_rewind copies the leader's logs with the data directory.
        if file.path.startswith(f"{PGDATA}/"):
            if started is None or file.modified < started:
                continue
            text = text.rpartition(_STARTED)[2]
        lines += map(_to_plain_text, text.splitlines())
    return lines


def _to_plain_text(line: str) -> str:
    """Return a line of a log in JSON or CSV as `LEVEL: message`, and any other without its SQLSTATE."""
    if record := _CSV_RECORD.search(line):
        message = record[2].replace('""', '"')
        return f"{record[1]}: {message}"
    try:
        fields = json.loads(line)
        level = fields.get("error_severity") or fields.get("levelname")
        return f"{level}: {fields['message']} {fields.get('exc_info', '')}"
    except (ValueError, AttributeError, KeyError):
        return _SQLSTATE.sub(r"\1: ", line)


def is_rewound(lines: Iterable[str]) -> bool:
    return any(_REWOUND in line for line in lines)


def find_reason(lines: Sequence[str], own_hosts: Sequence[str] = (), *, has_exited: bool = False) -> str:
    """Return the latest error of the most specific kind; empty if there is none.

    `own_hosts` are the server's name and address. A Python exception counts only if Patroni `has_exited`, because a
    running one also logs those that it has handled.
    """
    errors = [line for line in reversed(lines) if not _NOT_READY.search(line)]
    local_hosts = ("localhost", "127.0.0.1", "::1", *own_hosts)

    def find(pattern: re.Pattern[str]) -> list[re.Match[str]]:
        return [match for line in errors if (match := pattern.search(line))]

    # Causes come before their effects.
    reasons = [match[2] for match in find(_REFUSED_LOGIN) if match[1] not in local_hosts]
    if not is_rewound(lines):
        reasons = [match[0] for match in find(_REWIND_ERROR)] + reasons + [match[0] for match in find(_DIVERGED)]
    reasons += [match[1] for match in find(_STREAM_ERROR)]
    reasons += [match[1] for match in find(_OWN_ERROR) if not _OF_CLIENT.search(match[1])]
    # Patroni can do without a replication login to its own server.
    reasons += [match[2] for match in find(_REFUSED_LOGIN) if "replication" not in match[2]]
    if has_exited:
        reasons += [line for line in errors[:3] if _EXCEPTION.fullmatch(line)]
    return " ".join(reasons[0].split()) if reasons else ""
