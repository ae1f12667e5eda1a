"""The Textual driver of all of pghalab's apps that run in a terminal."""

from __future__ import annotations

import os
import select

from textual import constants
from textual.drivers.linux_driver import LinuxDriver

from pghalab.screens.input_parser import InputParser
from pghalab.screens.kitty_keys import REPORT_ALTERNATE_KEYS
from pghalab.screens.shutdown import crash_from_thread, has_terminal

POLL_SECONDS = 0.1
"""The timeout of `select`, after which the input thread checks whether it has to exit."""
MAX_READ_BYTES = 4096


class ConsoleDriver(LinuxDriver):
    """Textual's driver, which drops invalid input and does not block when the terminal is closed."""

    def write(self, data: str) -> None:
        """Write to the terminal while it exists.

        Textual's writer thread ends with the terminal. Its queue would fill up, and the next write would block forever.
        """
        if has_terminal():
            super().write(data)

    def run_input_thread(self) -> None:
        """Read input until the app ends or is suspended."""
        try:
            self._read_input()
        except Exception as error:
            # A closed terminal is not a crash. `shutdown.listen` ends the app then.
            if has_terminal():
                crash_from_thread(self._app, error)

    def _read_input(self) -> None:
        # Textual starts this thread each time that it has turned the kitty protocol on.
        if not constants.DISABLE_KITTY_KEY:
            self.write(REPORT_ALTERNATE_KEYS)
        parser = InputParser()
        while not self.exit_event.is_set():
            readable, _, _ = select.select([self.fileno], [], [], POLL_SECONDS)
            if readable:
                data = os.read(self.fileno, MAX_READ_BYTES)
                if not data and not has_terminal():
                    return
                for event in parser.feed(data):
                    self.process_message(event)
            for event in parser.tick():
                self.process_message(event)
