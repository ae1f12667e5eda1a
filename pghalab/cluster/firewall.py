"""Find firewall rules that cut a node off from the others. A user or an interrupted test leaves them behind."""

from __future__ import annotations

import logging
import re
from collections.abc import Mapping
from typing import Final

from pghalab.lab.firewall import LIST_RULES
from pghalab.lab.types import LabError, Node

log = logging.getLogger(__name__)

COMMAND_TIMEOUT_SECONDS: Final = 3.0
"""The timeout of the command on a node."""
_PRINT_RULESET: Final = (
    "read -r < /proc/net/ip_tables_names || read -r < /proc/net/ip6_tables_names || nft -as list ruleset"
)
"""Prints the nftables ruleset, or nothing if legacy iptables is in use, whose rules nft does not show."""
_BLOCKING: Final = re.compile(r"^(?:.*-j (?:DROP|REJECT)|.*-P \w+ DROP|nft .* (?:drop|reject))\b.*$", re.MULTILINE)


def find_blocking_rule(listing: str) -> str:
    """Return the first rule or policy in the output of `firewall-rules list` that blocks packets, if any."""
    rule = _BLOCKING.search(listing)
    return rule[0] if rule else ""


class FirewallProbe:
    """Polls each node's firewall, and stores the first rule that blocks packets.

    Rules that pghalab itself installs on every node as part of its normal setup are ignored.
    """

    def __init__(self, nodes: Mapping[str, Node]) -> None:
        self._nodes = nodes
        self._rules: dict[str, str] = {}
        self._rulesets: dict[str, str] = {}

    async def poll(self, name: str) -> bool:
        """Check a node; return False if it must be checked again soon, because a rule blocks packets."""
        node = self._nodes[name]
        try:
            ruleset = (await node.run(_PRINT_RULESET, timeout=COMMAND_TIMEOUT_SECONDS)).stdout
            # The listing starts a dozen programs, and every node is checked at each stage of a failover.
            if not ruleset or ruleset != self._rulesets.get(name):
                listing = await node.run(LIST_RULES, timeout=COMMAND_TIMEOUT_SECONDS)
                self._rules[name] = find_blocking_rule(listing.stdout)
                self._rulesets[name] = ruleset
        except LabError as error:
            log.debug("%s: its firewall is unknown: %s", name, error.what)
        return not self.rule(name)

    def rule(self, name: str) -> str:
        """Return the rule that blocks packets; empty if there is none, or if the node was not checked."""
        return self._rules.get(name, "")

    def forget(self, name: str) -> None:
        """Drop the rule of a node that has stopped, because its firewall is empty after the next start."""
        self._rules.pop(name, None)
        self._rulesets.pop(name, None)
