"""`pghalab lint` checks lesson files, and compares their expected outputs with the outputs of a lab."""

from __future__ import annotations

import argparse
import time
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from pghalab.lab.types import LabError
from pghalab.out import say

if TYPE_CHECKING:
    from pghalab.commands.parser import CommandParser
    from pghalab.course.authoring.output_recorder import RecordedOutput
    from pghalab.course.models import Course, Problem


def define_lint(parser: CommandParser) -> None:
    """Define the arguments of `pghalab lint`."""
    parser.describe(
        "Prints a line for each problem, as FILE:LINE: MESSAGE.",
        example="pghalab lint ./acme --watch",
        exit_statuses={0: "no problems", 1: "problems were found"},
    )
    parser.add_argument("folder", nargs="?", metavar="FOLDER", help="folder of the course (default: the current one)")
    lab = parser.add_mutually_exclusive_group()
    lab.add_argument("--against-lab", action="store_true", help="compare expected outputs with the lab's last ones")
    lab.add_argument("--record", action="store_true", help="write the lab's last outputs into the lessons")
    lab.add_argument("--watch", action="store_true", help="check the files again whenever one is saved")


def lint(arguments: argparse.Namespace) -> int:
    """Print the problems of lesson files."""
    from pghalab.course.reading.lint import lint as find_problems
    from pghalab.course.reading.loader import load_course
    from pghalab.course.reading.selection import find_authored_course

    name = arguments.folder or find_authored_course()
    folder = _find_folder(name) if name else None
    if arguments.watch:
        return _watch(folder)
    if arguments.record and folder is None:
        raise LabError("This folder has no course.", todo="Name its folder: pghalab lint FOLDER --record")
    course = load_course(folder, strict=False)
    summary = ""
    if arguments.record:
        summary = record_outputs(arguments.lab, course)
        course = load_course(folder, strict=False)
    problems = find_problems(course)
    if not problems and arguments.against_lab:
        problems, summary = _compare(arguments, course)
    for problem in problems:
        say(problem)
    if problems:
        return 1
    steps = sum(len(lesson.steps) for lesson in course.own_lessons)
    lessons = len(course.own_lessons)
    say(f"{lessons} lesson{'' if lessons == 1 else 's'}, {steps} steps, no problems{summary}")
    return 0


def _find_folder(name: str) -> Path | None:
    """Return the folder of lessons that the user named: with or without course.yaml, one of its files, or a course."""
    from pghalab.course.reading.selection import find_course

    path = Path(name)
    if path.is_file():
        return path.parent
    return path if path.exists() else find_course(name)


def _watch(folder: Path | None) -> int:
    """Print the problems whenever a file is saved, until Ctrl+C."""
    from pghalab.course.reading.file_watch import INTERVAL, FileWatch
    from pghalab.course.reading.selection import LESSONS_FOLDER, find_chosen_course

    folder = folder or find_chosen_course() or LESSONS_FOLDER
    watch = FileWatch(folder)
    while True:
        print_problems(folder)
        while not watch.has_changed():
            time.sleep(INTERVAL)


def print_problems(folder: Path) -> None:
    """Print the problems of a course with the current time."""
    from pghalab.course.reading.lint import lint as find_problems
    from pghalab.course.reading.loader import load_course

    problems = find_problems(load_course(folder, strict=False))
    for problem in problems:
        say(problem)
    say(f"{time.strftime('%H:%M:%S')} {len(problems) or 'no'} problem{'' if len(problems) == 1 else 's'}")


def _compare(arguments: argparse.Namespace, course: Course) -> tuple[list[Problem], str]:
    """Return the differences between the expected outputs and the lab's last ones, and a summary."""
    from pghalab.course.authoring.output_recorder import find_outdated_outputs

    recordings = _recordings(arguments.lab, course)
    return find_outdated_outputs(recordings), f"; {len(recordings)} outputs match"


def record_outputs(lab: str, course: Course) -> str:
    """Update the expected outputs that differ from the lab, print the differences, and return a summary."""
    from pghalab.course.authoring.output_recorder import describe_changes, update_lessons

    recordings = _recordings(lab, course, to_write=True)
    updated = update_lessons(recordings, course.definition.node_prefix)
    for recording in updated:
        say(f"{recording.path}: {recording.step.id} updated")
        for difference in describe_changes(recording):
            say(f"    {difference}")
    return f"; {len(updated)} of {len(recordings)} outputs updated"


def _recordings(lab: str, course: Course, *, to_write: bool = False) -> list[RecordedOutput]:
    """Return the last output of each of the course's own steps on a lab; raises LabError if there is none.

    Outputs `to_write` into lessons need a lab whose names are as long as theirs.
    """
    from pghalab.course.authoring import output_recorder
    from pghalab.course.journal import Journal
    from pghalab.course.templating import LabNames, require_width
    from pghalab.lab.host.paths import lab_folder
    from pghalab.lab.settings import load_settings

    settings = load_settings(lab, read_only=True)
    names = LabNames(settings.prefix, settings.subnet, settings.auth_method)
    if to_write:
        require_width(names, course.definition.node_prefix)
    journal = Journal(lab_folder(lab) / "journal", read_only=True)
    authored = replace(course, lessons=course.own_lessons)
    recordings = output_recorder.read_recorded_outputs(authored, journal, names, settings.password)
    if not recordings:
        raise LabError(
            f"No step of the course has run on the lab {lab}.", todo="Run the course first: pghalab run --all"
        )
    return recordings
