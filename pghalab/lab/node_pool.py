"""Keep an SSH connection open to each node of a lab, and reconnect when its container changes."""

from __future__ import annotations

import asyncio
import logging
import secrets
from collections.abc import Awaitable, Callable
from functools import partial

from pghalab.lab.container_events import Change, ContainerWatcher
from pghalab.lab.deploy import lifecycle
from pghalab.lab.deploy.access_control import AccessControl
from pghalab.lab.deploy.published_port import require_published
from pghalab.lab.docker.client import Engine
from pghalab.lab.docker.resources import FoundContainer
from pghalab.lab.lab_lock import fetch_controller
from pghalab.lab.polling import wait_for_event
from pghalab.lab.settings import LabSettings
from pghalab.lab.speed import MAX_SAMPLE_SECONDS, SpeedMeter
from pghalab.lab.ssh.connection import LoginFailureCause
from pghalab.lab.ssh.node import SshNode
from pghalab.lab.ssh.remote_process import controller_run_prefix
from pghalab.lab.types import ErrorKind, LabError, LinkChanged

log = logging.getLogger(__name__)
LINK_SECONDS = 10.0
LOGIN_SECONDS = 10.0
"""How long one check of a node may wait for the SSH login."""
MAX_SNAPSHOT_SILENCE_SECONDS = 600.0
"""Seconds for which the connection to an unresponsive node stays open while a snapshot is being taken."""
MAX_SLOW_SILENCE_SECONDS = 60.0
"""Seconds for which the connection to an unresponsive node stays open while the machine is overloaded."""
MAX_SAMPLED_NODES = 2
"""Nodes that measure the CPU load in parallel. One may be frozen, but more than two would slow each other down."""
_NEEDS_USER: frozenset[ErrorKind] = frozenset({"not-running", "paused", "no-network", "no-port", "refused"})
"""Errors that only the user can fix, so that waiting for the node is pointless."""


