"""The address of the audience's web page: its secret code, its port and listening socket, and its URLs."""

from __future__ import annotations

import contextlib
import errno
import ipaddress
import secrets
import socket
import time
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from urllib.parse import urlsplit

from pghalab.codec import from_json
from pghalab.lab.deploy.subnets import read_host_routes
from pghalab.lab.host import files
from pghalab.lab.types import DoctorFinding, LabError

LOOPBACK = "127.0.0.1"
BACKLOG = 256
"""The listen backlog: connections that may wait to be accepted."""
ADDRESS_SECONDS = 12 * 3600.0
"""Seconds for which a restarted server keeps its address."""
CODE_LENGTH = 8
CODE_CHARACTERS = "abcdefghjkmnpqrstuvwxyz23456789"
"""Without `0`, `o`, `1`, `l` and `i`, which look alike."""
MAX_OLD_CODES = 100
VERSION = 1
_FILE = "viewers.json"
_MAX_FILE_BYTES = 4096


@dataclass(frozen=True, slots=True)
class Address:
    """A port, and the secret code with which every URL path begins."""

    port: int
    code: str = field(repr=False)
    old_codes: tuple[str, ...] = field(default=(), repr=False)
    """The codes that this lab's page had before, oldest first."""

    def url(self, host: str) -> str:
        """Return the URL for a browser."""
        host = f"[{host}]" if ":" in host else host
        return f"http://{host}:{self.port}/{self.code}/"


def load_address(folder: Path) -> Address | None:
    """Return the address that this lab's page had within the last twelve hours, if any."""
    with contextlib.suppress(OSError):
        if time.time() - (folder / _FILE).stat().st_mtime < ADDRESS_SECONDS:
            return _read_address(folder)
    return None


def _read_address(folder: Path) -> Address | None:
    with contextlib.suppress(OSError, ValueError):
        address: Address = from_json(Address, files.read_versioned(folder / _FILE, VERSION, _MAX_FILE_BYTES))
        if 0 < address.port < 65536 and all(map(is_code, (address.code, *address.old_codes))):
            return address
    return None


def save_address(folder: Path, address: Address) -> Address:
    """Save the address for a restart, and return it with `old_codes` filled in; raises OSError.

    These are the codes of the page's earlier addresses. The server refuses a browser tab that still uses one, but does
    not count that as an attempt to guess the code.
    """
    last = _read_address(folder)
    codes = () if last is None else (*last.old_codes, last.code)
    old_codes = tuple(code for code in codes if code != address.code)[-MAX_OLD_CODES:]
    address = replace(address, old_codes=old_codes)
    files.write_atomic(folder / _FILE, files.format_versioned(VERSION, asdict(address)))
    return address


def new_code() -> str:
    """Return a random code: one of 850 billion, which is enough because the server rate-limits wrong guesses."""
    return "".join(secrets.choice(CODE_CHARACTERS) for _ in range(CODE_LENGTH))


def is_code(text: str) -> bool:
    """Whether a text has the form of a code."""
    return len(text) == CODE_LENGTH and set(text) <= set(CODE_CHARACTERS)


def is_loopback(host: str) -> bool:
    """Whether only this machine can reach the address."""
    return ipaddress.ip_address(host).is_loopback


def is_local_url(url: str) -> bool:
    """Whether only this machine can open a URL."""
    host = urlsplit(url).hostname or ""
    try:
        return is_loopback(host)
    except ValueError:
        return host == "localhost"


def open_socket(host: str, port: int) -> socket.socket:
    """Return a socket that listens on an address of this machine, for port 0 on a free port; raises LabError."""
    try:
        kind = ipaddress.ip_address(host).version
    except ValueError as error:
        raise LabError(
            f"{host!r} is not an address.",
            fix="Use an address of this machine, for example --listen 192.168.1.20, or 0.0.0.0 for all of them.",
        ) from error
    if not 0 <= port < 65536:
        raise LabError(f"{port} is not a port.", fix="Choose a port from 1 to 65535 with --port.")
    listening = socket.socket(socket.AF_INET6 if kind == 6 else socket.AF_INET, socket.SOCK_STREAM)
    try:
        listening.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listening.bind((host, port))
        listening.listen(BACKLOG)
        listening.setblocking(False)
    except OSError as error:
        listening.close()
        raise _listen_error(host, port, error) from error
    return listening


def _listen_error(host: str, port: int, error: OSError) -> LabError:
    if error.errno == errno.EADDRINUSE:
        return LabError(
            f"Port {port} on {host} is in use by another program.",
            fix="Choose another port, or omit --port to use a free one.",
            kind="taken",
        )
    if error.errno == errno.EADDRNOTAVAIL:
        return LabError(
            f"This machine does not have the address {host}.",
            fix="`ip address` (or `ifconfig`) lists its addresses; 0.0.0.0 means all of them.",
        )
    if error.errno in (errno.EACCES, errno.EPERM):
        return LabError(f"You are not allowed to use port {port}.", fix="Choose a port above 1023 with --port.")
    return LabError(f"Cannot listen on port {port} of {host}: {error.strerror or error}.")


def reachable_addresses(host: str) -> list[str]:
    """Return the addresses under which other machines reach a server that listens on `host`."""
    if not ipaddress.ip_address(host).is_unspecified:
        return [host]
    destinations = ["192.0.2.1", *(str(network[1]) for network in _list_networks())]
    if ":" in host:
        destinations.append("2001:db8::1")
    addresses = dict.fromkeys(
        address for address in map(_find_source, destinations) if address and not is_loopback(address)
    )
    return list(addresses) or [LOOPBACK]


def _list_networks() -> list[ipaddress.IPv4Network]:
    """Return the networks in which this machine has an address, without the networks of containers."""
    return [
        network
        for network, device in read_host_routes()
        if 16 <= network.prefixlen < 31 and not device.startswith(("br-", "docker", "podman", "veth", "virbr", "lo"))
    ]


def _find_source(destination: str) -> str:
    """Return the address that this machine uses to reach another one; empty if it cannot.

    Nothing is sent: connecting a UDP socket only selects the local address.
    """
    family = socket.AF_INET6 if ":" in destination else socket.AF_INET
    with contextlib.suppress(OSError), socket.socket(family, socket.SOCK_DGRAM) as probe:
        probe.connect((destination, 9))
        return str(probe.getsockname()[0])
    return ""


CHECK = "viewers' address"


def check_address(folder: Path) -> DoctorFinding:
    """Check that the audience's page could be served, and report on which address, without its secret code."""
    try:
        open_socket(LOOPBACK, 0).close()
    except LabError as error:
        return DoctorFinding(CHECK, False, error.what, error.fix)
    here = f"`pghalab serve` listens on {LOOPBACK}"
    if last := load_address(folder):
        here += f":{last.port}, as before"
    network = reachable_addresses("0.0.0.0")[0]
    if is_loopback(network):
        return DoctorFinding(CHECK, True, f"{here}. This machine is not in a network.")
    return DoctorFinding(CHECK, True, f"{here}. For other machines, add --listen {network}")
