"""List the engine's containers, networks and volumes, and define the labels that assign them to a lab."""

from __future__ import annotations

import io
import tarfile
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

from pghalab.lab.types import ContainerState, LabError

if TYPE_CHECKING:
    from docker import DockerClient


LAB_LABEL = "pghalab.lab"
NODE_LABEL = "pghalab.node"
PURPOSE_LABEL = "pghalab.purpose"
SNAPSHOT_LABEL = "pghalab.snapshot"
"""The label with the name of the snapshot to which a volume, or the helper container that copies it, belongs."""
RELEASE_LABEL = "pghalab.release"
"""The pghalab release that built an image; containers inherit it."""
DRILL_LABEL = "pghalab.drill"
"""The label with a container's role in `pghalab drill`: the user's `program`, or the `holder` of its network."""
SSH_PORT = 22
READ_WRITE = "rw,z"
READ_ONLY = "ro,z"
"""The modes of a volume's mount. With SELinux, containers can share a volume only if it has the label `z`."""

_STATES: Mapping[str, ContainerState] = {
    "created": "created",
    "running": "running",
    "paused": "paused",
    "restarting": "exited",
    "removing": "exited",
    "exited": "exited",
    "dead": "exited",
}


@dataclass(frozen=True, slots=True)
class FoundContainer:
    """A container as listed by the engine."""

    id: str
    name: str
    lab: str | None
    """The lab to which it belongs, from its label."""
    node: int | None
    """The node number, from its label."""
    state: ContainerState
    image: str
    ssh_port: int | None
    """The port on 127.0.0.1 that is forwarded to its sshd; None unless it is running."""
    addresses: tuple[tuple[str, str], ...]
    """Pairs of network and current or reserved address; Podman lists none for a stopped container."""
    release: str = ""
    """The pghalab release that built its image; empty for old images."""
    created: int = 0
    """In seconds since 1970."""
    drill_role: str = ""
    """Its role in `pghalab drill`, from `DRILL_LABEL`; empty for other containers."""

    def address_on(self, network: str, preferred: str) -> str:
        """Return the container's IP address on a network; empty if it is not connected.

        `preferred` is returned if it is among the container's addresses, or if the engine lists no address for the
        connection.
        """
        addresses = [address for name, address in self.addresses if name == network]
        if preferred in addresses or addresses == [""]:
            return preferred
        return addresses[0] if addresses else ""


@dataclass(frozen=True, slots=True)
class FoundNetwork:
    """A network as listed by the engine."""

    id: str
    name: str
    lab: str | None
    subnets: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class FoundVolume:
    """A volume as listed by the engine."""

    name: str
    lab: str | None
    labels: Mapping[str, str]
    created: str = ""
    """As ISO 8601 in UTC; empty if the engine does not report it."""


def list_containers(client: DockerClient, lab: str | None = None) -> tuple[FoundContainer, ...]:
    """Return all containers, or those with a lab's label; raises the SDK's exceptions."""
    filters = {"label": [f"{LAB_LABEL}={lab}"]} if lab is not None else None
    return tuple(_parse_container(raw) for raw in client.api.containers(all=True, filters=filters))


def list_networks(client: DockerClient) -> tuple[FoundNetwork, ...]:
    """Return all networks; raises the SDK's exceptions."""
    return tuple(_parse_network(raw) for raw in client.api.networks())


def list_volumes(client: DockerClient) -> tuple[FoundVolume, ...]:
    """Return all volumes; raises the SDK's exceptions."""
    return tuple(
        FoundVolume(
            name=raw["Name"],
            lab=(raw.get("Labels") or {}).get(LAB_LABEL),
            labels=raw.get("Labels") or {},
            created=_to_utc(raw.get("CreatedAt") or ""),
        )
        for raw in client.api.volumes()["Volumes"] or []
    )


def _to_utc(time: str) -> str:
    # Podman uses the local time zone, which changes twice a year.
    return datetime.fromisoformat(time).astimezone(UTC).isoformat(timespec="seconds") if time else ""


def read_environment(client: DockerClient, container: str) -> dict[str, str]:
    """Return the environment with which a container was created; raises the SDK's exceptions."""
    raw: Any = client.api.inspect_container(container)
    pairs = (entry.partition("=") for entry in raw["Config"].get("Env") or [])
    return {key: value for key, _, value in pairs}


def read_file(api: Any, container: str, path: str) -> str:
    """Return the text of a small file in a container; raises LabError and the SDK's exceptions."""
    chunks, _ = api.get_archive(container, path)
    with tarfile.open(fileobj=io.BytesIO(b"".join(chunks))) as archive:
        for member in archive:
            content = archive.extractfile(member) if member.isfile() else None
            if content is not None:
                return content.read().decode(errors="replace")
    raise LabError(f"The container has no regular file {path}.")


def _parse_network(raw: Mapping[str, Any]) -> FoundNetwork:
    labels = raw.get("Labels") or {}
    pools = (raw.get("IPAM") or {}).get("Config") or []
    subnets = tuple(pool["Subnet"] for pool in pools if pool.get("Subnet"))
    return FoundNetwork(id=raw["Id"], name=raw["Name"], lab=labels.get(LAB_LABEL), subnets=subnets)


def _parse_container(raw: Mapping[str, Any]) -> FoundContainer:
    labels = raw.get("Labels") or {}
    number = str(labels.get(NODE_LABEL, ""))
    state = _STATES.get(raw.get("State", ""), "exited")
    published = [entry for entry in raw.get("Ports") or [] if entry.get("PublicPort")]
    port = next((entry["PublicPort"] for entry in published if entry.get("PrivatePort") == SSH_PORT), None)
    # The container's own name has one slash; `/other/alias` is the name of a link.
    names = [name.removeprefix("/") for name in raw.get("Names") or [] if name.count("/") == 1]
    attached = (raw.get("NetworkSettings") or {}).get("Networks") or {}
    addresses = []
    for network, endpoint in attached.items():
        current = endpoint.get("IPAddress")
        reserved = (endpoint.get("IPAMConfig") or {}).get("IPv4Address")
        listed = {address for address in (current, reserved) if address}
        # Podman lists no address of a stopped container. It puts the network's name here, Docker the network's ID.
        if not listed and endpoint.get("NetworkID") == network:
            listed = {""}
        addresses += [(network, address) for address in sorted(listed)]
    return FoundContainer(
        id=raw["Id"],
        name=names[0] if names else raw["Id"][:12],
        lab=labels.get(LAB_LABEL),
        node=int(number) if number.isdigit() else None,
        state=state,
        image=raw.get("Image", ""),
        ssh_port=port if state == "running" else None,
        addresses=tuple(addresses),
        release=labels.get(RELEASE_LABEL, ""),
        created=raw.get("Created", 0),
        drill_role=labels.get(DRILL_LABEL, ""),
    )
