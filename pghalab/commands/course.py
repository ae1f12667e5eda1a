"""`pghalab course` lists the installed courses, creates a new one, tries a lesson, or tests a course."""

from __future__ import annotations

import argparse
import shutil
import time
from functools import partial
from pathlib import Path

from pghalab import __version__
from pghalab.commands.lab_context import open_lab, open_lab_for_course, run_until_signal
from pghalab.commands.parser import CommandParser, choose_scratch_lab, report_ignored_lab
from pghalab.commands.try_lesson import TRY_LAB, try_lesson
from pghalab.course.authoring.new_course import write_course
from pghalab.course.authoring.proof_printer import ProofPrinter
from pghalab.course.authoring.self_test import prove_course
from pghalab.course.definition import BUILTIN
from pghalab.course.models import Course, Lesson
from pghalab.course.parsing.course_folder import parse_draft
from pghalab.course.parsing.discovery import (
    LESSONS_FOLDER,
    find_authored_course,
    find_chosen_course,
    list_installed_courses,
    read_title,
    use_course,
)
from pghalab.course.parsing.lint import lint
from pghalab.course.parsing.lint_warnings import find_warnings
from pghalab.course.parsing.loader import load_course
from pghalab.course.running.junit import collect_reports
from pghalab.course.running.runner import Runner
from pghalab.course.step_lookup import find_lesson
from pghalab.lab.host.junk_files import is_junk_file
from pghalab.lab.host.paths import lab_folder, state_dir
from pghalab.lab.lab_lock import LabLock
from pghalab.lab.types import LabError
from pghalab.oncall.lab import restore_initial_state
from pghalab.oncall.night import list_nights
from pghalab.oncall.proof import list_proven_steps, prove_night
from pghalab.out import say, say_error, table
from pghalab.session.lab_owner import LabOwner
from pghalab.suggested_commands import use_lab

TEST_LAB = "pgct"
"""The lab for tests. Its name is as long as that in the lessons, so that tables stay aligned."""
TEST_OWNER = LabOwner("test", "a test", removes_snapshots=True)


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "Without an action, it lists the installed courses. A try runs the lesson from its start until a step fails. "
        "Its lab is kept, so the next try begins at once. In a test, the checks must fail before each step and pass "
        "after it. The output must be as expected, and a second run must do nothing. To open a course: pghalab "
        "--course FOLDER",
        example="pghalab course test ./acme --junit report.xml",
        exit_statuses={0: "success", 1: "failed, or the course has an error"},
    )
    parser.add_actions(
        {
            "new FOLDER": "create a small working course for you to edit",
            "try LESSON": "run a lesson, and write its outputs into its file",
            "test [FOLDER]": "check the files, and prove each step on a new lab (TAP)",
        },
        default="list the courses",
    )
    parser.add_argument(
        "folder",
        nargs="?",
        metavar="FOLDER|LESSON",
        help="folder of the course (default for `test`: the current one), or the lesson to try",
    )
    parser.add_argument("--lesson", nargs="+", default=[], metavar="ID", help="test only these lessons")
    parser.add_argument("--junit", metavar="FILE", help="write a JUnit report of the test")
    parser.add_argument("--keep", action="store_true", help="keep the lab after the test")
    parser.add_argument("--lab", metavar="NAME", help="lab to use (default: pgct, or pgtr for `try`)")


def run(arguments: argparse.Namespace) -> int:
    """List the courses, create one, try one of its lessons, or test one."""
    if arguments.action not in ("try", "test"):
        report_ignored_lab(arguments, "Only `try` and `test` use a lab.")
    if arguments.action == "new":
        if not arguments.folder:
            raise LabError("The folder is missing.", fix="For example: pghalab course new ./acme")
        return _create(Path(arguments.folder))
    if arguments.action == "try":
        return _try(arguments)
    if arguments.action == "test":
        return _test(arguments)
    return _list()


def _list() -> int:
    current = find_chosen_course()
    rows: list[tuple[str, ...]] = [("", "course", "title", "version", "author", "source")]
    courses: list[tuple[str, Path | None, str, str, Path | None]] = [
        (BUILTIN, None, __version__, "pghalab", LESSONS_FOLDER)
    ]
    courses += [
        (course.name, course.folder, course.version, course.author, course.folder)
        for course in list_installed_courses()
    ]
    if current is not None and current not in [folder for _, folder, *_ in courses]:
        courses.append((str(current), current, "", "", current))
    for name, folder, version, author, source in courses:
        title = "has no course.yaml" if source is None else read_title(folder)
        rows.append(("*" if folder == current else "", name, title, version, author, str(source or "")))
    say(table(rows))
    return 0


