"""The log file with the whole output of the user's program during a drill.

The drill can start the program several times. Each start begins a run, which has its own heading in the file.
"""

from __future__ import annotations

import codecs
from pathlib import Path

from pghalab.lab.host import files
from pghalab.redact import Secrets, StreamRedactor

MAX_RUN_BYTES = 100_000_000
"""The most bytes that are stored for one run of the program."""


class OutputFile:
    """Stores the output of all runs as it was printed, but without the drill's password and other secrets."""

    def __init__(self, path: Path) -> None:
        self.path = path
        # Bytes that are not UTF-8 pass through unchanged.
        self._decoder = codecs.getincrementaldecoder("utf-8")("surrogateescape")
        self._redactor = StreamRedactor(Secrets())
        self._bytes_left = MAX_RUN_BYTES
        self._error: OSError | None = None
        try:
            files.write_atomic(path, "")
        except OSError as error:
            raise files.unusable_file(path, error) from error

    def begin(self, title: str, password: str) -> None:
        """Write the heading of a run."""
        self._decoder.reset()
        self._redactor = StreamRedactor(Secrets([password]))
        self._bytes_left = MAX_RUN_BYTES
        self._append(f"--- pghalab: {title} ---\n")

    def add(self, chunk: bytes) -> None:
        """Append output. This is an event loop callback, so a write error is only raised later, by `end`."""
        if self._bytes_left > 0:
            self._append(self._redactor.feed(self._decoder.decode(chunk[: self._bytes_left])))
        self._bytes_left -= len(chunk)

    def end(self) -> None:
        """Flush the buffered output of a run; raises LabError if any of its output could not be written."""
        if self._bytes_left < 0:
            # The buffered line is dropped, because the cut can be in the middle of a secret.
            self._append(f"\n--- pghalab: cut off after {MAX_RUN_BYTES / 1e6:g} MB ---\n")
        elif rest := self._redactor.feed(self._decoder.decode(b"", final=True)) + self._redactor.close():
            self._append(f"{rest}\n")
        if error := self._error:
            self._error = None
            raise files.unusable_file(self.path, error) from error

    def _append(self, text: str) -> None:
        try:
            with self.path.open("ab") as file:
                file.write(text.encode(errors="surrogateescape"))
        except OSError as error:
            self._error = error
