"""Count the transactions that a rewind would drop, in the WAL of a server that has diverged."""

from __future__ import annotations

import json
from typing import Final

from pghalab.course.checks.probe import ClusterProbe
from pghalab.image.node_programs.paths import PG_BIN, PGDATA
from pghalab.lab.types import Node

_WALDUMP: Final = f"{PG_BIN}/pg_waldump"
_COUNT: Final = "awk '/^rmgr:/ { records++ } /desc: COMMIT/ { commits++ } END { print records + 0, commits + 0 }'"
_MAX_DUMP_SECONDS: Final = 20.0


async def count_unreplicated_commits(probe: ClusterProbe, node: Node) -> int | None:
    """Count the commits in a server's WAL after the switch point of their timeline; raises LabError.

    Return None if the WAL has no records there. Patroni's key `history` has the LSN at which each timeline ended.
    """
    history = json.loads((await probe.dcs()).get("history", "[]"))
    dumps = [
        f"{_WALDUMP} --path={PGDATA}/pg_wal --timeline={int(timeline)} --start={_format_lsn(int(end))};"
        for timeline, end, *_ in history
    ]
    # pg_waldump always fails at the end of the WAL.
    command = f"{{ {' '.join(dumps)} }} 2> /dev/null | {_COUNT}"
    _, output = await probe.command(node, command, user="postgres", timeout=_MAX_DUMP_SECONDS)
    match output.split():
        # A server that has diverged has at least one such record.
        case [records, commits] if int(records):
            return int(commits)
    return None


def _format_lsn(position: int) -> str:
    return f"{position >> 32:X}/{position & 0xFFFFFFFF:X}"
