"""Parse and validate the machines and networks that the user passes to `pghalab export --real`."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from ipaddress import AddressValueError, IPv4Address, IPv4Network, collapse_addresses

from pghalab.lab.types import LabError

_HOST_NAME = re.compile(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?", re.IGNORECASE)
_FOLDERS = ("application", "ca")
"""Folder names that no machine may have. A machine gets a copy of its folder, and `ca` has the CA's private key."""
_MIN_MEMBERS = 3
"""The smallest number of etcd members that survives the loss of one."""
_MIN_SERVERS = 2
"""The smallest number of database servers for a failover."""

_PRIVATE = [IPv4Network(network) for network in ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16")]
"""The private ranges of RFC 1918. `is_private` would also accept others, such as the documentation networks."""


@dataclass(frozen=True)
class Machine:
    """A machine of the cluster and its roles. The backup host may run neither etcd nor PostgreSQL."""

    name: str
    address: str
    etcd: bool = True
    database: bool = True
    backups: bool = False

    @property
    def pair(self) -> str:
        """The machine in the syntax of the command line: `name=address`."""
        return f"{self.name}={self.address}"


def parse_hosts(hosts: str) -> list[Machine]:
    """Return the machines in a list of `name=address`; raises LabError."""
    return [_parse(entry) for entry in hosts.split(",")]


def parse_machines(servers: str, only_etcd: str = "", backups: str = "") -> list[Machine]:
    """Return all machines with their roles; raises LabError.

    `servers` run PostgreSQL and etcd, and `only_etcd` run only etcd; both are comma-separated lists of `name=address`.
    `backups` is the `name=address` of the backup host. If it is empty, the last machine stores the backups.
    """
    machines = parse_hosts(servers)
    if only_etcd:
        machines += [replace(host, database=False) for host in parse_hosts(only_etcd)]
    _require_enough(machines)
    if not backups:
        return [*machines[:-1], replace(machines[-1], backups=True)]
    store = replace(_parse(backups), etcd=False, database=False, backups=True)
    hosts = [(machine.name, machine.address) for machine in machines]
    if (store.name, store.address) in hosts:
        place = hosts.index((store.name, store.address))
        machines[place] = replace(machines[place], backups=True)
    else:
        machines.append(store)
        _require_different(machines)
    return machines


def parse_networks(applications: str, machines: Sequence[Machine]) -> list[IPv4Network]:
    """Parse the comma-separated networks from which applications may connect; raises LabError.

    If `applications` is empty, return the /24 networks of the database servers, which must have private addresses.
    """
    if applications:
        return list(collapse_addresses(_parse_network(entry.strip()) for entry in applications.split(",")))
    servers = [machine for machine in machines if machine.database]
    for server in servers:
        if not any(IPv4Address(server.address) in network for network in _PRIVATE):
            raise LabError(
                f"{server.name} has a public address, so strangers can be in its network.",
                fix="Name the networks of your applications: `--applications 198.51.100.16/28`",
            )
    return list(collapse_addresses(IPv4Network(f"{server.address}/24", strict=False) for server in servers))


def describe_widened_networks(applications: str) -> list[str]:
    """Return a warning for each network with host bits set, such as `10.1.2.3/16`; raises LabError."""
    networks = {entry: _parse_network(entry) for entry in map(str.strip, applications.split(",")) if entry}
    return [
        f"--applications {entry} admits the whole network {network}."
        for entry, network in networks.items()
        if entry.partition("/")[0] != str(network.network_address)
    ]


def _parse_network(entry: str) -> IPv4Network:
    try:
        return IPv4Network(entry, strict=False)
    except ValueError:
        raise LabError(f"“{entry}” is not an IPv4 network.", fix="Write it as `10.1.0.0/16`.") from None


def _require_enough(machines: list[Machine]) -> None:
    _require_different(machines)
    if sum(machine.database for machine in machines) < _MIN_SERVERS:
        raise LabError("One database server cannot fail over.", fix="Add another one to `--hosts`.")
    if len(machines) < _MIN_MEMBERS:
        raise LabError(
            "Two etcd members do not survive the loss of one.",
            fix="Add a third machine to `--hosts`, or to `--etcd-hosts` if it needs no database.",
        )


def _require_different(machines: list[Machine]) -> None:
    for values in ([machine.name.lower() for machine in machines], [machine.address for machine in machines]):
        for value in values:
            if values.count(value) > 1:
                raise LabError(f"{value} is used twice.", fix="Give each machine its own name and address.")


def _parse(entry: str) -> Machine:
    name, equals, address = (part.strip() for part in entry.partition("="))
    if not equals:
        raise LabError(f"“{entry.strip()}” is not a name and an address.", fix="Write them as `db1=10.0.0.11`.")
    if not _HOST_NAME.fullmatch(name):
        raise LabError(
            f"“{name}” is not a short host name.", fix="Use letters, digits and hyphens, without the domain: `db1`."
        )
    if name.lower() in (*_FOLDERS, "localhost"):
        raise LabError(f"A machine cannot have the name {name}.", fix="Use another one, such as `db1`.")
    try:
        parsed = IPv4Address(address)
    except AddressValueError:
        raise LabError(f"“{address}” is not an IPv4 address.", fix=f"Write the address of {name}: 10.0.0.11") from None
    if parsed.is_loopback or parsed.is_unspecified or parsed.is_multicast or parsed.is_reserved:
        raise LabError(f"Other machines cannot reach {name} at {address}.", fix="Use its address in your network.")
    return Machine(name, address)


def warn_about_even_members(machines: list[Machine]) -> str:
    """Return a remark about an even number of etcd members, or an empty string."""
    count = sum(machine.etcd for machine in machines)
    if count % 2:
        return ""
    return f"{count} etcd members survive no more failures than {count - 1}. Use an odd number."
