"""`pghalab snapshot` saves or removes a snapshot of the lab."""

from __future__ import annotations

import argparse

from pghalab.commands import snapshots
from pghalab.commands.lab_context import run_on_lab
from pghalab.commands.parser import CommandParser
from pghalab.session.snapshots import read_position


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "Pauses all nodes for a moment and saves their data, configuration, logs and running services. Named "
        "snapshots are kept until you remove them. Of the others, the last 5 are kept, and the last one from the "
        "start of each lesson while 5 GiB of disk space are free. `pghalab snapshot list` only lists the snapshots.",
        example="pghalab snapshot before-failover",
    )
    parser.add_argument("name", nargs="?", metavar="NAME", help="name of the snapshot (default: the time)")
    parser.add_argument("--remove", action="store_true", help="remove this snapshot instead")
    parser.add_force()


def run(arguments: argparse.Namespace) -> int:
    """Save the lab and the course progress, remove a snapshot, or list them."""
    # A snapshot that already has this name can still be restored and removed.
    if arguments.name == "list" and not arguments.remove:
        return snapshots.run(argparse.Namespace(lab=arguments.lab, json=False))
    title = f"Remove snapshot {arguments.name}" if arguments.remove else "Snapshot"
    return run_on_lab(
        arguments,
        lambda lab, report: lab.snapshot(arguments.name, report, remove=arguments.remove, place=read_position(lab)),
        title=title,
        activity="Removing the snapshot" if arguments.remove else "Saving the snapshot",
    )
