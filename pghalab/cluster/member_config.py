"""Read the addresses that no service reports: where PostgreSQL listens, and where Patroni looks for etcd."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import Final
from urllib.parse import urlsplit

import yaml

from pghalab.cluster.data_dirs import PATRONI_CONFIG, PGDATA
from pghalab.cluster.postgres import Listener
from pghalab.lab.types import LabError, Node

log = logging.getLogger(__name__)

PID_FILE: Final = f"{PGDATA}/postmaster.pid"
TIMEOUT_SECONDS: Final = 10.0
MAX_CONFIG_BYTES: Final = 65536
_SEPARATOR: Final = "--- patroni.yaml"
COMMAND: Final = f"cat {PID_FILE}; echo '{_SEPARATOR}'; head -c {MAX_CONFIG_BYTES} {PATRONI_CONFIG}"


@dataclass(frozen=True, slots=True)
class MemberConfig:
    """The addresses in a node's files."""

    listener: Listener | None
    """None unless PostgreSQL has started."""
    etcd_hosts: tuple[str, ...]
    """Empty if patroni.yaml cannot be read."""


async def fetch_config(node: Node) -> MemberConfig:
    """Return the addresses of a node; raises LabError."""
    output = await node.run(COMMAND, timeout=TIMEOUT_SECONDS)
    pid_file, _, config = output.stdout.partition(f"{_SEPARATOR}\n")
    return MemberConfig(parse_listener(pid_file), parse_etcd_hosts(config))


def parse_listener(pid_file: str) -> Listener | None:
    """Return the port and the first address in postmaster.pid (PostgreSQL manual: Database File Layout)."""
    lines = [line.strip() for line in pid_file.splitlines()]
    if len(lines) < 6 or not lines[3].isdecimal() or not lines[5]:
        return None
    return Listener(lines[5], int(lines[3]))


# The same few files are read again and again.
@lru_cache(16)
def parse_etcd_hosts(config: str) -> tuple[str, ...]:
    """Return the hosts of etcd in a patroni.yaml, without their ports; empty if it has none or is invalid."""
    try:
        section = yaml.safe_load(config)["etcd3"]
        hosts = section.get("hosts") or section.get("host") or section["url"]
        entries = hosts.split(",") if isinstance(hosts, str) else hosts
        addresses = [urlsplit(f"//{entry.strip().rpartition('//')[2]}") for entry in entries]
    except (yaml.YAMLError, LookupError, TypeError, AttributeError, ValueError, RecursionError):
        return ()
    return tuple(address.hostname for address in addresses if address.hostname)


class MemberConfigReader:
    """Stores the last addresses of each node."""

    def __init__(self, nodes: Mapping[str, Node]) -> None:
        self._nodes = nodes
        self._etcd_nodes: dict[str, set[str]] = {}
        self.listeners: dict[str, Listener] = {}

    async def poll(self, name: str) -> bool:
        """Read the files of a node; return whether it answered."""
        try:
            config = await fetch_config(self._nodes[name])
        except LabError as error:
            log.debug("%s: its addresses are unknown: %s", name, error.what)
            return False
        self.listeners[name] = config.listener or Listener()
        self._etcd_nodes[name] = {self._find_node(host, name) for host in config.etcd_hosts}
        return True

    def list_etcd_nodes(self, members: Iterable[str]) -> tuple[str, ...]:
        """Return the nodes, and other hosts, on which these members of Patroni are configured to use etcd."""
        return tuple(sorted({node for member in members for node in self._etcd_nodes.get(member, ())}))

    def _find_node(self, host: str, reader: str) -> str:
        """Return the node that a host means on the node `reader`, or else the host."""
        if host in ("localhost", "127.0.0.1"):
            return reader
        for number, node in enumerate(self._nodes.values(), 1):
            if host in (node.name.lower(), node.address, f"etcd{number}"):
                return node.name
        return host
