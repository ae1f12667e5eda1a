"""Poll the files of a course for changes."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Final

from pghalab.course.node_files import FOLDER
from pghalab.course.parsing.answer_file import list_answer_files
from pghalab.lab.host.junk_files import is_junk_file

INTERVAL: Final = 0.5
"""Seconds between two polls."""
_SUFFIXES = (".md", ".markdown", ".yaml", ".yml")
_State = Mapping[Path, tuple[int, int]]


class FileWatch:
    """Reports changes of a course's files with a debounce, because editors save in several steps."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._reported = self._last = self._read()

    def _read(self) -> _State:
        """Return the modification time and size of each file."""
        state = {}
        for path in (*self._folder.glob("*"), *list_answer_files(self._folder), *(self._folder / FOLDER).rglob("*")):
            if is_junk_file(path):
                continue
            try:
                if path.suffix.lower() in _SUFFIXES or path.parent != self._folder:
                    about = path.stat()
                    state[path] = (about.st_mtime_ns, about.st_size)
            except OSError:
                continue
        return state

    def has_changed(self) -> bool:
        """Poll the files. Return True once for each change, as soon as two consecutive polls see the same state."""
        before = self._last
        self._last = self._read()
        if self._last != before or self._last == self._reported:
            return False
        self._reported = self._last
        return True
