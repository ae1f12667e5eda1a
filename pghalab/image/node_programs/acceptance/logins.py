"""Test that no client on the network gets in without a password.

A login can be tried only from the lab's addresses. So the rules of pg_hba.conf are read too, once it is certain that
the server has loaded them.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network
from typing import Final

import psycopg

from ..servers import conninfo, read_nodes
from . import shop
from .cluster import query
from .result import Unknown, Unmet

_WITHOUT_PASSWORD: Final = ("trust", "ident")
_READ_RULES: Final = """
select json_build_object(
    'is_loaded', pg_conf_load_time() >= (pg_stat_file(current_setting('hba_file'))).modification,
    'errors', (select json_agg(error) from pg_hba_file_rules where error is not null),
    'rules', (select json_agg(json_build_array(line_number, type, database, user_name, address, netmask, auth_method)
                              order by rule_number)
                from pg_hba_file_rules where type <> 'local' and error is null))"""


@dataclass(frozen=True)
class Rule:
    """A row of `pg_hba_file_rules` for logins over TCP."""

    line: int
    type: str
    databases: Sequence[str]
    users: Sequence[str]
    address: str
    netmask: str | None
    method: str

    def __str__(self) -> str:
        address = self.address if self.network is None else self.network
        return f"{self.type} {','.join(self.databases)} {','.join(self.users)} {address} {self.method}"

    @property
    def network(self) -> IPv4Network | IPv6Network | None:
        """The clients' addresses; None if the rule has a name or a keyword instead."""
        if self.netmask is None:
            return None
        return ip_network((self.address, int(ip_address(self.netmask)).bit_count()), strict=False)

    def is_local(self, server: str, address: str) -> bool:
        """Return whether the rule applies only to clients on the server itself."""
        if self.network is None:
            return self.address in ("localhost", "samehost", server)
        return self.network.is_loopback or self.network == ip_network(address)

    def hides(self, later: Rule) -> bool:
        """Return whether this rule is certain to decide every login to which a later one applies."""
        # The database `all` does not include replication.
        databases = {name for name in later.databases if name == "replication" or "all" not in self.databases}
        has_databases = databases <= {*self.databases}
        has_users = "all" in self.users or {*later.users} <= {*self.users}
        return self.type in ("host", later.type) and has_databases and has_users and self._has_clients_of(later)

    def _has_clients_of(self, other: Rule) -> bool:
        if self.network is None or other.network is None:
            return self.address in ("all", other.address)
        return other.network[0] in self.network and other.network[-1] in self.network


def find_open_rule(rules: Sequence[Rule], server: str, address: str) -> Rule | None:
    """Return the first rule that lets a client on another machine in without a password."""
    for index, rule in enumerate(rules):
        is_open = rule.method in _WITHOUT_PASSWORD and not rule.is_local(server, address)
        if is_open and not any(earlier.hides(rule) for earlier in rules[:index]):
            return rule
    return None


def require_passwords(server: str) -> None:
    """Raise Unmet if a server admits a client on the network without a password, and Unknown if it may."""
    answer = json.loads(query(server, _READ_RULES))
    rules = [Rule(*fields) for fields in answer["rules"] or ()]
    if rule := find_open_rule(rules, server, read_nodes()[server]):
        raise Unmet(f"{server} asks for no password in line {rule.line} of pg_hba.conf: “{rule}”")
    for role in ("postgres", shop.ROLE):
        with suppress(psycopg.OperationalError):
            psycopg.connect(conninfo(server, role=role), target_session_attrs="any", passfile="/nonexistent").close()
            raise Unmet(f"{server} has let {role} in without a password")
    if answer["errors"]:
        raise Unknown(f"{server} may be using older rules, because pg_hba.conf has an error: “{answer['errors'][0]}”")
    if not answer["is_loaded"]:
        raise Unknown(f"{server} has not loaded its present pg_hba.conf, so its rules are unknown")
