"""Labs that exported files deploy, also files that the first release exported."""

import asyncio
import shutil
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from pghalab.lab.deploy import lab_export
from pghalab.lab.deploy.planning import plan_deployment
from pghalab.lab.deploy.recorded_settings import fingerprint
from pghalab.lab.host.paths import state_dir
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import save_settings
from pghalab.lab.ssh.keys import ensure_console_key
from tests.support.live.labs import ids, objects

RELEASED = Path(__file__).parents[1] / "recordings/release-1/lab.sh"
needs_docker = pytest.mark.skipif(shutil.which("docker") is None, reason="the docker command is not installed")


def find_compose():
    if shutil.which("docker-compose"):
        return ("docker-compose",)
    version = ["docker", "compose", "version"]
    has_plugin = shutil.which("docker") and subprocess.run(version, capture_output=True).returncode == 0
    return ("docker", "compose") if has_plugin else ()


COMPOSE = find_compose()


async def run(*command):
    return await asyncio.to_thread(subprocess.run, command, capture_output=True, text=True, timeout=300)


async def succeed(*command):
    done = await run(*command)
    assert done.returncode == 0, done.stderr


def plan(settings):
    return plan_deployment(settings, ensure_console_key(state_dir(settings.name)))


def released_script(settings):
    """The script that the first release exported, with the names, address, password and key of a lab."""
    text = RELEASED.read_text()
    hashed = fingerprint("golden", "not-a-password")
    assert hashed in text, "volumes of the first release would be refused"
    changes = {
        hashed: fingerprint(settings.name, settings.password),
        "not-a-password": settings.password,
        "ssh-ed25519 KEY": ensure_console_key(state_dir(settings.name)).strip(),
        "192.168.69": settings.subnet,
        "golden": settings.name,
    }
    for old, new in changes.items():
        text = text.replace(old, new)
    return text


async def check_opens(engine, settings):
    """Check that pghalab opens the deployed lab without changing a container."""
    before = await ids(engine, settings)
    assert set(before) == set(settings.node_names)
    lab = LocalLab(replace(settings, origin="file"))
    await lab.open()
    await lab.up()
    assert await ids(engine, settings) == before
    first = lab.nodes[settings.node_names[0]]
    assert (await first.run("ssh etcd1 hostname", user="postgres")).stdout == f"{first.name}\n"
    escaped = settings.password.replace("\\", "\\\\").replace(":", "\\:")
    assert escaped in (await first.run("cat ~postgres/.pgpass")).stdout
    await lab.close()


@needs_docker
@pytest.mark.parametrize("release", [False, True])
async def test_script_deploys_a_lab_that_pghalab_opens(make_settings, engine, tmp_path, release):
    settings = replace(await make_settings(), password="simple" if release else "p$w'\"`#{x}")
    save_settings(settings)
    file = tmp_path / "lab.sh"
    text = released_script(settings) if release else lab_export.to_shell_script(plan(settings))
    lab_export.write_file(file, text, force=False, executable=True)
    for command in ("create", "create", "start"):
        await succeed(file, command)
    await check_opens(engine, settings)
    await succeed(file, "down", "-f")
    assert await objects(engine, settings.name) == set()


@needs_docker
async def test_script_leaves_a_foreign_container_alone(make_settings, engine, tmp_path, image):
    settings = await make_settings(2)
    name = settings.node_names[1]
    foreign = engine.api.create_container(image, name=name)["Id"]
    try:
        file = tmp_path / "lab.sh"
        lab_export.write_file(file, lab_export.to_shell_script(plan(settings)), force=False, executable=True)
        refused = await run(file, "create")
        assert refused.returncode == 1 and name in refused.stderr
        assert await objects(engine, settings.name) == set()
        await succeed(file, "down", "-f")
        assert engine.api.inspect_container(foreign)["Name"] == f"/{name}"
    finally:
        engine.api.remove_container(foreign, force=True)


@pytest.mark.skipif(not COMPOSE, reason="docker compose is not installed")
async def test_compose_file_deploys_a_lab_that_pghalab_opens(make_settings, engine, tmp_path):
    settings = replace(await make_settings(), password="p$w'\"`#{x}")
    save_settings(settings)
    file = tmp_path / "lab.yaml"
    lab_export.write_file(file, lab_export.to_compose_file(plan(settings)), force=False)
    compose = (*COMPOSE, "-p", settings.name, "-f", file)
    await succeed(*compose, "up", "-d")
    await check_opens(engine, settings)
    await succeed(*compose, "down", "-v")
    assert await objects(engine, settings.name) == set()
