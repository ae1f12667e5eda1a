"""Labs on a real engine: created, changed from outside, shared by consoles, and removed."""

import asyncio
import contextlib
import io
import secrets
import signal
import subprocess
import sys
import tarfile
from dataclasses import replace
from pathlib import Path

import docker
import pytest

from pghalab.lab import doctor
from pghalab.lab.docker import resources
from pghalab.lab.host.paths import state_dir
from pghalab.lab.lab_lock import LabLock
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import load_settings, save_settings
from pghalab.lab.ssh.keys import KEY_NAME
from pghalab.lab.types import Container, LabError
from tests.support.live.labs import ids, objects
from tests.support.reported import output_of
from tests.support.waiting import until

ROOT = Path(__file__).parents[2]


@contextlib.contextmanager
def python(code, *words):
    """A Python program that has printed `ready`; it is killed at the end."""
    command = [sys.executable, "-c", code, *words]
    with subprocess.Popen(command, cwd=ROOT, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as program:
        try:
            assert program.stdout.readline() == "ready\n"
            yield program
        finally:
            program.kill()


async def run(*command):
    return await asyncio.to_thread(subprocess.run, command, cwd=ROOT, capture_output=True, text=True, timeout=300)


def links(lab):
    return {node.link for node in lab.nodes.values()}


@pytest.mark.nodes(2)
async def test_data_remains_until_the_volumes_are_removed(lab, engine):
    first, second = lab.settings.node_names
    await lab.up()
    assert [(one.name, one.state, one.address) for one in await lab.containers()] == [
        (name, "running", address) for name, address in lab.settings.addresses.items()
    ]
    resolved = await lab.nodes[second].run(f"for name in {first} etcd1; do getent hosts $name; done")
    assert [line.split()[0] for line in resolved.stdout.splitlines()] == [lab.settings.addresses[first]] * 2
    await lab.nodes[first].run("echo kept > /pgha/config/marker")
    before = await ids(engine, lab.settings)
    await lab.up()
    await lab.stop()
    assert {one.state for one in await lab.containers()} == {"exited"}
    await lab.start()
    assert await ids(engine, lab.settings) == before and links(lab) == {"up"}

    with pytest.raises(LabError, match="in use by"):
        await lab.rmvolumes()
    await lab.rm()
    await lab.up()
    assert (await lab.nodes[first].run("cat /pgha/config/marker")).stdout == "kept\n"
    await lab.down()
    other = LocalLab(replace(lab.settings, origin="file", password="another"))
    with pytest.raises(LabError) as caught:
        await other.up()
    assert "were created with other settings" in caught.value.what and "pghalab down -f" in caught.value.fix
    await other.close()
    await lab.rmvolumes()
    assert await objects(engine, lab.name) == set()


async def test_two_commands_at_once_create_one_lab(make_settings, engine):
    settings = await make_settings(2)
    save_settings(settings)
    pghalab = [sys.executable, "-m", "pghalab", "--lab", settings.name]
    both = await asyncio.gather(*(run(*pghalab, "up", "--force") for _ in range(2)))
    assert [one.returncode for one in both] == [0, 0], both
    assert sum("waiting for process" in one.stdout + one.stderr for one in both) == 1, both
    assert set(await ids(engine, settings)) == set(settings.node_names)
    refused = await run(*pghalab, "up", "-n", "3")
    assert refused.returncode == 1 and "exists with other nodes" in refused.stderr
    assert (await run(*pghalab, "down", "-f", "--yes")).returncode == 0
    assert await objects(engine, settings.name) == set()


# Objects that belong to something else


@contextlib.contextmanager
def foreign_container(engine, image, **options):
    container = engine.api.create_container(image, entrypoint=["sleep", "600"], **options)["Id"]
    try:
        yield container
    finally:
        engine.api.remove_container(container, force=True)


async def test_foreign_container_with_the_name_of_a_node_is_not_changed(lab, engine, image):
    (name,) = lab.nodes
    with foreign_container(engine, image, name=name) as foreign:
        assert [one.state for one in await lab.containers()] == ["foreign"]
        before = engine.api.inspect_container(foreign)
        with pytest.raises(LabError, match="was not changed"):
            await lab.up()
        await lab.stop()
        await lab.down(volumes=True)
        assert engine.api.inspect_container(foreign) == before
        assert await objects(engine, lab.name) == set()
        await lab.up(auto=True)
        assert list(lab.nodes) == [f"{lab.name}b1"] and links(lab) == {"up"}


async def test_address_of_a_foreign_container_is_not_used(lab, engine, image):
    from docker.types import IPAMConfig, IPAMPool

    api = engine.api
    network = f"{lab.name}foreign"
    pool = IPAMPool(subnet=f"{lab.subnet}.0/24", iprange=f"{lab.subnet}.128/25")
    api.create_network(network, ipam=IPAMConfig(pool_configs=[pool]))
    endpoint = api.create_endpoint_config(ipv4_address=f"{lab.subnet}.10")
    options = {
        "host_config": api.create_host_config(network_mode=network),
        "networking_config": api.create_networking_config({network: endpoint}),
    }
    with foreign_container(engine, image, **options) as foreign:
        # From here on only the stopped container has the address.
        api.remove_network(network)
        with pytest.raises(LabError) as caught:
            await lab.up()
        assert f"stopped container {api.inspect_container(foreign)['Name'][1:]}" in caught.value.what
        assert "-s " in caught.value.fix
        assert await objects(engine, lab.name) == set()


@pytest.mark.parametrize("action", ["up", "build"])
async def test_foreign_image_is_not_changed(make_settings, engine, action):
    with tarfile.open(fileobj=(archive := io.BytesIO()), mode="w"):
        pass
    repository = f"pghalab-test-{secrets.token_hex(4)}"
    engine.api.import_image_from_data(archive.getvalue(), repository=repository, tag="latest")
    tag = f"{repository}:latest"
    before = engine.api.inspect_image(tag)["Id"]
    lab = LocalLab(replace(await make_settings(), image=tag))
    try:
        with pytest.raises(LabError, match="pghalab did not build"):
            await getattr(lab, action)()
        assert engine.api.inspect_image(tag)["Id"] == before
        assert await objects(engine, lab.name) == set()
    finally:
        engine.api.remove_image(tag)
        await lab.close()


# Several consoles


async def test_console_with_another_state_folder_gets_access(lab, engine, tmp_path, monkeypatch):
    await lab.up()
    (node,) = lab.nodes.values()
    keys = "cat /root/.ssh/authorized_keys"
    before = (await node.run(keys)).stdout
    folder = tmp_path / "second"
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(folder))
    reader = LocalLab(load_settings(lab.name, read_only=True), read_only=True)
    await reader.open()
    await reader.wait_for_connections()
    assert links(reader) == {"refused"}
    with pytest.raises(LabError) as caught:
        await reader.stop()
    assert caught.value.what == "This console is read-only."
    await reader.close()
    (access,) = [fact for fact in await doctor.check_machine(reader.settings) if fact.check == "access"]
    assert not access.ok and "pghalab up" in access.fix
    assert not folder.exists()
    assert (await node.run(keys)).stdout == before

    second = LocalLab(load_settings(lab.name))
    await second.open()
    assert replace(second.settings, notices=()) == lab.settings
    assert any("Recovered the settings" in notice for notice in second.notices)
    await second.up()
    assert links(second) == {"up"}
    await second.close()
    assert len((await node.run(keys)).stdout.splitlines()) == 2


