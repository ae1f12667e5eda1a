"""Parse the answers of a course, and append them to the steps that show them.

Each answer is a Markdown file in the course's directory `answers`.
"""

from __future__ import annotations

import re
import textwrap
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

from pghalab.course.answers.commands import UnknownCommand, find_command, replace_lab_values
from pghalab.course.answers.pages import explain_placeholders, to_pattern
from pghalab.course.definition import BUILTIN
from pghalab.course.models import DEFAULT_SEVERITY, SEVERITIES, Answer, Course, Step
from pghalab.course.node_names import replace_node_names
from pghalab.course.parsing.lesson_file import read_front_matter, read_lines
from pghalab.course.steps.base import LIST, MAPPING, TEXT, check_type
from pghalab.course.yaml_lines import LessonError, LocatedMapping, ReportError, raise_error
from pghalab.lab.host.junk_files import is_junk_file

FOLDER: Final = "answers"
MAX_ANSWERS: Final = 500
KINDS: Final = ("explanation", "procedure")
REFERENCE: Final = re.compile(r"( *)\{\{ *command +(.+)\}\} *")
"""Matches a line `{{command STEP}}`, which is replaced by the command of that step."""
_KEYS: Final = {
    "question": TEXT,
    "kind": TEXT,
    "lesson": TEXT,
    "severity": TEXT,
    "also": LIST,
    "messages": LIST,
    "names": MAPPING,
    "tested_by": MAPPING,
}


def list_answer_files(course_folder: Path) -> list[Path]:
    """Return the Markdown files in the folder of the answers, if the course has one."""
    paths = (course_folder / FOLDER).glob("*")
    return sorted(path for path in paths if path.suffix.lower() in (".md", ".markdown") and not is_junk_file(path))


def load_answer(path: Path, course: Course, report: ReportError = raise_error) -> Answer | None:
    """Parse an answer file; return None for a file without front matter, which is not a help article.

    The callback `report` gets each recoverable error. If it does not raise, parsing continues without the invalid
    value. Raises LessonError, OSError or UnusableFile.
    """
    lines = read_lines(path, course.numbers)
    if not lines or lines[0].strip() != "---":
        return None
    if prefix := course.definition.node_prefix:
        lines = [replace_node_names(line, prefix) for line in lines]
    front, start = read_front_matter(lines, _KEYS, report)
    _check_keys(front)
    front = front.without_unread_keys()
    names = {**course.definition.answer_names, **front.data.get("names", {})}
    text = "\n".join(
        _insert_command(course, line, number, names, report) for number, line in enumerate(lines[start:], start + 1)
    )
    # Commands that follow each other share a block.
    text = re.sub(r"(?m)^ *```\n *```sh\n", "", text).strip()
    meanings = course.definition.placeholders
    return Answer(
        id=course.definition.qualify(path.stem.lower()),
        question=front.data.get("question", "").strip(),
        text=text,
        source="\n" * start + "\n".join(lines[start:]),
        path=path,
        lesson=front.data.get("lesson", ""),
        also=tuple(front.data.get("also", ())),
        messages=tuple(front.data.get("messages", ())),
        tested_by=front.data.get("tested_by", {}),
        is_builtin=course.definition.id == BUILTIN,
        is_procedure=_read_choice(front, "kind", KINDS, KINDS[0]) == "procedure",
        severity=_read_choice(front, "severity", SEVERITIES, DEFAULT_SEVERITY),
        placeholders={name: meanings[name] for name in to_pattern(meanings).findall(text)},
        unread_keys=frozenset(front.unread_keys),
    )


def _read_choice(front: LocatedMapping, key: str, choices: Sequence[str], default: str) -> str:
    value: str = front.data.get(key, default).lower()
    if value not in choices:
        front.reject(key, f"`{key}` must be one of {', '.join(choices)}; found `{value}`")
        return default
    return value


def _check_keys(front: LocatedMapping) -> None:
    front.reject_unknown_keys(_KEYS, " in the front matter")
    for key, value in front.without_unread_keys().data.items():
        check_type(front, key, _KEYS[key])
        if isinstance(value, dict):
            texts = [*value, *value.values()]
        elif isinstance(value, list):
            texts = value
        else:
            continue
        if not all(isinstance(text, str) and text.strip() for text in texts):
            front.require(key, f"`{key}` must have only texts; quote numbers, and texts with a colon")
    if not str(front.data.get("question", "")).strip():
        front.require("question", "the front matter needs `question`", 1)


def _insert_command(course: Course, line: str, number: int, names: dict[str, str], report: ReportError) -> str:
    reference = REFERENCE.fullmatch(line)
    if reference is None:
        return line
    try:
        _, command = find_command(course, reference[2])
    except UnknownCommand as error:
        if not course.has_unread_commands:
            report(LessonError(number, str(error)))
        return line
    return textwrap.indent(f"```sh\n{replace_lab_values(command, names)}\n```", reference[1])


def add_answers_to_steps(course: Course) -> Course:
    """Return the course with the answers that a step names appended to that step's text.

    Lessons that the course inherits from the built-in course are not changed.
    """

    def add(step: Step) -> Step:
        if not step.answers:
            return step
        answers = filter(None, map(course.find_answer, step.answers))
        texts = (f"**{answer.question}**\n\n{explain_placeholders(answer)}" for answer in answers)
        return replace(step, prose="\n\n".join(filter(None, (step.prose, *texts))))

    own = {lesson.id for lesson in course.own_lessons}
    lessons = (
        replace(lesson, steps=tuple(map(add, lesson.steps))) if lesson.id in own else lesson
        for lesson in course.lessons
    )
    return replace(course, lessons=tuple(lessons))
