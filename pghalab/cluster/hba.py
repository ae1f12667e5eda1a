"""Decide whether the rules of pg_hba.conf admit any client."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from ipaddress import ip_address
from itertools import product
from typing import Final

RULES: Final = """(
    select json_agg(json_build_array(type, database, user_name, address, netmask, auth_method) order by rule_number)
      from pg_hba_file_rules having count(error) = 0)"""
"""An SQL subquery for a JSON array with the fields of each `HbaRule`.

It is null if a rule is invalid, because the server then keeps the old rules.
"""


@dataclass(frozen=True, slots=True)
class HbaRule:
    """A row of `pg_hba_file_rules`."""

    type: str
    databases: Sequence[str]
    users: Sequence[str]
    address: str | None
    netmask: str | None
    method: str

    def covers(self, client: str) -> bool | None:
        """Return whether the rule applies to a client's IPv4 address; None if the rule has a host name instead."""
        if self.address in (None, "samehost", "localhost") or ":" in str(self.address):
            return False
        if self.netmask is None:
            return True if self.address in ("all", "samenet") else None
        mask = int(ip_address(self.netmask))
        return int(ip_address(client)) & mask == int(ip_address(str(self.address))) & mask


def admits_clients(rules: Sequence[HbaRule], clients: Sequence[str]) -> bool:
    """Return whether any user may reach any database from one of the addresses in `clients`.

    A rule with a host name cannot be evaluated, and is assumed to admit them.
    """

    def rejects(rule: HbaRule, kind: str, client: str, database: str, user: str) -> bool:
        has_names = bool({"all", database} & {*rule.databases}) and bool({"all", user} & {*rule.users})
        return rule.method == "reject" and rule.type in ("host", kind) and has_names and bool(rule.covers(client))

    for number, rule in enumerate(rules):
        if rule.method == "reject":
            continue
        for client, database, user in product(clients, rule.databases, rule.users):
            if database == "replication" or rule.covers(client) is False:
                continue
            if not any(rejects(earlier, rule.type, client, database, user) for earlier in rules[:number]):
                return True
    return False
