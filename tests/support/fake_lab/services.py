"""The output of the discovery's command on a node."""

import sys
from ipaddress import ip_address

MARK = "print_file patroni.yaml"
"""A part of that command, as a key of `FakeNode.answers`."""


def format_services(sections=None, *, listening=()):
    """Return the output with these sections by name, and with these pairs of an address and a port."""
    rows = "".join(f"0: {_format_address(address)}:{port:04X} 00000000:0000 0A \n" for address, port in listening)
    return "".join(f"\0{name}\n{text}" for name, text in {**(sections or {}), "sockets": rows, "end": ""}.items())


def _format_address(address):
    packed = ip_address(address).packed
    words = (int.from_bytes(packed[start : start + 4], sys.byteorder) for start in range(0, len(packed), 4))
    return "".join(f"{word:08X}" for word in words)
