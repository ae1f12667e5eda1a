"""Access to the nodes: pinned host keys, the console's key, and the packet filters."""

from dataclasses import replace

import asyncssh
import pytest

from pghalab.lab.deploy import access_control
from pghalab.lab.deploy.access_control import HOST_KEY, AccessControl
from pghalab.lab.settings import default_settings
from pghalab.lab.types import CommandOutput, LabError
from tests.support.fake_lab.engine import FakeDocker, refusal
from tests.support.fake_lab.node import FakeNode

SETTINGS = replace(default_settings("pgha"), nodes=2, password="secret")
STATE = "/run/pghalab/filter"


def host_key():
    return asyncssh.generate_private_key("ssh-ed25519").export_public_key("openssh").decode().strip()


@pytest.fixture
def docker():
    made = FakeDocker()
    made.deploy(SETTINGS)
    for one in made.held.values():
        one.files = {HOST_KEY: host_key() + "\n", STATE: "closed\n"}
    return made


@pytest.fixture
def access(tmp_path):
    return AccessControl(tmp_path)


async def found(docker):
    return {one.name: one for one in await docker.engine().containers()}


async def adopt(docker, access, name="pgha1"):
    await access.pin_host_key(docker.engine(), name, (await found(docker))[name])


async def test_host_key_is_pinned_once(docker, access, tmp_path):
    assert access.pin("pgha1") is None
    pinned = docker.named("pgha1").files[HOST_KEY].strip()
    await adopt(docker, access)
    assert access.pin("pgha1") == pinned
    assert access.pin("pgha2") is None
    # A changed key is not accepted silently.
    docker.named("pgha1").files[HOST_KEY] = host_key()
    await adopt(docker, access)
    assert access.pin("pgha1") == pinned
    again = AccessControl(tmp_path)
    await adopt(docker, again)
    assert again.pin("pgha1") == pinned


@pytest.mark.parametrize("content", ["", "ssh-ed25519 half", None])
async def test_incomplete_host_key_is_not_pinned(docker, access, content):
    if content is None:
        del docker.named("pgha1").files[HOST_KEY]
    else:
        docker.named("pgha1").files[HOST_KEY] = content
    await adopt(docker, access)
    assert access.pin("pgha1") is None


async def test_engine_failure_is_not_a_missing_host_key(docker, access, monkeypatch):
    def fails(container, path):
        raise refusal(500, "broken")

    monkeypatch.setattr(docker, "get_archive", fails)
    with pytest.raises(LabError, match="broken"):
        await adopt(docker, access)


async def test_pins_of_removed_containers_are_removed(docker, access):
    await adopt(docker, access, "pgha1")
    await adopt(docker, access, "pgha2")
    await access.remove_other_pins([docker.named("pgha2").id])
    assert access.pin("pgha1") is None and access.pin("pgha2") is not None


async def test_key_pair_is_created_once(access, tmp_path):
    public = await access.ensure_key()
    assert public.startswith("ssh-ed25519 ")
    assert access.private_key == tmp_path / "console_ed25519" and access.private_key.exists()
    assert await access.ensure_key() == public


async def test_read_only_access_creates_no_files(docker, tmp_path):
    folder = tmp_path / "lab"
    looking = AccessControl(folder, read_only=True)
    assert await looking.ensure_key() == ""
    await adopt(docker, looking)
    assert looking.pin("pgha1") is not None
    assert not folder.exists()
    public = await AccessControl(folder).ensure_key()
    assert await looking.ensure_key() == public


# Repair of the access


async def test_changed_host_key_is_read_through_engine(docker, access):
    await adopt(docker, access)
    one = (await found(docker))["pgha1"]
    assert not await access.repair_login(docker.engine(), "pgha1", one, "host-key")
    assert access.notices == []
    new = host_key()
    docker.named("pgha1").files[HOST_KEY] = new
    assert await access.repair_login(docker.engine(), "pgha1", one, "host-key")
    assert access.pin("pgha1") == new
    assert access.notices == ["The host key of pgha1 changed. The new key was read through the container engine."]


