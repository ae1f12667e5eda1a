"""A learner's laptop on this machine: Debian unstable with its Docker and Podman, an ordinary user, and the wheel.

It has its own files, processes and network, so it reaches neither this machine's engine nor another machine.
"""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

from pghalab.lab.image.apt_sources import debian_mirror, read_sources
from pghalab.lab.image.base_image import KEYRING
from pghalab.lab.image.build import ca_bundle

USER = "learner"
HOME = f"/home/{USER}"
AS_USER = f"setpriv --reuid {USER} --regid {USER} --init-groups"
PACKAGES = (
    "docker.io docker-cli podman netavark aardvark-dns catatonit iptables nftables iproute2 procps tmux "
    "ca-certificates python3 python3-venv"
)
MAX_WAIT_SECONDS = 180
UNSHARE = ("unshare", "--mount", "--pid", "--fork", "--kill-child")
CGROUP = "pghalab-laptop"

BOOT = """
mount --bind . .
cd "$PWD"
mount -t proc proc proc
mount -t sysfs sys sys
mount -t tmpfs run run
mount -t tmpfs tmp tmp
mount --rbind /dev dev
mount -t tmpfs shm dev/shm
mount --rbind /sys/fs/cgroup sys/fs/cgroup
pivot_root . mnt
umount --lazy /mnt
mount --make-rshared /
hostname laptop
ip link set lo up
echo booted
exec catatonit -P
"""
# crun does not support hybrid cgroups. The limits are those that a machine without CAP_SYS_RESOURCE can set.
PODMAN_SETTINGS = """
[containers]
default_ulimits = ["nofile=16384:16384", "nproc=16384:16384"]
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "runc"
"""
SERVICES = {
    "docker": f"dockerd --feature containerd-snapshotter=true --cgroup-parent /{CGROUP}",
    "podman": "podman system service --time=0 unix:///run/podman.sock",
}


def install_debian(root: Path) -> None:
    """Install the system with both engines in an empty folder."""
    debootstrap = ["debootstrap", f"--keyring={KEYRING}", "--variant=minbase", "sid", root]
    if mirror := debian_mirror(read_sources()):
        debootstrap.append(mirror)
    subprocess.run([*UNSHARE, "--mount-proc", *debootstrap], check=True, stdout=subprocess.DEVNULL)
    # Without this file, apt would start the engines in this machine's network.
    policy = root / "usr/sbin/policy-rc.d"
    policy.write_text("#!/bin/sh\nexit 101\n")
    policy.chmod(0o755)
    shutil.copy("/etc/hosts", root / "etc/hosts")
    _chroot(root, f"DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends {PACKAGES}")
    _chroot(root, f"useradd --create-home --shell /bin/bash --groups docker {USER}")
    (root / "etc/containers/containers.conf").write_text(PODMAN_SETTINGS)


def install_wheel(root: Path, project: Path) -> None:
    """Build the wheel of a clone, and install it as the user."""
    subprocess.run([sys.executable, "-m", "flit_core.wheel", "--outdir", root / "opt", project], check=True)
    _chroot(root, "chmod 644 /opt/pghalab-*.whl")
    certificates = "etc/ssl/certs/ca-certificates.crt"
    if bundle := ca_bundle():
        shutil.copy(bundle, root / certificates)
    as_user = f"{AS_USER} env --unset PIP_FIND_LINKS HOME={HOME}"
    _chroot(root, f"{as_user} python3 -m venv {HOME}/venv")
    _chroot(root, f"{as_user} {HOME}/venv/bin/pip install --quiet --cert /{certificates} /opt/pghalab-*.whl")


def remove_cgroups() -> None:
    """Remove the empty control groups that the laptop's Docker leaves on this machine."""
    subprocess.run(["find", "/sys/fs/cgroup", "-type", "d", "-path", f"*/{CGROUP}*", "-delete"], check=True)


def _chroot(root: Path, script: str) -> None:
    """Run a script in the system, with this machine's network. Its mounts and processes end with it."""
    command = [*UNSHARE, f"--mount-proc={root}/proc", "chroot", root, "sh", "-ec", script]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


class Laptop:
    """The installed system with one of its engines, `docker` or `podman`."""

    def __init__(self, root: Path, engine: str) -> None:
        self.root = root
        self.engine = engine
        self.socket = f"/run/{engine}.sock"

    def boot(self) -> None:
        """Start the system and its engine."""
        command = [*UNSHARE, "--net", "--ipc", "--uts", "sh", "-ec", BOOT]
        self._process = subprocess.Popen(command, cwd=self.root, stdout=subprocess.PIPE, text=True)
        with self._process.stdout as output:
            assert output.readline() == "booted\n"
        self.pid = int(subprocess.check_output(["pgrep", "--parent", str(self._process.pid)]))
        self.run_as_root(f"setsid --fork {SERVICES[self.engine]} >>/var/log/{self.engine}.log 2>&1")
        self.wait_until(f"test -S {self.socket}")
        self.run_as_root(f"chgrp docker {self.socket} && chmod 660 {self.socket}")
        self.wait_until("docker info")

    def power_off(self) -> None:
        """End all processes at once, like an empty battery."""
        os.kill(self.pid, signal.SIGKILL)
        self._process.wait()

    def reboot(self) -> None:
        """Cut the power and start again, in a PID namespace with another ID."""
        # The kernel reuses the ID of a namespace unless it is still open.
        with Path(f"/proc/{self.pid}/ns/pid").open("rb"):
            self.power_off()
            self.boot()

    def load_image(self, tag: str) -> None:
        """Copy an image from this machine's engine."""
        with subprocess.Popen(["docker", "save", tag], stdout=subprocess.PIPE) as saving:
            self._run(["env", "-i", "PATH=/usr/sbin:/usr/bin", self.engine, "load"], stdin=saving.stdout)

    def run_as_root(self, script: str) -> str:
        """Run a script that must succeed, and return its output."""
        return self._run(["env", "-i", "PATH=/usr/sbin:/usr/bin", "sh", "-ec", script])

    def run(self, script: str, status: int = 0) -> str:
        """Run a script as the user, expect this exit status, and return its output."""
        variables = [f"HOME={HOME}", "LANG=C.UTF-8", f"PATH={HOME}/venv/bin:/usr/bin"]
        if self.engine == "podman":
            variables.append(f"DOCKER_HOST=unix://{self.socket}")
        # macOS has this limit of open files.
        shell = ["bash", "-ec", f"cd; ulimit -Sn 256; {script}"]
        return self._run([*AS_USER.split(), "env", "-i", *variables, *shell], status)

    def wait_until(self, command: str) -> None:
        """Repeat a command of the user until it succeeds."""
        self.run(f"until {command}; do ((SECONDS < {MAX_WAIT_SECONDS})); sleep 0.2; done")

    def _run(self, command: list[str], status: int = 0, stdin=subprocess.DEVNULL) -> str:
        enter = ["nsenter", "--target", str(self.pid), "--mount", "--net", "--pid", "--ipc", "--uts"]
        done = subprocess.run(
            [*enter, *command], stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False
        )
        assert done.returncode == status, f"{command[-1]}: exit status {done.returncode}\n{done.stdout[-4000:]}"
        return done.stdout
