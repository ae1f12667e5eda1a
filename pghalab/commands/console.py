"""Open the console on a live lab or on a recording.

The console closes to run a night or "What if?", and then opens again.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING

from pghalab import out, suggested_commands
from pghalab.course.parsing.discovery import find_chosen_course, use_course
from pghalab.lab.lab_lock import refuse_during_night
from pghalab.lab.types import LabError
from pghalab.screens.next_app import OpenCourse, OpenNight, OpenPlayground, OpenRecording

if TYPE_CHECKING:
    from pghalab.app import PghalabApp
    from pghalab.cluster.models import ClusterState
    from pghalab.course.models import Course, Lesson
    from pghalab.screens.scratch_lab_app import ScratchLabApp
    from pghalab.session.backend import Connect, RecordingInfo


def console(
    lab: str,
    on_open: Callable[[PghalabApp], object] | None = None,
    *,
    connect: Connect | None = None,
    recorded: RecordingInfo | None = None,
    presents: bool = False,
    demo_arguments: Sequence[str] = (),
) -> int:
    """Open the console of a lab and return its exit status; raises LabError.

    `on_open` is called once the lab is open. `recorded` describes the recording that `connect` opens, if any.
    `presents` means that `on_open` starts a presentation. `demo_arguments` are repeated in the `pghalab demo` command
    that is printed for continuing it.
    """

    def print_leaving(closed: PghalabApp) -> None:
        if not closed.return_code and connect is None and not closed.is_web:
            _print_exit_message(closed, lab, demo_arguments)

    app = _run_console(lab, print_leaving, on_open, connect=connect, recorded=recorded, presents=presents)
    with ExitStack() as chosen_course:
        while not app.return_code:
            match app.next_app:
                case OpenNight(name):
                    status, notice = _get_outcome(_play_night(name))
                case OpenPlayground():
                    status, notice = _get_outcome(_play())
                case OpenCourse(name):
                    chosen_course.enter_context(use_course(name))
                    chosen_course.enter_context(
                        suggested_commands.use_lab(lab, suggested_commands.find_program(), name)
                    )
                    status = 0
                    notice = ""
                case OpenRecording() | None as recording:
                    status = 0 if recording is None else open_recording(step_id=recording.step_id)
                    if status == 0:
                        print_leaving(app)
                    return status
            if status:
                return status
            # The arguments apply only to the first console.
            connect = None
            demo_arguments = ()
            app = _run_console(lab, print_leaving, notice=notice)
        return app.return_code


def _run_console(
    lab: str,
    on_forced_exit: Callable[[PghalabApp], object],
    on_open: Callable[[PghalabApp], object] | None = None,
    *,
    connect: Connect | None = None,
    recorded: RecordingInfo | None = None,
    notice: str = "",
    presents: bool = False,
) -> PghalabApp:
    """Run one console, which first shows the error `notice`, and return the closed app; raises LabError."""
    require_terminal()
    if lab == suggested_commands.NIGHT_LAB:
        refuse_during_night(lab)
    forget_exported_size()
    from pghalab.app import PghalabApp

    # A missing course is reported here, where the message stays visible.
    find_chosen_course()
    app = PghalabApp(
        lab,
        on_open=on_open,
        connect=connect,
        recorded=recorded,
        notice=notice,
        presents=presents,
        on_forced_exit=on_forced_exit,
    )
    app.run()
    return app


def _print_exit_message(app: PghalabApp, lab: str, demo_arguments: Sequence[str]) -> None:
    state = app.session.state
    demo = ""
    # A night is always presented from its alert.
    if app.unfinished_lessons and lab != suggested_commands.NIGHT_LAB:
        demo = format_demo_command(state.course, app.unfinished_lessons, demo_arguments)
    out.say(format_exit_message(state.cluster, demo))


def format_demo_command(course: Course, lessons: Sequence[Lesson], arguments: Sequence[str] = ()) -> str:
    """Return the command that presents these lessons, ready to paste; `arguments` are those that started them."""
    if not arguments and tuple(lessons) != course.find_route(""):
        arguments = [lesson.id for lesson in lessons]
    return suggested_commands.complete_commands(shlex.join(["pghalab", "demo", *arguments]))


def format_exit_message(cluster: ClusterState, demo: str = "") -> str:
    """Return the exit message: how to reopen the console, and how to stop the nodes if they were last seen running.

    `demo` is the command that continues an unfinished presentation.
    """
    if demo:
        lines = [f"To continue the presentation: {demo}"]
    else:
        lines = [f"To continue where you left off: {suggested_commands.get_console_command()}"]
    nodes = cluster.nodes.value or ()
    running = sum(node.container == "running" for node in nodes)
    if running and cluster.nodes.error is None:
        count = "1 node is" if running == 1 else f"{running} nodes are"
        them = "it" if running == 1 else "them"
        lines += [
            f"{count} still running.",
            suggested_commands.complete_commands(f"  Stop {them}:   pghalab stop"),
            suggested_commands.complete_commands(f"  Remove {them}: pghalab down   (add -f to delete the data too)"),
        ]
    return "\n".join(lines)


def _play() -> ScratchLabApp:
    """Open "What if?", and return the closed app."""
    from pghalab.commands.play_launcher import run_play_screen

    return run_play_screen()


def _play_night(name: str) -> ScratchLabApp:
    """Play a night, and return the closed app."""
    from pghalab.commands.night_launcher import find_night, run_night_screen, use_nights

    with use_nights() as course:
        return run_night_screen(course, find_night(course, name))


def _get_outcome(app: ScratchLabApp) -> tuple[int, str]:
    """Return the exit status of a closed app, and its error for the console to show; raises an unexpected error."""
    if app.return_code:
        return app.return_code, ""
    if app.error is not None and not isinstance(app.error, LabError):
        raise app.error
    return 0, str(app.error or "")


def require_terminal() -> None:
    """Raise LabError if the console cannot be drawn here."""
    if not out.has_terminal():
        raise LabError(
            "The console needs a terminal.", fix="To use pghalab without one, see the commands: pghalab --help"
        )
    if out.is_plain_terminal():
        raise LabError(
            f"The console needs a terminal with cursor control, but this one has TERM={os.environ['TERM']}.",
            fix="Open another terminal. For the commands that work here, run: pghalab --help",
        )
    if not out.supports_utf8():
        raise LabError(
            "The console needs a terminal with UTF-8.", fix="If yours supports it, try: LC_ALL=C.UTF-8 pghalab"
        )


def forget_exported_size() -> None:
    """Remove COLUMNS and LINES, which would override the terminal's size, also after it is resized."""
    for name in ("COLUMNS", "LINES"):
        os.environ.pop(name, None)


def open_recording(path: Path | None = None, *, step_id: str = "") -> int:
    """Open a recording in the console, by default the recording of the whole course; raises LabError.

    It opens at the step `step_id`, or on the home screen.
    """
    from pghalab.commands.replay_launcher import use_recording

    def open_step(app: PghalabApp) -> None:
        if step_id:
            app.session.progress_actions.set_position(step_id)
            app.open_step(step_id)

    with use_recording(path) as (position, connect):
        return console(suggested_commands.REPLAY_LAB, open_step, connect=connect, recorded=position)
