"""Start, stop and remove a lab's containers, network and volumes, which are found by the lab's label.

A node's changed files outside its volumes would be lost with its container. They are therefore archived on a shared
volume before the container is stopped or removed, and extracted into the container that replaces it.
"""

from __future__ import annotations

import asyncio
import logging
import re
import time
from collections.abc import Awaitable, Callable, Collection, Coroutine, Iterable, Sequence
from typing import Any

from pghalab.lab.deploy import node_dns, node_files
from pghalab.lab.deploy.planning import NodeSpec, by_number
from pghalab.lab.deploy.published_port import lacks_port, require_reachable
from pghalab.lab.docker.client import Engine
from pghalab.lab.docker.engine_kind import is_podman
from pghalab.lab.docker.resources import SNAPSHOT_LABEL, FoundContainer
from pghalab.lab.host.engine_address import find_client_command
from pghalab.lab.lab_lock import UNLOCK_ADVICE, fetch_controller, format_unlock_command, may_be_stale, remove_dead_locks
from pghalab.lab.polling import poll, sleep_after_attempt
from pghalab.lab.settings import LabSettings
from pghalab.lab.speed import Deadline
from pghalab.lab.types import LabError, ProgressReporter, Report
from pghalab.suggested_commands import complete_commands
from pghalab.text import join_words

log = logging.getLogger(__name__)

STOP_SECONDS = 10
"""Time to wait for a node to stop before it is killed."""
READY_SECONDS = 60.0
"""Time to wait for SSH on one node."""
READY_PER_NODE = 5.0
"""Additional seconds for each further node."""
PORT_SECONDS = 4.0
"""Time to wait for the engine to publish the SSH port of a running node."""
MAX_PORT_RESTARTS = 3
"""Docker Desktop sometimes starts a container without its random port, and a restart gives it another try."""
POLL_SECONDS = 0.2
MAX_POLL_SECONDS = 0.3
"""Longest delay between login attempts. It is short, because a slow attempt means that logins have begun to work."""
_NO_FILTER = re.compile(r"the kernel cannot filter packets: .*\Z")
"""The last line in the log of a node whose script `node-filter` has failed."""
LoginCheck = Callable[[str, FoundContainer], Awaitable[bool]]
"""A callback that returns whether SSH login to a node's container works; raises LabError if it is refused.

A connection without a login would prove less, and sshd may penalize it (PerSourcePenalties, sshd_config(5)).
"""


async def fetch_nodes(engine: Engine, settings: LabSettings) -> dict[str, FoundContainer]:
    """Return the lab's existing containers by node name; raises LabError."""
    return by_node_name(await engine.lab_containers(settings.name), settings)


def by_node_name(containers: Iterable[FoundContainer], settings: LabSettings) -> dict[str, FoundContainer]:
    """Return the lab's containers by node name, even if a container was renamed."""
    names = dict(enumerate(settings.node_names, 1))
    numbered = by_number(containers, settings.name)
    return {names.get(number, container.name): container for number, container in numbered.items()}


async def _require_nodes(engine: Engine, settings: LabSettings) -> dict[str, FoundContainer]:
    existing = await fetch_nodes(engine, settings)
    if not existing:
        raise LabError(f"Lab {settings.name} has no nodes.", fix="Create them: pghalab up", kind="no-lab")
    return existing


async def start(engine: Engine, settings: LabSettings, report: Report, can_log_in: LoginCheck) -> None:
    """Start or resume every existing node and wait for SSH; raises LabError."""
    existing = await _require_nodes(engine, settings)
    for name in settings.node_names:
        if name not in existing:
            report(complete_commands(f"{name} does not exist; create it with `pghalab up`\n"))
    addresses = settings.addresses
    containers = dict(zip(settings.node_names, settings.container_names, strict=True))
    progress = ProgressReporter(report, len(existing) + 2)
    progress.next("starting the nodes")

    async def start_container(name: str, container: FoundContainer) -> None:
        await start_node(engine, container, name, report, addresses.get(name, ""), named=containers.get(name, name))
        progress.next(f"{name} is running")

    await run_all(start_container(name, container) for name, container in existing.items())
    progress.next("logging in on every node")
    await wait_ready(engine, settings, tuple(existing), report, can_log_in)


