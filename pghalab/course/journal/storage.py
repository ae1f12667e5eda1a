"""Append-only files of JSON lines and logs, with a limited size and age.

They make up a lab's journal. An entry is one line of JSON.
"""

from __future__ import annotations

import json
import logging
import math
import os
import re
import stat
import time
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from io import FileIO
from itertools import chain
from pathlib import Path
from types import TracebackType
from typing import Any, Final

from pghalab.lab.host.files import UnusableFile, get_version, open_regular, rename_damaged
from pghalab.redact import Secrets, StreamRedactor

_log = logging.getLogger(__name__)

VERSION: Final = 1
"""The version of the entries. The first line of a file has it."""
MAX_LINE_BYTES: Final = 1_000_000
"""The most bytes of a line."""
REMOVED: Final = "EarlierRemoved"
"""The event that marks the removal of older entries."""
_TOO_LONG = b"\0\n"
"""Replaces a line that is too long."""
_BLOCK_BYTES = 65_536
"""The block size for reading a file backwards."""


@dataclass(frozen=True, slots=True)
class JournalGap:
    """A range of entries that is missing from a journal file, because it was removed or cannot be read."""

    file: str
    """The file's name."""
    reason: str
    """The problem, to follow the file's name: `cannot be read: …`. Empty for damaged lines."""
    lines: int = 0
    """The number of damaged lines."""
    since: float = 0.0
    """The time of the last entry before the gap; 0 if there is none."""
    until: float = math.inf
    """The time of the first entry after the gap; infinite if there is none."""


def read_lines(path: Path, gaps: list[JournalGap] | None = None) -> Iterator[bytes]:
    """Yield the lines of a regular file, oldest first. An unreadable file is added to `gaps`."""
    try:
        with open_regular(path) as file:
            at_line_start = True
            while line := file.readline(MAX_LINE_BYTES + 1):
                ends = line.endswith(b"\n")
                if at_line_start:
                    yield line if ends or len(line) <= MAX_LINE_BYTES else _TOO_LONG
                at_line_start = ends
            if not file.tell():
                raise UnusableFile("it is empty")
    except FileNotFoundError:
        return
    except (OSError, UnusableFile) as error:
        _note_unreadable(path, error, gaps)


def read_newest(path: Path, gaps: list[JournalGap] | None = None) -> Iterator[bytes]:
    """Yield the lines of a regular file, newest first, and read only as much as needed."""
    try:
        with open_regular(path) as file:
            end = file.seek(0, os.SEEK_END)
            rest = b""
            while end:
                begin = max(0, end - _BLOCK_BYTES)
                file.seek(begin)
                first, *lines = (file.read(end - begin) + rest).split(b"\n")
                yield from filter(None, reversed(lines))
                end = begin
                rest = first if len(first) <= MAX_LINE_BYTES else _TOO_LONG
            if rest:
                yield rest
    except FileNotFoundError:
        return
    except (OSError, UnusableFile) as error:
        _note_unreadable(path, error, gaps)


def _note_unreadable(path: Path, error: OSError | UnusableFile, gaps: list[JournalGap] | None) -> None:
    _log.warning("%s cannot be read: %s", path, error)
    if gaps is not None:
        gaps.append(JournalGap(path.name, f"cannot be read: {getattr(error, 'strerror', None) or error}"))


def parse_entry(line: bytes) -> dict[str, Any] | None:
    """Return the entry in a line, or None if the line is damaged."""
    try:
        entry = json.loads(line)
    except (ValueError, RecursionError):
        return None
    return entry if isinstance(entry, dict) else None


def get_time(entry: Mapping[str, Any]) -> float | None:
    """Return the time of an entry, or None if it has none."""
    at = entry.get("at")
    return float(at) if isinstance(at, (int, float)) and not isinstance(at, bool) else None


MAX_FILE_BYTES = 10_000_000
"""Bytes after which a file is rotated. One old file is kept."""
MAX_AGE_SECONDS: Final = 90 * 86_400.0
"""Seconds after which entries are removed. A file is rotated after half that time."""
AGE_CHECK_EVERY: Final = 3600.0
"""Seconds between two checks of the age."""
_AT = re.compile(rb'"at": ?(\d{1,12}(?:\.\d{1,6})?)')


