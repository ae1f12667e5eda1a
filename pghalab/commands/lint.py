"""`pghalab lint` checks lesson files, and compares their expected outputs with the outputs of a lab."""

from __future__ import annotations

import argparse
import time
from collections.abc import Sequence
from pathlib import Path

from pghalab.commands.expected_outputs import compare_outputs, record_outputs
from pghalab.commands.parser import CommandParser, report_ignored_lab
from pghalab.course.models import Problem
from pghalab.course.parsing.course_folder import parse_course, parse_draft
from pghalab.course.parsing.discovery import LESSONS_FOLDER, find_authored_course, find_chosen_course, find_course
from pghalab.course.parsing.file_watch import INTERVAL, FileWatch
from pghalab.course.parsing.lint import lint
from pghalab.course.parsing.lint_warnings import find_warnings
from pghalab.lab.types import LabError
from pghalab.out import say
from pghalab.text import format_count


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "Prints a line for each problem, as FILE:LINE: MESSAGE. The message of a probable mistake begins with "
        "`warning:`.",
        example="pghalab lint ./acme --watch",
        exit_statuses={0: "no problems, or only warnings", 1: "errors were found"},
    )
    parser.add_argument("folder", nargs="?", metavar="FOLDER", help="folder of the course (default: the current one)")
    lab = parser.add_mutually_exclusive_group()
    lab.add_argument("--against-lab", action="store_true", help="compare expected outputs with the lab's last ones")
    lab.add_argument("--record", action="store_true", help="write the lab's last outputs into the lessons")
    lab.add_argument("--watch", action="store_true", help="check the files again whenever one is saved")


def run(arguments: argparse.Namespace) -> int:
    """Print the problems of lesson files."""
    name = arguments.folder or find_authored_course()
    folder = _find_folder(name) if name else find_chosen_course()
    if arguments.record and folder is None:
        raise LabError("This folder has no course.", fix="Name its folder: pghalab lint FOLDER --record")
    folder = folder or LESSONS_FOLDER
    if arguments.watch or not (arguments.record or arguments.against_lab):
        report_ignored_lab(arguments, "Only `--record` and `--against-lab` use a lab.")
    if arguments.watch:
        return _watch(folder)
    summary = ""
    if arguments.record:
        summary = record_outputs(arguments.lab, parse_course(folder))
    course = parse_draft(folder)
    problems = lint(course)
    if not problems and arguments.against_lab:
        problems, summary = compare_outputs(arguments.lab, course)
    warnings = find_warnings(course)
    _print_sorted([*problems, *warnings])
    if problems:
        return 1
    steps = sum(len(lesson.steps) for lesson in course.own_lessons)
    lessons = len(course.own_lessons)
    verdict = format_count(len(warnings), "warning") if warnings else "no problems"
    say(f"{format_count(lessons, 'lesson')}, {format_count(steps, 'step')}, {verdict}{summary}")
    return 0


def _print_sorted(problems: Sequence[Problem]) -> None:
    for problem in sorted(problems, key=lambda problem: (str(problem.path), problem.line)):
        say(problem)


def _find_folder(name: str) -> Path | None:
    """Return the folder of the course that the user named, also by one of its files; raises LabError."""
    path = Path(name)
    return find_course(str(path.absolute().parent) if path.is_file() else name)


def _watch(folder: Path) -> int:
    """Print the problems whenever a file is saved, until Ctrl+C."""
    watch = FileWatch(folder)
    while True:
        print_problems(folder)
        while not watch.has_changed():
            time.sleep(INTERVAL)


def print_problems(folder: Path) -> None:
    """Print the problems of a course with the current time."""
    course = parse_draft(folder)
    problems = [*lint(course), *find_warnings(course)]
    _print_sorted(problems)
    say(f"{time.strftime('%H:%M:%S')} {len(problems) or 'no'} problem{'' if len(problems) == 1 else 's'}")
