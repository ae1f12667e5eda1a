"""Machines in a Docker Swarm on this one: each is a set of namespaces with an engine of its own."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

import docker
from docker.errors import DockerException

NETWORK = "10.213.7"
START_SECONDS = 60
# The mounts are private, so that the engine has a /run and data of its own. `eth0` appears when the machines are
# connected.
SCRIPT = """
set -e
hostname "$1"
mount --make-rprivate /
mount -t tmpfs tmpfs /run
mount --bind "$2/docker" /var/lib/docker
ip link set lo up
until ip link show eth0 >/dev/null 2>&1; do sleep 0.1; done
exec dockerd --config-file "$2/daemon.json" >"$2/log" 2>&1
"""


class Machine:
    """A machine with an engine. Its processes and containers end with it."""

    def __init__(self, name: str, number: int, folder: Path, driver: str) -> None:
        """`driver` is the storage driver of its engine."""
        self.name = name
        self.address = f"{NETWORK}.{number}"
        self.folder = folder / name
        (self.folder / "docker").mkdir(parents=True)
        (self.folder / "daemon.json").write_text(json.dumps({"storage-driver": driver}))
        namespaces = ("--net", "--mount", "--uts", "--ipc", "--pid", "--fork", "--kill-child", "--mount-proc")
        self._process = subprocess.Popen(
            ["unshare", *namespaces, "sh", "-c", SCRIPT, "sh", name, str(self.folder)], start_new_session=True
        )
        self.pid = self._find_first_process()
        self.api: docker.APIClient

    def _find_first_process(self) -> int:
        children = Path(f"/proc/{self._process.pid}/task/{self._process.pid}/children")
        until = time.monotonic() + START_SECONDS
        while not (found := children.read_text().split()):
            assert time.monotonic() < until, "no namespaces"
            time.sleep(0.05)
        return int(found[0])

    def run(self, *words: str, **options) -> subprocess.CompletedProcess[str]:
        """Run a command on this machine."""
        argv = ["nsenter", "-t", str(self.pid), "-a", *words]
        options = {"stdin": subprocess.DEVNULL, "check": False, **options}
        return subprocess.run(argv, capture_output=True, text=True, **options)

    def pghalab(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Run pghalab on this machine, with a state folder of its own."""
        environment = {**os.environ, "PGHALAB_STATE_DIR": str(self.folder / "state")}
        done = self.run(sys.executable, "-m", "pghalab", *words, env=environment)
        print(done.stdout, done.stderr)
        return done

    def connect(self) -> None:
        """Wait for the engine."""
        until = time.monotonic() + START_SECONDS
        while True:
            with contextlib.suppress(DockerException):
                self.api = docker.APIClient(
                    f"unix:///proc/{self.pid}/root/run/docker.sock", version="auto", timeout=600
                )
                return
            assert time.monotonic() < until, (self.folder / "log").read_text()[-2000:]
            time.sleep(0.2)

    def stop(self) -> None:
        """End everything on this machine, and delete its data."""
        with contextlib.suppress(ProcessLookupError):
            os.kill(self.pid, signal.SIGKILL)
        self._process.wait()
        shutil.rmtree(self.folder, ignore_errors=True)


@contextlib.contextmanager
def swarm_of_two(folder: Path, driver: str):
    """Yield the manager and the worker of a swarm."""
    machines = []
    try:
        for number, name in enumerate(("one", "two"), 1):
            machines.append(Machine(name, number, folder, driver))
        one, two = machines
        link = f"ip link add eth0 netns {one.pid} type veth peer name eth0 netns {two.pid}"
        subprocess.run(link.split(), check=True)
        for machine in machines:
            net = ["nsenter", "-t", str(machine.pid), "-n", "ip"]
            subprocess.run([*net, "address", "add", f"{machine.address}/24", "dev", "eth0"], check=True)
            subprocess.run([*net, "link", "set", "eth0", "up"], check=True)
            subprocess.run([*net, "route", "add", "default", "dev", "eth0"], check=True)
        for machine in machines:
            machine.connect()
        one.api.init_swarm(advertise_addr=one.address)
        token = one.api.inspect_swarm()["JoinTokens"]["Worker"]
        two.api.join_swarm([one.address], token, advertise_addr=two.address)
        yield one, two
    finally:
        for machine in machines:
            machine.stop()
