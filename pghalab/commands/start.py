"""`pghalab start` starts stopped nodes, and resumes paused ones."""

from __future__ import annotations

import argparse

from pghalab.commands.lab_context import run_on_lab
from pghalab.commands.parser import CommandParser


def add_arguments(parser: CommandParser) -> None:
    parser.add_force()


def run(arguments: argparse.Namespace) -> int:
    """Start the nodes."""
    return run_on_lab(arguments, lambda lab, report: lab.start(report), title="Start nodes")
