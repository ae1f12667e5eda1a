"""Recognise the lines that are normal only while Patroni creates a cluster or a replica, and then succeeds."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

_BEGINNING: Final = re.compile(r"INFO: trying to bootstrap ")
_SUCCESS: Final = re.compile(r"INFO: (?:initialized a new cluster|bootstrapped from leader)")
_END: Final = re.compile(r"INFO: (?:initialized a new cluster|no action\. )")
_TRANSIENT: Final = re.compile(
    r"INFO: (?:Lock owner: None;|not healthy enough for leader race|bootstrap .*in progress|trying to bootstrap )"
    r"|WARNING: Retry got exception: '?connection problems"
)


def drop_transient_lines(log: Sequence[str]) -> list[str]:
    """Return a log without the lines in which a successful first start has no leader, or waits for PostgreSQL.

    At any other time, and in a first start that fails, these lines are signs of a fault.
    """
    transient: set[int] = set()
    pending: list[int] | None = None
    has_succeeded = False
    for number, line in enumerate(log):
        if _BEGINNING.search(line):
            # Patroni logs the owner of the leader key directly before its decision.
            pending = [max(0, number - 1)]
            has_succeeded = False
        if pending is None:
            continue
        pending.append(number)
        has_succeeded = has_succeeded or bool(_SUCCESS.search(line))
        if has_succeeded:
            transient.update(index for index in pending if _TRANSIENT.search(log[index]))
            pending.clear()
        # After a cluster is created, a missing leader is a fault. A new replica still has to start its server.
        if _END.search(line):
            pending = None
    return [line for number, line in enumerate(log) if number not in transient]
