"""The command line: `pghalab` opens the console, `pghalab COMMAND` works without it."""

from __future__ import annotations

import argparse
import atexit
import contextlib
import gc
import sys

from pghalab import __version__, advice, out
from pghalab.commands import COMMAND_GROUPS, COMMANDS, Command
from pghalab.commands.parser import CommandParser
from pghalab.lab.host import environment

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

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
        _define_arguments(command, command_parser)
    return root


def _define_arguments(command: Command, command_parser: CommandParser) -> None:
    # The console and `pghalab --help` start without this module.
    from pghalab.commands.arguments import DEFINITIONS

    define = DEFINITIONS[command.name]
    define(command_parser)
    # Some commands, such as `doctor`, have a --lab of their own.
    with contextlib.suppress(argparse.ArgumentError):
        # Without a default, it keeps the name given before the command.
        command_parser.add_argument(
            "--lab", default=argparse.SUPPRESS, metavar="NAME", help="lab to use (default: pgha)"
        )
    if command.takes_course:
        command_parser.add_argument(
            "--course", default=argparse.SUPPRESS, metavar="COURSE", help="folder or name of a course"
        )


def _find_commands(argv: list[str]) -> Sequence[Command]:
    """Return the command that the arguments name, none without one, or all if it is unknown: the error lists them."""
    # The word after --lab or --course is a name.
    words = [word for before, word in zip(["", *argv], argv, strict=False) if before not in ("--lab", "--course")]
    name = next((word for word in words if not word.startswith("-")), None)
    if name is None:
        return ()
    return [command for command in COMMANDS if command.name == name] or COMMANDS


def load_command(name: str) -> Callable[[argparse.Namespace], int]:
    """Return the function of a command. It is imported only now, so that the other commands do not wait for it."""
    function: Callable[[argparse.Namespace], int]
    match name:
        case "ask":
            from pghalab.commands.ask import ask as function
        case "build":
            from pghalab.commands.lab import build as function
        case "class":
            from pghalab.commands.classroom import class_ as function
        case "course":
            from pghalab.commands.courses import course as function
        case "demo":
            from pghalab.commands.demo import demo as function
        case "doctor":
            from pghalab.commands.doctor import doctor as function
        case "down":
            from pghalab.commands.lab import down as function
        case "drill":
            from pghalab.commands.drill import drill as function
        case "export":
            from pghalab.commands.export import export as function
        case "goto":
            from pghalab.commands.run import goto as function
        case "journal":
            from pghalab.commands.journal import journal as function
        case "keys":
            from pghalab.commands.keys import keys as function
        case "lint":
            from pghalab.commands.lint import lint as function
        case "ls":
            from pghalab.commands.lab import ls as function
        case "night":
            from pghalab.commands.night import night as function
        case "notes":
            from pghalab.commands.notes import notes as function
        case "play":
            from pghalab.commands.play import play as function
        case "rehearse":
            from pghalab.commands.rehearse import rehearse as function
        case "replay":
            from pghalab.commands.console import replay as function
        case "reset":
            from pghalab.commands.run import reset as function
        case "restart":
            from pghalab.commands.lab import restart as function
        case "restore":
            from pghalab.commands.snapshots import restore as function
        case "rm":
            from pghalab.commands.lab import rm as function
        case "rmvolumes":
            from pghalab.commands.lab import rmvolumes as function
        case "run":
            from pghalab.commands.run import run as function
        case "serve":
            from pghalab.commands.serve import serve as function
        case "shell":
            from pghalab.commands.shell import shell as function
        case "snapshot":
            from pghalab.commands.snapshots import snapshot as function
        case "snapshots":
            from pghalab.commands.snapshots import snapshots as function
        case "start":
            from pghalab.commands.lab import start as function
        case "status":
            from pghalab.commands.status import status as function
        case "stop":
            from pghalab.commands.lab import stop as function
        case "up":
            from pghalab.commands.lab import up as function
        case _:
            raise KeyError(name)
    return function


def main(argv: list[str] | None = None) -> int:
    """Run the command line and return its exit status."""
    out.configure_encoding()
    try:
        try:
            if argv is None:
                # Callers that pass arguments keep their environment.
                environment.remove_interfering()
                environment.prepare_textual()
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
    arguments = parser(argv).parse_args(argv)
    command = next((command for command in COMMANDS if command.name == arguments.command), None)
    if command is not None and command.is_brief:
        with _skip_garbage_collection():
            return _run_command(command, arguments)
    return _run_command(command, arguments)


@contextlib.contextmanager
def _skip_garbage_collection() -> Iterator[None]:
    """Collect no garbage in this context or at the exit, which would take a tenth of a brief command's time."""
    # The last collection skips frozen objects.
    atexit.register(gc.freeze)
    gc.disable()
    try:
        yield
    finally:
        gc.enable()


def _run_command(command: Command | None, arguments: argparse.Namespace) -> int:
    """Run a command, or open the console without one."""
    from pghalab.lab.host.log_file import setup_logging

    setup_logging(read_only=command is not None and command.read_only)
    lab = getattr(arguments, "lab_to_check", None) or arguments.lab
    with advice.use_lab(lab, advice.find_program(), arguments.course or ""), _use_course(arguments.course):
        if command is None:
            from pghalab.commands.console import console

            return console(arguments.lab)
        function = load_command(command.name)
        return function(arguments)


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
