"""`pghalab restore` restores the lab from a snapshot."""

from __future__ import annotations

import argparse

from pghalab.commands.lab_context import run_on_lab
from pghalab.commands.parser import CommandParser
from pghalab.session.snapshots import restore_without_console


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "Works even if the nodes were removed. Changes made since the snapshot are lost, and completed steps are reset "
        "to match. Pages you read and questions you answered stay completed.",
        example="pghalab restore before-failover",
    )
    parser.add_argument("name", nargs="?", metavar="NAME", help="snapshot to restore (default: the newest)")
    parser.add_force()


def run(arguments: argparse.Namespace) -> int:
    """Restore the lab and the course progress."""
    return run_on_lab(
        arguments,
        lambda lab, report: restore_without_console(lab, report, name=arguments.name),
        activity="Restoring the snapshot",
    )
