"""Let the user's program through the nodes' firewall (nftables or iptables) during a drill."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from ipaddress import IPv4Address

from pghalab.lab.deploy.lifecycle import run_all
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.types import LabError


async def allow_address(lab: LocalLab, address: str, ports_by_node: Mapping[str, Sequence[int]]) -> None:
    """Allow an IP address to reach these TCP ports, until a node restarts or reloads its firewall; raises LabError."""

    async def admit_on(name: str, ports: Sequence[int]) -> None:
        output = await lab.nodes[name].run(build_script(address, ports))
        if output.exit_status:
            problem = f"cannot admit your program in the packet filter: {output.stderr.strip()}"
            raise LabError(problem, node=name, fix="Check the machine: pghalab doctor")

    await run_all(admit_on(name, ports) for name, ports in ports_by_node.items() if ports)


def build_script(address: str, ports: Sequence[int]) -> str:
    """Return a script that adds an accept rule to the firewall that the node's `node-filter` script has set up.

    On a node without that firewall, the script does nothing.
    """
    source = IPv4Address(address)
    numbers = ",".join(f"{port:d}" for port in ports)
    return f"""\
if nft list chain inet pghalab input >/dev/null 2>&1; then
    nft 'insert rule inet pghalab input ip saddr {source} tcp dport {{ {numbers} }} accept'
elif iptables-legacy -w -C INPUT -j PGHALAB 2>/dev/null; then
    for port in {numbers.replace(",", " ")}; do
        iptables-legacy -w -I PGHALAB -s {source} -p tcp --dport "$port" -j ACCEPT || exit
    done
elif grep -qsx closed /run/pghalab/filter; then
    echo "the filter is closed, but its rules were not found" >&2
    exit 1
fi
"""