async def test_lost_key_is_recreated_and_reported_once(docker, access):
    for name, one in (await found(docker)).items():
        assert await access.repair_login(docker.engine(), name, one, "key-file")
    assert access.private_key.exists()
    assert access.notices == [f"The console's SSH key {access.private_key} was missing. A new key was created."]


async def test_missing_key_is_installed_on_node(docker, access):
    one = (await found(docker))["pgha2"]
    docker.answers = lambda *_: (0, "")
    assert not await access.repair_login(docker.engine(), "pgha2", one, "key")
    assert access.notices == []
    docker.answers = lambda *_: (0, "added\n")
    assert await access.repair_login(docker.engine(), "pgha2", one, "key")
    assert access.notices == ["This console's SSH key was added to pgha2."]
    container, command, environment = docker.ran[-1]
    assert container == "pgha2" and command[:2] == ["/bin/sh", "-c"]
    assert environment == {"PGHALAB_NEW_KEY": await access.ensure_key()}


async def test_read_only_access_installs_no_key(docker, tmp_path):
    looking = AccessControl(tmp_path / "lab", read_only=True)
    one = (await found(docker))["pgha1"]
    assert not await looking.repair_login(docker.engine(), "pgha1", one, "key")
    assert not await looking.repair_login(docker.engine(), "pgha1", one, "key-file")
    assert docker.ran == []


# Whom a node answers


async def test_filter_state_is_read_on_connect(access):
    for name, state in (("pgha1", "closed\n"), ("pgha2", "open\n")):
        await access.update_filter_state(FakeNode(name, answers={STATE: state}))
    (notice,) = access.filter_warnings
    assert "on pgha2, because the lab is open" in notice and "pghalab up --no-open" in notice
    with pytest.raises(LabError, match="Permission denied") as raised:
        await access.update_filter_state(
            FakeNode("pgha1", answers={STATE: CommandOutput(1, "", "cat: Permission denied\n", 0.0)})
        )
    assert raised.value.node == "pgha1"
    assert access.filter_warnings == [notice]


async def test_filter_changes_only_where_needed(docker, access):
    docker.named("pgha2").files[STATE] = "open\n"
    docker.answers = lambda _, command: (0, f"flushing\n{command[1]}\n")
    engine = docker.engine()
    assert await access.apply_filters(engine, await found(docker), to_open=False) == []
    assert [(name, command) for name, command, _ in docker.ran] == [("pgha2", [access_control.FILTER, "closed"])]
    docker.named("pgha2").files[STATE] = "closed\n"
    docker.ran.clear()
    (warning,) = await access.apply_filters(engine, await found(docker), to_open=True)
    assert sorted((name, command[1]) for name, command, _ in docker.ran) == [("pgha1", "open"), ("pgha2", "open")]
    assert "on pgha1 and pgha2, because the lab is open" in warning
    assert access.filter_warnings == [warning]


async def test_open_node_that_cannot_filter_is_an_error(docker, access):
    docker.named("pgha2").files[STATE] = "open\n"
    docker.answers = lambda *_: (1, "node-filter: the kernel cannot filter packets: no such table")
    with pytest.raises(LabError, match="no such table") as raised:
        await access.apply_filters(docker.engine(), await found(docker), to_open=False)
    assert raised.value.node == "pgha2" and "pghalab stop" in raised.value.fix


def test_filter_warning_names_each_node_that_is_not_closed():
    (warning,) = access_control.filter_warnings({"pgha10": "open", "pgha9": "", "pgha2": "open", "pgha3": "closed"})
    assert "on pgha2, pgha9 and pgha10, because the lab is open. To close it: pghalab up --no-open" in warning
    assert access_control.filter_warnings({"c": "closed"}) == []