CONTROLS = """
import sys
from pghalab.lab.lab_lock import LabLock
lock = LabLock(sys.argv[1], doing="has it open")
assert lock.acquire() is None
print("ready", flush=True)
sys.stdin.read()
"""


async def test_killed_console_does_not_lock_the_lab(make_settings, engine, tmp_path, monkeypatch):
    settings = await make_settings()
    with python(CONTROLS, settings.name) as other:
        monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "second"))
        lab = LocalLab(settings)
        with pytest.raises(LabError, match=f"process {other.pid}") as caught:
            await lab.up()
        assert caught.value.what.startswith("Another console controls the lab")
        assert await objects(engine, settings.name) == set()
    lock = LabLock(settings.name)
    assert await asyncio.to_thread(lock.acquire) is None
    await asyncio.to_thread(lock.release)
    assert not engine.api.volumes(filters={"label": f"pghalab.right={settings.name}/driver"})["Volumes"]
    await lab.close()


RUNS = """
import asyncio, sys
from pghalab.lab.lab_lock import LabLock
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import load_settings
async def main(name, command):
    with LabLock(name):
        lab = LocalLab(load_settings(name))
        await lab.open()
        await lab.wait_for_connections()
        node = next(iter(lab.nodes.values()))
        async for event in node.stream(command, user="postgres"):
            print("ready", flush=True)
asyncio.run(main(*sys.argv[1:]))
"""