class JsonLinesFile:
    """A file of JSON lines, each with its time `at`, and its rotated predecessor."""

    def __init__(self, path: Path, limit: int = MAX_FILE_BYTES) -> None:
        """Rotate the file after `limit` bytes."""
        self.path = path
        self._limit = limit
        self.before = path.with_suffix(f".1{path.suffix}")
        """The rotated file."""
        self._age_checked_at = float("-inf")
        self._warned = False
        """A write error was logged, and no write has succeeded since."""
        self._removed = False
        """Older entries were removed, which the next line must record."""

    def append(self, text: str, at: float) -> bool:
        """Add a line, and return whether it is the first of its file. Write errors are only logged.

        It is a single write, so a crash loses at most this line.
        """
        data = (text + "\n").encode()
        if len(data) > MAX_LINE_BYTES:
            _log.warning("an event of %d bytes is too large for %s", len(data), self.path)
            return False
        try:
            self.path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
            aged = self._must_rotate(at)
            handle = self._open()
            try:
                size = os.fstat(handle).st_size
                if size > self._limit or (aged and size):
                    self._removed |= self.before.exists()
                    self.path.replace(self.before)
                    new_handle = self._open()
                    os.close(handle)
                    handle = new_handle
                    size = 0
                if self._removed:
                    data = json.dumps({"at": round(at, 3), "event": REMOVED}).encode() + b"\n" + data
                if not size:
                    first, rest = data.split(b"}\n", 1)
                    data = first + f', "version": {VERSION}}}\n'.encode() + rest
                if size and os.pread(handle, 1, size - 1) != b"\n":
                    data = b"\n" + data
                os.write(handle, data)
                self._warned = self._removed = False
                return not size
            finally:
                os.close(handle)
        except OSError as error:
            if not self._warned:
                _log.warning("cannot write %s: %s", self.path, error)
            self._warned = True
            return False

    def newest(self, gaps: list[JournalGap]) -> Iterator[bytes]:
        """Yield all lines of both files, newest first, and read only as much as needed."""
        return chain.from_iterable(read_newest(path, gaps) for path in (self.path, self.before))

    def entries(
        self, gaps: list[JournalGap] | None = None, *, without: re.Pattern[bytes] | None = None
    ) -> Iterator[dict[str, Any]]:
        """Yield all readable entries of both files, oldest first, and add lost ones to `gaps`.

        Lines whose beginning matches `without` are skipped.
        """
        gaps = [] if gaps is None else gaps
        first = math.inf
        removed = ""
        for path in (self.before, self.path):
            last = 0.0
            damaged = 0
            for line in read_lines(path, gaps):
                if line.isspace() or (without is not None and without.match(line)):
                    continue
                entry = parse_entry(line)
                if entry is None:
                    damaged += 1
                    continue
                try:
                    get_version(entry, VERSION)
                except UnusableFile as error:
                    _note_unreadable(path, error, gaps)
                    break
                at = get_time(entry) or last
                if damaged:
                    gaps.append(JournalGap(path.name, "", damaged, last, at))
                first = min(first, at)
                last = at
                damaged = 0
                if entry.get("event") == REMOVED:
                    removed = path.name
                else:
                    yield entry
            if damaged:
                gaps.append(JournalGap(path.name, "", damaged, last))
        if removed:
            gaps.append(JournalGap(removed, "lacks older entries, which were removed", until=first))

    def size(self) -> int:
        """Return the total size of both files."""
        return sum(path.lstat().st_size for path in (self.before, self.path) if path.is_file())

    def _must_rotate(self, now: float) -> bool:
        """Return whether the file is old enough to be rotated. Remove its predecessor if that is too old."""
        if abs(now - self._age_checked_at) < AGE_CHECK_EVERY:
            return False
        self._age_checked_at = now
        try:
            if self.before.lstat().st_mtime < now - MAX_AGE_SECONDS / 2:
                self.before.unlink()
                self._removed = True
        except FileNotFoundError:
            pass
        began = _read_first_time(self.path)
        return began is not None and began < now - MAX_AGE_SECONDS / 2

    def _open(self) -> int:
        """Open the file. If a folder, pipe or device has its name, rename that first."""
        try:
            handle = os.open(self.path, os.O_RDWR | os.O_CREAT | os.O_APPEND | os.O_NONBLOCK | os.O_CLOEXEC, 0o600)
        except IsADirectoryError:
            rename_damaged(self.path)
            return self._open()
        if not stat.S_ISREG(os.fstat(handle).st_mode):
            os.close(handle)
            rename_damaged(self.path)
            return self._open()
        return handle


