"""The image is built and a lab is deployed, saved, restored and removed on Podman, where that is installed."""

import os
import shutil
import subprocess
import time
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from pghalab.lab.docker.client import Engine
from pghalab.lab.docker.tasks import Cancellation
from pghalab.lab.image import build
from pghalab.lab.image.base_image import BASE_TAG, import_base
from pghalab.lab.image.build import image_files
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.types import Container, LinkChanged
from tests.support.live.labs import free_settings, objects
from tests.support.reported import output_of
from tests.support.waiting import until

pytestmark = pytest.mark.skipif(
    shutil.which("netavark", path="/usr/lib/podman:/usr/libexec/podman") is None,
    reason="Podman with netavark is not installed",
)

# The limits are those that a machine without CAP_SYS_RESOURCE can set.
SETTINGS = """
[containers]
default_ulimits = ["nofile=16384:16384", "nproc=16384:16384"]
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
exit_command_delay = 5
[network]
network_backend = "netavark"
network_config_dir = "{folder}/networks"
"""


@pytest.fixture
def podman_engine(image, monkeypatch):
    """A Podman with storage of its own, which has Docker's image of the nodes as its base image."""
    # Podman takes short paths only.
    with TemporaryDirectory(prefix="pghalab-", dir="/var/tmp") as name:
        folder = Path(name)
        socket = folder / "socket"
        settings = folder / "containers.conf"
        settings.write_text(SETTINGS.format(folder=folder))
        monkeypatch.setenv("CONTAINERS_CONF", str(settings))
        podman = ["podman", "--root", f"{folder}/root", "--runroot", f"{folder}/run"]
        environment = {**os.environ, "TMPDIR": name}
        with subprocess.Popen(["docker", "save", image], stdout=subprocess.PIPE) as saved:
            subprocess.run([*podman, "load", "--quiet"], stdin=saved.stdout, env=environment, check=True)
        with subprocess.Popen(
            [*podman, "system", "service", "--time=0", f"unix://{socket}"], env=environment
        ) as service:
            try:
                while not socket.exists():
                    assert service.poll() is None
                monkeypatch.setenv("DOCKER_HOST", f"unix://{socket}")
                connected = Engine.connect()
                (folder / "empty").mkdir()
                import_base(connected.api, folder / "empty", print, Cancellation())
                # The empty image only shows that an import works. The nodes' image has the packages already.
                connected.api.tag(image, *BASE_TAG.split(":"))
                yield connected
                connected.close()
            finally:
                # In order it would wait for open connections.
                service.kill()
                service.wait()
                subprocess.run([*podman, "rm", "--all", "--force"], env=environment, check=True)
                # Each command of a container leaves a process that cleans up after `exit_command_delay`.
                while subprocess.run(["pgrep", "-f", name], stdout=subprocess.DEVNULL, check=False).returncode == 0:
                    time.sleep(0.2)
                # Podman may have done this itself. If it stays mounted, the folder cannot be removed.
                subprocess.run(["umount", "--quiet", folder / "root/overlay"], check=False)


async def test_lab_on_podman(podman_engine, image, monkeypatch):
    # The image was loaded from an archive, as from an instructor's file, so this engine has no cache for it.
    assert "step " not in await output_of(build.build_image, podman_engine, image)
    # The base image has all packages, so this build is short.
    files = {name: content for name, content in image_files().items() if name.startswith("rootfs/")}
    files["Dockerfile"] = f"FROM {BASE_TAG}\nCOPY rootfs/ /\n".encode()
    monkeypatch.setattr(build, "image_files", lambda: files)
    settings = await free_settings(podman_engine, "pghalab-podman:latest", 1)
    lab = LocalLab(settings)
    seen = list[LinkChanged | Container]()
    await lab.open()
    lab.subscribe(seen.append)
    try:
        assert "step 2 of 3: COPY rootfs/ /" in await output_of(lab.build)
        await lab.up()
        (node,) = lab.nodes.values()
        assert (await node.run("getent hosts etcd1")).stdout.split()[0] == node.address
        await lab.snapshot("one")
        await node.run("touch /pgdata/later")
        await lab.restore("one")
        assert (await node.run("ls /pgdata/later")).exit_status == 2
        assert "created" not in await output_of(lab.up)
        for change, state in ((podman_engine.api.kill, "exited"), (podman_engine.remove_container, "absent")):
            change((await lab.containers())[0].id)
            await until(lambda state=state: state in [one.state for one in seen if isinstance(one, Container)])
        await lab.down(volumes=True)
        assert await objects(podman_engine, settings.name) == set()
    finally:
        await lab.close()
