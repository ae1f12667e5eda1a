"""`pghalab notes` shows the presenter's notes in a second terminal."""

from __future__ import annotations

import argparse

from pghalab.commands.console import forget_exported_size, require_terminal
from pghalab.commands.parser import CommandParser
from pghalab.lab.host.paths import lab_folder
from pghalab.presenter.screens.notes import NotesApp


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "Shows the notes, the next step, the time and the cluster. The arrow keys, PageDown and PageUp control the "
        "presentation. If the console closes, the notes reconnect once it is open again."
    )


def run(arguments: argparse.Namespace) -> int:
    """Show the notes for the current step of the running presentation, and update them until the user quits.

    Raises LabError without a suitable terminal.
    """
    require_terminal()
    folder = lab_folder(arguments.lab)
    forget_exported_size()
    app = NotesApp(arguments.lab, folder)
    app.run()
    return app.return_code or 0
