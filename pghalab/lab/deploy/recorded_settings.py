"""Record a lab's settings in the labels of its volumes, and recover them from its containers, network and volumes.

The data on the volumes contains IP addresses and passwords, so it only works with the settings that created it.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from functools import cache
from typing import TYPE_CHECKING, cast

from pghalab.lab.docker.client import Engine
from pghalab.lab.docker.resources import FoundNetwork, FoundVolume
from pghalab.lab.settings import AuthMethod, LabSettings, validate_settings
from pghalab.lab.types import LabError

if TYPE_CHECKING:
    from pghalab.lab.deploy.planning import EngineSurvey

SUBNET = "pghalab.subnet"
PREFIX = "pghalab.prefix"
NODES = "pghalab.nodes"
AUTH = "pghalab.auth"
PASSWORD = "pghalab.password"
ROUNDS = 20_000


def to_labels(settings: LabSettings) -> tuple[tuple[str, str], ...]:
    """Return the labels that record the settings, with a salted hash of the password."""
    return (
        (SUBNET, settings.subnet),
        (PREFIX, settings.prefix),
        (NODES, str(settings.nodes)),
        (AUTH, settings.auth_method),
        (PASSWORD, fingerprint(settings.name, settings.password)),
    )


@cache
def fingerprint(lab: str, password: str) -> str:
    """Return the salted hash of a lab's password."""
    return hashlib.pbkdf2_hmac("sha256", password.encode(), f"pghalab {lab}".encode(), ROUNDS).hex()


@dataclass(frozen=True, slots=True)
class StoredSettings:
    """The settings that the labels of a lab's volumes record; None for unknown values."""

    prefix: str | None = None
    containers: str = ""
    """The prefix of the containers' names, if it differs from the prefix of the nodes."""
    nodes: int | None = None
    subnet: str | None = None
    auth_method: str | None = None
    password: str | None = None
    """The salted hash of the password."""


def find_stored_settings(volumes: Iterable[FoundVolume], lab: str) -> StoredSettings | None:
    """Return the settings from the labels or names of a lab's volumes; None if the lab has no data volume."""
    lab_volumes = [volume for volume in volumes if volume.lab == lab]
    numbered = [match for volume in lab_volumes if (match := re.fullmatch(r"(.*?)(\d+)-pgdata", volume.name))]
    if not numbered:
        return None
    recorded = next((volume.labels for volume in lab_volumes if SUBNET in volume.labels), {})
    containers = numbered[0][1]
    node_count = max(int(match[2]) for match in numbered)
    stored = from_labels({PREFIX: containers, NODES: str(node_count), **recorded})
    return replace(stored, containers=containers if containers != stored.prefix else "")


def from_labels(recorded: Mapping[str, str]) -> StoredSettings:
    """Return the settings from a volume's labels."""
    count = recorded.get(NODES, "")
    return StoredSettings(
        prefix=recorded.get(PREFIX),
        nodes=int(count) if count.isdigit() else None,
        subnet=recorded.get(SUBNET),
        auth_method=recorded.get(AUTH),
        password=recorded.get(PASSWORD),
    )


def require_same_settings(settings: LabSettings, volumes: Iterable[FoundVolume]) -> None:
    """Raise LabError if the lab's data was created with other settings."""
    stored = find_stored_settings(volumes, settings.name)
    if stored is None:
        return
    differences, command = describe_differences(settings, stored)
    if differences:
        raise LabError(
            f"The volumes of lab {settings.name} were created with other settings: {', '.join(differences)}.",
            fix=f"To use the old settings: {command}. To delete the data: pghalab down -f, then pghalab up",
        )


