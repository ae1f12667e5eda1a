"""The command line: `pghalab` opens the console, `pghalab COMMAND` works without it.

It is parsed in two stages. The first needs only `command_table`, and finds the name of the command. Then the module of
that command is imported, and adds the arguments for the second stage.
"""

from __future__ import annotations

import argparse
import contextlib
import importlib
import sys
from collections.abc import Sequence
from pathlib import Path

from pghalab import __version__, out, suggested_commands
from pghalab.command_table import COMMAND_GROUPS, COMMANDS, COMMON_COMMANDS, Command
from pghalab.commands.parser import CommandParser
from pghalab.course.parsing.discovery import use_course
from pghalab.lab.host import environment, files, paths
from pghalab.lab.host.internal_error import report_internal_error
from pghalab.lab.host.log_file import setup_logging
from pghalab.lab.types import LabError


def main(argv: list[str] | None = None) -> int:
    """Run the command line and return its exit status."""
    out.configure_encoding()
    # Callers that pass arguments keep their environment.
    if argv is None:
        environment.remove_interfering()
        environment.prepare_textual()
        argv = sys.argv[1:]
    try:
        try:
            return _run(parse_arguments(argv))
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


def parse_arguments(argv: Sequence[str]) -> argparse.Namespace:
    """Return the parsed arguments; raises SystemExit for `--help` and for usage errors.

    `command` in the result is the chosen `Command`, or None for the console. `names_lab` is whether `--lab` was given.
    """
    arguments = _parse_both_stages(argv)
    arguments.names_lab = arguments.lab is not None
    if not arguments.names_lab:
        arguments.lab = suggested_commands.DEFAULT_LAB
    return arguments


def _parse_both_stages(argv: Sequence[str]) -> argparse.Namespace:
    main_parser = create_main_parser()
    arguments = main_parser.parse_args(argv, argparse.Namespace(command=None))
    # `REMAINDER` includes the `--` that may end the options before the command.
    if arguments.words[:1] == ["--"]:
        del arguments.words[0]
    if not arguments.words:
        return arguments
    name, *words = arguments.words
    if name not in COMMANDS:
        main_parser.error(f"unknown command {name!r} (choose from {', '.join(map(repr, COMMANDS))})")
    arguments.command = COMMANDS[name]
    # `arguments` keeps --lab and --course of the first stage, unless the words repeat them.
    return create_command_parser(arguments.command).parse_args(words, arguments)


def create_main_parser() -> CommandParser:
    """Return the parser of the first stage, which leaves the command and all that follows it in `words`."""
    parser = CommandParser(
        prog="pghalab",
        usage="pghalab [-h] [--version] [--lab NAME] [--course COURSE] [COMMAND ...]",
        summary="Learn PostgreSQL high availability. Without a command, the course opens.",
        add_help=False,
    )
    parser.tables["commands"] = {name: COMMANDS[name].summary for name in COMMON_COMMANDS}
    parser.tables["more commands (see pghalab COMMAND --help)"] = {
        group.lower(): " ".join(command.name for command in commands if command.name not in COMMON_COMMANDS)
        for group, commands in COMMAND_GROUPS.items()
    }
    # The usage line names these two, and the help has to fit on a terminal of 24 lines.
    parser.add_argument("-h", "--help", action="help", help=argparse.SUPPRESS)
    parser.add_argument("--version", action="version", version=f"pghalab {__version__}", help=argparse.SUPPRESS)
    parser.add_argument("--lab", metavar="NAME", help="lab to use (default: pgha)")
    parser.add_argument("--course", metavar="COURSE", help="folder or name of a course (default: the built-in one)")
    parser.add_argument("words", nargs=argparse.REMAINDER, help=argparse.SUPPRESS)
    return parser


def create_command_parser(command: Command) -> CommandParser:
    """Import a command's module, and return the parser for that command's arguments (the second stage)."""
    summary = f"{command.summary[0].upper()}{command.summary[1:]}."
    parser = CommandParser(prog=f"pghalab {command.name}", summary=summary)
    module = importlib.import_module(command.module)
    module.add_arguments(parser)
    # Some commands, such as `doctor`, have a --lab of their own.
    with contextlib.suppress(argparse.ArgumentError):
        parser.add_argument("--lab", metavar="NAME", help="lab to use (default: pgha)")
    if command.takes_course:
        parser.add_argument("--course", metavar="COURSE", help="folder or name of a course")
    parser.set_defaults(run=module.run)
    return parser


def _run(arguments: argparse.Namespace) -> int:
    """Run the command, or open the console without one."""
    command: Command | None = arguments.command
    setup_logging(read_only=command is not None and command.read_only)
    with (
        suggested_commands.use_lab(arguments.lab, suggested_commands.find_program(), arguments.course or ""),
        use_course(arguments.course),
    ):
        if command is None:
            from pghalab.commands.console import console

            return console(arguments.lab)
        status: int = arguments.run(arguments)
        return status


def _report(error: Exception) -> int:
    """Print an error and return the exit status."""
    if isinstance(error, OSError):
        error = _to_lab_error(error) or error
    if isinstance(error, LabError):
        out.say_error(error)
        return 1
    # The error may come from the module of a command, which is imported before the log is set up.
    setup_logging(read_only=True)
    return report_internal_error(error)


def _to_lab_error(error: OSError) -> LabError | None:
    """Convert an OSError to a LabError if the user can fix its cause; otherwise return None.

    Those causes are an unusable file in pghalab's state folder, a deleted current folder and a full disk.
    """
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
