"""Read the kernel's tables of sockets."""

from __future__ import annotations

from pghalab.drill.models import ConnectionTarget, Socket
from pghalab.drill.sockets import parse_sockets

TARGET = ConnectionTarget(("192.168.64.10", "192.168.64.11"), 5432, "shop", "app", "")
TABLES = """\
  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0940A8C0:A001 0A40A8C0:1538 01 0000002A:00000000 01:000026AC 00000009 0 0 11 2
   1: 0940A8C0:A002 0B40A8C0:1538 02 00000001:00000000 01:00000064 00000001 0 0 12 2
   2: 0940A8C0:A003 0A40A8C0:1538 06 00000000:00000000 03:00000064 00000000 0 0 0 2
   3: 0940A8C0:A004 0A40A8C0:0016 01 00000000:00000000 00:00000000 00000000 0 0 13 2
   4: 0940A8C0:A005 0C40A8C0:1538 01 00000000:00000000 00:00000000 00000000 0 0 14 2
   0: 0000000000000000FFFF00000940A8C0:A006 0000000000000000FFFF00000A40A8C0:1538 01 0:0 02:000AB630 0 0 0 15 2
"""


def test_only_open_and_opening_connections_to_the_target_are_listed():
    assert parse_sockets(TABLES, TARGET) == [
        Socket("192.168.64.10", connecting=False, unsent=42, keepalive=None, local_port=0xA001),
        Socket("192.168.64.11", connecting=True, unsent=0, keepalive=None, local_port=0xA002),
        Socket("192.168.64.10", connecting=False, unsent=0, keepalive=7020.0, local_port=0xA006),
    ]


def test_inodes_select_the_sockets_of_one_program():
    assert [socket.address for socket in parse_sockets(TABLES, TARGET, {"12", "13"})] == ["192.168.64.11"]
