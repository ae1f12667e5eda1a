"""The console of a participant in a class: `python -m pghalab.classroom.participant LAB`.

`ConsoleProcess` starts it. With `--recorded`, it replays a recording of the course instead of using a lab.
"""

from __future__ import annotations

import argparse
import sys

from pghalab import out, suggested_commands
from pghalab.course.recording import SHIPPED, read_recording
from pghalab.lab.host import environment
from pghalab.lab.host.internal_error import report_internal_error
from pghalab.lab.host.log_file import setup_logging
from pghalab.replay.lab import PlaybackPosition
from pghalab.replay.runner import recorded_backend


def main() -> int:
    """Open the console and return its exit status."""
    out.configure_encoding()
    environment.remove_interfering()
    parser = argparse.ArgumentParser(prog="python -m pghalab.classroom.participant")
    parser.add_argument("lab")
    parser.add_argument("--recorded", action="store_true")
    arguments = parser.parse_args()
    setup_logging()
    try:
        return _run_console(arguments)
    except Exception as error:
        return report_internal_error(error)


def _run_console(arguments: argparse.Namespace) -> int:
    from pghalab.classroom.screens.participant import ParticipantApp

    with suggested_commands.use_lab(arguments.lab, has_program=False):
        if arguments.recorded:
            position = PlaybackPosition(read_recording(SHIPPED))
            app = ParticipantApp(arguments.lab, connect=recorded_backend(position), recorded=position)
        else:
            app = ParticipantApp(arguments.lab)
        app.run()
    return app.return_code or 0


if __name__ == "__main__":
    sys.exit(main())
