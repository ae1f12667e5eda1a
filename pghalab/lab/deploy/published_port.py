"""Detect that a node's published SSH port is unreachable from here, for example from inside a dev container."""

from __future__ import annotations

import asyncio
from contextlib import closing

from pghalab.lab.types import LabError

LISTENING = "Server listening on"
GREETING = b"SSH-"
MAX_GREETING_SECONDS = 10.0


async def require_reachable(node: str, port: int, log: str) -> None:
    """Raise LabError if the node's log shows a listening sshd, but no sshd answers on its published port."""
    if LISTENING in log and not await _has_sshd(port):
        raise LabError(
            f"sshd is running, but its published port 127.0.0.1:{port} cannot be reached from here.",
            node=node,
            fix="Run pghalab on the engine's machine; a dev container needs an engine of its own. "
            "With Podman in WSL, turn off mirrored networking. Then: pghalab up",
            kind="no-port",
        )


async def _has_sshd(port: int) -> bool:
    try:
        async with asyncio.timeout(MAX_GREETING_SECONDS):
            reader, writer = await asyncio.open_connection("127.0.0.1", port)
            with closing(writer):
                return await reader.readexactly(len(GREETING)) == GREETING
    except (OSError, asyncio.IncompleteReadError):
        return False
