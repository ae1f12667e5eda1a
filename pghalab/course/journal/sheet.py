"""Export a one-page cheat sheet in HTML: the commands of the lessons that the user has begun, grouped by purpose."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import suppress
from html import escape

from pghalab.course.answers.commands import UnknownCommand, find_command, replace_lab_values
from pghalab.course.command_lines import split_commands
from pghalab.course.definition import to_local_id
from pghalab.course.journal.export import JournalExport
from pghalab.course.models import Course, Lesson
from pghalab.course.step_lookup import find_practice_lesson
from pghalab.lab.types import LabError
from pghalab.text import clean

PROCEDURES = "Procedures, with their checks"
STYLE = """
@page { margin: 12mm }
body { max-width: 60rem; margin: 2rem auto; padding: 0 1rem; font: 1rem/1.3 system-ui, sans-serif }
main { columns: 2 22rem; column-gap: 2em }
h1 { margin: 0; font-size: 1.7em }
h2 { margin: 0 0 .2em; font-size: 1.15em; border-bottom: 1px solid }
section { padding-top: 1em; break-inside: avoid }
p, dl, dd { margin: 0 }
dt { margin-top: .45em }
small { color: #555 }
dd { padding: .15em .4em .15em 1.6em; text-indent: -1.2em; background: #eef2f5 }
dd { font: .9em/1.3 ui-monospace, "DejaVu Sans Mono", Menlo, Consolas, monospace }
dd span { white-space: nowrap }
@media print { body { max-width: none; margin: 0; padding: 0; font-size: 8pt } main { columns: 2 } }
"""


def to_sheet(export: JournalExport) -> Iterator[str]:
    """Return the parts of the HTML file; raises LabError if the user's lessons have no command for it."""
    return iter([format_sheet(export.course, export.begun_lessons)])


def format_sheet(course: Course, lessons: Collection[Lesson]) -> str:
    """Return the HTML of the sheet for some lessons; raises LabError if they have no command for it."""
    groups = [(heading, "".join(_format_entries(course, heading, lessons))) for heading in course.definition.sheet]
    groups.append((PROCEDURES, "".join(_format_procedures(course, lessons))))
    sections = [
        f"<section><h2>{_to_html(heading)}</h2><dl>\n{entries}</dl></section>\n"
        for heading, entries in groups
        if entries
    ]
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


def _format_entries(course: Course, heading: str, lessons: Collection[Lesson]) -> Iterator[str]:
    ids = {lesson.id for lesson in lessons}
    for purpose, reference in course.definition.sheet[heading].items():
        # `pghalab lint` reports it.
        with suppress(UnknownCommand):
            step, command = find_command(course, reference)
            lesson = course.lesson_of(step.id)
            if lesson.id in ids:
                command = replace_lab_values(command, course.definition.answer_names)
                yield f"<dt>{_to_html(purpose)} <small>lesson {lesson.number}</small></dt>"
                yield from map(_format_command, split_commands(command))


def _format_procedures(course: Course, lessons: Collection[Lesson]) -> Iterator[str]:
    """Yield the `pghalab ask` command that shows each procedure.

    The procedure's commands are not listed: they are not safe without its checks, which do not fit on the sheet.
    """
    ids = {lesson.id for lesson in lessons}
    for answer in course.answers:
        lesson = find_practice_lesson(course, answer)
        if answer.is_procedure and lesson is not None and lesson.id in ids:
            yield f"<dt>{_to_html(answer.question)} <small>lesson {lesson.number}</small></dt>"
            yield _format_command(f"pghalab ask {to_local_id(answer.id)}")


def _format_command(command: str) -> str:
    # A browser would break an option after its hyphens.
    words = (f"<span>{_to_html(word)}</span>" for word in command.replace("\\\n", " ").split())
    return f"<dd>{' '.join(words)}</dd>\n"


def _to_html(text: str) -> str:
    return escape(clean(text))
