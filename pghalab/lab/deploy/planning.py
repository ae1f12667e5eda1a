"""Turn a lab's settings into a `Deployment`, and check it for conflicts with other objects on the engine."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace
from ipaddress import IPv4Network

from pghalab.lab.deploy import recorded_settings
from pghalab.lab.deploy.subnets import (
    AddressHolder,
    find_address_holders,
    find_conflict,
    find_free_subnet,
    find_wider_route,
    hold_subnet,
    read_host_routes,
)
from pghalab.lab.docker.client import Engine
from pghalab.lab.docker.resources import LAB_LABEL, NODE_LABEL, PURPOSE_LABEL, FoundContainer, FoundNetwork, FoundVolume
from pghalab.lab.host import disk_space
from pghalab.lab.image.base_image import find_image, require_built_by_pghalab
from pghalab.lab.image.build import describe_other_architecture
from pghalab.lab.settings import DEFAULT_IMAGE, FIRST_HOST, LabSettings, NodeLimits
from pghalab.lab.types import LabError

log = logging.getLogger(__name__)

CAPABILITIES = ("NET_ADMIN", "NET_RAW", "SYS_CHROOT")
"""Linux capabilities for a node's firewall and sshd. Docker grants the last two by default; Podman may not."""
KEY_VARIABLE = "PGHALAB_AUTHORIZED_KEY"
"""The environment variable with a node's first authorized SSH key. Other consoles add their keys later."""


@dataclass(frozen=True, slots=True)
class NetworkSpec:
    """The lab's network. The engine assigns addresses from `ip_range`, which does not overlap with the nodes'."""

    name: str
    subnet: str
    gateway: str
    ip_range: str
    labels: tuple[tuple[str, str], ...]
    outside: bool = True
    """Whether nodes reach other networks."""


@dataclass(frozen=True, slots=True)
class VolumeSpec:
    """A named volume."""

    name: str
    labels: tuple[tuple[str, str], ...]


@dataclass(frozen=True, slots=True)
class NodeSpec:
    """A node's container; its host name is the node's name."""

    number: int
    name: str
    container: str
    """The name of the container, and the prefix of its volumes."""
    address: str
    image: str
    network: str
    aliases: tuple[str, ...]
    environment: tuple[tuple[str, str], ...]
    mounts: tuple[tuple[str, str], ...]
    """Pairs of volume and path."""
    labels: tuple[tuple[str, str], ...]
    limits: NodeLimits


@dataclass(frozen=True, slots=True)
class Deployment:
    """The network, volumes and containers of a lab."""

    lab: str
    network: NetworkSpec
    volumes: tuple[VolumeSpec, ...]
    nodes: tuple[NodeSpec, ...]


def plan_deployment(settings: LabSettings, authorized_key: str) -> Deployment:
    """Return the deployment for these settings; `authorized_key` is the console's public key."""
    label = ((LAB_LABEL, settings.name),)
    keys = f"{settings.containers or settings.prefix}-keys"
    names_and_addresses = zip(settings.addresses.items(), settings.container_names, strict=True)
    nodes = tuple(
        NodeSpec(
            number=number,
            name=name,
            container=container,
            address=address,
            image=settings.image,
            network=settings.network,
            aliases=(name, f"etcd{number}"),
            environment=(
                ("NODELIST", settings.nodelist),
                (KEY_VARIABLE, authorized_key.strip()),
                ("PGHALAB_PASSWORD", settings.password),
                ("PGHALAB_AUTH", settings.auth_method),
                ("PGHALAB_OPEN", "1" if settings.open_network else "0"),
            ),
            mounts=(
                (f"{container}-pgha", "/pgha"),
                (f"{container}-pgdata", "/pgdata"),
                (keys, "/etc/pghalab/keys"),
            ),
            labels=(*label, (NODE_LABEL, str(number))),
            limits=settings.limits,
        )
        for number, ((name, address), container) in enumerate(names_and_addresses, start=1)
    )
    names = [keys, *(volume for node in nodes for volume, _ in node.mounts if volume != keys)]
    volume_labels = [*label, *recorded_settings.to_labels(settings)]
    if settings.purpose:
        volume_labels.append((PURPOSE_LABEL, settings.purpose))
    return Deployment(
        lab=settings.name,
        network=NetworkSpec(
            name=settings.network,
            subnet=f"{settings.subnet}.0/24",
            gateway=f"{settings.subnet}.1",
            ip_range=f"{settings.subnet}.128/25",
            labels=label,
            outside=settings.limits.outside,
        ),
        volumes=tuple(VolumeSpec(name, tuple(volume_labels)) for name in names),
        nodes=nodes,
    )


