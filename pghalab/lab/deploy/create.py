"""Create a lab's network, volumes and containers, and roll back if that fails."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, TypeVar

from pghalab.lab.deploy import lifecycle, node_dns
from pghalab.lab.deploy.access_control import open_filter
from pghalab.lab.deploy.planning import (
    CAPABILITIES,
    Deployment,
    EngineSurvey,
    NetworkSpec,
    NodeSpec,
    VolumeSpec,
)
from pghalab.lab.docker.client import Engine, finish_uncancelled
from pghalab.lab.docker.engine_kind import is_podman, is_rootless
from pghalab.lab.docker.resources import READ_WRITE, SSH_PORT, FoundContainer
from pghalab.lab.image.build import is_current
from pghalab.lab.settings import LabSettings
from pghalab.lab.types import LabError, ProgressReporter, Report

log = logging.getLogger(__name__)

Key = TypeVar("Key")
PING_SYSCTLS = {"net.ipv4.ping_group_range": "0 65534"}
"""Lets every user run `ping`, as rootful Docker does. The range stays within the group IDs of a rootless engine."""
MAX_OPEN_FILES = 16384
"""A node's `ulimit -n`. Some engines default to a billion, and HAProxy sizes its tables by this limit."""


@dataclass(slots=True)
class _Created:
    """The objects that this run created, to remove them if it fails."""

    containers: list[tuple[str, str]] = field(default_factory=list)
    """Pairs of ID and name."""
    networks: list[tuple[str, str]] = field(default_factory=list)
    volumes: list[str] = field(default_factory=list)


async def create(
    engine: Engine,
    settings: LabSettings,
    plan: Deployment,
    survey: EngineSurvey,
    report: Report,
    can_log_in: lifecycle.LoginCheck,
) -> dict[str, FoundContainer]:
    """Create the missing parts of `plan`, start the nodes and wait until the console can log in; raises LabError.

    If this fails or is cancelled, everything that this call created is removed again.
    """
    created = _Created()
    existing = survey.nodes(plan.lab)
    if settings.open_network:
        await lifecycle.run_all(open_filter(engine, node) for node in existing.values() if node.state != "running")
    progress = ProgressReporter(report, len(plan.nodes) + 2)
    progress.next("creating the network and the volumes")
    try:
        new_network = await _ensure_network(engine, plan, survey, created, report)
        info = await engine.info()
        existing_volumes = {volume.name for volume in survey.volumes}
        await lifecycle.run_all(
            make_volume(engine, volume, created.volumes)
            for volume in plan.volumes
            if volume.name not in existing_volumes
        )
        creations = [
            _create_node(engine, node, created, progress, info) for node in plan.nodes if node.number not in existing
        ]
        starts = [
            _start_existing(engine, existing[node.number], node, report, progress, new_network=new_network)
            for node in plan.nodes
            if node.number in existing
        ]
        await lifecycle.run_all([*creations, *starts])
        progress.next("logging in on every node")
        return await _wait_ready(engine, settings, created, report, can_log_in)
    except BaseException as error:
        try:
            await finish_uncancelled(_undo(engine, created, report))
        except LabError as failure:
            if isinstance(error, LabError):
                raise LabError(
                    f"{error.what} Also: {failure.what}", node=error.node, fix=failure.fix, kind=error.kind
                ) from error
            log.warning("rollback failed: %s", failure)
        raise


async def _wait_ready(
    engine: Engine, settings: LabSettings, created: _Created, report: Report, can_log_in: lifecycle.LoginCheck
) -> dict[str, FoundContainer]:
    try:
        return await lifecycle.wait_ready(engine, settings, settings.node_names, report, can_log_in)
    except LabError as error:
        if not created.containers or error.kind not in ("timeout", "not-running"):
            raise
        # These errors advise reading the logs of containers that are about to be removed.
        fix = "Check this machine: pghalab doctor. Then try again: pghalab up"
        raise LabError(error.what, node=error.node, fix=fix, kind=error.kind) from error


async def _start_existing(
    engine: Engine,
    container: FoundContainer,
    node: NodeSpec,
    report: Report,
    progress: ProgressReporter,
    *,
    new_network: bool,
) -> None:
    await lifecycle.connect_to_network(engine, container, node, report, new_network=new_network)
    await lifecycle.start_node(engine, container, node.name, report, node.address, named=node.container)
    progress.next(f"{node.name} is running")


async def _ensure_network(
    engine: Engine, plan: Deployment, survey: EngineSurvey, created: _Created, report: Report
) -> bool:
    """Create the lab's network if it is missing; return whether it was created."""
    network = survey.network(plan.lab)
    spec = plan.network
    if network is not None:
        if (network.name, network.subnets) == (spec.name, (spec.subnet,)):
            return False
        # Left from a deployment with other options. It is unused, otherwise `check_plan` would have failed.
        await engine.call(f"Removing network {network.name}", engine.api.remove_network, network.id)

    def call() -> None:
        created.networks.append((make_network(engine, spec), spec.name))

    report(f"network {spec.name} {spec.subnet}\n")
    await engine.call(f"Creating network {spec.name}", call)
    return True


