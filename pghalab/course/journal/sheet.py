"""Export a cheat sheet in HTML: the commands of the lessons that the user has begun, grouped by purpose."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from html import escape

from pghalab.course.answers.commands import ASK, UnknownCommand, find_sheet_command
from pghalab.course.command_lines import split_commands
from pghalab.course.definition import to_local_id
from pghalab.course.journal.export import JournalExport
from pghalab.course.models import Course, Lesson
from pghalab.lab.types import LabError
from pghalab.text import clean

PROCEDURES = "Procedures, with their checks"
STYLE = """
@page { margin: 12mm }
body { max-width: 60rem; margin: 2rem auto; padding: 0 1rem; font: 1rem/1.3 system-ui, sans-serif }
main { columns: 2 22rem; column-gap: 2em }
h1 { margin: 0; font-size: 1.7em }
h2 { margin: 0 0 .2em; font-size: 1.15em; border-bottom: 1px solid }
section { padding-top: 1em }
h2 { break-after: avoid }
dl div { break-inside: avoid }
p, dl, dd { margin: 0 }
dt { margin-top: .45em }
small { color: #555; white-space: nowrap }
dd { padding: .15em .4em .15em 1.6em; text-indent: -1.2em; background: #eef2f5 }
dd { font: .9em/1.3 ui-monospace, "DejaVu Sans Mono", Menlo, Consolas, monospace }
dd span { white-space: nowrap }
@media print { body { max-width: none; margin: 0; padding: 0; font-size: 8pt } main { columns: 2 } }
"""


@dataclass(frozen=True, slots=True)
class SheetEntry:
    """A command of the sheet, with generic names in place of the lab's values."""

    purpose: str
    lesson: Lesson
    command: str


def to_sheet(export: JournalExport) -> Iterator[str]:
    """Return the parts of the HTML file; raises LabError if the user's lessons have no command for it."""
    return iter([format_sheet(export.course, export.begun_lessons)])


def format_sheet(course: Course, lessons: Collection[Lesson]) -> str:
    """Return the HTML of the sheet for some lessons; raises LabError if they have no command for it."""
    ids = {lesson.id for lesson in lessons}
    sections = []
    for heading, entries in list_entries(course).items():
        if body := "".join(_format_entry(entry) for entry in entries if entry.lesson.id in ids):
            sections.append(f"<section><h2>{_to_html(heading)}</h2><dl>\n{body}</dl></section>\n")
    if not sections:
        fix = "Take a lesson first. A course lists these commands under `sheet` in its course.yaml."
        raise LabError("The lessons in the journal have no command for the sheet.", fix=fix)
    title = _to_html(course.definition.title)
    return (
        '<!doctype html>\n<html lang="en">\n<meta charset="utf-8">\n'
        '<meta name="viewport" content="width=device-width, initial-scale=1">\n'
        f"<title>{title}</title>\n<style>{STYLE}</style>\n<h1>{title}</h1>\n"
        "<p>Replace the names in capitals with your own values. For the steps and the dangers: "
        f"<code>pghalab ask QUESTION</code></p>\n<main>\n{''.join(sections)}</main>\n</html>\n"
    )


def list_entries(course: Course) -> dict[str, list[SheetEntry]]:
    """Return the entries of the whole course by heading: those of `course.yaml`, and one for each procedure.

    A procedure is listed as its `pghalab ask` command. Its own commands are not safe without its checks, which do not
    fit on the sheet.
    """
    sheet = {heading: dict(references) for heading, references in course.definition.sheet.items()}
    listed = {reference for references in sheet.values() for reference in references.values()}
    procedures = sheet.setdefault(PROCEDURES, {})
    for answer in course.answers:
        reference = f"{ASK}{to_local_id(answer.id)}"
        if answer.is_procedure and reference not in listed:
            procedures[answer.question] = reference
    entries = {heading: list(_resolve(course, references)) for heading, references in sheet.items()}
    entries[PROCEDURES] = sorted(entries.pop(PROCEDURES), key=lambda entry: entry.lesson.number)
    return entries


def _resolve(course: Course, references: Mapping[str, str]) -> Iterator[SheetEntry]:
    for purpose, reference in references.items():
        # `pghalab lint` reports it.
        with suppress(UnknownCommand):
            yield SheetEntry(purpose, *find_sheet_command(course, reference))


def _format_entry(entry: SheetEntry) -> str:
    commands = "".join(map(_format_command, split_commands(entry.command)))
    return f"<div><dt>{_to_html(entry.purpose)} <small>lesson {entry.lesson.number}</small></dt>{commands}</div>"


def _format_command(command: str) -> str:
    # A browser would break an option after its hyphens.
    words = (f"<span>{_to_html(word)}</span>" for word in command.replace("\\\n", " ").split())
    return f"<dd>{' '.join(words)}</dd>\n"


def _to_html(text: str) -> str:
    return escape(clean(text))
