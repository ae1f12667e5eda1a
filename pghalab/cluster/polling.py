"""Poll the nodes, and track the state of their services."""

from __future__ import annotations

import asyncio
import logging
import math
import time
from collections.abc import Awaitable, Callable, Iterable, Mapping
from collections.abc import Container as ContainerOf
from typing import Final, Literal, get_args

from pghalab.cluster.http import NoAnswer, NodeUnreachable, PortClosed, ServiceNotRunning, TimedOut
from pghalab.cluster.models import Service
from pghalab.cluster.services import find_services, get_last_services
from pghalab.image.node_programs import discovery
from pghalab.lab.polling import wait_for_event
from pghalab.lab.settings import DATA_NODES
from pghalab.lab.types import LabError, Node

log = logging.getLogger(__name__)

ROUND_TIMEOUT_SECONDS: Final = 0.4
"""Seconds to wait for the slowest node before a round of polls is published without it."""
FIRST_RETRY_SECONDS: Final = 1.0
MAX_RETRY_SECONDS: Final = 6.0
"""The upper bound of the backoff between polls of a node that keeps failing."""


class NodePoller:
    """Runs `poll(name)` for each node about every `every` seconds, and calls `done` after each round.

    `poll` returns whether it succeeded. After a failure it is retried in 1 s, and then with a growing backoff. A poll
    that outlasts its round calls `done` again when it ends.

    `get_factor` returns a multiplier for the interval after a success. A change of the multiplier also applies to an
    interval that has already begun.
    """

    def __init__(
        self,
        names: Iterable[str],
        poll: Callable[[str], Awaitable[bool]],
        done: Callable[[], None],
        every: float,
        get_factor: Callable[[], float] = lambda: 1.0,
    ) -> None:
        self._names = tuple(names)
        self._poll = poll
        self._done = done
        self._every = every
        self._get_factor = get_factor
        self._due = dict.fromkeys(self._names, -math.inf)
        """When each node's next poll is due, before the multiplier of `get_factor` is applied."""
        self._failures = dict.fromkeys(self._names, 0)
        self._pending: dict[str, asyncio.Task[None]] = {}
        self._late: set[str] = set()
        self._wake = asyncio.Event()
        self._enabled = asyncio.Event()
        self._enabled.set()

    def refresh(self, *names: str) -> None:
        """Poll these nodes now, or all nodes if none is given."""
        for name in names or self._names:
            self._due[name] = -math.inf
        self._wake.set()

    def pause(self, paused: bool) -> None:
        """Pause, or continue with a poll of every node."""
        if paused:
            self._enabled.clear()
        elif not self._enabled.is_set():
            self._enabled.set()
            self.refresh()

    async def poll_once(self, *names: str) -> None:
        """Poll these nodes, or all nodes if none is given, once and in parallel."""
        await asyncio.gather(*(self._poll_node(name, time.monotonic()) for name in names or self._names))

    async def run(self) -> None:
        """Poll until cancelled."""
        try:
            while True:
                await self._enabled.wait()
                self._wake.clear()
                await self._round()
                await self._wait_until_due()
        finally:
            for task in self._pending.values():
                task.cancel()

    async def _wait_until_due(self) -> None:
        """Return when a node is due, or after `refresh`. If all polls are still running, wait for one interval."""
        while True:
            waiting = [self._get_due(name) for name in self._names if name not in self._pending]
            pause = min(waiting) - time.monotonic() if waiting else self._every
            # The factor may shrink meanwhile.
            is_woken = await wait_for_event(self._wake, min(max(0.05, pause), self._every))
            if is_woken or pause <= self._every:
                return

    def _get_due(self, name: str) -> float:
        if self._failures[name]:
            return self._due[name]
        return self._due[name] + (self._get_factor() - 1) * self._every

    async def _round(self) -> None:
        began = time.monotonic()
        for name in self._names:
            # Include nodes that are due within the next moment, so that one update shows them all.
            if name not in self._pending and self._get_due(name) <= began + 0.1:
                self._pending[name] = asyncio.create_task(self._poll_node(name, began), name=f"poll {name}")
        if self._pending:
            await asyncio.wait(self._pending.values(), timeout=ROUND_TIMEOUT_SECONDS)
        self._late = set(self._pending)
        self._done()

    async def _poll_node(self, name: str, began: float) -> None:
        succeeded = False
        self._due[name] = math.inf
        try:
            succeeded = await self._poll(name)
        except Exception:
            log.exception("polling %s failed", name)
        finally:
            failures = 0 if succeeded else self._failures[name] + 1
            self._failures[name] = failures
            if succeeded:
                pause = self._every
            elif failures == 1:
                pause = FIRST_RETRY_SECONDS
            else:
                pause = min(MAX_RETRY_SECONDS, self._every * (failures - 1))
            self._due[name] = min(self._due[name], began + pause)
            self._pending.pop(name, None)
        if name in self._late:
            self._late.discard(name)
            self._done()
            self._wake.set()


