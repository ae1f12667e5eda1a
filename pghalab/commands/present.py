"""Present lessons, rehearse a presentation, show its notes, and replay a recording."""

from __future__ import annotations

import argparse
import os
import shlex
import sys
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from pghalab.commands.course_access import open_course
from pghalab.out import say, say_error, say_json, table

if TYPE_CHECKING:
    from typing import Any

    from pghalab.commands.parser import CommandParser
    from pghalab.course.models import Course, Lesson
    from pghalab.course.running.reporting import Reporter, StepReport
    from pghalab.presenter.rehearsal import RehearsalResult
    from pghalab.presenter.screens.app import PresentingApp
    from pghalab.presenter.typing_simulator import TypingSpeed


def define_demo(parser: CommandParser) -> None:
    """Define the arguments of `pghalab demo`."""
    parser.describe(
        "Shows each step, then types and runs its command. Press Right or PageDown to continue and ? for help. Missing "
        "prerequisites run first. Errors appear only in the presenter's view, `pghalab notes`. The same lessons "
        "continue at the step where their last presentation ended. Set the typing speed and the background under "
        "[demo] in the settings file.",
        example="pghalab demo etcd-config etcd-start",
    )
    parser.add_argument(
        "lessons", nargs="*", metavar="LESSON", help="numbers or ids of lessons (default: the whole course)"
    )
    parser.add_argument("--restart", action="store_true", help="begin with the first step")
    parser.add_argument("--auto", action="store_true", help="continue automatically after each step")
    parser.add_argument("--loop", action="store_true", help="repeat automatically, restoring the lab each time")
    parser.add_argument("--notes", action="store_true", help="open the presenter's notes in a new window")
    parser.add_argument("--instant", action="store_true", help="show commands at once and skip all pauses")
    parser.add_argument("--speed", type=float, metavar="N", help="speed factor (default: from the settings, or 1)")


def demo(arguments: argparse.Namespace) -> int:
    """Open the console and start the presentation once the lab is open; raises LabError for invalid arguments."""
    from pghalab.cli import console
    from pghalab.lab.types import LabError
    from pghalab.presenter.playlist import create_playlist
    from pghalab.presenter.typing_simulator import FASTEST, SLOWEST

    speed: float | None = arguments.speed
    if speed is not None and not SLOWEST <= speed <= FASTEST:
        raise LabError(
            f"The speed {speed:g} is out of range.",
            todo=f"Choose a number from {SLOWEST:g} to {FASTEST:g}.",
            kind="bad-value",
        )
    create_playlist(open_course(), arguments.lessons)
    if arguments.notes:
        from pghalab.lab.host.desktop import open_window

        argv = _notes_command(arguments.lab)
        if not open_window(argv):
            raise LabError(
                "Cannot open a new terminal window here.",
                todo=f"Open a second terminal and run:\n{shlex.join(argv)}\nThen repeat this command without --notes.",
                kind="bad-value",
            )

    def with_options(configured: TypingSpeed) -> TypingSpeed:
        return replace(configured, speed=configured.speed if speed is None else speed, instant=arguments.instant)

    def present(app: PresentingApp) -> None:
        course = app.session.state.course
        assert course is not None
        playlist = create_playlist(course, arguments.lessons)
        app.present(
            playlist,
            with_options(app.presenter_settings.typing_speed),
            start=playlist.steps[0] if arguments.restart else None,
            auto=arguments.auto,
            loop=arguments.loop,
            alone=True,
        )

    return console(arguments.lab, present)


def _notes_command(lab: str) -> list[str]:
    """Return the command that shows a lab's notes from any folder and environment, such as a new terminal."""
    from pghalab.lab.host.paths import STATE_DIR, state_root

    script = Path(sys.executable).with_name("pghalab")
    program = [str(script)] if script.exists() else [sys.executable, "-m", "pghalab"]
    return ["env", f"{STATE_DIR}={state_root().absolute()}", *program, "--lab", lab, "notes"]


