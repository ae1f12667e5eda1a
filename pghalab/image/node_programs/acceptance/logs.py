"""Find the line in a node's logs that shows why a service is not doing its work."""

from __future__ import annotations

import re
from typing import Final

from ..paths import PGDATA
from .cluster import run_on

_PATRONI_LOG: Final = "/var/log/patroni/patroni.log"
_READ_LOGS: Final = (
    f"tail -n +{{first_line}} {_PATRONI_LOG} | tail -n 2000; tail -n 100 /var/log/patroni/patroni.out; "
    f"ls -t {PGDATA}/log/* | head -n 1 | xargs -r tail -n 30; true"
)
_REASONS: Final = (
    r"pg_rewind: (?:error|fatal): .*",
    r'connection to server at "(?!localhost|127\.|::1).* failed: FATAL: +(?!the database system is)(.*)',
    r"new timeline \d+ forked off .*|requested timeline \d+ is not a child .*",
    r"could not (?:start WAL streaming|receive data from WAL stream): ERROR: +(.*)",
    r"(?:CRITICAL|FATAL|PANIC): +(?!the database system is|terminating )(.*)",
    r"^[\w.]+(?:Error|Exception): (?!connection failed|connection to server).*",
)
"""The patterns of a cause, before those of its effects. A group is the part to quote."""
_DECISION: Final = re.compile(r"(?:INFO|WARNING|ERROR): (?!Lock owner|Got response|Request failed)(.*)")


def count_patroni_lines(node: str) -> int:
    """Return the length of Patroni's log, so that later lines can be told from those of earlier failures."""
    return int(run_on(node, f"cat {_PATRONI_LOG} | wc -l"))


def find_reason(log: str) -> str:
    """Return the latest line with the most specific error; empty if there is none."""
    for pattern in _REASONS:
        if matches := list(re.finditer(pattern, log, re.MULTILINE)):
            return " ".join(matches[-1][matches[-1].lastindex or 0].split())
    return ""


def quote_error(server: str, skipped_lines: int = 0) -> str:
    """Return the error of a server that does not stream, or else its Patroni's last decision."""
    reason = find_reason(run_on(server, _READ_LOGS.format(first_line=skipped_lines + 1)))
    return f"{server}: “{reason}”" if reason else quote_decision(server)


def quote_decision(server: str) -> str:
    """Return the last message of a server's Patroni."""
    decisions = _DECISION.findall(run_on(server, f"cat /var/log/patroni/patroni.out {_PATRONI_LOG} | tail -n 50"))
    return f"{server}: “{decisions[-1]}”" if decisions else f"{server} has logged nothing in /var/log/patroni"
