"""Start the server of a class in the background, and find out whether it is running."""

from __future__ import annotations

import asyncio
import contextlib
import fcntl
import os
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from pghalab.classroom.board import Board
from pghalab.classroom.board_server import BoardClient, BoardCommand, read_board
from pghalab.classroom.store import class_folder
from pghalab.lab.background import run_in_background
from pghalab.lab.host.paths import create_folder
from pghalab.lab.types import LabError

START_SECONDS = 60.0
"""The timeout for the server to answer after its start, long enough for a slow machine."""
COMMAND = (sys.executable, "-m", "pghalab", "class", "serve")
END_SECONDS = 160.0
"""The timeout for the server to send the handouts and close all consoles. A console stops its running command first."""
_LOCK = "server.lock"
_OUTPUT = "server.txt"


class ServerAlreadyRunning(LabError):
    """Another process is the server of the class."""


@contextlib.contextmanager
def lock_server() -> Iterator[None]:
    """Hold the file lock that allows only one server until the context exits; raises LabError if it is taken.

    The system releases the lock if the process is killed.
    """
    path = create_folder(class_folder()) / _LOCK
    with path.open("a", encoding="ascii") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise ServerAlreadyRunning("The server of the class is running already.", kind="taken") from None
        # For a user who looks for the process.
        file.truncate(0)
        file.write(f"{os.getpid()}\n")
        file.flush()
        yield


def _is_running() -> bool:
    try:
        with lock_server():
            return False
    except ServerAlreadyRunning:
        return True


async def ensure_server() -> Board:
    """Start the server unless it is running, and return its board; raises LabError."""
    if (board := await read_board(class_folder())) is not None:
        return board
    output = create_folder(class_folder()) / _OUTPUT
    process = await asyncio.to_thread(_start, output)
    deadline = time.monotonic() + START_SECONDS
    while time.monotonic() < deadline:
        if (board := await read_board(class_folder())) is not None:
            return board
        # Another terminal may have started it at the same time.
        if process.poll() is not None and not _is_running():
            printed = await asyncio.to_thread(output.read_text, encoding="utf-8", errors="replace")
            raise LabError(f"The server of the class did not start.\n{printed}".strip())
        await asyncio.sleep(0.2)
    raise LabError(f"The server of the class does not answer after {START_SECONDS:g} s.", fix=f"Its output: {output}")


def _start(output: Path) -> subprocess.Popen[bytes]:
    """Start the server in a new session (setsid), so that it survives this terminal."""
    with output.open("wb") as file:
        return subprocess.Popen(
            COMMAND,
            cwd="/",
            stdin=subprocess.DEVNULL,
            stdout=file,
            stderr=file,
            start_new_session=True,
        )


async def send_command(command: BoardCommand) -> str:
    """Run a command of the instructor, and return the answer; raises LabError if the server is not running."""
    connected = asyncio.Event()
    client = BoardClient(class_folder(), lambda _: connected.set())
    async with run_in_background(client.run()):
        await connected.wait()
        return await client.do(command)


async def end_server() -> None:
    """Let the server close all consoles and end, if it runs; raises LabError."""
    with contextlib.suppress(LabError):
        await send_command(BoardCommand("end"))
    deadline = time.monotonic() + END_SECONDS
    while True:
        if not _is_running():
            return
        if time.monotonic() > deadline:
            raise ServerAlreadyRunning(f"The server of the class has not ended after {END_SECONDS:g} s.", kind="taken")
        await asyncio.sleep(0.2)
