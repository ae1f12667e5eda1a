"""The two printed copies of a playlist: the participants' exercise sheet, and the instructor's script.

Both need no lab. `course/handout/` turns the lessons into their chapters.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace

from pghalab.course.handout.document import Block, Chapter, Inline, build_remark, build_table
from pghalab.course.handout.example_source import ExampleSource
from pghalab.course.handout.html import to_html_file
from pghalab.course.handout.notes import build_notes
from pghalab.course.handout.walk import build_chapter
from pghalab.course.parsing.step_durations import plan_times
from pghalab.course.recording import SHIPPED, read_recording
from pghalab.presenter.class_durations import plan_class_times
from pghalab.presenter.playlist import Playlist
from pghalab.presenter.timetable import HEADINGS, describe_end, plan_day
from pghalab.suggested_commands import DEFAULT_LAB, use_lab


def to_participants_copy(playlist: Playlist, redact: Callable[[str], str] = str) -> str:
    """Return the HTML in which the answers are folded, and are printed at the end; raises LabError.

    `redact` removes private data from each text of the course.
    """
    source = ExampleSource(playlist.course, read_recording(SHIPPED), redact)
    chapters = _build_chapters(source, playlist)
    front = list(_list_credits(source, playlist))
    return "".join(to_html_file(_get_title(source), front, chapters, hides_spoilers=True))


def to_instructors_copy(playlist: Playlist, start: int) -> str:
    """Return the HTML with notes, answers and timetables from `start`, in minutes after midnight; raises LabError."""
    source = ExampleSource(playlist.course, read_recording(SHIPPED))
    chapters = [_add_notes(source, chapter) for chapter in _build_chapters(source, playlist)]
    front: list[Block] = [["p", ["strong", "Instructor’s copy, with the answers."]]]
    front += _list_credits(source, playlist)
    front += _list_timetables(source, playlist, start)
    return "".join(to_html_file(_get_title(source), front, chapters, hides_spoilers=False))


def _build_chapters(source: ExampleSource, playlist: Playlist) -> list[Chapter]:
    # The commands that a lesson suggests must not get the lab or the course's path from this machine.
    with use_lab(DEFAULT_LAB):
        return [build_chapter(source, lesson, playlist.list_steps(lesson)) for lesson in playlist.lessons]


def _add_notes(source: ExampleSource, chapter: Chapter) -> Chapter:
    sections = [replace(section, notes=build_notes(source, section.step)) for section in chapter.sections]
    return replace(chapter, sections=sections)


def _get_title(source: ExampleSource) -> Inline:
    return source.parse_line(source.course.definition.title)


def _list_credits(source: ExampleSource, playlist: Playlist) -> Iterator[Block]:
    for credit in playlist.credits:
        yield ["p", *source.parse_line(credit)]
    if any(step.id in source.runs for step in playlist.steps):
        yield build_remark(source.describe_recording())


def _list_timetables(source: ExampleSource, playlist: Playlist, start: int) -> Iterator[Block]:
    for title, plan in (("Timetable of a talk", plan_times), ("Timetable of a hands-on class", plan_class_times)):
        entries = plan_day(playlist, start, plan)
        yield ["h2", title]
        yield build_table(HEADINGS, [list(map(source.parse_line, entry.format_cells())) for entry in entries])
        yield ["p", f"{describe_end(entries)}."]
