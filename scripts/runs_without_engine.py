"""Exits with 0 if pghalab needs no container engine for some arguments, which are given as one string."""

from __future__ import annotations

import argparse
import contextlib
import io
import shlex
import sys

from pghalab.cli import parse_arguments

COMMANDS_WITHOUT_ENGINE = ("ask", "export", "journal", "keys", "lint", "notes", "replay", "serve")


def needs_engine(arguments: argparse.Namespace) -> bool:
    """Return whether the parsed command uses the engine."""
    if arguments.command is None:
        return True
    name = arguments.command.name
    if name == "course":
        return arguments.action in ("try", "test")
    if name == "night":
        return arguments.name is not None
    return name not in COMMANDS_WITHOUT_ENGINE


def main(line: str) -> int:
    """Return the exit status."""
    try:
        words = shlex.split(line)
        with contextlib.redirect_stdout(io.StringIO()), contextlib.redirect_stderr(io.StringIO()):
            arguments = parse_arguments(words)
    except SystemExit as end:
        # --help and --version end with 0. Words that pghalab rejects may be meant for the shell, as in `run >log`.
        return 0 if end.code == 0 else 1
    except ValueError:
        return 1
    return 1 if needs_engine(arguments) else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
