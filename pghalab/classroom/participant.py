"""The console of a participant in a class: `python -m pghalab.classroom.participant LAB`.

`ConsoleProcess` starts it.
"""

from __future__ import annotations

import argparse
import sys

from pghalab import out, suggested_commands
from pghalab.lab.host import environment
from pghalab.lab.host.internal_error import report_internal_error
from pghalab.lab.host.log_file import setup_logging


def main() -> int:
    """Open the console and return its exit status."""
    out.configure_encoding()
    environment.remove_interfering()
    parser = argparse.ArgumentParser(prog="python -m pghalab.classroom.participant")
    parser.add_argument("lab")
    arguments = parser.parse_args()
    setup_logging()
    try:
        return _run_console(arguments.lab)
    except Exception as error:
        return report_internal_error(error)


def _run_console(lab: str) -> int:
    from pghalab.classroom.screens.participant import ParticipantApp

    with suggested_commands.use_lab(lab, has_program=False):
        app = ParticipantApp(lab)
        app.run()
    return app.return_code or 0


if __name__ == "__main__":
    sys.exit(main())
