"""Compare lines of pg_hba.conf by the logins that they allow."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Sequence
from itertools import combinations, product

_OWN_NETWORK = ("localhost", "samehost", "samenet")


def normalise_rule(text: str) -> str:
    """Return a pg_hba line in the form `type database user address/bits method`."""
    fields = text.split()
    if len(fields) == 6:
        fields = [*fields[:3], to_cidr(fields[3], fields[4]), fields[5]]
    elif len(fields) == 5:
        fields[3] = to_cidr(fields[3], None)
    return " ".join(fields)


def to_cidr(address: str, netmask: str | None) -> str:
    """Return a network as `address/bits`, and a name as it is."""
    try:
        return str(ipaddress.ip_network(f"{address}/{netmask}" if netmask else address, strict=False))
    except ValueError:
        return address


def expand_rules(lines: Iterable[object]) -> list[str]:
    """Return normalised rules in their order, with one database and one user each."""
    rules = []
    for line in lines:
        rule = normalise_rule(str(line).replace(", ", ","))
        fields = rule.split()
        if len(fields) < 4:
            rules.append(rule)
            continue
        kind, databases, users, *rest = fields
        for database, user in product(databases.split(","), users.split(",")):
            rules.append(" ".join([kind, database, user, *rest]))
    return list(dict.fromkeys(rules))


def describe_rule_differences(lines: Sequence[object], expected_lines: Sequence[object]) -> str:
    """Describe the expected rules that are missing, or two conflicting ones in the wrong order; otherwise empty."""
    rules = expand_rules(lines)
    expected = expand_rules(expected_lines)
    if missing := [f"`{rule}`" for rule in expected if rule not in rules]:
        return f"lacks {', '.join(missing)}"
    for first, second in combinations(expected, 2):
        if rules.index(first) > rules.index(second) and _may_conflict(first, second):
            return f"has `{second}` before `{first}`"
    return ""


def _may_conflict(first: str, second: str) -> bool:
    """Return whether two rules may decide the same login differently."""
    is_local = first.startswith("local ")
    if is_local != second.startswith("local "):
        return False
    method_column = 3 if is_local else 4
    return first.split()[method_column:] != second.split()[method_column:]


def find_method(lines: Iterable[object], database: str, user: str, client: str) -> str | None:
    """Return the method of the first rule that applies to a login without TLS; None if no rule does.

    `client` is an IP address. The database of a replica's login is `replication`.
    """
    databases = (database,) if database == "replication" else (database, "all")
    for rule in expand_rules(lines):
        match rule.split():
            case ["host" | "hostnossl", name, role, address, *method] if name in databases and role in ("all", user):
                if _includes(address, client):
                    return " ".join(method)
    return None


def _includes(address: str, client: str) -> bool:
    ip = ipaddress.ip_address(client)
    try:
        return ip in ipaddress.ip_network(address, strict=False)
    except ValueError:
        return address in (("all", *_OWN_NETWORK) if ip.is_loopback else ("all", "samenet"))


def admits_outsiders(rule: str, network: str, nodes: Iterable[str]) -> bool:
    """Return whether a normalised rule admits clients other than `network`, `nodes` and the server itself."""
    fields = rule.split()
    if len(fields) < 5 or not fields[0].startswith("host") or fields[4] == "reject":
        return False
    try:
        clients = ipaddress.ip_network(fields[3], strict=False)
    except ValueError:
        return fields[3] not in (*_OWN_NETWORK, *nodes)
    allowed = ipaddress.ip_network(network, strict=False)
    is_inside = clients[0] in allowed and clients[-1] in allowed
    return not (is_inside or clients.is_loopback)
