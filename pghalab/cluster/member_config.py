"""Read the settings that no service reports from the files of the members."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, Final
from urllib.parse import urlsplit

import yaml

from pghalab.cluster.data_dirs import PATRONI_CONFIG
from pghalab.cluster.postgres import DEFAULT_LISTENER, LOOPBACK_HOSTS, Listener
from pghalab.image.node_programs.paths import PGDATA
from pghalab.lab.types import LabError, Node

log = logging.getLogger(__name__)

PID_FILE: Final = f"{PGDATA}/postmaster.pid"
TIMEOUT_SECONDS: Final = 10.0
MAX_CONFIG_BYTES: Final = 65536
_SEPARATOR: Final = "--- patroni.yaml"
COMMAND: Final = f"cat {PID_FILE}; echo '{_SEPARATOR}'; head -c {MAX_CONFIG_BYTES} {PATRONI_CONFIG}"


@dataclass(frozen=True, slots=True)
class MemberConfig:
    """The settings in a node's patroni.yaml; empty if it cannot be read."""

    etcd_hosts: tuple[str, ...] = ()
    """Without their ports."""
    replication_user: str = ""
    has_pre_promote: bool = False


_UNREAD: Final = MemberConfig()


async def fetch_config(node: Node) -> tuple[MemberConfig, Listener | None]:
    """Return the settings of a node's Patroni, and where its server listens if it is running; raises LabError."""
    output = await node.run(COMMAND, timeout=TIMEOUT_SECONDS)
    pid_file, _, config = output.stdout.partition(f"{_SEPARATOR}\n")
    return parse_config(config), parse_listener(pid_file)


def parse_listener(pid_file: str) -> Listener | None:
    """Return the port and the first address in postmaster.pid (PostgreSQL manual: Database File Layout)."""
    lines = [line.strip() for line in pid_file.splitlines()]
    if len(lines) < 6:
        return None
    port = lines[3]
    address = lines[5]
    if not port.isdecimal() or not address:
        return None
    return Listener(address, int(port))


# The same few files are read again and again.
@lru_cache(16)
def parse_config(text: str) -> MemberConfig:
    """Return the settings in a patroni.yaml; none if it is invalid."""
    try:
        config = yaml.safe_load(text)
        server = config.get("postgresql", {})
        return MemberConfig(
            etcd_hosts=_parse_hosts(config["etcd3"]),
            replication_user=str(server.get("authentication", {}).get("replication", {}).get("username", "")),
            has_pre_promote=bool(server.get("pre_promote")),
        )
    except (yaml.YAMLError, LookupError, TypeError, AttributeError, ValueError, RecursionError):
        return _UNREAD


def _parse_hosts(section: Mapping[str, Any]) -> tuple[str, ...]:
    hosts = section.get("hosts") or section.get("host") or section["url"]
    entries = hosts.split(",") if isinstance(hosts, str) else hosts
    addresses = [urlsplit(f"//{entry.strip().rpartition('//')[2]}") for entry in entries]
    return tuple(address.hostname for address in addresses if address.hostname)


class MemberConfigReader:
    """Stores the last settings of each node."""

    def __init__(self, nodes: Mapping[str, Node]) -> None:
        self._nodes = nodes
        self._configs: dict[str, MemberConfig] = {}
        self.listeners: dict[str, Listener] = {}

    async def poll(self, name: str) -> bool:
        """Read the files of a node; return whether it answered."""
        try:
            config, listener = await fetch_config(self._nodes[name])
        except LabError as error:
            log.debug("%s: its settings are unknown: %s", name, error.what)
            return False
        self.listeners[name] = listener or DEFAULT_LISTENER
        self._configs[name] = config
        return True

    def get(self, name: str) -> MemberConfig:
        """Return the last settings of a node."""
        return self._configs.get(name, _UNREAD)

    def list_etcd_nodes(self, members: Iterable[str]) -> tuple[str, ...]:
        """Return the nodes, and other hosts, on which these members of Patroni are configured to use etcd."""
        return tuple(sorted({self._find_node(host, name) for name in members for host in self.get(name).etcd_hosts}))

    def _find_node(self, host: str, reader: str) -> str:
        """Return the node that a host means on the node `reader`, or else the host."""
        if host in LOOPBACK_HOSTS:
            return reader
        for number, node in enumerate(self._nodes.values(), 1):
            if host in (node.name.lower(), node.address, f"etcd{number}"):
                return node.name
        return host
