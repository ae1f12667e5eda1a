"""Quote an error from the log of PostgreSQL."""

from __future__ import annotations

import re

from pghalab.image.node_programs.paths import PGDATA

SERVER_LOGS = f"{PGDATA}/log/postgresql-*.log"
_OF_SESSION = (
    r"terminating |the database system is |no pg_hba.conf entry|pg_hba.conf rejects|\w+ authentication failed"
    r'|(?:role|database) "|permission denied for database|sorry, too many clients|remaining connection slots'
)
"""The errors with which a server ends or refuses a session, such as that of a probe of pghalab."""
_FATAL = re.compile(rf"^(?!pg_\w+: |.*\buser=[^,]).*?\b(?:FATAL|PANIC):  (?!{_OF_SESSION})(.*)$")
"""An error of the server itself. Other errors of its clients name their user, or begin with the client's name."""
_OF_REPLICATION = re.compile(r"could not [^:]*(?:primary|WAL stream)")
_SUPPLEMENT = re.compile(r"\b(DETAIL|HINT|CONTEXT):  (.*)$")


def find_fatal_error(log: str, *, ends_server: bool = False) -> str:
    """Return the server's last fatal error with its detail and its hint; empty if there is none.

    With `ends_server`, skip the errors of the replication connection, which the server survives and retries.
    """
    lines = log.splitlines()
    for number in reversed(range(len(lines))):
        fatal = _FATAL.match(lines[number])
        if fatal and not (ends_server and _OF_REPLICATION.match(fatal[1])):
            return ". ".join([fatal[1], *_list_supplements(lines[number + 1 :])])
    return ""


def _list_supplements(lines: list[str]) -> list[str]:
    """Return the detail and the hint with which these lines begin."""
    supplements = []
    for line in lines:
        if line.startswith("\t"):
            continue
        supplement = _SUPPLEMENT.search(line)
        if supplement is None:
            break
        if supplement[1] != "CONTEXT":
            supplements.append(f"{supplement[1]}: {supplement[2].removesuffix('.')}")
    return supplements