def describe_differences(settings: LabSettings, stored: StoredSettings) -> tuple[list[str], str]:
    """Return the differences between current and stored settings, and the `pghalab up` command for the stored ones."""
    differences = []
    options = []
    if stored.subnet not in (None, settings.subnet):
        differences.append(f"subnet {stored.subnet} (now {settings.subnet})")
        options.append(f"-s {stored.subnet}")
    if stored.prefix not in (None, settings.prefix):
        differences.append(f"node names {stored.prefix}1, … (now {settings.prefix}1, …)")
        options.append(f"-c {stored.prefix}")
    if stored.nodes not in (None, settings.nodes):
        differences.append(f"{stored.nodes} nodes (now {settings.nodes})")
        options.append(f"-n {stored.nodes}")
    if stored.auth_method not in (None, settings.auth_method):
        differences.append(f"password method {stored.auth_method} (now {settings.auth_method})")
        if stored.auth_method == "md5":
            options.append("-m")
    if stored.password not in (None, fingerprint(settings.name, settings.password)):
        differences.append("a different password")
        options.append("-p - (enter the old password)")
    command = f"pghalab up {' '.join(options)}" if options else "pghalab up without -m"
    return differences, command


async def recover_settings(engine: Engine, survey: EngineSurvey, defaults: LabSettings) -> LabSettings | None:
    """Return the settings of the lab `defaults.name`, or None if it does not exist; raises LabError.

    The lab exists if the container engine (Docker or Podman) has any part of it.

    The password can only be recovered from a container.
    """
    nodes = survey.nodes(defaults.name)
    if nodes:
        first = next(iter(nodes.values()))
        environment = await engine.environment(first.id)
        network = next((name for name, _ in first.addresses), defaults.network)
        stored = find_stored_settings(survey.volumes, defaults.name) or StoredSettings()
        defaults = replace(defaults, containers=stored.containers)
        return from_environment(defaults, environment, network=network, image=first.image)
    return from_network_and_volumes(defaults, survey)


def from_environment(
    defaults: LabSettings, environment: Mapping[str, str], *, network: str, image: str
) -> LabSettings | None:
    """Return the settings from a node's environment, or None if the environment is not complete."""
    entries = [entry.partition(":") for entry in environment.get("NODELIST", "").split()]
    if not entries or not all(re.fullmatch(r"\d+\.\d+\.\d+\.\d+", address) for _, _, address in entries):
        return None
    name, _, address = entries[0]
    try:
        settings = validate_settings(
            replace(
                defaults,
                prefix=name.removesuffix("1"),
                network=network,
                subnet=address.rpartition(".")[0],
                # After a rebuild, the old image has no tag.
                image=image if ":" in image and not image.startswith("sha256:") else defaults.image,
                nodes=len(entries),
                password=environment.get("PGHALAB_PASSWORD", ""),
                auth_method=cast(AuthMethod, environment.get("PGHALAB_AUTH", "")),
                open_network=environment.get("PGHALAB_OPEN") == "1",
                origin="engine",
                notices=(*defaults.notices, f"Recovered the settings of lab {defaults.name} from its nodes."),
            )
        )
    except LabError:
        return None
    return settings if settings.nodelist == environment["NODELIST"] else None


def from_network_and_volumes(defaults: LabSettings, survey: EngineSurvey) -> LabSettings | None:
    """Recover the settings of a lab without containers from its network and volumes; None if that is not possible.

    The password cannot be recovered from these, so the result has the password of `defaults`.
    """
    network = survey.network(defaults.name)
    data = find_stored_settings(survey.volumes, defaults.name)
    if network is None and data is None:
        return None
    data = data or StoredSettings()
    notice = f"Recovered the settings of lab {defaults.name} from its network and volumes."
    if data.password is None:
        notice += " A new password was generated."
    else:
        notice += " The password could not be recovered."
    try:
        return validate_settings(
            replace(
                defaults,
                prefix=data.prefix or defaults.prefix,
                containers=data.containers,
                network=network.name if network else defaults.network,
                subnet=_octets(network) or data.subnet or defaults.subnet,
                nodes=data.nodes or defaults.nodes,
                auth_method=cast(AuthMethod, data.auth_method or defaults.auth_method),
                origin="engine",
                notices=(*defaults.notices, notice),
            )
        )
    except LabError:
        return None


def _octets(network: FoundNetwork | None) -> str:
    if network is None or not network.subnets:
        return ""
    match = re.fullmatch(r"(\d+\.\d+\.\d+)\.0/24", network.subnets[0])
    return match[1] if match else ""
