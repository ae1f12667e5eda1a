"""A repair removes the firewall rules that a learner has added, and no others."""

import pytest

from pghalab.cluster import firewall
from pghalab.course.running.runner import Runner
from pghalab.lab.types import LabError
from tests.support.live.labs import ids
from tests.support.waiting import until

HOOK = "type filter hook input priority 0"
RULES = (
    "iptables -A INPUT -s 192.0.2.1 -j DROP; iptables -A OUTPUT -d 192.0.2.1 -j DROP",
    "iptables -N fence; iptables -A fence -p udp -m comment --comment 'my fence' -j REJECT; iptables -I INPUT -j fence",
    "iptables -P FORWARD DROP",
    "iptables -t mangle -A PREROUTING -p udp -j DROP; iptables -t nat -A OUTPUT -p udp -j RETURN",
    "ip6tables -A INPUT -j DROP",
    "iptables-legacy -A INPUT -p udp -j DROP",
    f"nft 'table inet own {{ chain input {{ {HOOK}; tcp dport 5432 drop; }}; }}'",
    f"nft 'table ip filter {{ chain input {{ {HOOK}; tcp dport {{ 5432, 8008 }} drop; }}; }}'",
    "nft insert rule inet pghalab input tcp dport 5432 drop",
)
ALL_RULES = "nft -s list ruleset | grep -P '^\\t\\t' | grep -v 'policy accept'; iptables-legacy -S"


async def test_added_rules_are_seen_and_removed(lab, engine, state, monkeypatch):
    monkeypatch.setattr(firewall, "COMMAND_TIMEOUT_SECONDS", 60.0)
    await lab.up()
    (node,) = lab.nodes.values()
    runner = Runner.open(lab, state)
    probe = firewall.FirewallProbe(lab.nodes)
    original = (await node.run(ALL_RULES)).stdout
    assert not await runner.start_services(print)
    for rules in RULES:
        added = await node.run(f"set -e; {rules}")
        assert added.exit_status == 0, added.stderr
        assert not await probe.poll(node.name), rules
        print(probe.rule(node.name))
        assert await runner.start_services(print), rules
        assert (await node.run(ALL_RULES)).stdout == original, rules
        assert await probe.poll(node.name), rules

    await engine.run_in((await ids(engine, lab.settings))[node.name], ["iptables", "-P", "INPUT", "DROP"])
    await until(lambda: node.link != "up", 300)
    assert await runner.start_services(print)
    await until(lambda: node.link == "up", 300)

    # As `heal` does it.
    await node.run(RULES[0])
    assert (await node.run("sudo firewall-rules remove", user="postgres")).stdout == "removed the firewall rules\n"

    # On a kernel without nftables, the lab's filter is a chain among the learner's.
    await node.run("node-filter open; mv /usr/sbin/nft /usr/sbin/nft.hidden; node-filter closed")
    original = (await node.run(ALL_RULES)).stdout
    assert "-j PGHALAB" in original
    await node.run("iptables-legacy -I INPUT -p udp -j DROP")
    assert await runner.start_services(print)
    assert (await node.run(ALL_RULES)).stdout == original

    await node.run("iptables-legacy -I INPUT -p udp -j DROP; rm /usr/sbin/iptables-legacy-restore")
    with pytest.raises(LabError, match=f"{node.name}: .* could not be removed: INPUT -p udp -j DROP"):
        await runner.start_services(print)