@pytest.mark.nodes(2)
async def test_next_console_ends_commands_of_a_killed_one(lab):
    await lab.up()
    node, other = lab.nodes.values()
    await node.run("nohup sleep 7002 >/dev/null 2>&1 &", user="postgres")
    with python(RUNS, lab.name, f"echo begun; sleep 7000 & ssh {other.name} sleep 7001; wait"):
        pass
    left = "pgrep -fc '^sleep 700[01]' || true"
    assert (await node.run(left)).stdout.strip() != "0"
    with LabLock(lab.name):
        following = LocalLab(load_settings(lab.name))
        await following.open()
        await following.wait_for_connections()
        assert [(await one.run(left)).stdout.strip() for one in (node, other)] == ["0", "0"]
        assert (await node.run("pgrep -fc '^sleep 7002'")).stdout.strip() == "1"
        assert [notice for notice in following.notices if "command left running" in notice and "sleep 7000" in notice]
        await following.close()


TERMINATED = """
import os, signal, sys
from pghalab.cli import main
from pghalab.lab.deploy import create
real = create.make_container
def make_container(engine, spec, **options):
    made = real(engine, spec, **options)
    if spec.number == 2:
        os.kill(os.getpid(), signal.SIGTERM)
    return made
create.make_container = make_container
sys.exit(main(sys.argv[1:]))
"""


async def test_terminated_up_removes_what_it_created(make_settings, engine):
    settings = await make_settings(2)
    save_settings(settings)
    ended = await run(sys.executable, "-c", TERMINATED, "--lab", settings.name, "up")
    assert ended.returncode == 128 + signal.SIGTERM, ended.stderr
    assert "Traceback" not in ended.stderr
    assert await objects(engine, settings.name) == set()


# Changes from outside


@pytest.mark.nodes(3)
async def test_changes_by_other_programs_are_noticed_and_repaired(lab, engine):
    await lab.up()
    seen = []
    lab.subscribe(seen.append)
    first, second, third = lab.settings.node_names

    def state(name):
        return next((one.state for one in reversed(seen) if isinstance(one, Container) and one.name == name), "")

    containers = await ids(engine, lab.settings)
    paused, stopped, removed = (containers[name] for name in (first, second, third))
    engine.pause_container(paused)
    await until(lambda: state(first) == "paused")
    engine.api.rename(paused, f"{lab.name}renamed")
    engine.api.stop(stopped, timeout=5)
    await until(lambda: state(second) == "exited")
    engine.api.remove_container(removed, force=True)
    await until(lambda: state(third) == "absent")

    printed = await output_of(lab.start)
    assert f"{third} does not exist; create it with `pghalab up`" in printed
    assert f"{lab.name}renamed renamed back to {first}" in printed
    assert f"{first} resumed" in printed
    await until(lambda: (state(first), state(second)) == ("running", "running"))
    await lab.up()
    assert [one.name for one in await lab.containers() if one.state == "running"] == [first, second, third]
    assert (await ids(engine, lab.settings))[first] == paused

    listed = []

    def list_state(action):
        found = resources.list_containers(engine.client, lab.name)
        listed.append((action, next(one.state for one in found if one.id == paused)))

    stop = engine.watch(lab.name, list_state, lambda: None)
    try:
        for change, expected in [
            (engine.pause_container, ("pause", "paused")),
            (engine.api.unpause, ("unpause", "running")),
        ] * 3:
            listed.clear()
            change(paused)
            await until(lambda: bool(listed))
            assert listed == [expected], "the engine lists a state that is older than its event"
    finally:
        stop()


