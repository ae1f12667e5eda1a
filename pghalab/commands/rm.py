"""`pghalab rm` removes the nodes, but keeps their data."""

from __future__ import annotations

import argparse

from pghalab.commands.lab_context import run_on_lab
from pghalab.commands.parser import CommandParser


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "Keeps the data, and changed files in /etc, /home, /root, /srv, /usr/local and /var. Other changes, such as "
        "installed packages, are deleted."
    )
    parser.add_force()


def run(arguments: argparse.Namespace) -> int:
    """Remove the containers."""
    return run_on_lab(arguments, lambda lab, report: lab.rm(report), title="Remove nodes")
