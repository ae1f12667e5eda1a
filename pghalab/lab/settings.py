"""The settings of a lab: names, addresses, image and password, stored in `settings.json`."""

from __future__ import annotations

import re
import secrets
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Literal

from pghalab import codec
from pghalab.image.node_programs.paths import PG_MAJOR
from pghalab.lab.host import files, paths
from pghalab.lab.types import LabError
from pghalab.suggested_commands import DEFAULT_LAB

DEFAULT_IMAGE = f"pghalab-pg{PG_MAJOR}:latest"
DEFAULT_SUBNET = "192.168.50"
DATA_NODES = 3
"""The default number of nodes that run PostgreSQL and Patroni. They are the first nodes; a course can override this."""
DEFAULT_NODES = 5
MAX_NODES = 50
MAX_FILE_BYTES = 100_000
"""Largest settings file that is read, in bytes."""
VERSION = 1
"""The version of the settings file."""
FIRST_HOST = 10
"""Node 1 has the address `<subnet>.10`."""

AuthMethod = Literal["scram-sha-256", "md5"]
Origin = Literal["file", "defaults", "engine"]

_PACKAGE = re.compile(r"[a-z0-9][a-z0-9+.-]+")
NODE_PREFIX = re.compile(r"[a-z]([a-z0-9-]{0,28}[a-z-])?")

USER_PURPOSE = "user"
"""The owner (`LabSettings.purpose`) of the user's data and snapshots, which no command deletes without being asked."""


@dataclass(frozen=True, slots=True)
class NodeLimits:
    """The resource limits of one node's container."""

    memory: int = 1024 * 1024 * 1024
    """In bytes, including swap; a data node uses about 240 MB."""
    processes: int = 1024
    """Processes and threads; an idle data node has about 40."""
    processors: float = 0.0
    """The CPU quota in cores, like `docker run --cpus`; 0 for no limit."""
    file_size: int = 0
    """Size of the largest file in bytes; 0 for no limit."""
    outside: bool = True
    """Whether the node can reach other networks, such as the LAN and the internet."""


@dataclass(frozen=True, slots=True)
class LabSettings:
    """The settings of a lab."""

    name: str
    prefix: str
    network: str
    subnet: str
    """The first three octets of the subnet."""
    image: str
    nodes: int
    password: str = field(repr=False)
    """The password of the postgres superuser."""
    auth_method: AuthMethod
    open_network: bool = False
    """Whether the nodes accept connections from outside the lab on every port."""
    containers: str = ""
    """The prefix of the names of containers and volumes; empty if it is the prefix of the nodes.

    A cloned lab keeps the node names of the original, but needs other container names, which must be unique.
    """
    limits: NodeLimits = NodeLimits()
    packages: tuple[str, ...] = ()
    """Extra Debian packages to install in the nodes' image."""
    purpose: str = field(default=USER_PURPOSE, compare=False, metadata={codec.TRANSIENT: True})
    """The owner with which new volumes and snapshots are labelled: `user`, or a command such as `drill`.

    A command may wipe only the data that it owns; see `session/lab_owner.py`. This field is not saved in the file.
    """
    origin: Origin = field(default="defaults", compare=False, metadata={codec.TRANSIENT: True})
    """Where these settings came from: the settings file, the defaults, or the lab's objects on the engine."""
    notices: tuple[str, ...] = field(default=(), compare=False, metadata={codec.TRANSIENT: True})
    """Messages for the user about the source of the settings; not stored."""

    @property
    def node_names(self) -> tuple[str, ...]:
        """`pgha1`, `pgha2`, … in order."""
        return tuple(f"{self.prefix}{number}" for number in range(1, self.nodes + 1))

    @property
    def container_names(self) -> tuple[str, ...]:
        """The names of the nodes' containers, in order; usually the names of the nodes."""
        return tuple(f"{self.containers or self.prefix}{number}" for number in range(1, self.nodes + 1))

    @property
    def addresses(self) -> dict[str, str]:
        """The addresses of the nodes by node name, in order."""
        return {name: f"{self.subnet}.{FIRST_HOST + index}" for index, name in enumerate(self.node_names)}

    @property
    def nodelist(self) -> str:
        """The value of the environment variable NODELIST on the nodes: `pgha1:192.168.50.10 pgha2:…`."""
        return " ".join(f"{name}:{address}" for name, address in self.addresses.items())


def default_settings(lab: str) -> LabSettings:
    """Return the settings of a new lab, with a random password; raises LabError for an invalid name."""
    prefix = lab.replace("_", "-")
    return validate_settings(
        LabSettings(
            name=lab,
            # `lab2` and node 1 would become `lab21`.
            prefix=f"{prefix}-" if prefix[-1:].isdigit() else prefix,
            network=f"{lab}net",
            subnet=DEFAULT_SUBNET,
            image=DEFAULT_IMAGE,
            nodes=DEFAULT_NODES,
            password=secrets.token_urlsafe(12),
            auth_method="scram-sha-256",
        )
    )


