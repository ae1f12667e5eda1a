"""An engine in memory with the source lab of a class."""

import pytest

from pghalab.lab.deploy import planning
from pghalab.lab.docker.client import Engine
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.node_pool import NodePool
from tests.support.fake_lab.clone_source import SOURCE, Disk
from tests.support.fake_lab.engine import FakeDocker


@pytest.fixture
def docker(monkeypatch, tmp_path):
    made = FakeDocker(SOURCE.image)
    made.deploy(SOURCE)
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    monkeypatch.setenv("PGHALAB_MIN_FREE_GB", "0")
    monkeypatch.setattr(Engine, "connect", classmethod(lambda cls: made.engine()))
    monkeypatch.setattr(planning, "read_host_routes", tuple)

    async def versions(lab):
        return {}

    async def reached(nodes, name, found):
        return found.state == "running"

    monkeypatch.setattr(LocalLab, "image_versions", versions)
    monkeypatch.setattr(NodePool, "can_log_in", reached)
    return made


@pytest.fixture
def disk(docker):
    made = Disk()
    docker.answers = made.answers
    return made
