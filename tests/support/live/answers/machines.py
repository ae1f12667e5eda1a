"""Machines with systemd that have terminals, come back from a reboot, and can be reset to a saved state."""

from __future__ import annotations

import re
import shlex
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import patch

from pghalab.text import clean
from tests.support.live.systemd_machines import SystemdMachines

MAX_SILENCE_SECONDS = 180
MAX_SAVE_SECONDS = 900


class ReaderMachines(SystemdMachines):
    """The machines on which a reader follows pages."""

    # `systemctl reboot` ends the container, and the engine starts it again.
    host_options = {**SystemdMachines.host_options, "restart_policy": {"Name": "unless-stopped"}}  # noqa: RUF012

    def __init__(self, engine, settings, addresses):
        super().__init__(engine, settings, addresses)
        self._saved_images = {}

    def save(self):
        """Switch all machines off, and save their disks."""
        with ThreadPoolExecutor() as pool, patch.object(self._api, "timeout", MAX_SAVE_SECONDS):
            list(pool.map(self.kill, self._ids))
            images = pool.map(lambda container: self._api.commit(container)["Id"], self._ids.values())
            self._saved_images = dict(zip(self._ids, images, strict=True))

    def reset(self):
        """Replace the machines with new ones that boot from the saved disks."""
        self._remove_containers()
        for name, image in self._saved_images.items():
            self.create_container(name, image)
        for name in self._saved_images:
            self.wait_for_boot(name)

    def remove(self):
        """Remove the machines, their network and their saved disks."""
        self._remove_containers()
        for network in self._api.networks(names=[self._network]):
            self._api.remove_network(network["Id"])
        for image in self._saved_images.values():
            self._api.remove_image(image)

    def _remove_containers(self):
        for name in list(self._ids):
            self._api.remove_container(self._ids.pop(name), force=True)

    def type(self, name, user, commands, answers):
        """Run commands in a terminal, and return their exit status and their output.

        `answers` has the keys to type for each pattern of a prompt.
        """
        script = f"stty rows 200 cols 200; set -o pipefail\n{commands}"
        login = ["bash", "-c", f"su --pty - {user} -c {shlex.quote(script)}"]
        made = self._api.exec_create(self._ids[name], login, stdin=True, tty=True, environment={"TERM": "xterm"})["Id"]
        stream = self._api.exec_start(made, tty=True, socket=True)
        # docker-py has no public way to write to the terminal.
        with stream, stream._sock as connection:
            connection.settimeout(MAX_SILENCE_SECONDS)
            printed = _converse(connection, dict(answers))
        return self._api.exec_inspect(made)["ExitCode"], printed


def _converse(connection, answers):
    """Answer each prompt once, and return all that the terminal has shown."""
    received = b""
    answered = 0
    while chunk := connection.recv(65536):
        received += chunk
        unanswered = clean(received[answered:].decode(errors="replace"))
        prompt = next((prompt for prompt in answers if re.search(prompt, unanswered)), None)
        if prompt is not None:
            connection.sendall(answers.pop(prompt).encode())
            answered = len(received)
    return clean(received.decode(errors="replace").replace("\r\n", "\n")).strip()
