"""Identify the editor or pager that fills a shell, and name the keys that leave it."""

from __future__ import annotations

import logging
import time
from collections.abc import Mapping
from typing import Final

from pghalab.lab.types import LabError, Node
from pghalab.session.shells.shell_commands import ShellCommand

log = logging.getLogger(__name__)

LIST_PROCESSES: Final = "exec ps -e -o stat=,etimes=,comm="
TIMEOUT_SECONDS: Final = 10.0
_VIM: Final = ("Esc :wq Enter: save and quit Vim", "Esc :q! Enter: discard")
_LEAVE_KEYS: Final[Mapping[str, tuple[str, ...]]] = {
    "vi": _VIM,
    "vim": _VIM,
    "view": ("Esc :q! Enter: quit Vim",),
    "nano": ("Ctrl+X: quit nano",),
    "less": ("q: quit less",),
    "pager": ("q: quit the pager",),
    "top": ("q: quit top",),
    "watch": ("Ctrl+C: quit watch",),
}
"""The key hints for quitting each program, by process name."""


async def identify_program(command: ShellCommand, nodes: Mapping[str, Node]) -> None:
    """Set `command.leave_keys` to the key hints for quitting its program; empty if `ps` does not identify that.

    The command's text is not enough: `patronictl edit-config` and `psql` start the program of the user's choice.
    """
    node = nodes.get(command.node)
    if node is None:
        return
    switches = command.screen_switches
    try:
        listing = await node.run(LIST_PROCESSES, timeout=TIMEOUT_SECONDS)
    except LabError as error:
        log.info("the program in a shell stays unknown: %s", error)
        return
    if command.screen_switches == switches:
        command.leave_keys = find_leave_keys(listing.stdout, time.time() - command.at)


def find_leave_keys(listing: str, max_age: float) -> tuple[str, ...]:
    """Return the key hints for the known foreground program in a `ps` listing; empty unless there is exactly one.

    Only processes that are at most `max_age` seconds old count.
    """
    candidates = set()
    for line in listing.splitlines():
        match line.split():
            # ps counts whole seconds.
            case [state, age, name] if "+" in state and age.isdecimal() and int(age) <= max_age + 1:
                if name in _LEAVE_KEYS:
                    candidates.add(_LEAVE_KEYS[name])
    return candidates.pop() if len(candidates) == 1 else ()
