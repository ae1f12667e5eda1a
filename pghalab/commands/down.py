"""`pghalab down` removes the nodes and their network."""

from __future__ import annotations

import argparse
import asyncio

from pghalab.commands.lab_context import may_delete, run_on_lab
from pghalab.commands.parser import CommandParser


def add_arguments(parser: CommandParser) -> None:
    parser.describe(example="pghalab down -f")
    parser.add_argument("-f", dest="volumes", action="store_true", help="delete their data and snapshots too")
    parser.add_argument("--yes", action="store_true", help="do not ask for confirmation")
    parser.add_force()


def run(arguments: argparse.Namespace) -> int:
    """Remove the containers and the network. With `-f`, also delete the volumes, after asking for confirmation."""
    question = f"Delete all data and all snapshots of the lab {arguments.lab}?"
    if arguments.volumes and not asyncio.run(may_delete(arguments, question)):
        return 1
    title = "Remove all" if arguments.volumes else "Remove lab"
    return run_on_lab(arguments, lambda lab, report: lab.down(report, volumes=arguments.volumes), title=title)
