"""Control who can connect to the nodes: the console's SSH key, pinned host keys, and the packet filters.

A node's packet filter is *closed* by default: from outside the lab, only its SSH port can be reached. An *open* filter
allows every port. Keys are read and installed through the engine, which needs no SSH.

To pin a host key is to store it on this machine as the only key that SSH accepts from that container.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterable, Mapping
from pathlib import Path

from pghalab.lab.deploy import lifecycle
from pghalab.lab.deploy.lifecycle import join_names
from pghalab.lab.docker.client import ContainerCommandFailed, Engine
from pghalab.lab.docker.resources import FoundContainer
from pghalab.lab.image.builder import pack
from pghalab.lab.ssh import keys
from pghalab.lab.ssh.connection import LoginFailureCause
from pghalab.lab.types import LabError, Node
from pghalab.suggested_commands import complete_commands

log = logging.getLogger(__name__)

HOST_KEY = "/etc/ssh/ssh_host_ed25519_key.pub"
# The key is appended, because other consoles have their own. sshd ignores the file if other users can write to it.
ACCEPT = """umask 077; file=/root/.ssh/authorized_keys
mkdir -p /root/.ssh && chown root:root /root /root/.ssh && chmod go-w /root /root/.ssh || exit
if grep -qsxF -- "$PGHALAB_NEW_KEY" $file && [ "$(stat -c %U%a $file)" = root600 ]; then exit 0; fi
if [ -s $file ] && [ -n "$(tail -c 1 $file)" ]; then echo >>$file; fi
grep -qsxF -- "$PGHALAB_NEW_KEY" $file || printf '%s\\n' "$PGHALAB_NEW_KEY" >>$file
chown root:root $file && chmod 600 $file && echo added"""

FILTER = "/usr/local/sbin/node-filter"
STATE_FILE = "/run/pghalab/filter"
CLOSED = "closed"
OPEN = "open"

_EXPOSED = (
    "Anyone on the lab's network (on Linux: every user of this machine) can connect to etcd, Patroni and PostgreSQL"
)


class AccessControl:
    """Pin the host key of each container, and repair a refused login.

    With `read_only` nothing is written, neither on this machine nor on the nodes.
    """

    def __init__(self, folder: Path, *, read_only: bool = False) -> None:
        self._folder = folder
        self._read_only = read_only
        self._pins = keys.PinnedHostKeys(folder, read_only=read_only)
        self._container_ids: dict[str, str] = {}
        self._locks: dict[str, asyncio.Lock] = {}
        self._file_lock = asyncio.Lock()
        self._notices: list[str] = []
        self._filter_states: dict[str, str] = {}

    @property
    def private_key(self) -> Path:
        """The path of the console's private key."""
        return self._folder / keys.KEY_NAME

    @property
    def notices(self) -> list[str]:
        """The messages about past repairs, such as a damaged file that was renamed."""
        return [*self._pins.notices, *self._notices]

    @property
    def filter_warnings(self) -> list[str]:
        """A warning if nodes are open to connections from outside the lab."""
        return filter_warnings(self._filter_states)

    async def ensure_key(self) -> str:
        """Return the console's public key, and create the key pair if it is missing; raises LabError.

        A new key is installed on a node as soon as the node refuses it.
        """
        if self._read_only:
            return await asyncio.to_thread(keys.public_key, self._folder) or ""
        return await asyncio.to_thread(keys.ensure_console_key, self._folder)

    def pin(self, name: str) -> str | None:
        """Return the pinned host key of a node's current container; raises LabError."""
        container_id = self._container_ids.get(name)
        return self._pins.get(container_id) if container_id else None

    async def remove_other_pins(self, container_ids: Iterable[str]) -> None:
        """Remove the pinned host keys of all containers except these; raises LabError."""
        async with self._file_lock:
            await asyncio.to_thread(self._pins.keep_only, list(container_ids))

    async def pin_host_key(self, engine: Engine, name: str, container: FoundContainer) -> None:
        """Pin the host key of a new container as soon as it has one; raises LabError."""
        async with self._locks.setdefault(name, asyncio.Lock()):
            self._container_ids[name] = container.id
            if self._pins.get(container.id) is None:
                await self._read_and_pin(engine, container.id)

    async def update_filter_state(self, node: Node) -> None:
        """Read the state of a connected node's packet filter; raises LabError."""
        self._filter_states[node.name] = await read_filter_by_ssh(node)

    async def apply_filters(
        self, engine: Engine, containers: Mapping[str, FoundContainer], *, to_open: bool
    ) -> list[str]:
        """Open the nodes' packet filters if `to_open` is set, else close them; return warnings. Raises LabError.

        Each filter's state is read first, because a restart of the node may have changed it.
        """
        target = OPEN if to_open else CLOSED

        async def apply(name: str, container: str) -> None:
            async with self._locks.setdefault(name, asyncio.Lock()):
                if await read_filter(engine, container) != target:
                    await _set_filter(engine, name, container, target)
                self._filter_states[name] = target

        await lifecycle.run_all(apply(name, container.id) for name, container in containers.items())
        return filter_warnings({name: self._filter_states[name] for name in containers})

    async def repair_login(
        self, engine: Engine, name: str, container: FoundContainer, cause: LoginFailureCause
    ) -> bool:
        """Repair a refused SSH login through the engine, and return whether anything was changed; raises LabError.

        Depending on `cause`, this pins the new host key, creates the console's key or installs it on the node. The
        engine is trusted for that, as it was when it created the container.
        """
        async with self._locks.setdefault(name, asyncio.Lock()):
            self._container_ids[name] = container.id
            if cause == "host-key":
                if await self._read_and_pin(engine, container.id):
                    self._notify(f"The host key of {name} changed. The new key was read through the container engine.")
                    return True
                return False
            if self._read_only:
                return False
            public = await self.ensure_key()
            if cause == "key-file":
                self._notify(f"The console's SSH key {self.private_key} was missing. A new key was created.")
                return True
            output = await engine.run_in(container.id, ["/bin/sh", "-c", ACCEPT], {"PGHALAB_NEW_KEY": public})
            if "added" not in output:
                return False
            self._notify(f"This console's SSH key was added to {name}.")
            return True

    async def _read_and_pin(self, engine: Engine, container_id: str) -> bool:
        """Pin the container's host key; return whether it is new."""
        try:
            text = (await engine.read_file(container_id, HOST_KEY)).strip()
        except LabError as error:
            if error.kind == "not-found":  # a container that has just started has none yet
                return False
            raise
        if not keys.is_public_key(text) or self._pins.get(container_id) == text:
            return False
        async with self._file_lock:
            await asyncio.to_thread(self._pins.set, container_id, text)
        return True

    def _notify(self, notice: str) -> None:
        log.info(notice)
        if notice not in self._notices:
            self._notices.append(notice)


