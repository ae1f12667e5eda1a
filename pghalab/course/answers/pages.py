"""Format and split the Markdown of an answer.

The console, `pghalab ask`, the lessons and the manual all show it.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final, Literal, NamedTuple

from pghalab.course.models import Answer, Course
from pghalab.course.step_lookup import find_practice_lesson
from pghalab.image.node_programs.paths import PG_MAJOR
from pghalab.markdown import create_block_parser

WARNING: Final = "**Danger:**"
"""A paragraph that begins with this is shown in colour."""
TESTED_ON: Final = f"Tested on three Debian 13 servers: PostgreSQL {PG_MAJOR}, Patroni 4.1, etcd 3.5."
"""The note that names the cluster on which each built-in procedure is tested."""
_NAME: Final = re.compile(r"(?<![\w$-])[A-Z][A-Z_]{3,}\d?(?![\w=])")
_FIRST_HEADING: Final = re.compile(r"^(?=## )", re.MULTILINE)


class Part(NamedTuple):
    """A piece of an answer that has its own style: a heading, a warning, a code block or prose."""

    kind: Literal["heading", "warning", "code", "prose"]
    text: str
    """Markdown. For code, its lines without the indentation of a list."""
    language: str = ""
    """The language of code."""


def list_commands(answer: Answer) -> list[str]:
    """Return the `sh` code blocks of an answer."""
    return [part.text for part in split_page(answer.text) if part.language == "sh"]


def split_page(markdown: str) -> list[Part]:
    """Return the parts of a page in order."""
    lines = markdown.split("\n")
    parts: list[Part] = []
    done = 0
    for token in create_block_parser().parse(markdown):
        if token.map is None:
            continue
        start, end = token.map
        text = "\n".join(lines[start:end])
        if token.type in ("fence", "code_block"):
            part = Part("code", token.content.rstrip("\n"), token.info.strip())
        elif token.type == "heading_open" and text.startswith("#"):
            part = Part("heading", text)
        elif token.type == "paragraph_open" and text.startswith(WARNING):
            part = Part("warning", text)
        else:
            continue
        parts += [Part("prose", "\n".join(lines[done:start]).strip()), part]
        done = end
    parts.append(Part("prose", "\n".join(lines[done:]).strip()))
    return [part for part in parts if part.text]


def to_pattern(placeholders: Iterable[str]) -> re.Pattern[str]:
    """Return the pattern that finds these names in a text."""
    names = "|".join(map(re.escape, placeholders))
    return re.compile(rf"\b(?:{names})\b" if names else r"(?!)")


def explain_placeholders(answer: Answer) -> str:
    """Return the Markdown of an answer with the meaning of its placeholders, before its first heading if it has one."""
    if not answer.placeholders:
        return answer.text
    meanings = "\n".join(f"- `{name}`: {meaning}" for name, meaning in answer.placeholders.items())
    legend = f"Use your own values for:\n\n{meanings}"
    introduction, *sections = _FIRST_HEADING.split(answer.text, maxsplit=1)
    return "\n\n".join(filter(None, (introduction.strip(), legend, *sections)))


def format_page(course: Course, answer: Answer) -> str:
    """Return the Markdown below the question: the answer, and where to practise it."""
    text = explain_placeholders(answer)
    if answer.is_builtin and answer.is_procedure:
        text = f"{TESTED_ON}\n\n{text}"
    lesson = find_practice_lesson(course, answer)
    if lesson is None:
        return f"The course does not practise this.\n\n{text}"
    practice = f"Practise: lesson {lesson.number}, {lesson.title}."
    if answer.is_builtin and _has_commands_for_servers(answer):
        return f"Run the commands as `postgres`, unless the text names root.\n\n{text}\n\n{practice}"
    if not answer.placeholders and any(_NAME.search(block) for block in answer.text.split("```")[1::2]):
        return f"{text}\n\nReplace the names in capitals with your own values. {practice}"
    return f"{text}\n\n{practice}"


def _has_commands_for_servers(answer: Answer) -> bool:
    return any(not block.startswith("pghalab ") for block in list_commands(answer))
