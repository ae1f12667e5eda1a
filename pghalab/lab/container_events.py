"""Follow the engine's event stream, and publish changes of the lab's containers."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Awaitable, Callable, Iterator

from pghalab.lab.deploy import lifecycle
from pghalab.lab.deploy.create import find_outdated
from pghalab.lab.docker.client import Engine
from pghalab.lab.lab_lock import remove_released_locks
from pghalab.lab.settings import LabSettings
from pghalab.lab.types import Container, LabError, LinkChanged

log = logging.getLogger(__name__)

RETRY_FIRST = 0.5
"""Shortest delay in seconds between attempts to reconnect to the engine."""
RETRY_LAST = 5.0
"""Longest delay in seconds between attempts to reconnect to the engine."""


async def follow_engine_events(
    lab: str, engine: Callable[[], Awaitable[Engine]], publish: Callable[[], Awaitable[None]]
) -> None:
    """Call `publish` now and after each change of the lab's containers, until cancelled."""
    delay = RETRY_FIRST
    while True:
        try:
            await _follow(lab, await engine(), publish)
            delay = RETRY_FIRST
        except LabError as error:
            log.info("the engine: %s", error)
        except Exception:
            log.exception("following the engine's events failed unexpectedly")
        await asyncio.sleep(delay)
        delay = min(2 * delay, RETRY_LAST)


async def _follow(lab: str, engine: Engine, publish: Callable[[], Awaitable[None]]) -> None:
    loop = asyncio.get_running_loop()
    changed = asyncio.Event()
    lost = asyncio.Event()

    def on_change(_: str) -> None:
        with contextlib.suppress(RuntimeError):  # the loop may be closed
            loop.call_soon_threadsafe(changed.set)

    def on_lost() -> None:
        with contextlib.suppress(RuntimeError):
            loop.call_soon_threadsafe(lost.set)
            loop.call_soon_threadsafe(changed.set)

    await engine.call("Releasing the lab's lock", remove_released_locks, engine.api)
    stop = await asyncio.to_thread(engine.watch, lab, on_change, on_lost)
    try:
        while not lost.is_set():
            changed.clear()
            await publish()
            await changed.wait()
    finally:
        stop()


Change = LinkChanged | Container


class ContainerWatcher:
    """Check the lab's containers and notify subscribers of changes."""

    def __init__(self, settings: Callable[[], LabSettings], engine: Callable[[], Awaitable[Engine]]) -> None:
        self._settings = settings
        self._engine = engine
        self._subscribers: list[Callable[[Change], None]] = []
        self._containers_by_node: dict[str, Container] = {}
        self._checking = asyncio.Lock()
        """Held during a check, so that no older result replaces a newer one."""
        self._ignores_pauses = False
        self.outdated: list[str] = []
        """The nodes that another pghalab release created, as of the last check."""

    @property
    def running(self) -> list[str]:
        """The nodes whose container was running at the last check."""
        return [name for name, container in self._containers_by_node.items() if container.state == "running"]

    @contextlib.contextmanager
    def ignore_pauses(self) -> Iterator[None]:
        """Hide the paused state of containers during the block, in which this console pauses them for a snapshot."""
        self._ignores_pauses = True
        try:
            yield
        finally:
            self._ignores_pauses = False

    def subscribe(self, callback: Callable[[Change], None]) -> Callable[[], None]:
        """Call `callback` when a container or its SSH connection changes; the returned function unsubscribes."""

        def unsubscribe() -> None:
            if callback in self._subscribers:
                self._subscribers.remove(callback)

        self._subscribers.append(callback)
        return unsubscribe

    def notify(self, change: Change) -> None:
        """Pass a change to the subscribers, in the order of their subscription."""
        for callback in tuple(self._subscribers):
            try:
                callback(change)
            except Exception:
                log.exception("a subscriber failed on %r", change)

    async def fetch(self) -> dict[str, Container]:
        """Return the container of each node by node name, including absent ones; raises LabError."""
        settings = self._settings()
        engine = await self._engine()
        containers = await engine.containers()
        existing = lifecycle.by_node_name(containers, settings)
        self.outdated = find_outdated(existing)
        foreign = {container.name for container in containers if container.lab != settings.name}
        result = {}
        for (name, address), container_name in zip(settings.addresses.items(), settings.container_names, strict=True):
            if name in existing:
                container = existing[name]
                before = self._containers_by_node.get(name)
                if (
                    self._ignores_pauses
                    and container.state == "paused"
                    and before is not None
                    and before.id == container.id
                ):
                    result[name] = before
                    continue
                current = container.address_on(settings.network, address)
                outdated = name in self.outdated
                result[name] = Container(name, container.state, current, container.ssh_port, container.id, outdated)
            else:
                result[name] = Container(name, "foreign" if container_name in foreign else "absent", address, None)
        return result

    async def publish(self) -> None:
        """Check the containers and notify the subscribers of changes since the last call; raises LabError."""
        async with self._checking:
            before = self._containers_by_node
            self._containers_by_node = await self.fetch()
            for name, container in self._containers_by_node.items():
                if before.get(name) != container:
                    self.notify(container)