ServiceName = Literal["etcd", "patroni", "postgres"]
SERVICES: Final[tuple[ServiceName, ...]] = get_args(ServiceName)
"""The services of a node; their processes have the same names."""

STARTUP_SECONDS: Final = 10.0
"""Seconds for which a new process that refuses connections counts as starting."""
SHUTDOWN_SECONDS: Final = 10.0
"""Seconds after its last answer for which a service that refuses connections counts as stopped, despite its process."""
FIND_ABSENT_EVERY: Final = 15.0
FIND_PRESENT_EVERY: Final = 1.0
"""Seconds between two searches for the process of a service that refuses connections, if the last had none or one."""
FORGET_SECONDS: Final = 60.0
"""How long a service on a spare node (one not meant for a database) is shown as stopped, before it is forgotten.

Lessons delete such servers at their end.
"""


def _select_service(services: discovery.NodeServices, name: ServiceName) -> discovery.Service:
    return {"etcd": services.etcd, "patroni": services.patroni, "postgres": services.postgres}[name]


class ServiceTracker:
    """Tracks the state of each service on each node. Timeouts are debounced: a single one does not change the state."""

    def __init__(self, nodes: Mapping[str, Node], data_nodes: int = DATA_NODES) -> None:
        self._nodes = nodes
        self._data_nodes = frozenset(list(nodes)[:data_nodes])
        self._states: dict[tuple[ServiceName, str], Service] = {}
        self._failures: dict[tuple[ServiceName, str], int] = {}
        self._process_seen_at: dict[tuple[ServiceName, str], float] = {}
        self._answered_at: dict[tuple[ServiceName, str], float] = {}
        self._has_run: set[tuple[ServiceName, str]] = set()
        self._absent: set[tuple[ServiceName, str]] = set()
        """The services that were not running when last observed. A timeout makes them `unknown`: the node may be slow.
        """

    def mark_answered(self, service: ServiceName, node: str, state: Service = "running") -> None:
        """Record that a service has answered."""
        self._states[service, node] = state
        self._failures[service, node] = 0
        self._answered_at[service, node] = time.monotonic()
        self._process_seen_at.pop((service, node), None)
        self._has_run.add((service, node))
        self._absent.discard((service, node))

    async def verify_refusal(self, service: ServiceName, node: str, error: LabError) -> LabError:
        """Return PortClosed instead of ServiceNotRunning if the service has a process; otherwise `error` itself."""
        key = (service, node)
        is_expected = service == "etcd" or node in self._data_nodes
        is_stopping = time.monotonic() - self._answered_at.get(key, -math.inf) < SHUTDOWN_SECONDS
        if not isinstance(error, ServiceNotRunning) or not is_expected or is_stopping:
            return error
        was_present = _select_service(get_last_services(self._nodes[node]), service).is_running
        services = await find_services(self._nodes[node], FIND_PRESENT_EVERY if was_present else FIND_ABSENT_EVERY)
        if services is None:
            return error
        program = _select_service(services, service)
        if not program.is_running or (service == "postgres" and not services.has_server):
            return error
        self._process_seen_at[key] = time.monotonic() - program.age
        return PortClosed(f"its process is running, but port {program.port} refuses connections", node=node)

    async def verify_server_timeout(self, node: str, error: LabError) -> LabError:
        """Return ServiceNotRunning instead of a timeout if PostgreSQL has no process; otherwise `error` itself.

        A firewall rule also drops the refusals of a dead server, which would then seem to hang.
        """
        if not isinstance(error, TimedOut):
            return error
        services = await find_services(self._nodes[node], FIND_PRESENT_EVERY)
        if services is None or services.postgres.is_running:
            return error
        return ServiceNotRunning("PostgreSQL has no process", node=node)

    def mark_failed(self, service: ServiceName, node: str, error: LabError) -> bool:
        """Record a failure; return False if the state is kept because this is the first timeout."""
        key = (service, node)
        if isinstance(error, NodeUnreachable):
            # The service was never asked, so this is not its failure.
            self._states[key] = "unknown"
            return True
        self._failures[key] = self._failures.get(key, 0) + 1
        starts = time.monotonic() - self._process_seen_at.get(key, float("-inf")) < STARTUP_SECONDS
        if isinstance(error, PortClosed):
            # For PostgreSQL, `no answer` means that it hangs.
            silent: Service = "unknown" if service == "postgres" else "no answer"
            self._states[key] = "starting" if starts else silent
            self._has_run.add(key)
            self._absent.discard(key)
        elif isinstance(error, ServiceNotRunning):
            self._states[key] = "starting" if starts else "stopped"
            if not starts:
                self._absent.add(key)
            if not starts and time.monotonic() - self._answered_at.get(key, float("inf")) > FORGET_SECONDS:
                self._has_run.discard(key)
        elif isinstance(error, NoAnswer):
            if self._failures[key] == 1:
                return False
            self._states[key] = "unknown" if key in self._absent else "no answer"
        else:
            # An error reply proves that the service runs.
            self._states[key] = "running"
            self._has_run.add(key)
            self._absent.discard(key)
        return True

    def report_process(self, service: ServiceName, node: str, *, runs: bool, age: float = 0.0) -> bool:
        """Record whether a service's process exists, and its `age` in seconds; return whether the state changed."""
        before = self.state(service, node)
        key = (service, node)
        if runs:
            now = time.monotonic()
            self._has_run.add(key)
            self._absent.discard(key)
            # A process that has answered before and refuses connections now is stopping.
            starting = now - age > self._answered_at.get(key, float("-inf"))
            if starting:
                self._process_seen_at[key] = now
            state = self._states.get(key, "unknown")
            if state == "unknown" or (state == "stopped" and starting):
                self._states[key] = "starting"
        else:
            self._process_seen_at.pop(key, None)
            self._absent.add(key)
            if self._states.get(key) in ("running", "starting", "waiting", "no answer"):
                self._states[key] = "stopped"
        return self.state(service, node) != before

    async def find_started(self, node: str) -> None:
        """Record the services that were started on a node since their last poll."""
        services = await find_services(self._nodes[node], 0.0)
        for name in ("etcd", "patroni"):
            if services is not None and (program := _select_service(services, name)).is_running:
                self.report_process(name, node, runs=True, age=program.age)

    def is_data_node(self, node: str) -> bool:
        """Whether the node is a database server: the course defines it as one, or PostgreSQL or Patroni ran there."""
        return node in self._data_nodes or ("postgres", node) in self._has_run or ("patroni", node) in self._has_run

    def state(self, service: ServiceName, node: str) -> Service:
        """Return the state of a service on a node, such as `running`, `stopped` or `no answer`.

        It is `none` if the service is not expected there, like Patroni on a node that only runs etcd.
        """
        key = (service, node)
        state = self._states.get(key, "unknown")
        if service == "etcd" or node in self._data_nodes or key in self._has_run:
            return state
        # PostgreSQL can run there alone, such as a restored backup. Then Patroni is not missing.
        if state == "stopped" or (state in ("unknown", "no answer") and not self.is_data_node(node)):
            return "none"
        return state

    def failures(self, service: ServiceName, node: str) -> int | None:
        """Return the number of failures in a row; None if the service was never asked."""
        return self._failures.get((service, node))

    def known_nodes(self, service: ServiceName, stopped: ContainerOf[str]) -> list[str]:
        """Return the nodes on which the service's state is certain.

        That is so if the service answered, if it failed twice in a row over a working SSH connection, or if the node is
        in `stopped`, which lists the nodes that are known to be stopped.
        """
        return [
            name
            for name, node in self._nodes.items()
            if name in stopped or (node.link == "up" and self._failures.get((service, name), 1) != 1)
        ]
