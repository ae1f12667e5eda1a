"""Differences between Docker and Podman: events, and the addresses of stopped containers."""

import threading

import pytest

from tests.support.fake_lab.engine import FakeDocker

CONTAINER = 64 * "1"


class Docker(FakeDocker):
    def __init__(self, event):
        super().__init__()
        self.event = event
        self.inspected = []

    def events(self, *, decode, filters):
        # Podman matches these with other names than it sends: `died` for `die`.
        assert decode and "event" not in filters
        return iter([{"Action": "exec_start: sh", "Actor": {"ID": CONTAINER}}, self.event])

    def inspect_container(self, container):
        self.inspected.append(container)
        return super().inspect_container(container)


@pytest.mark.parametrize(
    "event",
    [
        {"status": "destroy", "id": CONTAINER, "Action": "destroy", "Actor": {"ID": CONTAINER}},
        # Docker 29
        {"Action": "destroy", "Actor": {"ID": CONTAINER}},
        # Podman
        {"status": "remove", "id": CONTAINER, "Action": "remove", "Actor": {"ID": CONTAINER}},
    ],
)
def test_removed_container_is_reported_after_its_removal(event):
    docker = Docker(event)
    changes = []
    ended = threading.Event()
    docker.engine().watch("pgha", changes.append, ended.set)
    assert ended.wait(10)
    assert (changes, docker.inspected) == ([event["Action"]], [CONTAINER])


@pytest.mark.parametrize(("network", "address"), [("pghanet", "192.168.50.10"), ("9f86d081884c", "")])
async def test_stopped_container_on_podman_has_its_address(monkeypatch, network, address):
    docker = FakeDocker()
    endpoint = {"NetworkID": network, "IPAddress": "", "IPAMConfig": None}
    raw = docker.add("pgha1", state="exited").raw | {"NetworkSettings": {"Networks": {"pghanet": endpoint}}}
    monkeypatch.setattr(docker, "containers", lambda **_: [raw])
    (found,) = await docker.engine().containers()
    assert found.address_on("pghanet", "192.168.50.10") == address