async def stop(
    engine: Engine, settings: LabSettings, report: Report, *, seconds: int = STOP_SECONDS, save: bool = True
) -> None:
    """Stop all running nodes, and kill those that take longer than `seconds`; raises LabError.

    With `save`, each node's files outside its volumes are archived first. A snapshot of the stopped lab then includes
    them, and `up` restores them if the containers are lost.
    """
    existing = await fetch_nodes(engine, settings)
    progress = ProgressReporter(report, len(existing) + 1)
    progress.next("stopping the nodes")
    running = {name: container for name, container in existing.items() if container.state in ("running", "paused")}
    for name in existing:
        if name not in running:
            progress.next(f"{name} is not running", f"{name} is not running\n")

    async def prepare(name: str, container: FoundContainer) -> None:
        await _unpause(engine, container, name)
        if save:
            try:
                await node_files.save_files(engine, container)
            except LabError as error:
                # The container still has them.
                report(f"{name}: the files outside its volumes were not saved. {error.what}\n")

    async def stop_container(name: str, container: FoundContainer) -> None:
        await engine.call(f"Stopping {name}", engine.api.stop, container.id, timeout=seconds)
        progress.next(f"{name} stopped", f"{name} stopped\n")

    await run_all(prepare(name, container) for name, container in running.items())
    await run_sequentially(stop_container(name, container) for name, container in running.items())


async def restart(
    engine: Engine, settings: LabSettings, report: Report, can_log_in: LoginCheck, names: Collection[str] = ()
) -> None:
    """Restart the nodes with these names, by default all, and wait for SSH; raises LabError."""
    nodes = await _require_nodes(engine, settings)
    existing = {name: container for name, container in nodes.items() if not names or name in names}
    progress = ProgressReporter(report, len(existing) + 2)
    progress.next("restarting the nodes")

    async def restart_container(name: str, container: FoundContainer) -> None:
        await _unpause(engine, container, name)
        await engine.call(f"Restarting {name}", engine.api.restart, container.id, timeout=STOP_SECONDS)
        progress.next(f"{name} restarted", f"{name} restarted\n")

    await run_sequentially(restart_container(name, container) for name, container in existing.items())
    progress.next("logging in on every node")
    await wait_ready(engine, settings, tuple(existing), report, can_log_in)


async def remove(engine: Engine, settings: LabSettings, report: Report) -> None:
    """Remove the lab's containers, and keep their data in the volumes; raises LabError."""
    labelled = await engine.lab_containers(settings.name)
    await remove_containers(engine, labelled, ProgressReporter(report, len(labelled) + 1), save=True)


async def remove_for_upgrade(engine: Engine, settings: LabSettings, report: Report) -> None:
    """Remove the nodes, so that they can be created from a new image; raises LabError.

    The user has not asked for this removal, so it also keeps the folders that `remove` deletes.
    """
    nodes = list((await fetch_nodes(engine, settings)).values())
    await run_all(_save_files(engine, node, "opt", "tmp") for node in nodes)
    await remove_containers(engine, nodes, ProgressReporter(report, len(nodes) + 1), save=False)


async def remove_containers(
    engine: Engine, containers: Sequence[FoundContainer], progress: ProgressReporter, *, save: bool
) -> None:
    """Remove containers; with `save`, the nodes' files outside the volumes are kept. Raises LabError."""
    progress.next("removing the nodes")

    async def remove_container(container: FoundContainer) -> None:
        await engine.remove(container.name, engine.remove_container, container.id)
        progress.next(f"{container.name} removed", f"{container.name} removed\n")

    if save:
        await run_all(_save_files(engine, container) for container in containers if container.node is not None)
    # Podman does not remove a container whose network another one uses.
    holders_last = sorted(containers, key=lambda container: container.drill_role == "holder")
    await run_sequentially(map(remove_container, holders_last))


async def wake_nodes(engine: Engine, settings: LabSettings) -> None:
    """Start or resume the nodes that have run before, without waiting for SSH, which may be broken; raises LabError."""
    nodes = await fetch_nodes(engine, settings)
    await run_all(_wake(engine, container) for container in nodes.values())


