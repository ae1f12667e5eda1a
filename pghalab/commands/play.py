"""`pghalab play` opens "What if?", a sandbox in which the user injects failures into a live cluster."""

from __future__ import annotations

import argparse
import socket
from typing import TYPE_CHECKING

from pghalab.commands.console import forget_exported_size, require_terminal
from pghalab.commands.parser import CommandParser, report_ignored_lab
from pghalab.commands.play_launcher import open_play_lab, run_play_screen, use_play_lab
from pghalab.lab.host.internal_error import INTERNAL_ERROR_STATUS
from pghalab.lab.types import LabError
from pghalab.suggested_commands import PLAY_LAB

if TYPE_CHECKING:
    from pghalab.screens.scratch_lab_app import ScratchLabApp


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "Opens the map of a real cluster, with the shop running. Select a machine, cause a failure, and read why each "
        f"node acts as it does. It always uses a lab of its own, `{PLAY_LAB}`, and stops its nodes when you leave. The "
        "first start builds the cluster.",
        example="pghalab play",
        exit_statuses={0: "you quit", 1: "it could not start, or its lab failed"},
    )
    # Accepted as by every command, but without an effect.
    parser.add_argument("--lab", help=argparse.SUPPRESS)
    # A presentation passes these to its child process.
    parser.add_argument("--presentation-socket", type=int, help=argparse.SUPPRESS)
    parser.add_argument("--background", choices=("dark", "light"), default="dark", help=argparse.SUPPRESS)


def run(arguments: argparse.Namespace) -> int:
    """Open "What if?", and return when its nodes have stopped; raises LabError."""
    report_ignored_lab(arguments, f"“What if?” always uses the lab {PLAY_LAB}.")
    require_terminal()
    forget_exported_size()
    if arguments.presentation_socket is None:
        return _get_status(run_play_screen())
    with socket.socket(fileno=arguments.presentation_socket) as presentation:
        return _present(presentation, arguments.background)


def _present(presentation: socket.socket, background: str) -> int:
    """Run the sandbox as a child process of a presentation (`pghalab demo`), and return the exit status.

    An error is sent to the parent through the socket `presentation`, to keep it off the projector.
    """
    from pghalab.presenter.screens.presented_play import PresentedPlayApp

    with use_play_lab():
        app = PresentedPlayApp(open_play_lab, presentation, background)
        app.run()
    try:
        return _get_status(app)
    except LabError as error:
        presentation.sendall(str(error).encode())
        return 1


def _get_status(app: ScratchLabApp) -> int:
    """Return the exit status of a closed app, or raise its error."""
    if app.error is not None and app.return_code != INTERNAL_ERROR_STATUS:
        raise app.error
    return app.return_code or 0
