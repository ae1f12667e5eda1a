"""Marker files that show whether the holder of a lab's lock is still running, if its PID cannot be checked.

A PID cannot be checked if the holder is in another PID namespace. The holder keeps an `flock` on its marker, which the
system releases when the process ends. So every process with the same state folder can detect a stale lock, even after a
restart of the container or WSL distribution, or under a new host name.
"""

from __future__ import annotations

import fcntl
import logging
import os
from typing import IO

from pghalab.lab.host import paths
from pghalab.lab.host.files import UnusableFile, open_regular, try_lock
from pghalab.lab.types import LabError

log = logging.getLogger(__name__)

MAX_FILE_BYTES = 32


class LockMarker:
    """The marker of the lock with this name. Errors are only logged, because a lock works without its marker."""

    def __init__(self, name: str) -> None:
        self._path = paths.state_root() / "locks" / name
        self._file: IO[bytes] | None = None

    def create(self) -> None:
        """Create the marker, and keep it locked until `unlock` or the end of this process."""
        try:
            paths.create_folder(paths.state_root())
            paths.create_folder(self._path.parent)
            self._file = self._path.open("xb", buffering=0)
            fcntl.flock(self._file, fcntl.LOCK_EX)
            self._file.write(_read_inode(self._file))
            os.fsync(self._file.fileno())
        except (OSError, LabError) as error:
            log.warning("cannot create the marker %s: %s", self._path, error)

    def unlock(self) -> None:
        """Unlock the marker, and keep its file."""
        if self._file is not None:
            self._file.close()

    def remove(self) -> None:
        """Delete the marker, if it exists."""
        try:
            self._path.unlink(missing_ok=True)
        except OSError as error:
            log.warning("cannot remove the marker %s: %s", self._path, error)

    def is_abandoned(self) -> bool:
        """Whether the marker proves that its lock is stale: the file exists, and no process has an `flock` on it.

        A copy of the marker proves nothing, because it is never locked. It is recognised by its inode, which differs
        from the one stored in the file.
        """
        try:
            with open_regular(self._path) as file:
                # In a copy of the state folder, the marker of a running holder is unlocked too.
                is_original = file.read(MAX_FILE_BYTES) == _read_inode(file)
                return is_original and try_lock(file, fcntl.LOCK_SH)
        except (OSError, UnusableFile) as error:
            log.debug("cannot read the marker %s: %s", self._path, error)
            return False


def _read_inode(file: IO[bytes]) -> bytes:
    return str(os.fstat(file.fileno()).st_ino).encode()