def define_notes(parser: CommandParser) -> None:
    """Define the arguments of `pghalab notes`."""
    parser.describe(
        "Shows the notes, the next step, the time and the cluster. The arrow keys, PageDown and PageUp control the "
        "presentation. If the console closes, the notes reconnect once it is open again."
    )


def notes(arguments: argparse.Namespace) -> int:
    """Follow the lab's presentation until the user quits; raises LabError without a suitable terminal."""
    from pghalab.cli import require_terminal
    from pghalab.lab.host.paths import lab_folder

    require_terminal()
    folder = lab_folder(arguments.lab)
    # Exported sizes would override the terminal's.
    for name in ("COLUMNS", "LINES"):
        os.environ.pop(name, None)
    from pghalab.presenter.screens.notes import NotesApp

    app = NotesApp(arguments.lab, folder)
    app.run()
    return app.return_code or 0


def define_rehearse(parser: CommandParser) -> None:
    """Define the arguments of `pghalab rehearse`."""
    parser.describe(
        "Checks the engine, image, disk, subnet and terminal. Then it runs the lessons and adds the time for typing "
        "and reading. Steps that are already done are not measured. Afterwards it restores the lab and your progress, "
        "even if a step fails or you interrupt it.",
        example="pghalab rehearse etcd-config etcd-start",
        exit_statuses={0: "the setup is ready and every step passed", 1: "a check or a step failed"},
    )
    parser.add_argument(
        "lessons", nargs="*", metavar="LESSON", help="numbers or ids of lessons (default: the whole course)"
    )
    parser.add_argument("--no-optional", action="store_true", help="skip optional steps")
    parser.add_argument("--room", action="store_true", help="check only the setup, run nothing")
    parser.add_argument("--json", action="store_true", help="print JSON: the setup, then each lesson")


def rehearse(arguments: argparse.Namespace) -> int:
    """Check the setup, then run the lessons; a signal first cancels the current step."""
    from pghalab.commands.lab_access import run_until_signal

    return run_until_signal(_rehearse(arguments))


async def _rehearse(arguments: argparse.Namespace) -> int:
    from pghalab.commands.doctor import print_findings
    from pghalab.course.running import reporting
    from pghalab.lab.doctor import all_ok
    from pghalab.lab.host.paths import lab_folder
    from pghalab.lab.settings import load_settings
    from pghalab.presenter.audience.address import check_address
    from pghalab.presenter.playlist import create_playlist
    from pghalab.presenter.rehearsal import shown_steps
    from pghalab.presenter.setup_checks import check_resources, check_setup

    course = open_course()
    lessons = list(create_playlist(course, arguments.lessons).lessons)
    settings = load_settings(arguments.lab, read_only=True)
    findings = [*await check_setup(settings), check_address(lab_folder(arguments.lab))]
    if arguments.room:
        # A rehearsal itself shows whether the machine is fast enough.
        findings += await check_resources(settings)
    ready = all_ok(findings) and not course.problems
    if arguments.json:
        say_json({"room": [finding.as_dict() for finding in findings], "ok": all_ok(findings)})
    else:
        print_findings(findings)
    if arguments.room:
        return 0 if ready else 1
    if arguments.json:
        done = await _run(arguments, course, lessons, reporting.SilentReporter())
    else:
        say()
        counted = {step.id for lesson in lessons for step in shown_steps(lesson, optional=not arguments.no_optional)}
        with reporting.TextReporter(len(counted), counts=lambda step: step.id in counted) as reporter:
            done = await _run(arguments, course, lessons, reporter)
        say()
        for line in summary(done, len(lessons)):
            say(line)
    return 0 if ready and len(done) == len(lessons) and not any(result.failed for result in done) else 1


