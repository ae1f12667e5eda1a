"""`pghalab rmvolumes` deletes the data of removed nodes."""

from __future__ import annotations

import argparse
import asyncio

from pghalab.commands.lab_context import may_delete, run_on_lab
from pghalab.commands.parser import CommandParser


def add_arguments(parser: CommandParser) -> None:
    parser.add_argument("--yes", action="store_true", help="do not ask for confirmation")
    parser.add_force()


def run(arguments: argparse.Namespace) -> int:
    """Ask for confirmation, and then remove the lab's volumes."""
    if not asyncio.run(may_delete(arguments, f"Delete all data of the lab {arguments.lab}?")):
        return 1
    return run_on_lab(arguments, lambda lab, report: lab.rmvolumes(report), title="Remove data")