@dataclass(frozen=True, slots=True)
class EngineSurvey:
    """The containers, networks, volumes and routes that exist before a deployment."""

    containers: tuple[FoundContainer, ...]
    networks: tuple[FoundNetwork, ...]
    volumes: tuple[FoundVolume, ...]
    routes: tuple[tuple[IPv4Network, str], ...]

    def nodes(self, lab: str) -> dict[int, FoundContainer]:
        """Return the lab's containers by node number."""
        return by_number(self.containers, lab)

    def has_data(self, lab: str) -> bool:
        """Whether the lab has nodes or data, which are tied to its subnet."""
        return bool(self.nodes(lab)) or recorded_settings.find_stored_settings(self.volumes, lab) is not None

    def holders(self, lab: str) -> tuple[AddressHolder, ...]:
        """Return the networks, containers and routes outside the lab that occupy IP addresses.

        The host's routes are ignored if the lab already has data.
        """
        routes = () if self.has_data(lab) else self.routes
        return find_address_holders(lab, self.containers, self.networks, routes)

    def network(self, lab: str) -> FoundNetwork | None:
        """Return the lab's network, or None."""
        return next((network for network in self.networks if network.lab == lab), None)


def by_number(containers: Iterable[FoundContainer], lab: str) -> dict[int, FoundContainer]:
    """Return the lab's containers by node number, in order."""
    numbered = {
        container.node: container for container in containers if container.lab == lab and container.node is not None
    }
    return dict(sorted(numbered.items()))


async def survey_engine(engine: Engine) -> EngineSurvey:
    """List the engine's objects and the host's routes in parallel; raises LabError."""
    containers, networks, volumes, routes = await asyncio.gather(
        engine.containers(), engine.networks(), engine.volumes(), asyncio.to_thread(read_host_routes)
    )
    return EngineSurvey(containers, networks, volumes, routes)


async def check_plan(
    engine: Engine, settings: LabSettings, *, auto: bool, taken: Collection[str] = ()
) -> tuple[LabSettings, EngineSurvey]:
    """Check that the lab can be created or completed; raises LabError that names the conflict.

    Return the settings to use, and the engine's existing objects. With `auto`, conflicts are resolved by choosing free
    names and a free subnet. `taken` lists subnets to avoid: the engine has refused them, because other networks are
    being created there.
    """
    disk_space.require_free_space(await engine.info())
    await _require_image(engine, settings)
    survey = await survey_engine(engine)
    settings = _resolve_name_conflict(settings, survey, auto=auto)
    await _require_same_lab(engine, settings, survey)
    recorded_settings.require_same_settings(settings, survey.volumes)
    return _resolve_subnet_conflict(settings, survey, auto=auto, taken=taken), survey


async def _require_image(engine: Engine, settings: LabSettings) -> None:
    option = "" if settings.image == DEFAULT_IMAGE else f" -i {settings.image}"
    try:
        image = await engine.query("Looking for the image", engine.api.inspect_image, settings.image)
    except LabError as error:
        if error.kind != "not-found":
            raise
        raise LabError(f"Image {settings.image} does not exist yet.", fix=f"Build it: pghalab build{option}") from error
    require_built_by_pghalab(settings.image, image)
    if problem := await engine.query("Inspecting the image", describe_other_architecture, engine.api, settings.image):
        raise LabError(problem, fix=f"Load the right image file, or build it: pghalab build{option}")


def _resolve_name_conflict(settings: LabSettings, survey: EngineSurvey, *, auto: bool) -> LabSettings:
    holder = _describe_name_conflict(settings, survey)
    if holder is None:
        return settings
    free = _next_names(settings, survey)
    if auto and free is not None and not survey.nodes(settings.name):
        log.info("names: %s; using prefix %s and network %s", holder, free.prefix, free.network)
        return free
    if free:
        offer = f"Use free names: -c {free.prefix} -w {free.network} (or --auto)."
    else:
        offer = "Choose other names with -c and -w."
    raise LabError(f"{holder}. It is not part of lab {settings.name} and was not changed.", fix=offer, kind="taken")


