"""`pghalab replay` opens a recording in the console."""

from __future__ import annotations

import argparse
from pathlib import Path

from pghalab import out, suggested_commands
from pghalab.commands.console import open_recording
from pghalab.commands.parser import CommandParser, report_ignored_lab


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "Nothing is executed, and the recorded lab cannot be changed. To record your own lab: "
        "pghalab journal export --format recording FILE"
    )
    parser.add_argument("file", nargs="?", metavar="FILE", help="recording to open (default: the whole course)")


def run(arguments: argparse.Namespace) -> int:
    """Open the recording; raises LabError."""
    report_ignored_lab(arguments)
    files = [arguments.file] if arguments.file else []
    status = open_recording(*map(Path, files))
    if status == 0:
        out.say(f"To open the recording again: {suggested_commands.get_console_command('replay', *files)}")
    return status
