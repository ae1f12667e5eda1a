"""Record the course and take the manual's pictures: `python -m tests.recorders [course|pictures [NAME ...]]`."""

import argparse
import os
import sys
import tempfile
from pathlib import Path

from pghalab.commands.lab_context import run_until_signal
from pghalab.course.parsing.discovery import LESSONS_FOLDER
from pghalab.course.parsing.loader import load_course
from pghalab.course.step_lookup import find_lesson
from pghalab.lab.types import LabError
from tests.recorders.course import list_recordable, record_course
from tests.recorders.drawing import require_font
from tests.recorders.labs import RecordingFailed
from tests.recorders.pictures import PICTURES, take_pictures
from tests.support.paths import ROOT

LESSONS = ROOT / "build" / "recorded-lessons"
"""Finished lessons wait here until all are, so that an interrupted run can continue."""


def parse_arguments(course, words):
    """Return the lessons to record, the names of the pictures to take, and the folder for the pictures."""
    parser = argparse.ArgumentParser(
        prog="make record",
        usage='make record [ARGS="course [LESSON ...]" | ARGS="pictures [NAME ...] [--to FOLDER]"]',
        description="Record the course and take the manual's pictures, on labs that are removed afterwards.",
    )
    parser.add_argument("part", nargs="?", choices=("course", "pictures"), help="only this part")
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"lessons, or pictures: {', '.join(PICTURES)}")
    parser.add_argument("--to", type=Path, default=ROOT / "docs/pictures", metavar="FOLDER", help="for the pictures")
    arguments = parser.parse_args(words)
    recordable = list_recordable(course)
    if arguments.part == "pictures":
        if unknown := [name for name in arguments.names if name not in PICTURES]:
            parser.error(f"there is no picture {', '.join(unknown)}; the pictures are {', '.join(PICTURES)}")
        return [], arguments.names or list(PICTURES), arguments.to
    try:
        chosen = [find_lesson(course, name) for name in arguments.names] or recordable
    except LabError as error:
        parser.error(error.what)
    if empty := [str(lesson.number) for lesson in chosen if lesson not in recordable]:
        parser.error(f"there is no command to record in lesson {', '.join(empty)}")
    return [lesson for lesson in recordable if lesson in chosen], [] if arguments.part else list(PICTURES), arguments.to


async def record(course, lessons, pictures, folder):
    """Record, and return the exit status."""
    status = 0
    try:
        if pictures:
            await require_font()
        if lessons:
            await record_course(course, lessons, LESSONS)
        if pictures:
            await take_pictures(pictures, folder)
    except* (RecordingFailed, LabError) as errors:
        print(*errors.exceptions, sep="\n", file=sys.stderr)
        status = 1
    return status


def main():
    course = load_course(LESSONS_FOLDER)
    lessons, pictures, folder = parse_arguments(course, sys.argv[1:])
    sys.stdout.reconfigure(line_buffering=True)
    with tempfile.TemporaryDirectory(prefix="pghalab-") as state:
        # The user's labs, settings and chosen course must neither show nor change.
        for name in ("PGHALAB_COURSE", "NO_COLOR", "TEXTUAL_THEME"):
            os.environ.pop(name, None)
        os.environ["PGHALAB_STATE_DIR"] = state
        return run_until_signal(record(course, lessons, pictures, folder))


if __name__ == "__main__":
    sys.exit(main())
