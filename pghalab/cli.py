"""The command line: `pghalab` opens the console, `pghalab COMMAND` works without it."""

from __future__ import annotations

import argparse
import contextlib
import importlib
import sys

from pghalab import __version__, advice, out
from pghalab.commands import COMMAND_GROUPS, COMMANDS, Command
from pghalab.commands.parser import CommandParser
from pghalab.lab.host import environment

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any

    from pghalab.lab.types import LabError

EXIT_STATUSES = {
    0: "success",
    1: "failure, with the reason on standard error",
    2: "unknown or missing argument",
    70: "internal error in pghalab",
    130: "interrupted with Ctrl+C",
}
"""The exit statuses of every command, unless its own help lists others."""
FIRST_STEPS = {
    "pghalab": "learn: build, break and repair a cluster",
    "pghalab demo": "teach: present the lessons on a live cluster",
    "pghalab drill -- COMMAND": "test your application: does it survive a failover?",
}


def parser(argv: list[str] | None = None) -> CommandParser:
    """Return the parser of the command line; with `argv`, only with the command that it names, which is faster."""
    root = CommandParser(
        prog="pghalab",
        usage="pghalab [-h] [--version] [--lab NAME] [--course COURSE] [COMMAND ...]",
        summary="Learn PostgreSQL high availability on a real cluster. Without a command, the console opens.",
    )
    root.describe(example="pghalab --lab demo run --all", exit_statuses=EXIT_STATUSES)
    root.commands = COMMAND_GROUPS
    root.first_steps = FIRST_STEPS
    root.add_argument("--lab", default="pgha", metavar="NAME", help="lab to use (default: pgha)")
    root.add_argument("--course", metavar="COURSE", help="folder or name of a course (default: the built-in one)")
    root.add_argument("--version", action="version", version=f"pghalab {__version__}", help="show the version")
    commands = root.add_subparsers(prog="pghalab", dest="command", metavar="COMMAND", help=argparse.SUPPRESS)
    for command in COMMANDS if argv is None else _find_commands(argv):
        summary = command.summary
        command_parser = commands.add_parser(command.name, help=summary, summary=f"{summary[0].upper()}{summary[1:]}.")
        _load_function("arguments", f"define_{command.name}")(command_parser)
        # `doctor`, `play`, `night` and `drill` have a --lab of their own.
        with contextlib.suppress(argparse.ArgumentError):
            # Without a default, it keeps the name given before the command.
            command_parser.add_argument(
                "--lab", default=argparse.SUPPRESS, metavar="NAME", help="lab to use (default: pgha)"
            )
        if command.takes_course:
            command_parser.add_argument(
                "--course", default=argparse.SUPPRESS, metavar="COURSE", help="folder or name of a course"
            )
    return root


def _find_commands(argv: list[str]) -> Sequence[Command]:
    """Return the command that the arguments name, none without one, or all if it is unknown: the error lists them."""
    # The word after --lab or --course is a name.
    words = [word for before, word in zip(["", *argv], argv, strict=False) if before not in ("--lab", "--course")]
    name = next((word for word in words if not word.startswith("-")), None)
    if name is None:
        return ()
    return [command for command in COMMANDS if command.name == name] or COMMANDS


def _load_function(module: str, function: str) -> Callable[[Any], Any]:
    """Import a module of the commands only now, because `--help` and the other commands would wait for it."""
    loaded: Callable[[Any], Any] = getattr(importlib.import_module(f"pghalab.commands.{module}"), function)
    return loaded


def main(argv: list[str] | None = None) -> int:
    """Run the command line and return its exit status."""
    out.configure_encoding()
    try:
        try:
            if argv is None:
                # Callers that pass arguments keep their environment.
                environment.remove_interfering()
            return _run(sys.argv[1:] if argv is None else argv)
        finally:
            out.flush()
    except KeyboardInterrupt:
        return 130
    except BrokenPipeError:
        out.discard_output()
        return 1
    except out.OutputError as error:
        out.discard_output()
        out.say_error(error)
        return 1
    except Exception as error:
        return _report(error)


def _run(argv: list[str]) -> int:
    from pghalab.lab.host.log_file import setup_logging

    arguments = parser(argv).parse_args(argv)
    command = next((command for command in COMMANDS if command.name == arguments.command), None)
    setup_logging(read_only=command is not None and command.read_only)
    lab = getattr(arguments, "lab_to_check", None) or arguments.lab
    with advice.use_lab(lab, advice.find_program(), arguments.course or ""), _use_course(arguments.course):
        if command is None:
            status: int = _load_function("console", "console")(arguments.lab)
        else:
            status = _load_function(command.module, command.function)(arguments)
        return status


def _use_course(name: str | None) -> contextlib.AbstractContextManager[None]:
    """Return a context with the course that the user named; its module is not needed without one."""
    if name is None:
        return contextlib.nullcontext()
    from pghalab.course.reading.selection import use_course

    return use_course(name)


def _to_lab_error(error: OSError) -> LabError | None:
    """Return the error for an unusable state file, a deleted current folder or a full disk; else None."""
    from pathlib import Path

    from pghalab.lab.host import files, paths
    from pghalab.lab.types import LabError

    # `os.rename` names two files. The second one could not be replaced.
    name = error.filename2 or error.filename
    if isinstance(name, str) and Path(name).is_relative_to(paths.state_root()):
        return files.unusable_file(Path(name), error)
    if isinstance(error, FileNotFoundError) and not Path(name or "").is_absolute():
        try:
            paths.find_current_folder()
        except LabError as deleted:
            return deleted
    return files.disk_full_error(error)


def _report(error: Exception) -> int:
    """Print an error and return the exit status."""
    from pghalab.lab.host.internal_error import report_internal_error
    from pghalab.lab.types import LabError

    if isinstance(error, OSError):
        error = _to_lab_error(error) or error
    if isinstance(error, LabError):
        out.say_error(error)
        return 1
    return report_internal_error(error)
