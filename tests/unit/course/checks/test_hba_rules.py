"""Rules of pg_hba are compared by the logins that they allow."""

import pytest

from pghalab.course.checks.hba_rules import admits_outsiders, describe_rule_differences

LOCAL = "local all all peer"
SHOP = "host all shop 10.0.0.0/24 md5"
REPORTS = "host all reports 10.0.0.0/24 md5"
REJECT = "host all all all reject"


@pytest.mark.parametrize(
    ("rules", "difference"),
    [
        ([REPORTS, SHOP, REJECT, LOCAL, SHOP], ""),
        ([LOCAL, "host  all  reports, shop  10.0.0.0 255.255.255.0  md5", REJECT], ""),
        ([LOCAL, SHOP, REJECT, REPORTS], f"has `{REJECT}` before `{REPORTS}`"),
        ([LOCAL, SHOP, None, "host all", REJECT], f"lacks `{REPORTS}`"),
    ],
)
def test_only_differences_with_an_effect_count(rules, difference):
    assert describe_rule_differences(rules, [LOCAL, SHOP, REPORTS, REJECT]) == difference


@pytest.mark.parametrize("address", ["0.0.0.0/0", "::/0", "all", "10.0.0.0/16", "10.0.1.0/24", ".example.com"])
def test_wider_address_admits_outsiders_unless_it_is_rejected(address):
    assert admits_outsiders(f"hostssl all shop {address} md5", "10.0.0.0/24", ["db1"])
    assert not admits_outsiders(f"host all shop {address} reject", "10.0.0.0/24", ["db1"])


@pytest.mark.parametrize("address", ["10.0.0.0/24", "10.0.0.7/32", "127.0.0.1/32", "::1/128", "samenet", "db1"])
def test_own_address_admits_no_outsiders(address):
    assert not admits_outsiders(f"host all shop {address} md5", "10.0.0.0/24", ["db1"])