async def read_filter_by_ssh(node: Node) -> str:
    """Return the state of a connected node's filter, empty if it has none; raises LabError.

    This is cheaper than `read_filter`, for which the engine starts a program and mounts the container's files.
    """
    result = await node.run(f"[ ! -e {STATE_FILE} ] || cat {STATE_FILE}")
    if result.exit_status:
        raise LabError(f"cannot read {STATE_FILE}: {result.stderr.strip()}", node=node.name)
    return result.stdout.strip()


async def read_filter(engine: Engine, container: str) -> str:
    """Return the state of a running container's filter through the engine; raises LabError."""
    try:
        return (await engine.read_file(container, STATE_FILE)).strip()
    except LabError as error:
        if error.kind == "not-found":
            return ""
        raise


async def _set_filter(engine: Engine, name: str, container: str, state: str) -> None:
    """Open or close a running node's filter, also for its later starts; raises LabError."""
    try:
        await engine.run_in(container, [FILTER, state])
    except ContainerCommandFailed as error:
        fix = "The node is still open. Stop the lab: pghalab stop. Or accept that: pghalab up --open"
        raise LabError(error.what, node=name, fix=fix) from error


async def open_filter(engine: Engine, container: FoundContainer) -> None:
    """Make a stopped node start with an open filter, which it needs if it cannot filter packets; raises LabError."""
    archive = pack({"filter": f"{OPEN}\n".encode()})
    await engine.call(f"Opening {container.name}", engine.api.put_archive, container.id, "/etc/pghalab", archive)


def filter_warnings(states: Mapping[str, str]) -> list[str]:
    """Return a warning if nodes are open to connections from outside the lab."""
    names = [name for name, state in states.items() if state != CLOSED]
    if not names:
        return []
    warning = f"{_EXPOSED} on {join_names(names)}, because the lab is open. To close it: pghalab up --no-open"
    return [complete_commands(warning)]
