"""The arguments with which commands such as `demo` and `handout` select lessons, and the start of a timetable."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace

from pghalab.commands.parser import CommandParser
from pghalab.course.models import Course
from pghalab.lab.types import LabError
from pghalab.presenter.playlist import Playlist, create_playlist

DEFAULT_START = "9:00"


def add_selection_arguments(parser: CommandParser) -> None:
    """Add the arguments `lessons` and `no_optional`."""
    parser.add_argument(
        "lessons",
        nargs="*",
        metavar="LESSON",
        help="numbers, ids, ranges such as 7-15, or routes (default: all lessons)",
    )
    parser.add_argument("--no-optional", action="store_true", help="skip optional steps")


def select_lessons(course: Course, names: Sequence[str], *, has_optional: bool) -> Playlist:
    """Return the named lessons; raises LabError. Without names, return all in the order of the home screen."""
    playlist = create_playlist(course, names, has_optional=has_optional)
    return playlist if names else replace(playlist, lessons=course.teaching_order)


def parse_start_time(text: str | None) -> int:
    """Return the time of `--start` in minutes after midnight; raises LabError."""
    time = re.fullmatch(r"(\d{1,2})(?:[:.](\d\d))?", text or DEFAULT_START)
    if time is None or int(time[1]) > 23 or int(time[2] or 0) > 59:
        raise LabError(f"`{text}` is not a time.", fix=f"For example: --start {DEFAULT_START}")
    return 60 * int(time[1]) + int(time[2] or 0)
