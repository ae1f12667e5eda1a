"""Read a program's connections from the kernel's tables, /proc/net/tcp and tcp6."""

from __future__ import annotations

import struct
from collections.abc import Container
from ipaddress import IPv6Address, ip_address

from pghalab.drill.models import ConnectionTarget, Socket

TABLES = ("/proc/net/tcp", "/proc/net/tcp6")
"""The second is missing if the kernel has no IPv6."""
_ESTABLISHED = "01"
_SYN_SENT = "02"
_KEEPALIVE_TIMER = "02"
_TICKS_PER_SECOND = 100


def parse_sockets(tables: str, target: ConnectionTarget, inodes: Container[str] | None = None) -> list[Socket]:
    """Return the open and opening connections to the target database; with `inodes`, only these sockets."""
    sockets = []
    for line in tables.splitlines():
        match line.split():
            case [_, local, peer, state, queues, timer, _, _, _, inode, *_] if state in (_ESTABLISHED, _SYN_SENT):
                host, _, port = peer.partition(":")
                address = _parse_address(host)
                if address not in target.hosts or int(port, 16) != target.port:
                    continue
                if inodes is not None and inode not in inodes:
                    continue
                connecting = state == _SYN_SENT
                # The kernel counts the SYN as a byte.
                unsent = 0 if connecting else int(queues.partition(":")[0], 16)
                kind, _, ticks = timer.partition(":")
                keepalive = int(ticks, 16) / _TICKS_PER_SECOND if kind == _KEEPALIVE_TIMER else None
                local_port = int(local.partition(":")[2], 16)
                sockets.append(Socket(address, connecting, unsent, keepalive, local_port))
    return sockets


def _parse_address(digits: str) -> str:
    """Return an address that the kernel has printed as 32-bit numbers in its own byte order."""
    words = [int(digits[start : start + 8], 16) for start in range(0, len(digits), 8)]
    address = ip_address(struct.pack(f"={len(words)}I", *words))
    # Java reaches IPv4 addresses through IPv6 sockets.
    return str(address.ipv4_mapped or address) if isinstance(address, IPv6Address) else str(address)
