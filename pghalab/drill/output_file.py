"""The log file with the whole output of the user's program during a drill.

The drill can start the program several times. Each start begins a run, which has its own heading in the file.
"""

from __future__ import annotations

from pathlib import Path

from pghalab.lab.host import files
from pghalab.redact import MARK

MAX_RUN_BYTES = 100_000_000
"""The most bytes that are stored for one run of the program."""


class OutputFile:
    """Stores the output of all runs as it was printed, but without the drill's password."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._password = self._held_back = b""
        self._bytes_left = MAX_RUN_BYTES
        self._error: OSError | None = None
        try:
            files.write_atomic(path, "")
        except OSError as error:
            raise files.unusable_file(path, error) from error

    def begin(self, title: str, password: str) -> None:
        """Write the heading of a run."""
        self._password = password.encode()
        self._bytes_left = MAX_RUN_BYTES
        self._append(f"--- pghalab: {title} ---\n".encode())

    def add(self, chunk: bytes) -> None:
        """Append output. This is an event loop callback, so a write error is only raised later, by `end`."""
        text = (self._held_back + chunk).replace(self._password, MARK.encode())
        # The end can be the beginning of the password.
        self._held_back = text[-len(self._password) :]
        text = text[: -len(self._password)]
        if 0 <= self._bytes_left < len(text):
            self._append(
                text[: self._bytes_left] + f"\n--- pghalab: cut off after {MAX_RUN_BYTES / 1e6:g} MB ---".encode()
            )
        elif self._bytes_left > 0:
            self._append(text)
        self._bytes_left -= len(text)

    def end(self) -> None:
        """Flush the buffered output of a run; raises LabError if any of its output could not be written."""
        rest = self._held_back if self._bytes_left >= 0 else b""
        self._held_back = b""
        self._append(rest if rest.endswith(b"\n") else rest + b"\n")
        if error := self._error:
            self._error = None
            raise files.unusable_file(self.path, error) from error

    def _append(self, content: bytes) -> None:
        try:
            with self.path.open("ab") as file:
                file.write(content)
        except OSError as error:
            self._error = error
