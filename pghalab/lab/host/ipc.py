"""The console's control socket: a Unix socket through which other pghalab processes of the same user reach it.

Each lab has one, in its state folder. It is served by the console that controls the lab, which means holding its lock.

The length of a socket's path is limited. If the usual path is too long, the socket is put in a temporary folder, and a
pointer file in the usual place has the path of that folder.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import tempfile
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path

from pghalab.lab.host.files import UnusableFile, read_text

MAX_LINE_BYTES = 256 * 1024
"""Longest line of the protocol, in bytes."""
_FOLDER = "door"
_SOCKET = "socket"
_ELSEWHERE = "elsewhere"
_MAX_PATH_BYTES = 100
"""Longest path of a socket in bytes; the limit is 104 on macOS and 108 on Linux, with a null byte."""
_log = logging.getLogger(__name__)

Serve = Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]]


@asynccontextmanager
async def serve(lab_folder: Path, serve: Serve) -> AsyncGenerator[None, None]:
    """Serve the lab's control socket until the context exits; raises OSError.

    An existing socket is replaced, because only the console that controls the lab calls this.
    """
    folder = lab_folder / _FOLDER
    # The folder's mode keeps other users out, whatever the mode of the socket.
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    folder.chmod(0o700)
    for old in (_read_other_folder(folder), folder):
        _clear(old)
    socket_path = folder / _SOCKET
    other_folder = None
    if len(os.fsencode(socket_path)) > _MAX_PATH_BYTES:
        other_folder = create_socket_folder()
        socket_path = Path(other_folder.name, _SOCKET)
        (folder / _ELSEWHERE).write_text(other_folder.name)
    server = await asyncio.start_unix_server(serve, socket_path, limit=MAX_LINE_BYTES)
    own_inode = socket_path.lstat().st_ino
    try:
        yield
    finally:
        with contextlib.suppress(OSError):
            # Another console may have taken control and created its own socket.
            if socket_path.lstat().st_ino == own_inode:
                _clear(folder)
        server.close()
        if other_folder:
            other_folder.cleanup()


def create_socket_folder() -> tempfile.TemporaryDirectory[str]:
    """Create a folder that only the user can enter, with a path that is short enough for sockets; raises OSError.

    It is removed at the latest when the process exits. A killed process leaves it behind.
    """
    return tempfile.TemporaryDirectory(prefix="pghalab-", dir="/tmp")


async def connect(
    lab_folder: Path, max_line_bytes: int = MAX_LINE_BYTES
) -> tuple[asyncio.StreamReader, asyncio.StreamWriter] | None:
    """Connect to the console that controls the lab; None if there is none."""
    folder = lab_folder / _FOLDER
    try:
        socket_path = (_read_other_folder(folder) or folder) / _SOCKET
        return await asyncio.open_unix_connection(socket_path, limit=max_line_bytes)
    except OSError as error:
        _log.debug("no console answers in %s: %s", folder, error)
        return None


def _read_other_folder(folder: Path) -> Path | None:
    """Return the temporary folder that has the socket because its usual path is too long; None if there is none."""
    try:
        return Path(read_text(folder / _ELSEWHERE, 4096))
    except (OSError, UnusableFile):
        return None


def _clear(folder: Path | None) -> None:
    """Remove a folder's socket and its pointer to a temporary folder. If the folder is temporary, remove it too."""
    if folder is None:
        return
    for name in (_SOCKET, _ELSEWHERE):
        with contextlib.suppress(OSError, ValueError):
            (folder / name).unlink()
    if folder.name != _FOLDER:
        with contextlib.suppress(OSError, ValueError):
            folder.rmdir()