async def _wake(engine: Engine, container: FoundContainer) -> None:
    await _unpause(engine, container, container.name)
    if container.state == "exited":
        await engine.start_node(container.id)


async def _save_files(engine: Engine, container: FoundContainer, *more_folders: str) -> None:
    """Archive a node's files before its container is removed, and start or resume it for that; raises LabError."""
    if container.state == "created":  # It never ran, so it has none.
        return
    try:
        await _wake(engine, container)
        await node_files.save_files(engine, container, *more_folders)
    except LabError as error:
        if error.kind == "not-found":  # Another program removed it.
            return
        raise LabError(
            f"the files outside its volumes, such as backups and logs, cannot be saved. {error.what}",
            node=container.name,
            fix="Repair the node: pghalab up. "
            f"To remove it without these files: {find_client_command()} rm -f {container.name}",
            kind=error.kind,
        ) from error


async def remove_volumes(engine: Engine, settings: LabSettings, report: Report, *, snapshots: bool = False) -> None:
    """Remove the lab's volumes, and with `snapshots` also its snapshots; raises LabError if containers exist."""
    containers = await engine.lab_containers(settings.name)
    if containers:
        names = ", ".join(sorted(container.name for container in containers))
        raise LabError(f"The volumes are in use by {names}.", fix="Remove the containers first: pghalab rm")
    for volume in await engine.volumes():
        if volume.lab == settings.name and (snapshots or SNAPSHOT_LABEL not in volume.labels):
            await engine.remove(f"the volume {volume.name}", engine.api.remove_volume, volume.name)
            report(f"volume {volume.name} removed\n")


async def remove_nodes_and_data(engine: Engine, settings: LabSettings) -> None:
    """Remove the lab's containers and volumes, but keep its network and snapshots; raises LabError."""
    containers = await engine.lab_containers(settings.name)
    await remove_containers(engine, containers, ProgressReporter(lambda _: None, 0), save=False)
    await remove_volumes(engine, settings, lambda _: None)


async def down(engine: Engine, settings: LabSettings, report: Report, *, volumes: bool) -> None:
    """Remove the lab's containers and network, and with `volumes` its data and snapshots; raises LabError.

    `volumes` also removes the locks of consoles that were killed. The locks of running consoles remain.
    """
    containers = await engine.lab_containers(settings.name)
    progress = ProgressReporter(report, len(containers) + (3 if volumes else 2))
    await remove_containers(engine, containers, progress, save=not volumes)
    progress.next("removing the network")
    for network in await engine.networks():
        if network.lab != settings.name:
            continue
        try:
            await engine.remove(f"the network {network.name}", engine.api.remove_network, network.id)
        except LabError as error:
            guests = [
                container.name
                for container in await engine.containers()
                if any(name == network.name for name, _ in container.addresses)
            ]
            if not guests:
                raise
            raise LabError(
                f"Network {network.name} is in use by containers outside the lab: {', '.join(guests)}.",
                fix=f"Disconnect them: {find_client_command()} network disconnect {network.name} {guests[0]}. "
                "Then run: pghalab down",
            ) from error
        report(f"network {network.name} removed\n")
    if volumes:
        progress.next("removing the volumes")
        await remove_volumes(engine, settings, report, snapshots=True)
        for name in await engine.call("Removing locks of ended consoles", remove_dead_locks, engine.api, settings.name):
            report(f"volume {name} removed\n")
        controller = await fetch_controller(engine, settings.name)
        if controller is not None and may_be_stale(settings.name, controller):
            command = format_unlock_command(settings.name)
            report(f"The lab is still locked by {controller}. {UNLOCK_ADVICE} {command}\n")


