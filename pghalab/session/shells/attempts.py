"""Decide whether a typed command was an attempt at a lesson's step, or was only used to look around."""

from __future__ import annotations

from collections.abc import Sequence
from difflib import get_close_matches

from pghalab.course.command_lines import split_commands
from pghalab.course.models import Step
from pghalab.course.run import split_command
from pghalab.course.steps import EVERY_NODE, CommandTarget
from pghalab.session.shells.misplaced_command import is_misplaced
from pghalab.session.shells.shell_commands import ShellCommand

MIN_SIMILARITY = 0.75
"""From this ratio on, a word is a misspelling of another. `ectd` and `etcd` just reach it."""


def is_attempt(step: Step, target: CommandTarget, command: ShellCommand) -> bool:
    """Return whether a typed command was meant as the step's command, which `target` gives with its node and user.

    Such an attempt has failed unless the step's checks (assertions about the live cluster) pass after it. The exit
    status alone does not show that, because it is 0 for any command that ends in `&`.
    """
    typed = _list_words(command.command)
    lines = [words for line in split_commands(target.command) if (words := _list_words(line))]
    if not typed or not lines or step.kind.is_setup:
        return False
    if is_misplaced(step, target, command):
        return True
    if command.status:
        return any(_resemble(typed[:1], words[:1]) for words in lines)
    last = lines[-1]
    if typed == last and len(lines) > 1 and target.node != EVERY_NODE:
        # The mistake is in an earlier line.
        return True
    # After another correct line, or any but the last one, the user may have more lines or more nodes to do.
    if typed in lines or command.is_navigation:
        return False
    return _resemble(typed[:1], last[:1]) and _resemble(typed, last)


def _resemble(typed: Sequence[str], expected: Sequence[str]) -> bool:
    """Return whether each typed word is one of the expected words, perhaps misspelled."""
    return all(get_close_matches(word, expected, n=1, cutoff=MIN_SIMILARITY) for word in typed)


def _list_words(command: str) -> list[str]:
    return [word for word in split_command(command) if word not in ("sudo", "nohup")]