def _describe_name_conflict(settings: LabSettings, survey: EngineSurvey) -> str | None:
    plan = plan_deployment(settings, "")
    kinds: tuple[tuple[str, set[str], Iterable[FoundContainer | FoundNetwork | FoundVolume]], ...] = (
        ("container", {node.container for node in plan.nodes}, survey.containers),
        ("network", {settings.network}, survey.networks),
        ("volume", {volume.name for volume in plan.volumes}, survey.volumes),
    )
    for kind, names, existing in kinds:
        for resource in existing:
            if resource.name in names and resource.lab != settings.name:
                owner = f"of lab {resource.lab}" if resource.lab else "that pghalab did not create"
                return f"The name {resource.name} is in use by a {kind} {owner}"
    return None


def _next_names(settings: LabSettings, survey: EngineSurvey) -> LabSettings | None:
    for letter in "bcdefghijklmnopqrstuvwxyz":
        prefix = f"{settings.containers or settings.prefix}{letter}"
        candidate = replace(settings, network=f"{prefix}net")
        candidate = replace(candidate, containers=prefix) if settings.containers else replace(candidate, prefix=prefix)
        if _describe_name_conflict(candidate, survey) is None:
            return candidate
    return None


def _resolve_subnet_conflict(
    settings: LabSettings, survey: EngineSurvey, *, auto: bool, taken: Collection[str]
) -> LabSettings:
    holders = (*survey.holders(settings.name), *(hold_subnet(subnet, "another network") for subnet in taken))
    holder = find_conflict(settings, holders)
    if holder is None:
        return settings
    addresses = f"{settings.subnet}.{FIRST_HOST} to .{FIRST_HOST + settings.nodes - 1} in {settings.subnet}.0/24"
    what = f"The lab needs {addresses}, which is in use by {holder.who}."
    if survey.has_data(settings.name):
        fix = "The lab's data is tied to its subnet. Free the addresses, then run: pghalab up"
        raise LabError(what, fix=fix, kind="taken")
    free = find_free_subnet(settings, holders)
    if auto and free is not None:
        log.info("subnet: used by %s; using %s", holder.who, free)
        return replace(settings, subnet=free)
    offer = f"Use the next free subnet: -s {free} (or --auto)." if free else "Choose another subnet with -s."
    raise LabError(what, fix=offer, kind="taken")


def describe_wider_route(settings: LabSettings, survey: EngineSurvey) -> str:
    """Return a note if a new lab's subnet shadows part of a wider route of this host, such as a VPN's; else ""."""
    route = find_wider_route(settings.subnet, survey.holders(settings.name))
    if route is None:
        return ""
    return f"{settings.subnet}.0/24 is part of {route.who}. Until `pghalab down`, these addresses are routed to the lab"


async def _require_same_lab(engine: Engine, settings: LabSettings, survey: EngineSurvey) -> None:
    """Raise LabError if the existing nodes were created with other settings."""
    existing = survey.nodes(settings.name)
    if not existing:
        return
    fix = "Run `pghalab up` with the original options. Or remove the nodes first, which keeps the data: pghalab down"
    network = survey.network(settings.name)
    plan = plan_deployment(settings, "")
    if network is not None and (network.name, network.subnets) != (plan.network.name, (plan.network.subnet,)):
        existing_network = f"{network.name} ({', '.join(network.subnets)})"
        raise LabError(f"Lab {settings.name} already exists on network {existing_network}.", fix=fix)
    environment = await engine.environment(next(iter(existing.values())).id)
    expected = dict(plan.nodes[0].environment)
    for key, difference in (
        ("NODELIST", "other nodes ({})"),
        ("PGHALAB_PASSWORD", "a different password"),
        ("PGHALAB_AUTH", "password method {}"),
    ):
        if environment.get(key) != expected[key]:
            raise LabError(
                f"Lab {settings.name} already exists with {difference.format(environment.get(key))}.", fix=fix
            )
    for number, container in existing.items():
        if not await _has_image(engine, container, settings):
            name = settings.node_names[number - 1]
            raise LabError(f"{name} already exists with image {container.image}.", fix=fix)


async def _has_image(engine: Engine, container: FoundContainer, settings: LabSettings) -> bool:
    """Whether a container was created from the image `settings.image`, which may have been rebuilt since."""
    image_name = container.image
    # After a rebuild, Docker lists the old image by its ID.
    if image_name == settings.image or ":" not in image_name or image_name.startswith("sha256:"):
        return True
    # Podman lists `pghalab-pg17:latest` as `docker.io/library/pghalab-pg17:latest`.
    container_image = await engine.query("Inspecting an image", find_image, engine.api, image_name)
    lab_image = await engine.query("Inspecting an image", find_image, engine.api, settings.image)
    return container_image.get("Id") == lab_image.get("Id")