class NodePool:
    """The nodes of the lab, and after `start` the SSH connections to them.

    `in_control` is set for the console that controls the lab. When it connects to a node, it stops the commands that a
    killed console left running there.
    """

    def __init__(
        self,
        settings: Callable[[], LabSettings],
        engine: Callable[[], Awaitable[Engine]],
        access: AccessControl,
        containers: ContainerWatcher,
        *,
        in_control: bool,
        fetch_pausable: Callable[[], Awaitable[set[str]]],
    ) -> None:
        """`fetch_pausable` returns the IDs of the containers of which a snapshot is being taken."""
        self._fetch_pausable = fetch_pausable
        self._settings = settings
        self._engine = engine
        self._access = access
        self._containers = containers
        self._in_control = in_control
        self._run_prefix = controller_run_prefix(settings().name, secrets.token_hex(6)) if in_control else "l"
        self._start_hook = NodeStartHook(self._on_start)
        self.stopped_commands: list[str] = []
        """Messages about orphaned commands that were stopped."""
        self.linked = False
        """Whether the connections are kept open."""
        self.speed = SpeedMeter(self._sample_slowdown)
        self.by_name = self._create_nodes()
        """Every node by name, in order, including nodes without a container."""
        containers.subscribe(self._on_change)

    @property
    def login_refusals(self) -> list[str]:
        """Messages about nodes that refuse the login, grouped by reason."""
        reasons: dict[str, list[str]] = {}
        for name, node in self.by_name.items():
            if node.link == "refused":
                reasons.setdefault(node.link_reason, []).append(name)
        return [f"{', '.join(names)}: {reason}" for reason, names in reasons.items()]

    def start(self) -> None:
        """Connect to all nodes and keep the connections open, including nodes that are created later."""
        self.linked = True
        for node in self.by_name.values():
            node.start()

    async def replace_nodes(self) -> None:
        """Recreate the node objects and their connections, after the lab's configured IP addresses have changed."""
        old = self.by_name
        self.by_name = self._create_nodes()
        await asyncio.gather(*(node.close() for node in old.values()))
        if self.linked:
            self.start()

    async def close(self) -> None:
        """Close all connections, and wait for the background tasks to finish."""
        await asyncio.gather(*(node.close() for node in self.by_name.values()))
        await self.speed.close()
        await self.wait_for_hooks()

    async def connect(self, name: str, limit: float) -> None:
        """Connect to one node only, and wait at most `limit` seconds for the connection; raises LabError."""
        node = self.by_name[name]
        settled = asyncio.Event()
        reason = ""

        def check(_: object) -> None:
            nonlocal reason
            reason = node.link_reason or reason
            if node.link == "up" or node.link_error.kind in _NEEDS_USER:
                settled.set()

        await self._engine()
        unsubscribe = self._containers.subscribe(check)
        try:
            node.start()
            if not await wait_for_event(settled, limit):
                fix = "To see the state of the lab: pghalab status"
                raise LabError(reason or "the node does not answer.", node=name, fix=fix)
        finally:
            unsubscribe()
        if node.link != "up":
            raise node.link_error

    async def can_log_in(self, name: str, container: FoundContainer) -> bool:
        """Whether a test command succeeds over SSH on this container; raises LabError if the node refuses the login."""
        node = self.by_name[name]
        node.start()
        await node.attempt(LOGIN_SECONDS)
        if node.link == "refused":
            raise node.link_error
        try:
            await node.run("true", timeout=LOGIN_SECONDS)
        except LabError:
            return False
        return node.port == container.ssh_port

    async def wait_for_connections(self) -> None:
        """Wait until every running node is connected or refuses the connection, at most for `LINK_SECONDS`."""
        try:
            await self._containers.publish()
        except LabError:
            return
        settled = asyncio.Event()

        def list_unconnected() -> list[SshNode]:
            running = self._containers.running
            return [
                node
                for name, node in self.by_name.items()
                if name in running and node.link in ("connecting", "down") and node.link_error.kind != "no-network"
            ]

        def check(_: object) -> None:
            if not list_unconnected():
                settled.set()

        unsubscribe = self._containers.subscribe(check)
        try:
            for node in list_unconnected():
                node.retry_now()
            if list_unconnected() and not await wait_for_event(settled, LINK_SECONDS):
                log.warning("no connection to %s yet", ", ".join(node.name for node in list_unconnected()))
        finally:
            unsubscribe()
        await self.wait_for_hooks()

    async def wait_for_hooks(self) -> None:
        """Wait for the hooks of newly connected nodes, which read the firewall state and stop orphaned commands."""
        await self._start_hook.wait_for_hooks()

    def _create_nodes(self) -> dict[str, SshNode]:
        return {
            name: SshNode(
                name,
                address,
                endpoint=partial(self._find_ssh_port, name),
                key=self._access.private_key,
                pin=partial(self._access.pin, name),
                all_nodes=lambda: self.by_name.values(),
                changed=self._containers.notify,
                repair_login=partial(self._repair_login, name),
                run_prefix=self._run_prefix,
                speed=self.speed,
                expects_answer=partial(self._expects_answer, name),
            )
            for name, address in self._settings().addresses.items()
        }

    async def _sample_slowdown(self) -> float | None:
        """Return the CPU slowdown factor from the first node that measures it; None if none does in time."""
        nodes = [node for node in self.by_name.values() if node.link == "up"]
        tasks = [asyncio.create_task(node.sample_slowdown()) for node in nodes[:MAX_SAMPLED_NODES]]
        try:
            async with asyncio.timeout(MAX_SAMPLE_SECONDS):
                pending = set(tasks)
                while pending:
                    done, pending = await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
                    for task in done:
                        if (slowdown := task.result()) is not None:
                            return slowdown
        except TimeoutError:
            log.info("no node has measured its speed within %g s", MAX_SAMPLE_SECONDS)
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
        return None

    async def _expects_answer(self, name: str, silent_seconds: float) -> bool:
        """Return whether to keep the connection to an unresponsive node open.

        That is the case for a limited time while any process takes a snapshot of it, or the machine is overloaded.
        """
        settings = self._settings()
        try:
            engine = await self._engine()
            container = await self._fetch_container(engine, name)
            if container is None or container.state not in ("running", "paused"):
                return False
            if container.id in await self._fetch_pausable():
                return silent_seconds < MAX_SNAPSHOT_SILENCE_SECONDS
            lifecycle.require_connected(settings, name, container)
        except LabError as error:
            log.info("%s is silent: %s", name, error.what)
            return False
        if container.state == "paused" or silent_seconds >= MAX_SLOW_SILENCE_SECONDS:
            return False
        return await self.speed.is_slow()

    async def _fetch_container(self, engine: Engine, name: str) -> FoundContainer | None:
        return (await lifecycle.fetch_nodes(engine, self._settings())).get(name)

    async def _find_ssh_port(self, name: str) -> int | None:
        engine = await self._engine()
        container = await self._fetch_container(engine, name)
        if container is None:
            raise LabError(
                "the node does not exist.", node=name, fix="Create it with `pghalab up`.", kind="not-running"
            )
        if container.state == "paused":
            raise LabError("the container is paused.", node=name, fix="Resume it with `pghalab start`.", kind="paused")
        if container.state != "running":
            return None
        lifecycle.require_connected(self._settings(), name, container)
        require_published(name, container)
        await self._access.pin_host_key(engine, name, container)
        return container.ssh_port

    async def _repair_login(self, name: str, cause: LoginFailureCause) -> bool:
        engine = await self._engine()
        container = await self._fetch_container(engine, name)
        if container is None or container.state != "running":
            return False
        return await self._access.repair_login(engine, name, container, cause)

    async def _on_start(self, node: SshNode) -> None:
        await self._access.update_filter_state(node)
        if self._in_control:
            self.stopped_commands += await kill_orphaned_commands(await self._engine(), self._settings().name, node)

    def _on_change(self, change: Change) -> None:
        if isinstance(change, LinkChanged):
            if change.link == "up":
                self._start_hook.on_connected(self.by_name[change.node])
        elif change.state == "running" and change.name in self.by_name:
            self.by_name[change.name].retry_now()


