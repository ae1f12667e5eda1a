"""Read the titles of the lessons, parts and routes for the first screen, which does not wait for a YAML parser."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable
from itertools import takewhile
from pathlib import Path
from typing import Final

from pghalab.course.definition import (
    FILE_NAME,
    CourseDefinition,
    Route,
    find_definition,
)
from pghalab.course.models import Course, Lesson
from pghalab.course.reading.lesson_file import (
    list_lesson_files,
    read_lines,
    read_number,
)
from pghalab.course.reading.selection import LESSONS_FOLDER, find_chosen_course
from pghalab.lab.host.files import UnusableFile
from pghalab.lab.types import LabError

MAX_LESSONS: Final = 200
# A plain value, or one in double quotes without escapes: neither needs a YAML parser.
_PLAIN = re.compile(r"""(id|title|minutes|optional|part): +(?:([A-Za-z0-9][^#"{}\[\]&*:]*)|"([^"\\]*)")""")
_PLAIN_PARTS = re.compile(r"^parts:\n((?: +[a-z0-9-]+: +[A-Za-z0-9][^#\"{}\[\]&*:\n]*\n?)+)", re.MULTILINE)
# The layout of the built-in routes. A test compares the result with that of the YAML parser.
_PLAIN_ROUTE = re.compile(r"\n  (\w+):\n    title: (.+)\n    summary: (.+)\n    lessons: \[([^]]+)]")


def read_titles(folder: Path | None = None) -> Course:
    """Return the lessons without their steps, which is fast. Lessons that need a YAML parser are left out.

    A course that is not the built-in one has none, because its definition needs a YAML parser.
    """
    try:
        folder = folder or find_chosen_course() or LESSONS_FOLDER
        if folder != LESSONS_FOLDER and find_definition(folder) is not None:
            return Course((), ())
        paths = list_lesson_files(folder)[:MAX_LESSONS]
        definition = "\n".join(read_lines(LESSONS_FOLDER / FILE_NAME))
    except (OSError, UnusableFile, LabError):
        return Course((), ())
    parts = _parse_parts(definition)
    routes = _parse_routes(definition) if folder == LESSONS_FOLDER else {}
    lessons = []
    for path in paths:
        try:
            lines = read_lines(path)
        except (OSError, UnusableFile):
            continue
        if not lines or lines[0].strip() != "---":
            continue
        lesson = _read_lesson_title(path, lines[1:], parts)
        if lesson is not None:
            lessons.append(lesson)
    return Course(tuple(lessons), (), CourseDefinition(parts=parts, routes=routes))


def _parse_parts(definition: str) -> dict[str, str]:
    """Return the headings of the parts in a definition."""
    match = _PLAIN_PARTS.search(definition)
    rows = match[1].splitlines() if match else []
    return {part.strip(): title.strip() for part, _, title in (row.partition(":") for row in rows)}


def _parse_routes(definition: str) -> dict[str, Route]:
    """Return the built-in routes, without their nights."""
    routes = {}
    for name, title, summary, lessons in _PLAIN_ROUTE.findall(definition):
        lesson_ids = tuple(lesson.strip() for lesson in lessons.split(","))
        routes[name] = Route(title, lesson_ids, summary)
    return routes


def _read_lesson_title(path: Path, lines: Iterable[str], parts: Collection[str]) -> Lesson | None:
    front = takewhile(lambda line: line.strip() != "---", lines)
    values = {}
    for line in front:
        if match := _PLAIN.fullmatch(line.rstrip()):
            key, plain, quoted = match.groups()
            values[key] = (plain or quoted).strip()
    if not {"id", "title"} <= values.keys() or not values.get("minutes", "5").isdecimal():
        return None
    first_part = next(iter(parts), "")
    part = values.get("part", first_part)
    if part not in parts:
        return None
    return Lesson(
        id=values["id"],
        number=read_number(path),
        title=values["title"],
        minutes=int(values.get("minutes", "5")),
        credit="",
        optional=values.get("optional") == "true",
        needs=(),
        intro="",
        steps=(),
        path=path,
        part=part,
    )
