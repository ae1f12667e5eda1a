"""A published port that does not lead to its node."""

import asyncio

import pytest

from pghalab.lab.deploy.published_port import require_reachable
from pghalab.lab.types import LabError

LOG = "Server listening on 0.0.0.0 port 22."


async def test_port_is_blamed_only_if_sshd_listens_and_does_not_answer():
    def greet(_, writer):
        writer.write(b"SSH-2.0-OpenSSH\r\n")
        writer.close()

    async with await asyncio.start_server(greet, "127.0.0.1") as server:
        port = server.sockets[0].getsockname()[1]
        await require_reachable("pgha1", port, LOG)
    await require_reachable("pgha1", port, "")
    with pytest.raises(LabError, match=f"pgha1: sshd is running, but its published port 127.0.0.1:{port}"):
        await require_reachable("pgha1", port, LOG)