async def _run(
    arguments: argparse.Namespace, course: Course, lessons: list[Lesson], reporter: Reporter
) -> list[RehearsalResult]:
    """Rehearse the lessons, restore the lab, and return the results; as JSON, each is printed when it is ready."""
    from contextlib import AsyncExitStack

    from pghalab.commands.lab_access import open_lab_for_course
    from pghalab.course.running.runner import Runner
    from pghalab.lab.host.paths import state_dir
    from pghalab.presenter.rehearsal import RehearsalResult, changes_lab, rehearse_all, restored_lab, restored_progress
    from pghalab.presenter.settings import load

    settings, problems = load()
    for problem in problems:
        say_error(problem)
    done: list[RehearsalResult] = []
    folder = state_dir(arguments.lab)
    async with open_lab_for_course(arguments.lab) as lab, AsyncExitStack() as stack:
        if changes_lab(course, lessons):
            await stack.enter_async_context(restored_lab(lab, say_error))
        stack.enter_context(restored_progress(folder / "progress.json"))
        runner = Runner.open(lab, folder, course=course)
        runner.journal.rehearsal = True
        for notice in runner.progress.notices:
            say_error(notice)
        optional = not arguments.no_optional
        async for result in rehearse_all(runner, lessons, reporter, settings.typing_speed, optional=optional):
            if isinstance(result, RehearsalResult):
                done.append(result)
            if arguments.json:
                say_json(result.as_dict() if isinstance(result, RehearsalResult) else _prerequisites_as_dict(result))
    return done


def _prerequisites_as_dict(reports: list[StepReport]) -> dict[str, Any]:
    """Return the prerequisites that ran before a lesson, for JSON."""
    from pghalab.presenter.rehearsal import describe_failure

    return {
        "before": [report.step.id for report in reports],
        "seconds": round(sum(report.run.duration for report in reports), 1),
        "failed": [{"step": report.step.id, "why": describe_failure(report)} for report in reports if not report.ok],
    }


def summary(done: list[RehearsalResult], total: int) -> list[str]:
    """Return a table of the planned and measured times, then a line for each problem."""
    from pghalab.cluster.tables import format_duration
    from pghalab.presenter.rehearsal import describe_failure

    rows: list[tuple[str, ...]] = [("lesson", "planned", "takes", "commands", "typing", "reading", "")]
    for result in done:
        seconds = (result.planned, result.takes, result.commands, result.typing, result.reading)
        rows.append((f"{result.lesson.number:>2} {result.lesson.id}", *map(format_duration, seconds), _remark(result)))
    lines = table(rows).splitlines() if done else []
    for result in done:
        if result.unmeasured:
            lines.append(f"{result.lesson.id}: already done, so not measured: {', '.join(result.unmeasured)}")
        if result.failed:
            lines.append(f"{result.lesson.id}: stopped at {result.failed.step.id}: {describe_failure(result.failed)}")
    if len(done) < total:
        lines.append(f"{total - len(done)} of {total} lessons were not reached")
    return lines


def _remark(result: RehearsalResult) -> str:
    from pghalab.cluster.tables import format_duration

    if result.failed:
        return "STOPPED"
    return f"{format_duration(result.takes - result.planned)} too long" if result.takes > result.planned else ""


def define_replay(parser: CommandParser) -> None:
    """Define the arguments of `pghalab replay`."""
    parser.describe(
        "Nothing is executed, and the recorded lab cannot be changed. To record your own lab: "
        "pghalab journal export --format recording FILE"
    )
    parser.add_argument("file", nargs="?", metavar="FILE", help="recording to open (default: the whole course)")


def replay(arguments: argparse.Namespace) -> int:
    """Open the recording; raises LabError."""
    return open_recording(Path(arguments.file) if arguments.file else None)


def open_recording(path: Path | None = None) -> int:
    """Open a recording in the console, by default the recording of the whole course; raises LabError."""
    from pghalab.cli import console
    from pghalab.course.reading.selection import use_recorded_course
    from pghalab.course.recording import SHIPPED, read_recording
    from pghalab.replay.lab import NAME, PlaybackPosition
    from pghalab.replay.runner import recorded_backend

    position = PlaybackPosition(read_recording(path or SHIPPED))
    with use_recorded_course(position.recorded.course_id):
        return console(NAME, connect=recorded_backend(position), recorded=position)
