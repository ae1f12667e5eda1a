"""Lint a course's answers: their commands must be tested, and must fit any cluster.

A command counts as tested if a step of the course runs it, or if the answer's key `tested_by` maps the command's first
words to a test that runs it.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from pghalab.course.answers.commands import UnknownCommand, find_sheet_command, replace_lab_values
from pghalab.course.command_lines import split_commands
from pghalab.course.definition import get_course_id, to_local_id
from pghalab.course.models import Answer, Course, Problem
from pghalab.course.name_suggestions import suggest
from pghalab.course.node_names import LESSON_PREFIX
from pghalab.course.parsing.answer_file import REFERENCE
from pghalab.course.parsing.builtin_answer_lint import MAX_PROCEDURES, check_builtin_answer
from pghalab.course.parsing.cascading_errors import are_ids_known, mentions_key
from pghalab.course.step_lookup import find_lesson_or_step
from pghalab.course.templating import LabNames
from pghalab.lab.types import LabError
from pghalab.markdown import create_parser

_SHELLS: Final = ("", "sh", "bash", "shell", "console")
"""The languages of a code block with commands."""
_LAB_VALUE: Final = re.compile(rf"\b{LESSON_PREFIX}(?:\d+|_\w+)?\b|{re.escape(LabNames().subnet)}\.\d+")
_WORD: Final = re.compile(r"""[^\s"'`]+""")
_PROGRAM: Final = re.compile(r"^(?:sudo )?([a-z][\w.-]*) ", re.MULTILINE)


def check_answers(course: Course) -> Iterator[Problem]:
    """Yield the problems of a course's answers, of the steps that show them, and of its cheat sheet.

    The cheat sheet is the list of commands under `sheet` in `course.yaml`. Answers that the course inherits from
    another course are not checked.
    """
    answers = [answer for answer in course.answers if get_course_id(answer.id) == course.definition.id]
    for answer in answers:
        yield from _to_problems(course, answer, [*_check_lesson(course, answer), *_check_names(answer)])
    yield from _check_steps(course)
    if course.has_unread_commands or not are_ids_known(course):
        return
    if any(answer.is_builtin for answer in answers):
        yield from _check_builtin_answers(course, answers)
    else:
        yield from _check_commands_are_tested(course, answers)
    yield from _check_sheet(course)


def _to_problems(course: Course, answer: Answer, messages: Iterable[tuple[int, str]]) -> Iterator[Problem]:
    for line, message in messages:
        if not mentions_key(message, answer.unread_keys):
            yield Problem(answer.path, line, course.definition.to_author_names(message))


def _check_builtin_answers(course: Course, answers: Sequence[Answer]) -> Iterator[Problem]:
    for answer in answers:
        for text, message in check_builtin_answer(course, answer):
            yield Problem(answer.path, _find_line(answer, text), message)
    procedures = [answer for answer in answers if answer.is_procedure]
    for answer in procedures[MAX_PROCEDURES:]:
        yield Problem(answer.path, 1, f"the course may have {MAX_PROCEDURES} procedures")


def _check_commands_are_tested(course: Course, answers: Sequence[Answer]) -> Iterator[Problem]:
    commands = [step.kind.target.command.replace("\\\n", " ") for step in course.steps]
    names = course.definition.answer_names
    proven = [_WORD.findall(line) for line in replace_lab_values("\n".join(commands), names).splitlines()]
    programs = {program for command in commands for program in _PROGRAM.findall(command)}
    for answer in answers:
        yield from _to_problems(course, answer, _check_commands(answer, proven, programs))


def _check_lesson(course: Course, answer: Answer) -> Iterator[tuple[int, str]]:
    try:
        if answer.lesson and are_ids_known(course):
            find_lesson_or_step(course, answer.lesson)
    except LabError as error:
        yield 1, f"`lesson`: {error}"


def _check_names(answer: Answer) -> Iterator[tuple[int, str]]:
    for value in dict.fromkeys(_LAB_VALUE.findall(answer.text)):
        yield _find_line(answer, value), f"`{value}` exists only in the lab: give it a name under `names`"


def _check_commands(answer: Answer, proven: Sequence[list[str]], programs: set[str]) -> Iterator[tuple[int, str]]:
    commands = list(_list_written_commands(answer, programs))
    for command in commands:
        words = _WORD.findall(command.removeprefix("sudo "))
        is_proven = command.startswith((*answer.tested_by, "pghalab ")) or any(_has_words(run, words) for run in proven)
        if not is_proven:
            fix = "write `{{command STEP}}`, or name its test under `tested_by`"
            yield _find_line(answer, command), f"no step runs `{command.splitlines()[0]}`: {fix}"
    for words_of_test in answer.tested_by:
        if not any(command.startswith(words_of_test) for command in commands):
            yield 1, f"`tested_by`: the answer has no command that begins with `{words_of_test}`"


def _list_written_commands(answer: Answer, programs: set[str]) -> Iterator[str]:
    """Yield the commands that an answer spells out rather than includes by a reference to a step.

    Inline code counts as a command if it begins with one of `programs`, or with a key of `tested_by`.
    """
    text = "\n".join(line for line in answer.source.splitlines() if not REFERENCE.fullmatch(line))
    for token in create_parser().parse(text):
        if token.type in ("fence", "code_block") and token.info.strip().lower() in _SHELLS:
            yield from split_commands(token.content.strip())
        for span in token.children or ():
            program = _PROGRAM.match(span.content) if span.type == "code_inline" else None
            if program and (program[1] in programs or span.content.startswith(tuple(answer.tested_by))):
                yield span.content


def _has_words(run: Sequence[str], words: Sequence[str]) -> bool:
    """Return whether the command `run` contains `words` in this order. A name in capitals matches any word."""
    left = iter(run)
    return all(any(word in (other, other.rstrip(";")) or word.isupper() for other in left) for word in words)


def _find_line(answer: Answer, text: str) -> int:
    """Return the first line of the file that has the beginning of a text, or 1."""
    lines = answer.source.split("\n")
    return next((number for number, line in enumerate(lines, 1) if text[:30].split("\n")[0] in line), 1)


def _check_steps(course: Course) -> Iterator[Problem]:
    # An answer with a mistake is reported already.
    answer_names = [to_local_id(answer.id) for answer in course.answers] + [
        problem.path.stem for problem in course.problems
    ]
    for lesson in course.own_lessons:
        for step in lesson.steps:
            for name in step.answers:
                if name not in answer_names:
                    message = f"`answers`: the course has no answer `{name}`{suggest(name, answer_names)}"
                    yield Problem(lesson.path, step.line_of("answers"), message)


def _check_sheet(course: Course) -> Iterator[Problem]:
    definition = course.definition
    for commands in definition.sheet.values():
        for reference in commands.values():
            try:
                find_sheet_command(course, reference)
            except UnknownCommand as error:
                yield Problem(definition.path, definition.lines.get("sheet", 1), f"`sheet`: {error}")
