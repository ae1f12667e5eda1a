"""Rewrite the pghalab commands that messages and lessons suggest, so that the user can paste them.

A suggestion such as `pghalab up` gets the program's path and the current `--lab` and `--course` where it needs them.
Some commands have a separate lab with a fixed name.
"""

from __future__ import annotations

import re
import shlex
import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from pghalab.command_table import COMMANDS

DEFAULT_LAB = "pgha"
NIGHT_LAB = "pgon"
"""The lab for on-call exercises (`pghalab night`), which thus leave the user's cluster untouched.

Its name has the same length as `DEFAULT_LAB`, which the lessons use.
"""
DRILL_LAB = "pgdr"
"""The default lab of `pghalab drill`, the failover test of the user's application."""
PLAY_LAB = "pgif"
"""The lab of `pghalab play`, the sandbox for injecting failures."""
REPLAY_LAB = "replay"
"""The lab name under which a recording is shown."""
_LAB_COMMANDS = [command.name for command in COMMANDS.values() if command.uses_lab]
_COMMAND = re.compile(rf"(?<![\w/.-])pghalab (?P<lab>--lab \S+ )?(?=(?P<command>{'|'.join(_LAB_COMMANDS)})\b)")
MENU_EQUIVALENTS = {
    "up": "Create nodes", "up --auto": "Create on free subnet", "start": "Start nodes", "stop": "Stop nodes",
    "restart": "Restart nodes", "snapshot": "Save snapshot…", "snapshots": "Manage snapshots…",
    "restore": "Manage snapshots…",
}  # fmt: skip
"""For each command, the title of the equivalent entry in the console's lab menu."""
_IN_CONSOLE = re.compile(
    rf"(?P<tick>`?)pghalab (?P<command>{'|'.join(sorted(MENU_EQUIVALENTS, reverse=True))})\b(?P=tick)(?! --?[a-z])"
)
_NAME = "pghalab"
_program = _NAME
_lab = DEFAULT_LAB
_course = ""
_has_program = True


@contextmanager
def use_lab(lab: str, program: str = _NAME, course: str = "", *, has_program: bool = True) -> Iterator[None]:
    """Set the lab, the program name and the course for suggested commands until the context exits.

    `has_program` is False for a user without a command line, such as a participant in a class. Suggested commands are
    then replaced by the equivalent entries of the console's lab menu.
    """
    global _lab, _program, _course, _has_program
    before = _lab, _program, _course, _has_program
    _lab = lab
    _program = program
    _course = course
    _has_program = has_program
    try:
        yield
    finally:
        _lab, _program, _course, _has_program = before


def add_lab_option(text: str) -> str:
    """Add `--lab NAME` to the pghalab commands in a text, unless the lab is the default one."""
    return _rewrite(text, _NAME)


def complete_commands(text: str) -> str:
    """Complete the pghalab commands in a text with the program's path and the lab, ready to paste."""
    return _rewrite(text, _program)


def get_console_command(*arguments: str) -> str:
    """Return the command that reopens this console with its lab and course, ready to paste.

    If `arguments` are given, return the program followed by only these arguments.
    """
    if arguments:
        return shlex.join((_program, *arguments))
    words = [_program]
    if _lab != DEFAULT_LAB:
        words += ["--lab", _lab]
    if _course:
        words += ["--course", _course]
    return shlex.join(words)


def find_program() -> str:
    """Return the command that starts pghalab in the user's shell: its name if it is in `PATH`, else its path."""
    script = Path(sys.executable).parent / _NAME
    if shutil.which(_NAME) or not script.exists():
        return _NAME
    try:
        here = Path.cwd()
    except FileNotFoundError:  # The shell is in a deleted folder.
        return str(script)
    # A server runs in the root directory, but its users do not.
    is_below = here != Path(here.anchor) and script.is_relative_to(here)
    return str(script.relative_to(here)) if is_below else str(script)


def _rewrite(text: str, program: str) -> str:
    if not _has_program:
        text = _IN_CONSOLE.sub(lambda match: f"“{MENU_EQUIVALENTS[match['command']]}” in the lab menu (L)", text)
    option = "" if _lab == DEFAULT_LAB else f"--lab {_lab} "
    course = f"--course {shlex.quote(_course)} " if _course else ""

    def complete(match: re.Match[str]) -> str:
        command = COMMANDS[match["command"]]
        return f"{program} {match['lab'] or option}{course if command.takes_course else ''}"

    return _COMMAND.sub(complete, text)
