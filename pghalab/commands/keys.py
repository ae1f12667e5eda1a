"""`pghalab keys` lists the console's actions and their keys."""

from __future__ import annotations

import argparse

from pghalab.actions import KEY_CONTEXTS
from pghalab.commands.parser import CommandParser, report_ignored_lab
from pghalab.keymap import format_key, keys_of, load
from pghalab.lab.host.paths import user_settings_file
from pghalab.lab.ssh.shell import LEAVE_NAME
from pghalab.out import say, say_error


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "To change a key, use the action's id under [keymap] in the settings file.",
        exit_statuses={0: "the keymap is valid", 1: "the keymap has invalid entries"},
    )


def run(arguments: argparse.Namespace) -> int:
    """List the actions and their keys, mark those that the user has remapped, and report invalid keymap entries."""
    report_ignored_lab(arguments)
    keymap, problems = load()
    for name, place in KEY_CONTEXTS.items():
        say(place.title)
        for action in place.actions:
            id_ = f"{name}.{action.name}"
            key_names = "  ".join(map(format_key, keys_of(id_, keymap)))
            say(f"{'*' if id_ in keymap else ' '} {id_:<24} {key_names:<22} {action.label}".rstrip())
        say()
    say(f"To change keys, edit {user_settings_file()}. Your own keys are marked with * above. For example:")
    say('[keymap]\nlesson.run = "ctrl+r, R"')
    say(f"{LEAVE_NAME} always leaves `pghalab shell` and the full-screen shell. You cannot change this key.")
    for problem in problems:
        say_error(problem)
    return 1 if problems else 0
