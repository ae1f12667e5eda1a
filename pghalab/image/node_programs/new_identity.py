"""Gives a stopped copy of a database cluster a new system identifier. Run pg_resetwal afterwards.

PostgreSQL's pg_createsubscriber does the same. The control file begins with the identifier, and its contents end with
their CRC-32C.
"""

import os
import struct
import sys
import time
from pathlib import Path


def checksum(data: bytes) -> int:
    """Return the CRC-32C of the data."""
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def renewed(control: bytes, identifier: int) -> bytes:
    """Return the control file with another identifier; raises ValueError if it has no valid checksum."""
    for end in range(16, 512, 4):
        if struct.unpack_from("=I", control, end)[0] == checksum(control[:end]):
            changed = struct.pack("=Q", identifier) + control[8:end]
            return changed + struct.pack("=I", checksum(changed)) + control[end + 4 :]
    raise ValueError("this is no control file, or a damaged one")


def main() -> None:
    with Path(sys.argv[1], "global", "pg_control").open("r+b") as file:
        content = file.read()
        # Like initdb, build the identifier from the time and the process ID.
        seconds, microseconds = divmod(time.time_ns() // 1000, 10**6)
        identifier = (seconds << 32) | (microseconds << 12) | (os.getpid() & 0xFFF)
        changed = renewed(content, identifier)
        file.seek(0)
        file.write(changed)
