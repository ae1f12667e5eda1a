"""The rules that the monitor reports."""

import pytest

from pghalab.cluster.firewall import FirewallProbe
from tests.support.fake_lab.node import FakeNode


@pytest.mark.parametrize(
    "rule",
    [
        "INPUT -s 192.168.50.10/32 -j DROP",
        "fence -j REJECT --reject-with icmp-port-unreachable",
        "-P INPUT DROP",
        "-t raw -A PREROUTING -p udp -j DROP",
        "nft inet own input tcp dport 5432 drop",
        "nft inet own input policy drop",
        "",
    ],
)
async def test_first_blocking_rule_is_stored(lab, rule):
    lab.nodes["pgha1"].answers["firewall-rules list"] = f"-N fence\nINPUT -i lo -j ACCEPT\n{rule}\n"
    probe = FirewallProbe(lab.nodes)
    assert await probe.poll("pgha1") == (not rule)
    assert probe.rule("pgha1") == rule


async def test_rules_are_listed_again_only_after_a_change():
    node = FakeNode("pgha1", answers={"firewall-rules list": "", "nft -as": "one ruleset"})
    probe = FirewallProbe({"pgha1": node})
    assert await probe.poll("pgha1")
    node.answers["firewall-rules list"] = "INPUT -j DROP"
    assert await probe.poll("pgha1")
    node.answers["nft -as"] = "another ruleset"
    assert not await probe.poll("pgha1")
