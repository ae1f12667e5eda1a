"""The program that gives a copied cluster a new system identifier."""

import struct

import pytest

from pghalab.image.node_programs.new_identity import checksum, renewed


def test_checksum_is_that_of_postgresql():
    assert checksum(b"123456789") == 0xE3069283


def test_new_identity_changes_only_identifier_and_checksum():
    rest = bytes(range(1, 201))
    after = bytes(8192 - 212)
    before = struct.pack("=Q", 7) + rest
    control = before + struct.pack("=I", checksum(before)) + after
    now = renewed(control, 2**63 + 5)
    assert (len(now), now[8:208], now[212:]) == (len(control), rest, after)
    assert struct.unpack_from("=Q", now) == (2**63 + 5,)
    assert struct.unpack_from("=I", now, 208) == (checksum(now[:208]),)
    with pytest.raises(ValueError, match="damaged"):
        renewed(control[:40] + b"x" + control[41:], 8)
