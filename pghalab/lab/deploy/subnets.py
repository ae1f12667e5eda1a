"""Find a /24 subnet for a lab's containers that no other network, container or route on this machine uses.

Subnets are passed as their first three octets, such as `192.168.50`.
"""

from __future__ import annotations

import ipaddress
import logging
import sys
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path
from typing import Literal

from pghalab.lab.docker.resources import FoundContainer, FoundNetwork
from pghalab.lab.host.environment import read_tool_output
from pghalab.lab.settings import LabSettings

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class AddressHolder:
    """A network, container or route that occupies a CIDR block. `who` describes it for messages.

    A single address is a /32 block.
    """

    block: IPv4Network
    who: str
    kind: Literal["address", "network", "route"]

    def blocks(self, block: IPv4Network) -> bool:
        """Whether this holder makes a whole subnet unusable. A wider route does not, because the longer prefix wins."""
        if self.kind == "address" or not self.block.overlaps(block):
            return False
        return self.kind == "network" or self.block.prefixlen >= block.prefixlen


def hold_subnet(subnet: str, who: str) -> AddressHolder:
    """Return a holder for a subnet that is taken, although the container engine does not list its network yet."""
    return AddressHolder(_subnet(subnet), who, "network")


def find_address_holders(
    lab: str,
    containers: Iterable[FoundContainer],
    networks: Iterable[FoundNetwork],
    routes: Iterable[tuple[IPv4Network, str]],
) -> tuple[AddressHolder, ...]:
    """Return everything outside this lab that occupies addresses; `routes` are pairs of destination and device."""
    holders: list[AddressHolder] = []
    bridges: set[IPv4Network] = set()
    for network in networks:
        for block in filter(None, map(_network, network.subnets)):
            bridges.add(block)
            if network.lab != lab:
                lab_suffix = f", lab {network.lab}" if network.lab else ""
                holders.append(AddressHolder(block, f"the network {network.name} ({block}{lab_suffix})", "network"))
    for container in containers:
        if container.lab == lab:
            continue
        state = "running" if container.state in ("running", "paused") else "stopped"
        for name, address in container.addresses:
            if single := _network(address):
                who = f"the {state} container {container.name} on the network {name} ({address})"
                holders.append(AddressHolder(single, who, "address"))
    holders += [
        AddressHolder(block, f"a route of this host through {device} ({block})", "route")
        for block, device in routes
        if block not in bridges and block.prefixlen > 0 and not block.is_loopback and not block.is_multicast
    ]
    return tuple(holders)


def find_conflict(settings: LabSettings, holders: Iterable[AddressHolder]) -> AddressHolder | None:
    """Return the first conflict with the lab's subnet or with an address of a node or the gateway."""
    needed = [IPv4Address(address) for address in settings.addresses.values()]
    return _find_conflict(settings.subnet, needed, holders)


def find_wider_route(subnet: str, holders: Iterable[AddressHolder]) -> AddressHolder | None:
    """Return the narrowest route that contains a subnet; a lab in the subnet has priority over it."""
    block = _subnet(subnet)
    covering = [
        holder
        for holder in holders
        if holder.kind == "route" and holder.block.supernet_of(block) and holder.block != block
    ]
    return max(covering, key=lambda holder: holder.block.prefixlen, default=None)


def find_free_subnet(settings: LabSettings, holders: Iterable[AddressHolder]) -> str | None:
    """Return the first three octets of the next free /24 subnet, or None if there is none.

    Subnets outside any wider route are preferred.
    """
    holders = tuple(holders)
    hosts = [int(address.rpartition(".")[2]) for address in settings.addresses.values()]
    covered = None
    for subnet in _candidates(settings.subnet):
        if _find_conflict(subnet, [IPv4Address(f"{subnet}.{host}") for host in hosts], holders) is None:
            if find_wider_route(subnet, holders) is None:
                return subnet
            covered = covered or subnet
    return covered


def read_host_routes() -> tuple[tuple[IPv4Network, str], ...]:
    """Return the host's IPv4 routes as pairs of destination and device; empty if they cannot be read."""
    if sys.platform == "darwin":
        return parse_netstat(read_tool_output(["netstat", "-rn", "-f", "inet"]))
    try:
        return parse_proc_route(Path("/proc/net/route").read_text(encoding="ascii"))
    except OSError:
        log.warning("cannot read the host's routes", exc_info=True)
        return ()


def parse_proc_route(text: str) -> tuple[tuple[IPv4Network, str], ...]:
    """Parse /proc/net/route, where addresses are hexadecimal and little-endian."""
    routes = []
    for line in text.splitlines()[1:]:
        fields = line.split()
        if len(fields) < 8:
            continue
        address = int.from_bytes(bytes.fromhex(fields[1]), "little")
        mask = int.from_bytes(bytes.fromhex(fields[7]), "little")
        routes.append((IPv4Network((address, mask.bit_count()), strict=False), fields[0]))
    return tuple(routes)


def parse_netstat(text: str) -> tuple[tuple[IPv4Network, str], ...]:
    """Parse the output of `netstat -rn -f inet` on macOS, which omits trailing octets (`192.168.50`, `10/8`)."""
    routes = []
    for line in text.splitlines():
        fields = line.split()
        if len(fields) < 4 or not fields[0][0].isdigit():
            continue
        address, _, length = fields[0].partition("/")
        octets = address.split(".")
        bits = length or str(8 * len(octets))
        octets += ["0"] * (4 - len(octets))
        block = _network(f"{'.'.join(octets)}/{bits}")
        if block is not None:
            routes.append((block, fields[3]))
    return tuple(routes)


def _find_conflict(
    subnet: str, needed: Iterable[IPv4Address], holders: Iterable[AddressHolder]
) -> AddressHolder | None:
    block = _subnet(subnet)
    addresses = {*needed, IPv4Address(f"{subnet}.1")}
    for holder in holders:
        if holder.blocks(block) or (holder.kind == "address" and any(address in holder.block for address in addresses)):
            return holder
    return None


def _subnet(octets: str) -> IPv4Network:
    return IPv4Network(f"{octets}.0/24")


def _candidates(subnet: str) -> Iterator[str]:
    first, second, third = (int(octet) for octet in subnet.split("."))
    if ipaddress.ip_address(f"{subnet}.0").is_private:
        yield from (f"{first}.{second}.{number % 256}" for number in range(third + 1, third + 256))
    private_blocks = [(192, 168)]
    private_blocks += [(172, number) for number in range(31, 17, -1)]
    private_blocks += [(10, number) for number in range(200, 256)]
    for octets in private_blocks:
        if octets != (first, second):
            yield from (f"{octets[0]}.{octets[1]}.{number}" for number in range(1, 255))


def _network(text: str) -> IPv4Network | None:
    try:
        return IPv4Network(text, strict=False)
    except ValueError:
        return None