class NodeStartHook:
    """Run `hook` in the background once for each start of a node's container, as soon as the node is connected.

    A hook that fails is retried with the next connection.
    """

    def __init__(self, hook: Callable[[SshNode], Awaitable[None]]) -> None:
        self._hook = hook
        self._ports_by_node: dict[str, int | None] = {}
        self._tasks: set[asyncio.Task[None]] = set()

    def on_connected(self, node: SshNode) -> None:
        """Start the hook for a connected node, unless it ran since the container's start; returns at once."""
        if self._ports_by_node.get(node.name) != node.port:
            self._ports_by_node[node.name] = node.port
            task = asyncio.create_task(self._run_hook(node), name=f"start hook of {node.name}")
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def wait_for_hooks(self) -> None:
        """Wait for all running hooks."""
        if self._tasks:
            await asyncio.wait(self._tasks)

    async def _run_hook(self, node: SshNode) -> None:
        try:
            await self._hook(node)
        except LabError as error:
            # Run it again with the next connection.
            self._ports_by_node.pop(node.name, None)
            log.warning("the start hook of %s failed: %s", node.name, error)


async def kill_orphaned_commands(engine: Engine, lab: str, node: SshNode) -> list[str]:
    """Stop the commands that a killed console left running on a node, if this process controls the lab.

    Return a message for each; raises LabError.
    """
    holder = await fetch_controller(engine, lab)
    if holder is None or not holder.is_this_process:
        return []
    notice = "stopped a command left running by a console that was killed"
    return [f"{node.name}: {notice}: {command}" for command in await node.end_orphans()]
