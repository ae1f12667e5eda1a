"""`pghalab night` runs a night: the user gets an alert and a shell, but no list of steps."""

from __future__ import annotations

import argparse
import shlex
import sys
from functools import partial
from typing import TYPE_CHECKING

from pghalab.commands.console import console, forget_exported_size, require_terminal
from pghalab.commands.lab_context import print_output, run_until_signal
from pghalab.commands.night_launcher import find_night, open_night_lab, run_night_screen, use_nights
from pghalab.commands.parser import CommandParser, report_ignored_lab
from pghalab.course.authoring.proof_printer import ProofPrinter
from pghalab.course.models import Course
from pghalab.course.running.runner import Runner
from pghalab.course.templating import LabNames
from pghalab.lab.host.internal_error import INTERNAL_ERROR_STATUS
from pghalab.lab.local_lab import LocalLab
from pghalab.oncall.attempt import NightAttempt
from pghalab.oncall.debrief import build_timeline, describe_result, describe_verdict, format_report
from pghalab.oncall.lab import FIRST_START, has_initial_snapshot, restore_initial_state
from pghalab.oncall.night import Night, list_nights
from pghalab.oncall.phases import play
from pghalab.oncall.proof import list_proven_steps, prove_night
from pghalab.oncall.results import describe_best, read_results, save_if_best
from pghalab.oncall.stdin_player import run_standard_input
from pghalab.out import is_terminal, say, say_error, say_json, say_markdown, say_table
from pghalab.presenter.playlist import Playlist
from pghalab.suggested_commands import NIGHT_LAB, use_lab

if TYPE_CHECKING:
    from pghalab.presenter.screens.app import PresentingApp


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "A night is an incident that you handle on call. Without a name, it lists the nights and your best results. A "
        "night begins with an alert, a shell and a clock. Type `exit` when you think the cluster is safe. Most nights "
        "then test the cluster with a second failure before you get your result. The nights always use a lab of their "
        f"own, `{NIGHT_LAB}`. Commands can come from standard input, so that a program can play.",
        example="pghalab night gitlab",
        exit_statuses={0: "you won the night", 1: "you lost or quit, or the night could not start"},
    )
    parser.add_argument("name", nargs="?", metavar="NAME", help="the night to play; `random` picks a short one")
    parser.add_argument("--present", action="store_true", help="show the night to an audience")
    parser.add_argument("--prove", action="store_true", help="verify that waiting loses and the solution wins")
    parser.add_argument("--json", action="store_true", help="print JSON")
    # Accepted as by every command, but without an effect.
    parser.add_argument("--lab", help=argparse.SUPPRESS)


def run(arguments: argparse.Namespace) -> int:
    """List the nights, or play one."""
    report_ignored_lab(arguments, f"The nights always use the lab {NIGHT_LAB}.")
    with use_nights() as course:
        if arguments.name is None:
            return _list(list_nights(course), as_json=arguments.json)
        night = find_night(course, arguments.name)
        with use_lab(NIGHT_LAB):
            if arguments.present:
                return _present(course, night)
            if arguments.prove or not sys.stdin.isatty():
                return run_until_signal(_play(course, night, arguments))
            return _play_on_screen(course, night, arguments)


def _list(nights: list[Night], *, as_json: bool) -> int:
    results = read_results()
    rows = [
        {
            "night": night.name,
            "title": night.lesson.title,
            "minutes": night.lesson.minutes,
            "best": describe_best(results, night.lesson),
        }
        for night in nights
    ]
    if as_json:
        say_json(rows, indent=2)
    else:
        cells = [(str(row["night"]), str(row["title"]), str(row["best"])) for row in rows]
        say_table([("NIGHT", "ALERT", "YOUR BEST RESULT"), *cells])
    return 0


async def _prepare(lab: LocalLab, runner: Runner, night: Night) -> None:
    """Restore the lab to the exercise's initial state. Progress is shown only on a terminal."""
    if is_terminal():
        say("It is getting dark…" if await has_initial_snapshot(lab, runner, night) else FIRST_START)
    with print_output(bar_only=True) as report:
        # A shell on this lab leaves no trace in the progress.
        await restore_initial_state(lab, runner, night, report, wipe=True)


async def _play(course: Course, night: Night, arguments: argparse.Namespace) -> int:
    async with open_night_lab(course) as (lab, runner):
        if arguments.prove:
            printer = ProofPrinter(len(list_proven_steps(night)))
            await printer.print_proofs(prove_night(runner, night, partial(_prepare, lab, runner, night)))
            return printer.finish()
        await _prepare(lab, runner, night)
        attempt = await play(runner, NightAttempt(night), partial(run_standard_input, runner, to_stderr=arguments.json))
        save_if_best(attempt)
        if arguments.json:
            _print_json(runner.names, attempt)
        else:
            _print_debrief(runner.names, attempt)
            _print_retry_command(night, arguments)
    return 0 if attempt.safe else 1


def _play_on_screen(course: Course, night: Night, arguments: argparse.Namespace) -> int:
    """Play a night on its screen, and print the last result afterwards; raises LabError."""
    require_terminal()
    forget_exported_size()
    app = run_night_screen(course, night)
    session = app.finished
    if session is not None and arguments.json:
        _print_json(session.names, session.attempt)
    elif session is not None:
        verdict = describe_verdict(session.attempt)
        say(f"{verdict}{' (new best)' if session.is_best else ''}: {describe_result(session.attempt)}")
        _print_retry_command(night, arguments)
    if app.return_code == INTERNAL_ERROR_STATUS:
        return INTERNAL_ERROR_STATUS
    if app.error is not None:
        raise app.error
    if session is None:
        say_error("The night has ended without a result, and its nodes are stopped.")
    if app.return_code:
        return app.return_code
    return 0 if session is not None and session.attempt.safe else 1


def _present(course: Course, night: Night) -> int:
    """Show a night to an audience, from its alert on; raises LabError."""

    async def prepare() -> int:
        async with open_night_lab(course, keep_running=True) as (lab, runner):
            await _prepare(lab, runner, night)
        return 0

    async def stop() -> int:
        async with open_night_lab(course):
            return 0

    def present(app: PresentingApp) -> None:
        course = app.session.state.course
        app.present(Playlist(course, (night.lesson,)), start=night.begin, alone=True)

    require_terminal()
    if status := run_until_signal(prepare()):
        return status
    try:
        return console(NIGHT_LAB, present, presents=True)
    finally:
        run_until_signal(stop())


def _print_json(names: LabNames, attempt: NightAttempt) -> None:
    timeline = build_timeline(attempt, names.adapt_text)
    say_json(
        {
            "night": attempt.night.name,
            "safe": attempt.safe,
            "summary": attempt.summary,
            "rang_again": attempt.rang_again,
            "report": format_report(attempt),
            "still_broken": attempt.still_broken,
            "unchecked": attempt.unchecked,
            "error": attempt.error,
            "timeline": [{"seconds": entry.seconds, "text": entry.text} for entry in timeline],
        },
        indent=2,
    )


def _print_debrief(names: LabNames, attempt: NightAttempt) -> None:
    say()
    say(describe_verdict(attempt))
    say("\n".join(format_report(attempt)))
    say("\nYour night:")
    for entry in build_timeline(attempt, names.adapt_text):
        say(f"  {entry.clock:>5}  {entry.text}")
    say()
    say_markdown(names.adapt_text(attempt.night.debrief.prose))
    say()


def _print_retry_command(night: Night, arguments: argparse.Namespace) -> None:
    course = f"--course {shlex.quote(arguments.course)} " if arguments.course else ""
    say(f"Again: pghalab {course}night {night.name}")
