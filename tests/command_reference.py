"""Write docs/reference/commands.md from the argument parsers: `python -m tests.command_reference`."""

from __future__ import annotations

import argparse
from pathlib import Path

from pghalab import cli
from pghalab.command_table import COMMAND_GROUPS, COMMANDS

PAGE = Path(__file__).parents[1] / "docs/reference/commands.md"
FORCE = "run even if a console controls this lab"
"""The help of the `--force` that many commands share. The page states it once."""
EXIT_STATUSES = {
    0: "success",
    1: "failure, with the reason on standard error",
    2: "unknown or missing argument",
    70: "internal error in pghalab",
    130: "interrupted with Ctrl+C",
}
"""The exit statuses of every command, unless its own help lists others."""


def to_markdown():
    """Return the page."""
    parsers = {name: cli.create_command_parser(command) for name, command in COMMANDS.items()}
    forcing = [
        f"`{name}`" for name, parser in parsers.items() if any(action.help == FORCE for action in parser._actions)
    ]
    lines = [
        "# Commands",
        "",
        "`pghalab` opens the console. The commands below work without it.",
        "",
        "| | |",
        "|---|---|",
        *(
            f"| {group} | {' · '.join(f'[{command.name}](#pghalab-{command.name})' for command in commands)} |"
            for group, commands in COMMAND_GROUPS.items()
        ),
        "",
        "Every command accepts `--help` and, to use a lab other than `pgha`, `--lab NAME`. A command that ignores "
        "`--lab`, such as `play` or `night`, prints a warning. `pghalab --course COURSE COMMAND` "
        "uses another course: a folder, or the name of an installed one.",
        "",
        f"With `--force`, these commands {FORCE}: {', '.join(forcing)}.",
        "",
        *_exit_statuses(EXIT_STATUSES),
        "",
        "Some commands give a status a meaning of their own, listed below.",
    ]
    for group, commands in COMMAND_GROUPS.items():
        lines += ["", f"## {group}"]
        for command in commands:
            lines += ["", f"### pghalab {command.name}", "", *_section(parsers[command.name])]
    return "\n".join(lines) + "\n"


def _section(parser):
    """Return the lines about a command."""
    # Every command has --help and --lab; `doctor` has a --lab of its own.
    arguments = [
        action
        for action in parser._actions
        if action.dest not in ("help", "lab", "course") and action.help != argparse.SUPPRESS
    ]
    positional = [action for action in arguments if not action.option_strings]
    usage = [parser.prog]
    if len(positional) < len(arguments):
        usage.append("[options]")
    usage.extend(map(_usage, positional))
    lines = [parser.summary]
    if parser.details:
        lines += ["", parser.details]
    lines += ["", f"    {parser.usage or ' '.join(usage)}"]
    if actions := parser.tables.get("actions"):
        lines += ["", "| Action | Description |", "|---|---|"]
        lines += [f"| `{action}` | {purpose} |" for action, purpose in actions.items()]
    if listed := [action for action in arguments if action.help != FORCE]:
        lines += ["", "| Option | Description |", "|---|---|"]
        lines += [f"| `{_name(action)}` | {action.help} |" for action in listed]
    if parser.exit_statuses:
        lines += ["", *_exit_statuses(parser.exit_statuses)]
    if parser.example:
        lines += ["", f"Example: `{parser.example}`"]
    return lines


def _exit_statuses(statuses):
    rows = (f"| {number} | {meaning} |" for number, meaning in statuses.items())
    return ["| Exit status | Meaning |", "|---|---|", *rows]


def _name(action):
    """Return an option with its value, or the name of an argument, for a cell of a table."""
    if not action.option_strings:
        name = _value(action)
    elif action.nargs == 0:
        name = action.option_strings[0]
    else:
        name = f"{action.option_strings[0]} {_usage(action)}"
    return name.replace("|", "\\|")


def _usage(action):
    return {"?": "[{}]", "*": "[{}...]", "+": "{}..."}.get(action.nargs, "{}").format(_value(action))


def _value(action):
    return action.metavar or "|".join(action.choices)


if __name__ == "__main__":
    PAGE.write_text(to_markdown(), encoding="utf-8")
