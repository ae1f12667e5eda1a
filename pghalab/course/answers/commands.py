"""Resolve a reference to a step's command, so that an answer page or the cheat sheet can quote it.

A reference is the id of a lesson's step, optionally with words that select a part of its command. Values that exist
only in the lab are replaced by generic names, such as `LEADER`.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from pghalab.course.command_lines import split_commands
from pghalab.course.models import Course, Lesson, Step
from pghalab.course.node_names import LESSON_PREFIX
from pghalab.course.step_lookup import find_practice_lesson
from pghalab.course.templating import PLACEHOLDER

GAP: Final = "…"
"""The wildcard for any text, in a reference to a command and in a log message that an answer explains."""
ASK: Final = "ask "
"""The beginning of an entry of the cheat sheet that names an answer, and not a step."""
_NODE: Final = re.compile(rf"\b{LESSON_PREFIX}(\d+)\b")


class UnknownCommand(Exception):
    """A reference names no command of a step."""


def find_command(course: Course, reference: str) -> tuple[Step, str]:
    """Return the step and the command for `STEP`, `STEP: first words` or `STEP: first words … last words`.

    Raises UnknownCommand.
    """
    name, _, words = (part.strip() for part in reference.partition(":"))
    try:
        step = course.step(course.get_full_id(name))
    except KeyError:
        raise UnknownCommand(f"the course has no step `{name}`") from None
    return step, _select_command(name, step.kind.target.command, words)


def find_sheet_command(course: Course, reference: str) -> tuple[Lesson, str]:
    """Return the lesson and the command, with generic names, for an entry of the sheet; raises UnknownCommand."""
    if not reference.startswith(ASK):
        step, command = find_command(course, reference)
        return course.lesson_of(step.id), replace_lab_values(command, course.definition.answer_names)
    name = reference.removeprefix(ASK)
    answer = course.find_answer(name)
    lesson = None if answer is None else find_practice_lesson(course, answer)
    if lesson is None:
        raise UnknownCommand(f"the course has no answer `{name}` with a `lesson`")
    return lesson, f"pghalab {reference}"


def _select_command(name: str, text: str, words: str) -> str:
    """Return the part of a step's command that some words select, by default all of it; raises UnknownCommand."""
    text = text.strip()
    if not text:
        raise UnknownCommand(f"the step `{name}` has no command")
    if not words:
        return text
    first, _, last = (part.strip() for part in words.partition(GAP))
    start = re.search(rf"^{re.escape(first)}", text, re.MULTILINE)
    if start is None:
        raise UnknownCommand(f"no line of the step `{name}` begins with `{first}`")
    command = split_commands(text[start.start() :])[0]
    if not last:
        return command
    end = command.find(last, len(first))
    if end < 0:
        raise UnknownCommand(f"the command `{first}` of the step `{name}` does not contain `{last}`")
    return command[: end + len(last)]


def replace_lab_values(command: str, names: Mapping[str, str]) -> str:
    """Return a command with generic names in place of the lab's values, so that it fits any cluster.

    `names` maps a literal text, or the name of a `{{placeholder}}`, to its replacement. Other placeholders are put in
    capitals, and a node name such as `pgha1` becomes `SERVER1`.
    """
    command = PLACEHOLDER.sub(lambda match: names.get(match[1], match[1].upper()), command)
    if names:
        texts = "|".join(map(_to_word_pattern, sorted(names, key=len, reverse=True)))
        command = re.sub(texts, lambda match: names[match[0]], command)
    return _NODE.sub(r"SERVER\1", command)


def _to_word_pattern(text: str) -> str:
    """Return a pattern that finds a text, but not as the end or the beginning of a longer word."""
    start = r"(?<!\w)" if re.match(r"\w", text) else ""
    return rf"{start}{re.escape(text)}(?!\w)"