def _try(arguments: argparse.Namespace) -> int:
    """Run a lesson from its start; a signal first cancels the current step."""
    if not arguments.folder:
        raise LabError("The lesson is missing.", fix="For example: pghalab course try forgotten-transactions")
    name = choose_scratch_lab(arguments, TRY_LAB)
    with use_course(find_authored_course()):
        tried = load_course()
        if skipped := {problem.path for problem in tried.problems}:
            # The loader stops at the first error of a file.
            for problem in lint(parse_draft()):
                if problem.path in skipped:
                    say(problem)
        lesson = _find_own_lesson(tried, arguments.folder)
        with use_lab(name):
            return run_until_signal(try_lesson(tried, lesson, name))


def _find_own_lesson(course: Course, name: str) -> Lesson:
    """Return a lesson by its id or number; raises LabError if it is unknown or only inherited."""
    lesson = find_lesson(course, name)
    if lesson not in course.own_lessons:
        raise LabError(f"`{lesson.id}` is a built-in lesson.", fix="Name lessons of your course.")
    return lesson


def _test(arguments: argparse.Namespace) -> int:
    """Check and prove a course; a signal first cancels the current step, and removes the lab."""
    folder = arguments.folder or find_authored_course()
    if folder is None and find_chosen_course() is None:
        # A test of the built-in course takes hours. It must be requested.
        raise LabError("The folder is missing.", fix="For example: pghalab course test ./acme")
    # A test on the user's own lab would prove nothing, and change it.
    lab = choose_scratch_lab(arguments, TEST_LAB)
    with use_course(folder):
        tested = parse_draft()
        problems = lint(tested)
        for problem in problems:
            say(problem)
        # Standard output is for TAP.
        for warning in find_warnings(tested):
            say_error(warning)
        if problems:
            return 1
        with use_lab(lab):
            return run_until_signal(_test_on_lab(arguments, tested, lab))


async def _test_on_lab(arguments: argparse.Namespace, tested: Course, name: str) -> int:
    requested = [_find_own_lesson(tested, lesson) for lesson in arguments.lesson]
    lessons = [lesson for lesson in tested.own_lessons if lesson in requested or not requested]
    nights = [night for night in list_nights(tested) if night.lesson in lessons]
    lessons = [lesson for lesson in lessons if not lesson.moments]
    steps = [step for lesson in lessons for step in lesson.steps]
    steps += [step for night in nights for step in list_proven_steps(night)]
    with collect_reports(arguments.junit, tested, steps) as reports:
        printer = ProofPrinter(len(steps), reports)
        started = time.monotonic()
        if name == TEST_LAB:
            await _remove_last_lab()
        async with open_lab_for_course(name) as lab:
            if name != TEST_LAB and (await lab.data_created() or await lab.snapshots()):
                raise LabError(
                    f"The lab {name} has data, which the test would change and delete.",
                    fix="Name a new lab, or leave out `--lab`.",
                )
            await TEST_OWNER.claim(lab)
            try:
                await lab.build()
                await lab.up(auto=True)
                say(f"# created the lab {name} in {time.monotonic() - started:.0f} s")
                runner = Runner.open(lab, state_dir(name), course=tested)
                await printer.print_proofs(prove_course(runner, lessons))
                for night in nights:
                    # The lessons have changed the cluster.
                    reset_lab = partial(restore_initial_state, lab, runner, night, wipe=bool(lessons))
                    await printer.print_proofs(prove_night(runner, night, reset_lab))
            finally:
                if not arguments.keep:
                    await lab.down(volumes=True)
    # The steps that create the lab are always skipped here.
    return printer.finish(skipped_are_proven=True)


async def _remove_last_lab() -> None:
    """Remove the lab that the previous `pghalab course test` left, with its settings, which may be another course's."""
    folder = lab_folder(TEST_LAB)
    if folder.exists():
        with LabLock(TEST_LAB, doing="is being tested"):
            async with open_lab(TEST_LAB, notify=lambda _: None) as lab:
                await TEST_OWNER.claim(lab)
                await lab.down(volumes=True)
            shutil.rmtree(folder, ignore_errors=True)


def _looks_empty(folder: Path) -> bool:
    return folder.is_dir() and all(path.name.startswith(".") or is_junk_file(path) for path in folder.iterdir())


def _create(folder: Path) -> int:
    """Write the files of a new course into a folder that does not exist or has only hidden files, such as `.git`."""
    if folder.exists() and not _looks_empty(folder):
        raise LabError(f"{folder} exists and is not empty.", fix="Name another folder.")
    try:
        files = write_course(folder)
    except OSError as error:
        raise LabError(f"Cannot write to {folder}: {error.strerror}.") from error
    for path in files:
        say(path)
    say(f"Open it: pghalab --course {folder}")
    say(f"Check it after each change: pghalab lint {folder}")
    return 0
