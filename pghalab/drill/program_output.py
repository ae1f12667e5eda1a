"""The last lines of a program's output."""

from __future__ import annotations

from pghalab.redact import Secrets
from pghalab.text import clean, shorten

MAX_LINES = 20
BUFFER_BYTES = 65_536
MAX_LINE_CHARACTERS = 500


class ProgramOutput:
    """Stores the end of the output, however much the program prints."""

    def __init__(self, password: str = "") -> None:
        self._secrets = Secrets([password] if password else [])
        self._buffer = b""
        self._truncated = False

    def add(self, chunk: bytes) -> None:
        """Append output."""
        if len(self._buffer) + len(chunk) > BUFFER_BYTES:
            self._truncated = True
        self._buffer = (self._buffer + chunk)[-BUFFER_BYTES:]

    def read_lines(self) -> list[str]:
        """Return the last lines that are not empty, as clean text without passwords."""
        text = self._buffer.decode(errors="replace").replace("\r", "\n")
        if self._truncated:
            # The first line may begin in the middle of a password, which would not be recognized.
            text = text.partition("\n")[2]
        # Redacting is slow for a long run of empty lines.
        text = "\n".join(line.rstrip() for line in clean(text).splitlines() if line.strip())
        return [shorten(line, MAX_LINE_CHARACTERS) for line in self._secrets.redact(text).splitlines()[-MAX_LINES:]]
