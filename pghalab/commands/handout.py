"""`pghalab handout` writes lessons as one HTML file, for participants or for the instructor."""

from __future__ import annotations

import argparse

from pghalab.commands.course_loading import open_course
from pghalab.commands.lesson_selection import add_selection_arguments, parse_start_time, select_lessons
from pghalab.commands.output_file import parse_output_path, write_output
from pghalab.commands.parser import CommandParser
from pghalab.lab.types import LabError
from pghalab.out import say, say_error, supports_utf8
from pghalab.presenter.handout import to_instructors_copy, to_participants_copy
from pghalab.text import format_count

_HTML_SUFFIXES = (".html", ".htm", "")
"""A device, such as /dev/stdout, has no suffix."""


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "Writes one HTML file with the lessons' texts, commands and recorded results. It needs no lab and no network. "
        "The answers are folded on a screen, and follow each lesson on paper. With `--notes`, it writes the "
        "instructor's copy: timetables, and each step with its notes, answer and expected wait.",
        example="pghalab handout 7-15 --output handout.html",
        exit_statuses={0: "the handout is complete", 1: "the course has errors, so lessons can be missing"},
    )
    add_selection_arguments(parser)
    parser.add_argument("--notes", action="store_true", help="write the instructor's copy")
    parser.add_argument("--start", metavar="TIME", help="start time of the timetables (default: 9:00)")
    parser.add_argument("--output", metavar="FILE", help="file to write (default: standard output)")
    parser.add_argument("--force", action="store_true", help="overwrite an existing file")


def run(arguments: argparse.Namespace) -> int:
    """Write the handout; raises LabError."""
    if arguments.start is not None and not arguments.notes:
        fix = "For example: pghalab handout 7-15 --notes --start 13:30"
        raise LabError("--start needs `--notes`.", fix=fix)
    start = parse_start_time(arguments.start)
    course = open_course()
    playlist = select_lessons(course, arguments.lessons, has_optional=not arguments.no_optional)
    path = parse_output_path(arguments.output, force=arguments.force)
    html = to_instructors_copy(playlist, start) if arguments.notes else to_participants_copy(playlist)
    if path is not None:
        write_output(path, [html], 0o644)
        if path.suffix.lower() not in _HTML_SUFFIXES:
            say_error(f"Warning: {path} contains HTML. Rename it to {path.stem}.html. A browser can print it to a PDF.")
        say(f"{path}: {format_count(len(playlist.lessons), 'lesson')}. Open it in a browser to read or print it.")
    elif supports_utf8():
        say(html, end="")
    else:
        # The file declares UTF-8, and question marks would spoil its diagrams.
        say(html.encode("ascii", "xmlcharrefreplace").decode(), end="")
    return 1 if course.problems else 0
