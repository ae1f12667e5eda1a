"""`pghalab snapshots` lists the snapshots of the lab."""

from __future__ import annotations

import argparse
import asyncio
import time
from collections.abc import Callable, Sequence

from pghalab.cluster.tables import format_age
from pghalab.codec import to_json
from pghalab.commands.lab_context import open_lab
from pghalab.commands.parser import CommandParser
from pghalab.lab.snapshots.store import SnapshotInfo
from pghalab.out import say, say_error, say_json, say_table
from pghalab.suggested_commands import complete_commands
from pghalab.text import format_size


def add_arguments(parser: CommandParser) -> None:
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace) -> int:
    """List the lab's snapshots, oldest first."""
    listed = asyncio.run(read_snapshots(arguments.lab, say_error))
    if arguments.json:
        say_json([to_json(snapshot) for snapshot in listed], indent=2)
        return 0
    if not listed:
        say(complete_commands(f"The lab {arguments.lab} has no snapshots. To save one: pghalab snapshot"))
        return 0
    now = time.time()
    rows = [
        (
            snapshot.name,
            snapshot.before,
            f"{format_age(now - snapshot.made)} ago",
            format_size(snapshot.size),
            "for now" if snapshot.automatic else "until removed",
            snapshot.services,
        )
        for snapshot in listed
    ]
    say_table([("NAME", "BEFORE", "MADE", "SIZE", "KEPT", "SERVICES"), *rows])
    return 0


async def read_snapshots(name: str, notify: Callable[[str], object] = lambda _: None) -> Sequence[SnapshotInfo]:
    """Return a lab's snapshots, oldest first, without changing the lab; `notify` receives its notices."""
    async with open_lab(name, read_only=True, notify=notify) as lab:
        return await lab.snapshots()