def _read_first_time(path: Path) -> float | None:
    """Return the time of the first line of a file, if it has one."""
    for line in read_lines(path):
        match = _AT.search(line[:4096])
        return float(match[1]) if match else None
    return None


MAX_LOG_BYTES = 50_000_000
"""The most bytes of one command's log."""
MAX_LOGS = 1000
"""The most logs of a lab. The oldest are removed first."""
MAX_TOTAL_LOG_BYTES = 200_000_000
"""The most bytes of all logs of a lab. The oldest are removed first."""


class LogFile:
    """A file with the output of one run of a step, without secrets. If it reaches its limit, its last line says so."""

    def __init__(self, path: Path, limit: int = MAX_LOG_BYTES, secrets: Secrets | None = None) -> None:
        self.path = path
        self._limit = limit
        self._redactor = StreamRedactor(secrets or Secrets())
        self._size = 0
        self._file: FileIO | None = None
        try:
            path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
            # Without a buffer, the log can be read while the step runs, and is complete after a crash.
            self._file = FileIO(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o600), "w")
        except OSError as error:
            _log.warning("cannot write the log %s: %s", path, error)

    def write(self, text: str) -> None:
        """Append text, unless the file has reached its limit."""
        if self._file is not None:
            self._write_clean(self._redactor.feed(text))

    def _write_clean(self, text: str) -> None:
        if self._file is None or not text:
            return
        data = text.encode("utf-8", "replace")
        try:
            if self._size + len(data) > self._limit:
                self._file.write(data[: self._limit - self._size])
                self._file.write(f"\n[pghalab: the log ends here, after {self._limit} bytes]\n".encode())
                self._close_file()
                return
            self._file.write(data)
            self._size += len(data)
        except OSError as error:
            _log.warning("the log %s is incomplete: %s", self.path, error)
            self._close_file()

    def close(self) -> None:
        """Close the file."""
        self._write_clean(self._redactor.close())
        self._close_file()

    def _close_file(self) -> None:
        file = self._file
        self._file = None
        if file is not None:
            try:
                file.close()
            except OSError as error:
                _log.warning("the log %s is incomplete: %s", self.path, error)

    def __enter__(self) -> LogFile:
        """Return the log."""
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        """Close the file."""
        self.close()


def create_log(folder: Path, step: str, limit: int, secrets: Secrets) -> LogFile:
    """Create the log for a run of a step, and remove old logs that exceed the limits."""
    name = re.sub(r"[^A-Za-z0-9_.-]", "_", step)
    stamp = time.strftime("%Y%m%d-%H%M%S")
    path = folder / f"{stamp}-{name}.log"
    number = 1
    while path.exists():
        number += 1
        path = folder / f"{stamp}-{name}-{number}.log"
    log = LogFile(path, limit, secrets)
    _prune(folder)
    return log


def _prune(folder: Path) -> None:
    """Remove the oldest logs, but never the newest. Their names start with the time, so they sort by age."""
    total_size = 0
    oldest = time.time() - MAX_AGE_SECONDS
    try:
        for number, log in enumerate(sorted(folder.glob("*.log"), reverse=True)):
            info = log.lstat()
            total_size += info.st_size
            if number >= MAX_LOGS or (number and (total_size > MAX_TOTAL_LOG_BYTES or info.st_mtime < oldest)):
                log.unlink(missing_ok=True)
    except OSError as error:
        _log.warning("cannot remove old logs in %s: %s", folder, error)