def _require_prefix(prefix: str) -> None:
    if not NODE_PREFIX.fullmatch(prefix):
        raise LabError(
            f"{prefix!r} is not a valid prefix for node names.",
            fix="Use lower-case letters, digits and '-'. Begin with a letter, do not end with a digit: -c pgha",
        )


def validate_settings(settings: LabSettings) -> LabSettings:
    """Return the settings unchanged if all values are valid; raises LabError."""
    paths.require_name(settings.name)
    _require_prefix(settings.prefix)
    if settings.containers:
        _require_prefix(settings.containers)
    if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_.-]*", settings.network):
        raise LabError(f"{settings.network!r} is not a valid network name.", fix="Example: -w pghanet")
    octets = settings.subnet.split(".")
    if len(octets) != 3 or not all(re.fullmatch(r"0|[1-9]\d{0,2}", octet) and int(octet) < 256 for octet in octets):
        raise LabError(
            f"{settings.subnet!r} is not a valid subnet. Enter its first three octets.", fix="Example: -s 192.168.50"
        )
    if int(octets[0]) in (0, 127) or int(octets[0]) >= 224:
        raise LabError(f"{settings.subnet}.0/24 is reserved.", fix="Example: -s 192.168.50")
    if not 1 <= settings.nodes <= MAX_NODES:
        raise LabError(
            f"A lab cannot have {settings.nodes} nodes.", fix=f"Choose 1 to {MAX_NODES}. The course needs 5."
        )
    if not settings.image or re.search(r"\s", settings.image):
        raise LabError(f"{settings.image!r} is not a valid image name.", fix=f"Example: -i {DEFAULT_IMAGE}")
    # The password is used in environment variables, YAML, .pgpass and shell scripts.
    if not re.fullmatch(r"[\x21-\x7e]{1,128}", settings.password):
        raise LabError(
            "Invalid password: use 1 to 128 printable ASCII characters without spaces.",
            fix="Enter another password (`pghalab up -p -` asks for it).",
        )
    if settings.auth_method not in ("scram-sha-256", "md5"):
        raise LabError(
            f"{settings.auth_method!r} is not a supported password method.",
            fix="Use scram-sha-256 (the default) or md5 (-m).",
        )
    return settings


def settings_file(lab: str) -> Path:
    """Return the path of a lab's settings file; raises LabError for an invalid name."""
    return paths.lab_folder(lab) / "settings.json"


def load_settings(lab: str = DEFAULT_LAB, *, read_only: bool = False) -> LabSettings:
    """Return the stored settings of a lab, or the defaults.

    A damaged file is renamed, except with `read_only`, and reported in `notices`. Raises LabError for an invalid name,
    an unusable state folder and a file that is unreadable or of a newer pghalab.
    """
    defaults = default_settings(lab)
    if not read_only:
        paths.state_dir(lab)
    path = settings_file(lab)
    try:
        return _from_mapping(lab, files.read_versioned(path, VERSION, MAX_FILE_BYTES))
    except FileNotFoundError:
        return defaults
    except (OSError, files.NewerFile) as error:
        raise files.unusable_file(path, error) from error
    except LabError as error:
        reason = error.what.rstrip(".")
    except ValueError as error:
        reason = str(error)
    return _use_defaults(path, defaults, reason, read_only)


def save_settings(settings: LabSettings) -> None:
    """Store the settings in a file that only the user can read; raises LabError."""
    validate_settings(settings)
    stored = codec.to_json(settings)
    # The lab then follows the defaults of a later release.
    if settings.limits == NodeLimits():
        del stored["limits"]
    path = settings_file(settings.name)
    try:
        files.write_atomic(path, files.format_versioned(VERSION, stored))
    except OSError as error:
        raise files.unusable_file(path, error) from error


def _from_mapping(lab: str, stored: Mapping[str, Any]) -> LabSettings:
    settings: LabSettings = codec.from_json(LabSettings, stored)
    if not all(map(_PACKAGE.fullmatch, settings.packages)):
        raise ValueError("`packages` has a name that is not that of a package")
    if settings.name != lab:
        raise ValueError(f"it belongs to the lab {settings.name!r}")
    return validate_settings(replace(settings, origin="file"))


def _use_defaults(path: Path, defaults: LabSettings, reason: str, read_only: bool) -> LabSettings:
    warning = f"Cannot use the settings in {path}: {reason}."
    if read_only:
        return replace(defaults, notices=(warning,))
    try:
        new_path = files.rename_damaged(path)
    except OSError as error:
        raise files.unusable_file(path, error) from error
    return replace(defaults, notices=(f"{warning} The file was renamed to {new_path.name}.",))
