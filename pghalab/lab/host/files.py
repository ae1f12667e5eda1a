"""Read and write pghalab's state files safely: atomic writes, size limits, and only regular files."""

from __future__ import annotations

import contextlib
import errno
import fcntl
import json
import os
import shlex
import stat
import tempfile
import time
from collections.abc import Iterable, Mapping
from io import BufferedReader
from pathlib import Path
from typing import IO, Any, BinaryIO

from pghalab import __version__
from pghalab.lab.host.paths import state_root
from pghalab.lab.host.permissions import suggest_access
from pghalab.lab.types import LabError

MAX_STATE_BYTES = 32_000_000
"""Largest state file that is read, in bytes."""
_FULL = (errno.ENOSPC, errno.EDQUOT)
_UNWRITABLE = (errno.EFBIG, errno.EROFS)


class UnusableFile(ValueError):
    """The file exists but its content or type is invalid; the message says why."""


class NewerFile(UnusableFile):
    """A newer pghalab wrote the file, so it may be intact."""


def read_text(path: Path, limit: int = MAX_STATE_BYTES, *, errors: str = "strict") -> str:
    """Read a UTF-8 file of at most `limit` bytes; raises OSError and UnusableFile."""
    with open_regular(path) as file:
        return read_stream(file, limit, errors=errors)


def read_stream(file: BinaryIO, limit: int, *, errors: str = "strict") -> str:
    """Read an open file, such as standard input, as `read_text` does; raises OSError and UnusableFile."""
    data = file.read(limit + 1)
    require_size(len(data), limit)
    try:
        return data.decode("utf-8-sig", errors)
    except UnicodeDecodeError as error:
        raise UnusableFile("it is not UTF-8 text") from error


def require_size(size: int, limit: int) -> None:
    """Raise UnusableFile if a file's size in bytes is above its limit."""
    if size > limit:
        raise UnusableFile(f"it is larger than {limit / 1e6:g} MB")


def open_regular(path: Path) -> BufferedReader:
    """Open a regular file for reading; raises OSError, and UnusableFile for any other type.

    Opening a pipe would block, and opening a device may have effects.
    """
    require_regular(path.stat())
    file = os.fdopen(os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY | os.O_CLOEXEC), "rb")
    try:
        require_regular(os.fstat(file.fileno()))
    except BaseException:
        file.close()
        raise
    return file


def read_json(path: Path, limit: int = MAX_STATE_BYTES) -> Any:
    """Read a JSON file; raises OSError and UnusableFile."""
    text = read_text(path, limit)
    try:
        return json.loads(text)
    except RecursionError as error:
        raise UnusableFile("it is nested too deeply") from error
    except ValueError as error:
        raise UnusableFile(f"it is not valid JSON: {error}") from error


def read_versioned(path: Path, newest: int, limit: int = MAX_STATE_BYTES) -> dict[str, Any]:
    """Read a JSON object whose `version` is at most `newest`; raises OSError, UnusableFile and NewerFile."""
    data = read_json(path, limit)
    if not isinstance(data, dict):
        raise UnusableFile("it is not a JSON object")
    return data | {"version": get_version(data, newest)}


def get_version(data: Mapping[str, Any], newest: int) -> int:
    """Return the `version` of stored data, which is 1 if it is missing; raises UnusableFile and NewerFile."""
    version = data.get("version", 1)
    if not isinstance(version, int) or version < 1:
        raise UnusableFile("its version is invalid")
    if version > newest:
        raise NewerFile(f"its version is {version}, but this pghalab reads version {newest}")
    return version


def format_versioned(version: int, data: Mapping[str, Any]) -> str:
    """Return the text of a JSON file for `read_versioned`."""
    return json.dumps({"version": version, "pghalab": __version__, **data}, indent=1) + "\n"


def require_regular(status: os.stat_result) -> None:
    """Raise UnusableFile for a pipe, a device or a folder."""
    if not stat.S_ISREG(status.st_mode):
        raise UnusableFile("it is a folder" if stat.S_ISDIR(status.st_mode) else "it is not a regular file")


def try_lock(file: IO[Any], operation: int) -> bool:
    """Lock a file with `flock` without waiting, and return whether it was free; raises OSError."""
    try:
        fcntl.flock(file, operation | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def unusable_file(path: Path, error: OSError | UnusableFile) -> LabError:
    """Return the error for a state file that cannot be used, with the cause and the command that fixes it."""
    if not isinstance(error, OSError):
        cause = str(error)
    elif (no_space := disk_full_error(error)) is not None:
        return no_space
    else:
        cause = error.strerror or str(error)
    if isinstance(error, NewerFile):
        fix = "Update pghalab."
    elif isinstance(error, PermissionError):
        fix = suggest_access(path, state_root())
    elif isinstance(error, FileNotFoundError):
        fix = "Its folder was deleted. Set PGHALAB_STATE_DIR to the full path of another one."
    else:
        fix = f"Rename it: mv {shlex.quote(str(path))} {shlex.quote(f'{path}.old')}"
    return LabError(f"Cannot use {path}: {cause}.", fix=fix)


def disk_full_error(error: OSError) -> LabError | None:
    """Return the error for a full or read-only disk, or None for any other cause."""
    filename = error.filename if isinstance(error.filename, str) else ""
    if error.errno in _UNWRITABLE:
        what = f"Cannot write {filename}" if filename else "Cannot write to the disk"
        fix = "Free some space, or set PGHALAB_STATE_DIR to a folder on another disk."
        return LabError(f"{what}: {error.strerror}.", fix=fix)
    if error.errno not in _FULL:
        return None
    return LabError(
        f"The disk is full: cannot write {filename or state_root()}.",
        fix="Free some space (docker system df shows what the engine uses), or set PGHALAB_STATE_DIR to another disk.",
    )


def write_atomic(path: Path, content: str | Iterable[str | bytes], mode: int = 0o600) -> None:
    """Write a file atomically: after a crash, it has either the old or the new content; raises OSError."""
    path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    handle, name = tempfile.mkstemp(prefix=f".{path.name}.", dir=path.parent)
    try:
        with os.fdopen(handle, "wb") as file:
            os.fchmod(file.fileno(), mode)
            pieces = (content,) if isinstance(content, str) else content
            file.writelines(piece.encode() if isinstance(piece, str) else piece for piece in pieces)
            file.flush()
            os.fsync(file.fileno())
            Path(name).replace(path)
    except BaseException:
        with contextlib.suppress(FileNotFoundError):
            Path(name).unlink()
        raise


def rename_damaged(path: Path) -> Path:
    """Rename a file that cannot be used to `<name>.corrupt-<time>` and return its new path; raises OSError."""
    stamp = time.strftime("%Y%m%d-%H%M%S")
    new_path = path.with_name(f"{path.name}.corrupt-{stamp}")
    number = 1
    while new_path.exists():
        number += 1
        new_path = path.with_name(f"{path.name}.corrupt-{stamp}-{number}")
    return path.rename(new_path)