def make_network(engine: Engine, spec: NetworkSpec) -> str:
    """Create the network and return its ID; raises the SDK's exceptions."""
    from docker.types import IPAMConfig, IPAMPool

    pool = IPAMPool(subnet=spec.subnet, gateway=spec.gateway, iprange=spec.ip_range)
    raw = engine.api.create_network(
        spec.name,
        driver="bridge",
        ipam=IPAMConfig(pool_configs=[pool]),
        labels=dict(spec.labels),
        check_duplicate=True,
        # Without it, other machines have no route for their answers. Ports that are published on loopback still work.
        # Podman ignores this option, so a class needs `--allow-no-isolation` there.
        options={"com.docker.network.bridge.enable_ip_masquerade": str(spec.outside).lower()},
    )
    return str(raw["Id"])


async def make_volume(engine: Engine, spec: VolumeSpec, created: list[str]) -> None:
    """Create a volume and add its name to `created`, unless the volume exists; raises LabError."""

    def call() -> None:
        from docker.errors import NotFound

        # Creating an existing volume succeeds as well, but a rollback must not remove it.
        try:
            engine.api.inspect_volume(spec.name)
        except NotFound:
            engine.api.create_volume(spec.name, labels=dict(spec.labels))
            created.append(spec.name)

    await engine.call(f"Creating volume {spec.name}", call)


async def _create_node(
    engine: Engine, spec: NodeSpec, created: _Created, progress: ProgressReporter, info: Mapping[str, Any]
) -> None:
    def call(limit_open_files: bool) -> str:
        container = make_container(engine, spec, info=info, limit_open_files=limit_open_files)
        created.containers.append((container, spec.name))
        return container

    try:
        container = await engine.call("Creating the container", call, limit_open_files=True)
        if not await _start_within_hard_limit(engine, container):
            # Without a limit of its own, the node inherits the engine's lower one.
            await engine.remove(spec.name, engine.remove_container, container)
            created.containers.remove((container, spec.name))
            container = await engine.call("Creating the container", call, limit_open_files=False)
            await engine.start_node(container)
    except LabError as error:
        raise await lifecycle.explain_start_error(engine, error, spec.name, spec.address, spec.container) from error
    progress.next(f"{spec.name} was started", f"{spec.name} {spec.address} created and started\n")


async def _start_within_hard_limit(engine: Engine, container: str) -> bool:
    """Start a container, or return False if one of its ulimits exceeds the engine's own; raises LabError.

    A rootless engine cannot raise its hard limits, and the API does not report them.
    """
    try:
        await engine.start_node(container)
    except LabError as error:
        if error.kind != "ulimit-refused":
            raise
        log.info("a ulimit was refused: %s", error.what)
        return False
    return True


def make_container(engine: Engine, spec: NodeSpec, *, info: Mapping[str, Any], limit_open_files: bool) -> str:
    """Create a node's container without starting it, and return its ID; raises the SDK's exceptions."""
    from docker.types import Ulimit

    api = engine.api
    podman = is_podman(info)
    limits = spec.limits
    ulimits = []
    if limits.file_size:
        ulimits.append(Ulimit(name="fsize", soft=limits.file_size, hard=limits.file_size))
    if limit_open_files:
        ulimits.append(Ulimit(name="nofile", soft=MAX_OPEN_FILES, hard=MAX_OPEN_FILES))
    aliases = node_dns.list_aliases(spec, podman=podman)
    raw = api.create_container(
        spec.image,
        name=spec.container,
        hostname=spec.name,
        environment=dict(spec.environment),
        labels=dict(spec.labels),
        ports=[SSH_PORT],
        host_config=api.create_host_config(
            binds={volume: {"bind": path, "mode": READ_WRITE} for volume, path in spec.mounts},
            port_bindings={SSH_PORT: ("127.0.0.1", None)},
            cap_add=list(CAPABILITIES),
            dns_search=node_dns.list_search_domains(podman=podman),
            sysctls=PING_SYSCTLS if podman or is_rootless(info) else None,
            pids_limit=limits.processes,
            mem_limit=limits.memory,
            memswap_limit=limits.memory,
            nano_cpus=round(limits.processors * 1e9) or None,
            ulimits=ulimits or None,
            restart_policy={"Name": "no"},
            # Must match the name in the networking configuration, else the engine ignores the address.
            network_mode=spec.network,
        ),
        networking_config=api.create_networking_config(
            {spec.network: api.create_endpoint_config(ipv4_address=spec.address, aliases=aliases)}
        ),
    )
    return str(raw["Id"])


async def _undo(engine: Engine, created: _Created, report: Report) -> None:
    """Remove the created objects; missing ones are ignored."""
    names = [name for _, name in [*created.containers, *created.networks]] + created.volumes
    if not names:
        return
    report(f"rolling back: removing {', '.join(names)}\n")
    api = engine.api
    failures: list[LabError] = []

    async def remove(name: str, function: Callable[..., object], *args: Any, **kwargs: Any) -> None:
        try:
            await engine.remove(name, function, *args, **kwargs)
        except LabError as error:
            failures.append(error)

    await lifecycle.run_sequentially(remove(name, engine.remove_container, id_) for id_, name in created.containers)
    for id_, name in created.networks:
        await remove(f"network {name}", api.remove_network, id_)
    await asyncio.gather(*(remove(f"volume {name}", api.remove_volume, name) for name in created.volumes))
    if failures:
        raise LabError(failures[0].what, fix="Remove the rest: pghalab down -f", kind=failures[0].kind)


def find_outdated(nodes: Mapping[Key, FoundContainer]) -> list[Key]:
    """Return the names or numbers of nodes that were created from an image of another release."""
    return [name for name, container in nodes.items() if not is_current(container.release)]
