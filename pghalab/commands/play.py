"""`pghalab play` opens the map of a cluster that the user can break."""

from __future__ import annotations

import argparse
import socket
from typing import TYPE_CHECKING

from pghalab.commands.console import forget_exported_size, require_terminal
from pghalab.commands.play_access import open_play_lab, run_play_screen, use_play_lab
from pghalab.lab.host.internal_error import INTERNAL_ERROR_STATUS
from pghalab.lab.types import LabError

if TYPE_CHECKING:
    from pghalab.screens.own_lab_app import OwnLabApp


def play(arguments: argparse.Namespace) -> int:
    """Open "What if?", and return when its nodes have stopped; raises LabError."""
    require_terminal()
    forget_exported_size()
    if arguments.presentation_socket is None:
        return _get_status(run_play_screen())
    with socket.socket(fileno=arguments.presentation_socket) as presentation:
        return _present(presentation, arguments.background)


def _present(presentation: socket.socket, background: str) -> int:
    """Play for a presentation. An error is sent to it, because a printed one would be on the projector."""
    from pghalab.presenter.screens.presented_play import PresentedPlayApp

    with use_play_lab():
        app = PresentedPlayApp(open_play_lab, presentation, background)
        app.run()
    try:
        return _get_status(app)
    except LabError as error:
        presentation.sendall(str(error).encode())
        return 1


def _get_status(app: OwnLabApp) -> int:
    """Return the exit status of a closed app, or raise its error."""
    if app.error is not None and app.return_code != INTERNAL_ERROR_STATUS:
        raise app.error
    return app.return_code or 0
