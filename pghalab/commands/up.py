"""`pghalab up` creates and starts the nodes."""

from __future__ import annotations

import argparse
import getpass
import sys

from pghalab.commands.lab_context import run_on_lab
from pghalab.commands.parser import CommandParser
from pghalab.lab.settings import DEFAULT_IMAGE
from pghalab.lab.types import LabError


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "Existing nodes are started. Those of another pghalab release are recreated with their data, from a new image. "
        "With `-p -`, pghalab asks for the password of the postgres superuser, or reads it from standard input.",
        example="pghalab up -n 5 -c pgha -w pghanet -s 192.168.50",
    )
    parser.add_argument("-n", dest="nodes", type=int, metavar="NUMBER", help="number of nodes (default: 5)")
    parser.add_network_options()
    parser.add_argument("-i", dest="image", metavar="IMAGE", help=f"image to use (default: {DEFAULT_IMAGE})")
    parser.add_argument("-p", dest="password", metavar="-", help="ask for the postgres password (default: random)")
    parser.add_argument(
        "-m", dest="auth_method", action="store_const", const="md5", help="store passwords as md5, not scram-sha-256"
    )
    parser.add_argument(
        "--open", dest="open_network", action="store_const", const=True, help="accept connections from any host"
    )
    parser.add_argument(
        "--no-open",
        dest="open_network",
        action="store_const",
        const=False,
        help="accept only nodes and pghalab (default)",
    )
    parser.add_force()


def run(arguments: argparse.Namespace) -> int:
    """Create and start the nodes."""
    if arguments.password is not None:
        arguments.password = _read_password(arguments.password)
    return run_on_lab(
        arguments, lambda lab, report: lab.up(report, auto=arguments.auto), title="Create nodes", creates=True
    )


def _read_password(value: str) -> str:
    """Return the password that `-p -` asks for; raises LabError."""
    if value != "-":
        raise LabError(
            "A password on the command line is visible to every user of this machine.",
            fix="Choose another password and use `-p -`: pghalab then asks for it, or reads it from standard input.",
        )
    if not sys.stdin.isatty():
        return sys.stdin.readline().rstrip("\r\n")
    try:
        password = getpass.getpass("Password of the postgres superuser: ")
        repeated = getpass.getpass("Repeat the password: ")
    except (UnicodeDecodeError, EOFError):
        fix = "Try again, and use only printable ASCII characters."
        raise LabError("Cannot read the password.", fix=fix) from None
    if repeated != password:
        raise LabError("The passwords do not match.", fix="Try again.")
    return password