async def start_node(
    engine: Engine, container: FoundContainer, name: str, report: Report, address: str, *, named: str
) -> None:
    """Start or resume the container of the node `name`; raises LabError.

    If the container was renamed, it gets its expected name `named` back. `address` is only used to explain a conflict.
    """
    if container.name != named:
        try:
            await engine.call(f"Renaming {name}", engine.api.rename, container.id, named)
        except LabError as error:
            raise LabError(
                f"the container was renamed to {container.name}, and another container now has its name.",
                node=name,
                fix="Rename or remove that one. "
                f"Or recreate the node: {find_client_command()} rm -f {container.name}, then pghalab up",
                kind="taken",
            ) from error
        report(f"{container.name} renamed back to {named}\n")
    if container.state == "paused":
        await _unpause(engine, container, name)
        report(f"{name} resumed\n")
    elif container.state != "running":
        try:
            await engine.start_node(container.id)
        except LabError as error:
            raise await explain_start_error(engine, error, name, address, named) from error
        report(f"{name} started\n")


async def connect_to_network(
    engine: Engine, container: FoundContainer, node: NodeSpec, report: Report, *, new_network: bool
) -> None:
    """Connect an existing container to the lab's network at the node's IP address, without stopping it.

    With `new_network` it is always reconnected, because the container still refers to the removed network.
    """
    current = container.address_on(node.network, node.address)
    if current == node.address and not new_network:
        return
    podman = is_podman(await engine.info())
    try:
        await engine.call(
            "Disconnecting", engine.api.disconnect_container_from_network, container.id, node.network, True
        )
    except LabError as error:
        log.info("%s: %s", node.name, error)  # It was not connected.
    await engine.call(
        f"Connecting {node.name}",
        engine.api.connect_container_to_network,
        container.id,
        node.network,
        ipv4_address=node.address,
        aliases=node_dns.list_aliases(node, podman=podman),
    )
    was = f"had the address {current}" if current and not new_network else f"was not connected to {node.network}"
    report(f"{node.name} {was}; reconnected with {node.address}\n")


async def explain_start_error(engine: Engine, error: LabError, name: str, address: str, container: str) -> LabError:
    """Add the node's name to a start failure, and name the container that has its address, if that is the cause."""
    if address and error.kind == "taken":
        for other in await engine.containers():
            if any(used == address for _, used in other.addresses) and other.name != container:
                return LabError(
                    f"its address {address} is in use by container {other.name} ({other.state}).",
                    node=name,
                    fix=f"Remove it: {find_client_command()} rm -f {other.name}. "
                    "Or move the lab: pghalab down, then pghalab up --auto",
                    kind="taken",
                )
    fix = error.fix
    if error.kind == "no-network":
        fix = "The lab's network was removed. Create it again: pghalab up"
    return LabError(error.what, node=name, fix=fix, kind=error.kind)


async def wait_ready(
    engine: Engine, settings: LabSettings, names: tuple[str, ...], report: Report, can_log_in: LoginCheck
) -> dict[str, FoundContainer]:
    """Wait until SSH login works on each node, then restore the archived files of the node's previous container.

    A node without its SSH port is restarted. Raises LabError at the timeout, or at once if a node stopped.
    """
    await _ensure_ports(engine, settings, names, report)
    deadline = Deadline(READY_SECONDS + READY_PER_NODE * (len(names) - 1), engine.speed)
    waiting = set(names)
    ready: dict[str, FoundContainer] = {}
    try:
        async with deadline.enforce():
            while waiting:
                began = time.monotonic()
                containers = await fetch_nodes(engine, settings)
                for name in waiting:
                    await _require_alive(engine, settings, name, containers.get(name))
                answers = await asyncio.gather(*(can_log_in(name, containers[name]) for name in waiting))
                for name, answered in zip(tuple(waiting), answers, strict=True):
                    if answered:
                        ready[name] = containers[name]
                waiting -= ready.keys()
                if waiting:
                    await sleep_after_attempt(began, POLL_SECONDS, MAX_POLL_SECONDS)
    except TimeoutError as error:
        late = ", ".join(sorted(waiting))
        first = min(waiting)
        container = (await fetch_nodes(engine, settings)).get(first)
        last = await engine.last_log(container.id) if container else ""
        if container and container.ssh_port:
            await require_reachable(first, container.ssh_port, last)
        raise LabError(
            f"Could not log in to {late} {deadline.describe()}. Last log lines of {first}: {last or '(none)'}",
            fix=f"Read the log: {find_client_command()} logs {container.name if container else first}",
            kind="timeout",
        ) from error
    await run_all(node_files.restore_files(engine, container) for container in ready.values())
    return ready


