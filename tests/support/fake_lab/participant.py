"""A participant's console on a lab in memory: `python -m tests.support.fake_lab.participant LAB`."""

from __future__ import annotations

import sys

from pghalab import out
from pghalab.classroom.screens.participant import ParticipantApp
from pghalab.lab.host.log_file import setup_logging
from pghalab.lab.host.paths import lab_folder
from tests.support.fake_lab.files import edit_patroni_yaml, put_recorded_logs
from tests.support.fake_lab.shell import EchoTerminal
from tests.support.ui.console import Console


def main() -> None:
    """Open the console with the shipped course, and with a wrong line for the instructor to find."""
    out.configure_encoding()
    setup_logging()
    console = Console(lab_folder(sys.argv[1]), lessons=None, kind=ParticipantApp)
    console.app.session.state.lab_name = sys.argv[1]
    for node in console.lab.nodes.values():
        node.opens = EchoTerminal
    edit_patroni_yaml(console.lab, "pgha1", "data_dir", "data-dir")
    put_recorded_logs(console.lab.nodes["pgha1"], "patroni", "data-dir")
    console.app.run()


if __name__ == "__main__":
    main()
