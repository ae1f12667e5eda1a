"""The Textual driver of a console that is shown in a browser.

The console is a child process of the classroom's web server, and exchanges packets with it over stdin and stdout.
"""

from __future__ import annotations

import contextlib
import json
import os
import signal
from threading import Lock
from typing import Any

from textual.app import App
from textual.drivers._byte_stream import ByteStream
from textual.drivers.web_driver import WebDriver
from textual.events import AppFocus

from pghalab.screens.input_parser import InputParser
from pghalab.screens.shutdown import crash_from_thread

EXIT_GRACE_SECONDS = 75.0
"""The grace period in seconds after the server is gone. Then the process is ended by force, even if it hangs."""


class BrowserDriver(WebDriver):
    """Textual's web driver, adapted for a console that survives a browser disconnect but exits with its server."""

    def __init__(self, app: App[Any], *, debug: bool = False, mouse: bool = True, size: tuple[int, int] | None = None):
        super().__init__(app, debug=debug, mouse=mouse, size=size)
        self._console = app
        self._writing = Lock()

    def start_application_mode(self) -> None:
        """Start with the app focused.

        A console starts when its page is opened, and the browser sends only focus changes.
        """
        super().start_application_mode()
        self._console.call_later(self._console.post_message, AppFocus())

    def write(self, data: str) -> None:
        """Write output, unless the server is gone."""
        # The input thread writes too, and two long packets would interleave.
        with self._writing, contextlib.suppress(BrokenPipeError):
            super().write(data)

    def write_meta(self, data: dict[str, object]) -> None:
        """Write a message to the server."""
        with self._writing, contextlib.suppress(BrokenPipeError):
            super().write_meta(data)

    def write_binary_encoded(self, data: tuple[str | bytes, ...]) -> None:
        """Write a chunk of a file download to the server."""
        with self._writing, contextlib.suppress(BrokenPipeError):
            super().write_binary_encoded(data)

    def on_meta(self, packet_type: str, payload: dict[str, object]) -> None:
        """Handle a control packet.

        The additional type `repaint` redraws the screen for a browser that has just connected.
        """
        if packet_type == "repaint":
            self._console.call_later(self._console.refresh)
        else:
            super().on_meta(packet_type, payload)

    def run_input_thread(self) -> None:
        """Read input until the console ends.

        If the server is gone, exit through SIGHUP, as if a terminal were closed.
        """
        try:
            self._read_input()
        except Exception as error:
            crash_from_thread(self._console, error)
        else:
            if not self.exit_event.is_set():
                os.kill(os.getpid(), signal.SIGHUP)
        if not self.exit_event.wait(EXIT_GRACE_SECONDS):
            os._exit(1)

    def _read_input(self) -> None:
        """Handle the server's packets. Textual's own loop ends on invalid input, and hides every error."""
        parser = InputParser()
        packets = ByteStream()
        for data in self._input_reader:
            # The reader yields an empty chunk when it times out, which the stream would take for EOF.
            if data:
                for kind, payload in packets.feed(data):
                    self._handle_packet(parser, kind, payload)
            for event in parser.tick():
                self.process_message(event)

    def _handle_packet(self, parser: InputParser, kind: str, payload: bytes) -> None:
        if kind == "D":
            for event in parser.feed(payload):
                self.process_message(event)
        else:
            message = json.loads(payload)
            self.on_meta(message["type"], message)
