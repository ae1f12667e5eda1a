"""Run `pghalab play` in the terminal of a presentation.

It runs as a child process, so the presentation keeps its shells, its running step, its notes and its audience.
"""

from __future__ import annotations

import asyncio
import signal
import socket
import sys

from pghalab.lab.types import LabError

COMMAND = (sys.executable, "-m", "pghalab", "play")
MAX_READ_BYTES = 4096
_LEFT_BY_USER = (0, 128 + signal.SIGHUP, 128 + signal.SIGINT, -signal.SIGINT)


class PlayProcess:
    """The child process. It sends its error over a socket, and exits when that socket is closed."""

    def __init__(self) -> None:
        self._socket: socket.socket | None = None
        self._ended = asyncio.Event()

    async def run(self, background: str) -> None:
        """Run the sandbox until the user has quit it and its nodes have stopped; raises LabError.

        `background` selects the colour theme: `dark` or `light`.
        """
        ours, theirs = socket.socketpair()
        self._socket = ours
        self._ended.clear()
        try:
            with theirs:
                options = ("--presentation-socket", str(theirs.fileno()), "--background", background)
                process = await asyncio.create_subprocess_exec(*COMMAND, *options, pass_fds=[theirs.fileno()])
            ours.setblocking(False)
            error = b""
            while data := await asyncio.get_running_loop().sock_recv(ours, MAX_READ_BYTES):
                error += data
            status = await process.wait()
        finally:
            ours.close()
            self._socket = None
            self._ended.set()
        if error:
            raise LabError(error.decode())
        if status not in _LEFT_BY_USER:
            raise LabError(f"“What if?” has ended with exit status {status}.", fix="Open it again.")

    async def stop(self) -> None:
        """End the process if it is running, and wait until it has given the terminal back."""
        if self._socket is not None:
            self._socket.shutdown(socket.SHUT_WR)
            await self._ended.wait()
