"""Whether pg_hba.conf admits any client."""

import pytest

from pghalab.cluster.hba import HbaRule, admits_clients

NET = "192.168.50.0/255.255.255.0"


def parse(line):
    kind, database, user, network, method = line.split()
    address, _, mask = network.partition("/")
    return HbaRule(kind, [database], [user], address, mask or None, method)


@pytest.mark.parametrize(
    ("lines", "admits"),
    [
        ([f"host all bubba {NET} md5"], True),
        ([f"hostssl all bubba {NET} md5", "host all all all reject"], True),
        (["hostnossl all all all reject", f"host all bubba {NET} md5"], True),
        ([f"host all bubba {NET} reject", f"host all all {NET} md5"], True),
        (["host all all pgha5 reject", "host all all pgha4 md5"], True),
        (["host all all 127.0.0.1/255.255.255.255 md5", "host all all ::1/ffff:: md5"], False),
        ([f"host replication replicator {NET} md5"], False),
        (["host all bubba 192.168.50.0/255.255.255.255 md5"], False),
        (["host all all 0.0.0.0/0.0.0.0 reject", f"hostssl all bubba {NET} md5"], False),
    ],
    ids=str,
)
def test_first_matching_rule_decides(lines, admits):
    rules = [HbaRule("local", ["all"], ["all"], None, None, "peer"), *map(parse, lines)]
    assert admits_clients(rules, ["192.168.50.13"]) is admits
