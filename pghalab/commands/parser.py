"""The argument parser of the commands."""

from __future__ import annotations

import argparse
import os
import sys
import textwrap
from collections.abc import Mapping, Sequence
from typing import Any

from pghalab import out
from pghalab.suggested_commands import DEFAULT_LAB


class CommandParser(argparse.ArgumentParser):
    """An argument parser whose help has details, exit statuses and an example."""

    def __init__(self, *, summary: str = "", **options: Any) -> None:
        super().__init__(formatter_class=_HelpFormatter, **options)
        self.summary = summary
        self.details = ""
        self.example = ""
        self.exit_statuses: Mapping[int, str] = {}
        """What this command's exit statuses mean, if they are not the common ones."""
        self.tables: dict[str, Mapping[str, str]] = {}
        """The tables that the help shows before the options, by heading. Each row has a name and a description."""

    def describe(self, details: str = "", *, example: str = "", exit_statuses: Mapping[int, str] | None = None) -> None:
        """Set what the help shows besides the summary and the arguments."""
        self.details = details
        self.example = example
        self.exit_statuses = exit_statuses or {}

    def add_force(self) -> None:
        """Add `--force`, for a command that changes the lab."""
        self.add_argument("--force", action="store_true", help="run even if a console controls this lab")

    def add_no_undo(self) -> None:
        """Add `--no-undo`, for a command that can replace the user's data or progress."""
        self.add_argument("--no-undo", action="store_true", help="do not save the lab for an undo")

    def add_network_options(self) -> None:
        """Add the options that give new nodes other names and addresses."""
        self.add_argument("-c", dest="prefix", metavar="NAME", help="prefix of node names (default: the lab's name)")
        self.add_argument(
            "-w", dest="network", metavar="NETWORK", help="network to create (default: the lab's name + net)"
        )
        self.add_argument("-s", dest="subnet", metavar="SUBNET", help="first three octets (default: 192.168.50)")
        self.add_argument("--auto", action="store_true", help="use a free subnet and free names")

    def add_actions(self, actions: Mapping[str, str], *, default: str, hidden: Sequence[str] = ()) -> None:
        """Add the positional argument `action`, which selects a subcommand, and a line of help for each of `actions`.

        `default` is what the command does without an action. Only pghalab itself uses the `hidden` ones.
        """
        self.tables["actions"] = actions
        names = [usage.split()[0] for usage in actions]
        self.add_argument(
            "action",
            nargs="?",
            choices=(*names, *hidden),
            metavar="|".join(names),
            help=f"what to do (default: {default})",
        )

    def format_help(self) -> str:
        """Return the help, wrapped for the terminal."""
        paragraphs = [textwrap.fill(text, _width()) for text in (self.summary, self.details) if text]
        tables = [_format_table(heading, rows) for heading, rows in self.tables.items()]
        self.description = "\n\n".join(paragraphs + tables)
        endings = []
        if self.exit_statuses:
            statuses = {str(number): meaning for number, meaning in self.exit_statuses.items()}
            endings.append(_format_table("exit status", statuses))
        if self.example:
            endings.append(f"Example: {self.example}")
        self.epilog = "\n\n".join(endings)
        return super().format_help()

    def parse_known_args(self, args: Any = None, namespace: Any = None) -> Any:
        """Parse the arguments; unknown ones end the program with the usage of their command."""
        parsed, unknown = super().parse_known_args(args, namespace)
        if unknown:
            unknown = self._assign_late_arguments(parsed, unknown)
        if unknown:
            self.error(f"unrecognized arguments: {' '.join(unknown)}; see {self.prog} --help")
        return parsed, unknown

    def _assign_late_arguments(self, parsed: argparse.Namespace, unknown: list[str]) -> list[str]:
        """Assign leftover words to unset optional positionals, which argparse does not fill after the first option."""
        missing = [
            action
            for action in self._actions
            if action.nargs == "?"
            and not action.option_strings
            and action.choices is None
            and getattr(parsed, action.dest, None) == action.default
        ]
        # `-` is standard output, and after `--` no word is an option.
        only_arguments = unknown[0] == "--"
        words = unknown[1:] if only_arguments else unknown
        options = [word for word in words if word.startswith("-") and word != "-"]
        if len(words) > len(missing) or (options and not only_arguments):
            return unknown
        for action, word in zip(missing, words, strict=False):
            setattr(parsed, action.dest, word)
        return []

    def _print_message(self, message: str, file: object = None) -> None:
        # Messages quote what the user typed, which may contain control characters.
        if not message:
            return
        if file is sys.stdout:
            out.say(message, end="")
        else:
            out.say_error(message, end="")


class _HelpFormatter(argparse.RawDescriptionHelpFormatter):
    """Keeps the line breaks of descriptions, and wraps the rest of the help at the width from `_width`."""

    def __init__(self, prog: str) -> None:
        super().__init__(prog, width=_width())


def _format_table(heading: str, rows: Mapping[str, str]) -> str:
    width = max(map(len, rows))
    return "\n".join([f"{heading}:", *(f"  {name:<{width}}  {text}" for name, text in rows.items())])


def _width() -> int:
    # argparse would prefer an exported COLUMNS, which is wrong after the terminal is resized.
    try:
        columns = os.get_terminal_size().columns
    except OSError:
        columns = 80
    return max(columns, 40) - 2


def report_ignored_lab(arguments: argparse.Namespace, reason: str = "This command uses no lab.") -> None:
    """Warn that `--lab` has no effect, if the command line has it."""
    if arguments.names_lab:
        out.say_error(f"`--lab {arguments.lab}` is ignored. {reason}")


def choose_scratch_lab(arguments: argparse.Namespace, own_lab: str) -> str:
    """Return the lab for a command that replaces its lab's data.

    That is the lab that `--lab` names, except for the default lab, which has the user's work. Instead of that one, the
    command gets `own_lab`, the lab that is reserved for it.
    """
    if arguments.lab != DEFAULT_LAB:
        return str(arguments.lab)
    report_ignored_lab(arguments, f"This command would replace its data, so it uses the lab {own_lab}.")
    return own_lab
