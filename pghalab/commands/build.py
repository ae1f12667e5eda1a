"""`pghalab build` builds the image for the nodes."""

from __future__ import annotations

import argparse

from pghalab.commands.lab_context import run_on_lab
from pghalab.commands.parser import CommandParser


def add_arguments(parser: CommandParser) -> None:
    parser.add_argument("-i", dest="image", metavar="IMAGE", help="name of the image (default: the lab's)")


def run(arguments: argparse.Namespace) -> int:
    """Build the image."""
    return run_on_lab(
        arguments, lambda lab, report: lab.build(report), title="Build image", changes=False, creates=True
    )