@pytest.mark.nodes(2)
async def test_lost_network_is_reported_and_repaired(lab, engine):
    await lab.up()
    first, second = lab.nodes.values()
    before = await ids(engine, lab.settings)
    await second.run("nohup sleep 1000 >/dev/null 2>&1 & echo $! > /tmp/sleeps")
    engine.api.disconnect_container_from_network(before[second.name], lab.settings.network)
    await until(lambda: second.link == "down" and "not connected to the lab's network" in second.link_reason, 15)
    with pytest.raises(LabError) as caught:
        await lab.start()
    assert (caught.value.kind, caught.value.node) == ("no-network", second.name)
    assert f"{second.name} was not connected" in await output_of(lab.up)
    assert (await second.run("ps -o comm= -p $(cat /tmp/sleeps)")).stdout == "sleep\n"
    assert (await first.run("ssh etcd2 hostname", user="postgres")).stdout == f"{second.name}\n"

    await lab.stop()
    engine.api.remove_network(lab.settings.network)
    with pytest.raises(LabError) as caught:
        await lab.start()
    assert caught.value.kind == "no-network" and "pghalab up" in caught.value.fix
    await lab.up()
    assert await ids(engine, lab.settings) == before
    assert [one.address for one in await lab.containers()] == list(lab.settings.addresses.values())


async def test_changed_keys_are_replaced(lab, engine):
    await lab.up()
    (node,) = lab.nodes.values()
    container = (await ids(engine, lab.settings))[node.name]

    async def restart():
        port = node.port
        engine.api.restart(container, timeout=5)
        await until(lambda: node.link == "up" and node.port != port)

    await node.run("rm /etc/ssh/ssh_host_ed25519_key /etc/ssh/ssh_host_ed25519_key.pub")
    await restart()
    assert any("The host key of" in notice for notice in lab.notices)
    for path in state_dir(lab.name).glob(f"{KEY_NAME}*"):
        path.unlink()
    await restart()
    assert (state_dir(lab.name) / KEY_NAME).exists()
    assert any("A new key was created" in notice for notice in lab.notices)


async def test_node_that_exits_at_once_is_removed_and_its_log_shown(lab, engine, monkeypatch):
    async def no_key():
        return ""

    # The node's script refuses to start without the key.
    monkeypatch.setattr(lab._access, "ensure_key", no_key)
    with pytest.raises(LabError, match="PGHALAB_AUTHORIZED_KEY") as caught:
        await lab.up()
    assert caught.value.fix == "Check this machine: pghalab doctor. Then try again: pghalab up"
    assert await objects(engine, lab.name) == set()


async def test_node_without_a_published_port_is_restarted(lab, monkeypatch):
    """The engine lists no port until the restart, as Docker Desktop sometimes does."""
    restarted = []
    list_containers = docker.APIClient.containers
    restart = docker.APIClient.restart

    def list_without_ports(api, **options):
        return [raw if raw["Id"] in restarted else raw | {"Ports": []} for raw in list_containers(api, **options)]

    def note_restart(api, container, **options):
        restart(api, container, **options)
        restarted.append(container)

    monkeypatch.setattr(docker.APIClient, "containers", list_without_ports)
    monkeypatch.setattr(docker.APIClient, "restart", note_restart)
    await lab.up()
    assert len(restarted) == 1
    assert links(lab) == {"up"}


async def test_port_that_is_never_published_is_named(lab, engine, monkeypatch):
    create_host_config = docker.APIClient.create_host_config

    def without_ports(api, **options):
        return create_host_config(api, **options | {"port_bindings": None})

    monkeypatch.setattr(docker.APIClient, "create_host_config", without_ports)
    with pytest.raises(LabError, match=f"has not published the SSH port of {lab.settings.node_names[0]}") as caught:
        await lab.up()
    assert "build" not in caught.value.fix
    assert not await ids(engine, lab.settings)


async def test_nodes_remain_connected_while_the_engine_is_away(gate, make_settings, engine):
    lab = LocalLab(await make_settings())
    await lab.open()
    await lab.up()
    seen = []
    lab.subscribe(seen.append)
    await gate.shut()
    with pytest.raises(LabError, match="engine"):
        await lab.containers()
    (node,) = lab.nodes.values()
    assert (await node.run("hostname")).exit_status == 0
    engine.api.stop((await ids(engine, lab.settings))[node.name], timeout=5)
    await gate.open()
    await until(lambda: "exited" in [one.state for one in seen if isinstance(one, Container)])
    await lab.close()
