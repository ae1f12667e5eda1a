"""`pghalab demo` presents lessons on the live lab."""

from __future__ import annotations

import argparse
import shlex
import sys
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from pghalab.commands.console import console
from pghalab.commands.course_loading import open_course
from pghalab.commands.lesson_selection import add_selection_arguments
from pghalab.commands.parser import CommandParser
from pghalab.lab.host.desktop import open_window
from pghalab.lab.host.paths import STATE_DIR, state_root
from pghalab.lab.types import LabError
from pghalab.presenter.playlist import create_playlist
from pghalab.presenter.time_slot import MAX_SLOT_MINUTES
from pghalab.presenter.typing_simulator import MAX_SPEED_FACTOR, MIN_SPEED_FACTOR, TypingSpeed

if TYPE_CHECKING:
    from pghalab.presenter.screens.app import PresentingApp


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "Shows each step, then types and runs its command. Press Right or PageDown to continue and ? for help. "
        "The lab is prepared behind the title page. Errors appear only in the presenter's view, `pghalab notes`. If "
        "you present the same lessons again, it continues where you stopped. Set the typing speed and the background "
        "under [demo] in the settings file.",
        example="pghalab demo 7-15 --minutes 90",
    )
    add_selection_arguments(parser)
    parser.add_argument("--minutes", type=int, metavar="N", help="your time; the notes show whether the lessons fit")
    parser.add_argument("--restart", action="store_true", help="begin with the first step")
    parser.add_argument("--auto", action="store_true", help="continue automatically after each step")
    parser.add_argument("--loop", action="store_true", help="repeat automatically, restoring the lab each time")
    parser.add_argument("--notes", action="store_true", help="open the presenter's notes in a new window")
    parser.add_argument("--instant", action="store_true", help="show commands at once and skip all pauses")
    parser.add_argument("--speed", type=float, metavar="N", help="speed factor (default: from the settings, or 1)")


def run(arguments: argparse.Namespace) -> int:
    """Open the console and start the presentation once the lab is open; raises LabError for invalid arguments."""
    speed: float | None = arguments.speed
    if speed is not None and not MIN_SPEED_FACTOR <= speed <= MAX_SPEED_FACTOR:
        raise LabError(
            f"The speed {speed:g} is out of range.",
            fix=f"Choose a number from {MIN_SPEED_FACTOR:g} to {MAX_SPEED_FACTOR:g}.",
        )
    minutes: int | None = arguments.minutes
    if minutes is not None and not 1 <= minutes <= MAX_SLOT_MINUTES:
        raise LabError(
            f"A presentation cannot take {minutes} minutes.", fix=f"Choose a number from 1 to {MAX_SLOT_MINUTES}."
        )
    create_playlist(open_course(), arguments.lessons)
    if arguments.notes:
        argv = _notes_command(arguments.lab)
        if not open_window(argv):
            raise LabError(
                "Cannot open a new terminal window here.",
                fix=f"Open a second terminal and run:\n{shlex.join(argv)}\nThen repeat this command without --notes.",
            )

    def with_options(configured: TypingSpeed) -> TypingSpeed:
        return replace(configured, speed=configured.speed if speed is None else speed, instant=arguments.instant)

    def present(app: PresentingApp) -> None:
        course = app.session.state.course
        playlist = create_playlist(
            course, arguments.lessons, has_optional=not arguments.no_optional, slot_minutes=minutes
        )
        app.present(
            playlist,
            with_options(app.presenter_settings.typing_speed),
            start=playlist.steps[0] if arguments.restart else None,
            auto=arguments.auto,
            loop=arguments.loop,
            alone=True,
            titled=True,
        )

    return console(
        arguments.lab, present, presents=True, demo_arguments=[*arguments.lessons, *_list_resume_options(arguments)]
    )


def _list_resume_options(arguments: argparse.Namespace) -> list[str]:
    """Return the command-line options to repeat in the command that resumes this presentation.

    No option for the presenter's notes is needed, because a window that shows them reconnects by itself.
    """
    options = []
    if arguments.no_optional:
        options.append("--no-optional")
    if arguments.minutes is not None:
        options += ["--minutes", str(arguments.minutes)]
    if arguments.auto:
        options.append("--auto")
    if arguments.instant:
        options.append("--instant")
    if arguments.speed is not None:
        options += ["--speed", f"{arguments.speed:g}"]
    return options


def _notes_command(lab: str) -> list[str]:
    """Return the command that shows a lab's notes from any folder and environment, such as a new terminal."""
    script = Path(sys.executable).with_name("pghalab")
    program = [str(script)] if script.exists() else [sys.executable, "-m", "pghalab"]
    return ["env", f"{STATE_DIR}={state_root().absolute()}", *program, "--lab", lab, "notes"]
