"""Plain Debian 13 machines in containers, which follow the README that `pghalab export --real` writes.

systemd does not run in containers. `systemctl` and `journalctl` come from docker-systemctl-replacement instead, which
also starts the enabled units when a container starts.
"""

from __future__ import annotations

import io
import tarfile
from importlib.util import find_spec
from pathlib import Path

from pghalab.lab.docker.resources import LAB_LABEL
from pghalab.lab.image.base_image import LABEL
from pghalab.lab.image.build import CA_BUNDLE_PATH, ca_bundle
from pghalab.lab.image.builder import build
from pghalab.lab.image.sources import IMAGE_FOLDER
from tests.support.live.readme import Follower

IMAGE = "pghalab-debian:trixie"
MACHINE_LABEL = "pghalab.test-machine"
"""Tells the layers of this image from those of the nodes' image, which another test may be building and removing."""
PACKAGES = """\
chrony curl etcd-client etcd-server haproxy jq nftables pgbackrest pgbouncer \\
      postgresql-17 python3-venv socat ssl-cert"""
"""The packages of the README."""
# What a server has after its installation, and a key with which root of one machine may log in on the others.
DOCKERFILE = f"""\
FROM pghalab-base:trixie
LABEL {MACHINE_LABEL}=1
ENV DEBIAN_FRONTEND=noninteractive
RUN echo force-unsafe-io > /etc/dpkg/dpkg.cfg.d/fast && echo 'APT::Install-Recommends "0";' > /etc/apt/apt.conf.d/fast
RUN apt-get update -q && apt-get install -y -q \\
      ca-certificates iproute2 less openssh-client openssh-server openssl procps python3 \\
 && ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519 \\
 && cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys \\
 && echo 'StrictHostKeyChecking accept-new' > /root/.ssh/config
# Ten downloads of the same packages would take longer than all other steps.
RUN apt-get install -y -q --download-only {PACKAGES}
COPY early/ /
COPY requirements*.txt /packages/
RUN update-ca-certificates && apt-get install -y -q python3-venv && python3 -m venv /tmp/pip \\
 && export PIP_CERT=/etc/ssl/certs/ca-certificates.crt && cd /packages \\
 && /tmp/pip/bin/pip install -q -r requirements-build.txt \\
 && /tmp/pip/bin/pip download -q -r requirements-build.txt \\
 && /tmp/pip/bin/pip download -q --no-deps --no-build-isolation -r requirements.txt \\
 && rm -r /tmp/pip && apt-get purge -y -q --autoremove python3-venv \\
 && printf '[global]\\nno-index = true\\nfind-links = /packages\\n' > /etc/pip.conf
COPY systemctl3.py systemctl journalctl /usr/bin/
CMD ["/usr/bin/systemctl3.py"]
"""
# The replacement does not know timers, and starts programs in the folder of its caller.
SYSTEMCTL = """\
#!/bin/bash
case ${!#} in *.timer) exec test -e "/etc/systemd/system/${!#}" ;; esac
cd / && exec systemctl3.py "$@"
"""


class Machines(Follower):
    """The machines of one README, and a computer for its other steps."""

    image = IMAGE
    command = None
    host_options = {"cap_add": ["NET_ADMIN"]}  # noqa: RUF012

    def __init__(self, engine, settings, addresses):
        self._api = engine.api
        self._settings = settings
        self.addresses = addresses
        self._ids = {}
        self._labels = {LAB_LABEL: settings.name}
        self._network = f"{settings.name}-net"

    def create(self):
        """Build their image, and start them."""
        self.build_image()
        self.create_network()
        for name in self.addresses:
            self.create_container(name)

    def build_image(self):
        """Build the image of a Debian machine."""
        source = Path(find_spec("systemctl2").submodule_search_locations[0])
        bundle = ca_bundle()
        files = {
            **{path.name: path.read_bytes() for path in IMAGE_FOLDER.glob("requirements*.txt")},
            # Docker copies no missing folder.
            CA_BUNDLE_PATH: bundle.read_bytes() if bundle else b"",
            "Dockerfile": DOCKERFILE.encode(),
            "systemctl3.py": (source / "systemctl3.py").read_bytes(),
            "systemctl": SYSTEMCTL.encode(),
            "journalctl": (source / "journalctl3.py").read_bytes(),
        }
        self._build(IMAGE, files)

    def _build(self, tag, files):
        for chunk in build(self._api, files, tag=tag, labels=LABEL):
            print(chunk.get("stream", ""), end="")
            assert "error" not in chunk, chunk["error"]

    def create_network(self):
        """Create the network of the machines, and return its ID."""
        from docker.types import IPAMConfig, IPAMPool

        pool = IPAMPool(subnet=f"{self._settings.subnet}.0/24")
        return self._api.create_network(
            self._network, driver="bridge", ipam=IPAMConfig(pool_configs=[pool]), labels=self._labels
        )["Id"]

    def create_container(self, name, image=None):
        """Create and start a machine, by default with a fresh system."""
        endpoint = self._api.create_endpoint_config(ipv4_address=self.addresses[name], aliases=[name])
        made = self._api.create_container(
            image or self.image,
            self.command,
            hostname=name,
            name=f"{self._settings.name}-{name}",
            labels=self._labels,
            host_config=self._api.create_host_config(**self.host_options),
            networking_config=self._api.create_networking_config({self._network: endpoint}),
        )
        self._ids[name] = made["Id"]
        self._api.start(made["Id"])

    def copy(self, name, folder, target):
        """Copy a folder of this computer into a machine, with the modes of its files."""
        packed = io.BytesIO()
        with tarfile.open(fileobj=packed, mode="w") as archive:
            archive.add(folder, target)
        self._api.put_archive(self._ids[name], "/root", packed.getvalue())

    def run(self, name, commands, folder="/root"):
        """Return the exit status and the output of commands that root runs in a login shell."""
        made = self._api.exec_create(self._ids[name], ["bash", "-lc", f"set -e\n{commands}"], workdir=folder)["Id"]
        printed = self._api.exec_start(made).decode(errors="replace")
        return int(self._api.exec_inspect(made)["ExitCode"]), printed

    def kill(self, name):
        """Switch a machine off."""
        self._api.kill(self._ids[name])

    def start(self, name):
        """Switch a machine on."""
        self._api.start(self._ids[name])
