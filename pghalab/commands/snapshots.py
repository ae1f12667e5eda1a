"""`pghalab snapshots` lists the snapshots of the lab."""

from __future__ import annotations

import argparse
import asyncio
import time
from collections.abc import Sequence

from pghalab.cluster.tables import format_age
from pghalab.codec import to_json
from pghalab.commands.lab_context import open_lab
from pghalab.commands.parser import CommandParser
from pghalab.lab.host.paths import lab_folder
from pghalab.lab.snapshots.store import SnapshotInfo
from pghalab.out import say, say_json, say_table
from pghalab.session.undo import UndoHistory
from pghalab.suggested_commands import complete_commands
from pghalab.text import format_size

_UNDO = "for undo"


def add_arguments(parser: CommandParser) -> None:
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace) -> int:
    """List the lab's snapshots, oldest first."""
    listed = asyncio.run(_read_snapshots(arguments.lab))
    if arguments.json:
        say_json([to_json(snapshot) for snapshot in listed], indent=2)
        return 0
    now = time.time()
    rows = [_to_row(snapshot, now) for snapshot in listed]
    for point in reversed(UndoHistory(lab_folder(arguments.lab)).read()):
        if not point.has_snapshot:
            rows.append((point.name, point.title, f"{format_age(now - point.made)} ago", "", _UNDO, "only progress"))
    if rows:
        say_table([("NAME", "BEFORE", "MADE", "SIZE", "KEPT", "SERVICES"), *rows])
    else:
        say(complete_commands(f"The lab {arguments.lab} has no snapshots. To save one: pghalab snapshot"))
    return 0


def _to_row(snapshot: SnapshotInfo, now: float) -> tuple[str, ...]:
    if snapshot.undo:
        kept = _UNDO
    elif snapshot.automatic:
        kept = "for now"
    else:
        kept = "until removed"
    made = f"{format_age(now - snapshot.made)} ago"
    return snapshot.name, snapshot.undo or snapshot.before, made, format_size(snapshot.size), kept, snapshot.services


async def _read_snapshots(name: str) -> Sequence[SnapshotInfo]:
    async with open_lab(name, read_only=True) as lab:
        return await lab.snapshots()
