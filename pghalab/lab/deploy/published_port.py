"""Detect that a node's SSH port is not published, or is unreachable from here, as from inside a dev container."""

from __future__ import annotations

import asyncio
from contextlib import closing

from pghalab.lab.docker.resources import FoundContainer
from pghalab.lab.types import LabError

LISTENING = "Server listening on"
GREETING = b"SSH-"
MAX_GREETING_SECONDS = 10.0


def lacks_port(container: FoundContainer) -> bool:
    """Return whether a node's container is running, but the engine has not published its SSH port."""
    return container.state == "running" and container.ssh_port is None


def require_published(node: str, container: FoundContainer) -> None:
    """Raise LabError if a running node has no SSH port."""
    if lacks_port(container):
        raise LabError(
            "the container is running, but the engine has not published its SSH port.",
            node=node,
            fix="Run `pghalab start`, which restarts this node.",
            kind="no-port",
        )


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