async def _ensure_ports(engine: Engine, settings: LabSettings, names: tuple[str, ...], report: Report) -> None:
    """Restart the nodes whose SSH port the engine has not published; raises LabError if that does not help."""
    for attempt in range(1, MAX_PORT_RESTARTS + 1):
        without_port = await _wait_for_ports(engine, settings, names)
        if not without_port:
            return
        # One at a time, for the reason in `run_sequentially`.
        for name, container in without_port.items():
            report(f"{name} has no published SSH port; restarting it ({attempt} of {MAX_PORT_RESTARTS})\n")
            await engine.call(f"Restarting {name}", engine.api.restart, container.id, timeout=STOP_SECONDS)
    if without_port := await _wait_for_ports(engine, settings, names):
        raise LabError(
            f"The container engine has not published the SSH port of {join_names(without_port)} on 127.0.0.1, "
            f"even after {MAX_PORT_RESTARTS} restarts.",
            fix="Try again: pghalab up. If that fails too, restart or update the engine, such as Docker Desktop.",
            kind="no-port",
        )


async def _wait_for_ports(engine: Engine, settings: LabSettings, names: tuple[str, ...]) -> dict[str, FoundContainer]:
    """Return the running nodes that still have no SSH port after `PORT_SECONDS`; raises LabError if one stopped."""

    async def find_without_port() -> dict[str, FoundContainer]:
        containers = await fetch_nodes(engine, settings)
        for name in names:
            await _require_alive(engine, settings, name, containers.get(name))
        return {name: containers[name] for name in names if lacks_port(containers[name])}

    deadline = Deadline(PORT_SECONDS, engine.speed)
    return await poll(find_without_port, deadline, POLL_SECONDS, until=lambda containers: not containers)


def require_connected(settings: LabSettings, name: str, container: FoundContainer) -> None:
    """Raise LabError if the node's container is not connected to the lab's network."""
    if not container.address_on(settings.network, settings.addresses.get(name, "")):
        raise LabError(
            f"the container is not connected to the lab's network {settings.network}.",
            node=name,
            fix="Reconnect it: pghalab up",
            kind="no-network",
        )


async def _require_alive(engine: Engine, settings: LabSettings, name: str, container: FoundContainer | None) -> None:
    if container is None:
        raise LabError(
            "the container was removed while it started.",
            node=name,
            fix="Create it again: pghalab up",
            kind="not-found",
        )
    if container.state == "exited":
        last = await engine.last_log(container.id)
        if refusal := _NO_FILTER.search(last):
            raise LabError(
                f"{refusal[0]}. Without a filter, every user of this machine can change etcd, which has no password.",
                node=name,
                fix="To accept that, and start the nodes anyway: pghalab up --open",
            )
        raise LabError(
            f"the container stopped right after its start. Last log lines: {last or '(none)'}",
            node=name,
            fix=f"Read the log: {find_client_command()} logs {container.name}",
            kind="not-running",
        )
    if container.state == "running":
        require_connected(settings, name, container)


async def _unpause(engine: Engine, container: FoundContainer, name: str) -> None:
    if container.state == "paused":
        await engine.call(f"Resuming {name}", engine.api.unpause, container.id)


async def run_all(work: Iterable[Coroutine[Any, Any, object]]) -> None:
    """Run all coroutines in parallel to their end, then raise the first exception."""
    for result in await asyncio.gather(*work, return_exceptions=True):
        if isinstance(result, BaseException):
            raise result


async def run_sequentially(work: Iterable[Coroutine[Any, Any, object]]) -> None:
    """Run all coroutines sequentially, even if some fail, then raise the first LabError.

    Containers of one network must be stopped one at a time. If two leave it at the same moment, Docker 20.10 can
    deadlock, and hangs until it is restarted (moby/moby#46661).
    """
    errors: list[LabError] = []
    for coroutine in work:
        try:
            await coroutine
        except LabError as error:
            errors.append(error)
    if errors:
        raise errors[0]


def join_names(names: Iterable[str]) -> str:
    """Join node names in the order of their numbers: `pgha1, pgha2 and pgha3`."""
    return join_words(sorted(names, key=lambda name: (len(name), name)))
