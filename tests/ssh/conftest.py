"""Nodes in this process."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from pghalab.lab.ssh.node import SshNode
from tests.support.host.ssh_server import Machine, Seen, World


def pytest_itemcollected(item: pytest.Function) -> None:
    """Mark each test with a machine, which finds the processes of a command as the nodes do."""
    if "world" in item.fixturenames:
        item.add_marker(pytest.mark.linux_only("/proc"))


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[World]:
    made = World(tmp_path)
    yield made
    await made.close()


@pytest.fixture
def seen() -> Seen:
    return Seen()


@pytest.fixture
async def machine(world: World) -> Machine:
    return await world.machine()


@pytest.fixture
async def node(world: World, machine: Machine) -> SshNode:
    return world.node(machine)
