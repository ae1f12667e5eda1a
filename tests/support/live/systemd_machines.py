"""Debian 13 machines in containers with a systemd of their own.

They show what the replacement of `systemctl` cannot: the units at a boot, the packages' own scripts, and a machine that
loses power while the others keep its connections open.
"""

from __future__ import annotations

import time

from tests.support.live.debian_machines import IMAGE as DEBIAN
from tests.support.live.debian_machines import Machines

IMAGE = "pghalab-debian-systemd:trixie"
# /updates has two packages again, with a higher version.
DOCKERFILE = f"""\
FROM {DEBIAN}
RUN rm -f /usr/bin/systemctl /usr/bin/systemctl3.py /usr/bin/journalctl /usr/sbin/policy-rc.d
RUN apt-get update -q && apt-get install -y -q --reinstall apt-utils dbus psmisc systemd systemd-sysv vim-tiny
RUN mkdir /updates && cd /var/cache/apt/archives \\
 && for package in etcd-server postgresql-17; do \\
        dpkg-deb -R ${{package}}_*.deb /tmp/$package && sed -i '/^Version:/s/$/+test1/' /tmp/$package/DEBIAN/control \\
        && dpkg-deb -b -Znone /tmp/$package /updates && rm -r /tmp/$package || exit; \\
    done \\
 && cd /updates && apt-ftparchive packages . > Packages
"""
# systemd needs its own part of the control groups. With version 1 of them, Docker's containers have none to write to.
BOOT = """\
mount -o remount,rw /sys/fs/cgroup
if [ ! -e /sys/fs/cgroup/cgroup.controllers ]; then
    mkdir -p /sys/fs/cgroup/systemd
    mount -t cgroup -o none,name=systemd cgroup /sys/fs/cgroup/systemd
    export SYSTEMD_PROC_CMDLINE="systemd.unified_cgroup_hierarchy=0 SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1"
fi
exec env container=docker /sbin/init
"""


class SystemdMachines(Machines):
    """Servers with systemd, and a computer for the other steps of the README."""

    image = IMAGE
    command = ("bash", "-c", BOOT)
    host_options = {  # noqa: RUF012
        "cap_add": ["NET_ADMIN", "SYS_ADMIN"],
        "security_opt": ["apparmor=unconfined", "seccomp=unconfined"],
        "tmpfs": {"/run": "", "/run/lock": ""},
    }

    def build_image(self):
        """Build the images of a Debian machine and of one with systemd."""
        super().build_image()
        self._build(IMAGE, {"Dockerfile": DOCKERFILE.encode()})

    def wait_for_boot(self, name):
        """Wait until a machine has started its services."""
        began = time.monotonic()
        while (state := self.run(name, "systemctl is-system-running --wait || true")[1].strip()) != "running":
            failed = self.run(name, "systemctl --failed --no-pager || true")[1]
            assert time.monotonic() - began < self.patience, f"{name} is {state}\n{failed}"
            time.sleep(1)
        print(f"{time.strftime('%T')} {name} started in {time.monotonic() - began:.0f} s")

    def restart(self, name):
        """Restart a machine as `reboot` does."""
        self.run(name, "systemctl reboot")
        self._api.wait(self._ids[name], timeout=self.patience)
        self.start(name)
        self.wait_for_boot(name)

    def cut_power(self, name):
        """End a machine at once. Its connections stay open on the others, because nothing closes them."""
        self._api.disconnect_container_from_network(self._ids[name], self._network)
        self.kill(name)

    def restore_power(self, name):
        """Switch a machine on again, with its address."""
        self._api.connect_container_to_network(self._ids[name], self._network, ipv4_address=self.addresses[name])
        self.start(name)
        self.wait_for_boot(name)
