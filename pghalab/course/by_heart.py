"""Recognise the commands that a course wants its users to know by heart, in steps and in typed text.

`by_heart` in `course.yaml` lists such commands; they are the *listed* commands here. Once a user has typed one, a later
step shows only its purpose, and asks the user to recall the command. A *form* is a listed command alone, or with one
further option or positional argument. A user is asked to recall only forms that they have typed.
"""

from __future__ import annotations

import re
from collections.abc import Collection
from itertools import pairwise

from pghalab.course.models import Step
from pghalab.course.run import split_command
from pghalab.course.steps import EVERY_NODE

_SEPARATOR = re.compile(r"[;&|\n]")
_DOES_MORE = re.compile(r"[;&\n]|\|\||<<|\s>")
"""Matches a second line, a second command or a redirection, which a listed command's purpose would not describe."""
_OPTION = re.compile(r"(?<![\w-])--?\w[\w-]*")
_REDIRECTION = re.compile(r"\s\d?>.*")


def list_used_commands(by_heart: Collection[str], text: str) -> list[str]:
    """Return the listed commands that occur in a text of one or more commands."""
    commands = _SEPARATOR.split(text.replace("\\\n", ""))
    return [listed for listed in by_heart if any(_is_use_of(listed, command) for command in commands)]


def list_practised_forms(by_heart: Collection[str], text: str) -> set[str]:
    """Return the forms of the listed commands that a user has practised by typing this text."""
    practised: set[str] = set()
    for command in _SEPARATOR.split(text.replace("\\\n", "")):
        for listed in list_used_commands(by_heart, command):
            practised |= _list_forms(listed, _REDIRECTION.sub("", command))
    return practised


def can_recall(listed: str, command: str, practised: Collection[str]) -> bool:
    """Return whether a step can ask the user to recall `command`, which is a use of the command `listed`.

    All its forms must be in `practised`. A pipeline never qualifies, because the purpose does not describe its filter.
    """
    return "|" not in command and _list_forms(listed, command).issubset(practised)


def _list_forms(listed: str, command: str) -> set[str]:
    """Return the forms in `command`: `listed` alone, with each further option, and with each argument's position.

    `patronictl restart shop pgha2 --force` has `patronictl restart --force`, `… <1>` and `… <2>`. Values are left out,
    because one may be a password. The word after an option counts as its value.
    """
    required = _list_words(listed)
    arguments = [
        word
        for before, word in pairwise(_list_words(command))
        if word not in required and not word.startswith("-") and not _takes_value(before)
    ]
    options = _list_options(command) - _list_options(listed)
    places = (f"<{place}>" for place in range(1, len(arguments) + 1))
    return {listed, *(f"{listed} {part}" for part in (*options, *places))}


def _takes_value(word: str) -> bool:
    return word.startswith("-") and "=" not in word


def find_recallable_command(by_heart: Collection[str], step: Step, command: str) -> str:
    """Return the listed command that `command` uses, if the step may hide it for recall; otherwise an empty string.

    Exercises do not qualify, because they hide their whole solution anyway. Nor do setup steps, or a command for every
    node, which cannot be typed in one shell.
    """
    kind = step.kind
    if kind.exercise or kind.is_setup or kind.target.node == EVERY_NODE or _DOES_MORE.search(command):
        return ""
    matching = list_used_commands(by_heart, command.partition("|")[0])
    return max(matching, key=lambda listed: len(listed.split()), default="")


def _is_use_of(listed: str, command: str) -> bool:
    """Return whether a command runs the same program, with all arguments of the listed one and any others."""
    required = _list_words(listed)
    words = _list_words(command)
    return bool(words) and words[:1] == required[:1] and set(required) <= set(words) and "--help" not in words


def _list_options(text: str) -> set[str]:
    return set(_OPTION.findall(text))


def _list_words(command: str) -> list[str]:
    return [word for word in split_command(command.strip()) if word != "sudo"]
