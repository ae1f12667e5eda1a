"""Checks of PostgreSQL: settings, pg_hba rules, logins, replication, databases and roles.

The arguments in backticks are the parameters that a lesson gives a check. `on` selects the nodes to check.
"""

from __future__ import annotations

import asyncio
import ipaddress
import re
import time
import uuid
from collections.abc import Mapping, Sequence
from typing import Any

from pghalab.course.checks.base import COUNT, FLAG, ON, TEXT, TEXTS, CheckContext, CheckType, Param, contrast
from pghalab.course.checks.hba_rules import admits_outsiders, expand_rules, to_cidr
from pghalab.course.checks.probe import ClusterProbe, is_conclusive
from pghalab.course.events import CheckResult
from pghalab.lab.types import Lab, LabError, Node
from pghalab.text import format_count, join_words

_SETTING = re.compile(r"[a-z_][a-z0-9_.]*")
_RULES_QUERY = (
    "select type, database, user_name, address, netmask, auth_method, error, line_number from pg_hba_file_rules"
)
_ATTRIBUTES = ("login", "replication", "superuser")
_ROLES_QUERY = "select rolname, rolcanlogin, rolreplication, rolsuper from pg_roles"
_WRITE_MARKER = """create schema if not exists pghalab;
create table if not exists pghalab.marker (only_row boolean primary key default true check (only_row), value text);
insert into pghalab.marker (value) values ('{value}')
on conflict (only_row) do update set value = excluded.value returning value"""
_REPLICA_STATES = {
    "startup": "starting",
    "catchup": "catching up",
    "backup": "taking a backup",
    None: "in an unknown state",
}
"""The words for the values of `pg_stat_replication.state` that do not fit into a sentence."""
_ARRIVAL_TIMEOUT_SECONDS = 3.0
"""The timeout for a test row to reach the replicas. The next poll of the check retries."""


async def setting(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check the value of a setting on each node."""
    name = str(params["name"])
    given = params["value"]
    if given is True:
        value = "on"
    elif given is False:
        value = "off"
    else:
        value = str(given)
    if not _SETTING.fullmatch(name):
        raise LabError(f"`{name}` is not a valid setting name")

    async def check_node(node: Node) -> tuple[bool, str]:
        rows = await ctx.probe.query(node, f"show {name}")
        actual = str(rows[0][0]) if rows else ""
        return actual == value, f"{name} is {contrast(actual or 'empty', value or 'empty')}"

    return await ctx.per_node(params.get("on", "data"), f"setting {name}", value or "empty", check_node)


def _format_rule(row: Sequence[Any]) -> str:
    kind, databases, users, address, netmask, method = row[:6]
    fields = [str(kind), ",".join(databases or ()), ",".join(users or ())]
    if address:
        fields.append(to_cidr(str(address), _format_netmask(netmask)))
    return " ".join([*fields, str(method)])


def _format_netmask(netmask: Any) -> str | None:
    """Return a netmask as `ip_network` accepts it: for IPv6 that is the number of bits, not an address."""
    if not netmask:
        return None
    text = str(netmask)
    if ":" not in text:
        return text
    return str(int(ipaddress.IPv6Address(text)).bit_count())


async def hba(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that all rules are valid, that those in `has` exist, and that none uses a method in `without`.

    With `managed`, all rules must come from the dynamic configuration. With `only_from`, no rule may admit clients
    outside that network.
    """
    required = expand_rules(params.get("has", []))
    network = str(params.get("only_from", ""))
    forbidden = [str(method) for method in params.get("without", [])]
    section = (await ctx.probe.config()).get("postgresql") if params.get("managed") else None
    managed = set(expand_rules((section or {}).get("pg_hba") or ()))

    async def check_node(node: Node) -> tuple[bool, str]:
        rows = await ctx.probe.query(node, _RULES_QUERY)
        invalid = [f"line {row[7]}: {row[6]}" for row in rows if row[6]]
        rules = set(expand_rules(_format_rule(row) for row in rows if not row[6]))
        missing = [line for line in required if line not in rules]
        problems = invalid + [f"`{line}` is missing" for line in missing]
        if section is not None:
            problems += [f"`{line}` is not in the dynamic configuration" for line in sorted(rules - managed)]
        problems += [f"line {row[7]} uses {row[5]}" for row in rows if not row[6] and row[5] in forbidden]
        if network:
            # A rule in the dynamic configuration may reach the file between this check and that of a login.
            too_wide = [rule for rule in rules | managed if admits_outsiders(rule, network, ctx.probe.lab.nodes)]
            problems += [f"`{rule}` admits clients outside {network}" for rule in sorted(too_wide)]
        return not problems, "; ".join(problems) or f"{len(rules)} valid rules"

    conditions = [f"`{line}`" for line in required] + [f"no rule that uses {method}" for method in forbidden]
    if network:
        conditions.append(f"only clients in {network}")
    return await ctx.per_node(
        params.get("on", "data"), "pg_hba", ", ".join(conditions) or "only valid rules", check_node
    )


async def login(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that a new connection between two nodes is accepted, or refused with `message`.

    It uses the lab's password, or with `password: wrong` a wrong one.
    """
    (via,) = await ctx.targets(params["from"])
    (to,) = await ctx.targets(params["to"])
    user = str(params.get("user", "postgres"))
    database = str(params.get("database", "postgres"))
    accepted = bool(params.get("accepted", True))
    message = str(params.get("message", ""))
    wrong = params.get("password") == "wrong"
    password = _make_wrong_password(ctx.probe.lab) if wrong else None
    was_accepted, refusal = await ctx.probe.login(via, to, user, database, password)
    # The server's error follows after a colon, and a word after "password:" would be redacted.
    credentials = f"{user} with a wrong password" if wrong else user
    attempt = f"the login of {credentials} from {via.name}"
    finding = f"{to.name} accepted {attempt}" if was_accepted else f"{to.name} refused {attempt}: {refusal}"
    if accepted:
        expected = "accepted"
    elif message:
        expected = f"refused: {message}"
    else:
        expected = "refused"
    ok = was_accepted == accepted and (was_accepted or message in refusal)
    verb = "accepts" if accepted else "refuses"
    check = f"{to.name} {verb} {user} from {via.name}"
    if wrong:
        check += " with a wrong password"
    error = "" if ok or was_accepted else refusal
    return [CheckResult(check, ok, finding, expected, to.name, error=error)]


def _make_wrong_password(lab: Lab) -> str:
    return f"{lab.password} is not it"


async def replication(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check the number of streaming replicas in pg_stat_replication on the leader."""
    expected = int(params.get("streaming", len(ctx.probe.data_nodes()) - 1))
    leader = await ctx.probe.leader()
    rows = await ctx.probe.query(leader, "select application_name, state from pg_stat_replication")
    streaming = [str(row[0]) for row in rows if row[1] == "streaming"]
    states = [f"{row[0]} is {_REPLICA_STATES.get(row[1], row[1])}" for row in rows]
    finding = join_words(states) if states else "no replica is connected"
    return [
        CheckResult(
            "pg_stat_replication",
            len(streaming) == expected,
            finding,
            format_count(expected, "streaming replica"),
            leader.name,
        )
    ]


async def marker(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that a row written on the leader reaches every replica; writes only if all of them stream."""
    leader = await ctx.probe.leader()
    replicas = [node for node in ctx.probe.data_nodes() if node.name != leader.name]
    ready = {node.name for node in await ctx.probe.streaming()}
    idle = [node.name for node in replicas if node.name not in ready]
    check = "a new row reaches every replica"
    expected = f"the row just written on {leader.name}"
    if not replicas:
        return [CheckResult(check, False, "there is no replica", expected)]
    if idle:
        return [CheckResult(check, False, f"{name} is not streaming", expected, name) for name in idle]
    if ctx.may_write:
        value = uuid.uuid4().hex
        await ctx.probe.query(leader, _WRITE_MARKER.format(value=value))
    else:
        rows = await ctx.probe.query(leader, "select value from pghalab.marker")
        if not rows:
            return [CheckResult(check, False, "no test row has been written", expected, leader.name)]
        value = str(rows[0][0])
    until = time.monotonic() + _ARRIVAL_TIMEOUT_SECONDS
    problems = await asyncio.gather(*(_wait_for_row(ctx, node, value, until) for node in replicas))
    return [
        CheckResult(check, not problem, problem or "the row arrived", expected, node.name)
        for node, problem in zip(replicas, problems, strict=True)
    ]


async def _wait_for_row(ctx: CheckContext, node: Node, value: str, until: float) -> str:
    attempt = 0
    while True:
        attempt += 1
        try:
            # The probe caches answers by their query, so each attempt needs a different one.
            rows = await ctx.probe.query(node, f"select value from pghalab.marker /* {value} {attempt} */")
            if rows and rows[0][0] == value:
                return ""
            problem = "only an older row has arrived"
        except LabError as error:
            problem = error.what
        if time.monotonic() > until:
            return problem
        await asyncio.sleep(0.1)


async def database(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that a database exists on each node."""
    name = str(params["name"])

    async def check_node(node: Node) -> tuple[bool, str]:
        names = sorted(str(row[0]) for row in await ctx.probe.query(node, "select datname from pg_database"))
        return name in names, f"the database {name} {'exists' if name in names else 'is missing'}"

    return await ctx.per_node(params.get("on", "data"), f"database {name}", f"{name} exists", check_node)


async def role(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that a role with these attributes exists on each node."""
    name = str(params["name"])

    async def check_node(node: Node) -> tuple[bool, str]:
        rows = await ctx.probe.query(node, _ROLES_QUERY)
        attributes = next((row for row in rows if row[0] == name), None)
        if attributes is None:
            return False, f"the role {name} is missing"
        granted = dict(zip(_ATTRIBUTES, map(bool, attributes[1:]), strict=True))
        wrong = [key for key in granted if key in params and granted[key] != params[key]]
        if wrong:
            differences = [f"{'has' if granted[key] else 'lacks'} the attribute {key.upper()}" for key in wrong]
            return False, f"the role {name} {join_words(differences)}"
        return True, f"{name} has " + ", ".join(key if value else f"no {key}" for key, value in granted.items())

    expected = ", ".join(["exists", *(key if params[key] else f"no {key}" for key in _ATTRIBUTES if key in params)])
    return await ctx.per_node(params.get("on", "data"), f"role {name}", expected, check_node)


ONE_NODE = Param((str,), required=True, nodes=True)


async def relation(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that a table or view exists in a database on each node, and that it has this number of rows."""
    database = str(params["database"])
    name = str(params["name"])
    expected_rows = params.get("rows")
    if expected_rows is not None and not _SETTING.fullmatch(name):
        raise LabError(f"`{name}` is not a valid table name")

    async def check_node(node: Node) -> tuple[bool, str]:
        rows = await ctx.probe.query(node, "select relname from pg_class where relkind in ('r', 'v')", database)
        exists = any(row[0] == name for row in rows)
        if not exists or expected_rows is None:
            return exists, f"{name} {'exists' if exists else 'is missing'} in {database}"
        number = (await ctx.probe.query(node, f"select count(*) from {name}", database))[0][0]
        finding = f"{name} has {format_count(number, 'row')}"
        if number != expected_rows:
            return False, f"{finding}, not {expected_rows}"
        return True, finding

    text = f"{name} exists" if expected_rows is None else format_count(expected_rows, "row")
    return await ctx.per_node(params.get("on", "data"), f"{name} in {database}", text, check_node)


_READ_ONLY_QUERY = "select pg_is_in_recovery() or current_setting('default_transaction_read_only')::boolean"


async def writes(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that the nodes in `on` accept writes, and that no other node does."""
    writers = {node.name for node in await ctx.targets(params["on"])}

    async def check_node(node: Node) -> tuple[bool, str]:
        is_writer = node.name in writers
        try:
            accepts = not (await ctx.probe.query(node, _READ_ONLY_QUERY))[0][0]
        except LabError as error:
            if is_writer or not is_conclusive(error):
                raise
            if "FATAL" not in error.what or "the database system is" in error.what:
                return True, error.what
            # A server that refuses each login of pghalab may accept the writes of others.
            raise LabError(error.what, node=node.name, kind="no-answer") from error
        return accepts == is_writer, f"{node.name} {'accepts writes' if accepts else 'is read-only'}"

    # The leader may be another node by the time the check passes, so the text does not name it.
    subject = "the leader" if params["on"] == "leader" else join_words(sorted(writers))
    if not writers:
        text = "no node accepts writes"
    elif len(writers) == 1:
        text = f"only {subject} accepts writes"
    else:
        text = f"only {subject} accept writes"
    return await ctx.per_node("all", text, text, check_node)


_UNUSED_SLOTS_QUERY = """select slot_name, (pg_current_wal_lsn() - restart_lsn)::bigint / 1048576
from pg_replication_slots where not active and restart_lsn is not null order by restart_lsn"""


async def find_unused_slot(probe: ClusterProbe, node: Node) -> tuple[str, int]:
    """Return the leader's inactive replication slot that retains the most WAL, and the size of that WAL in MB."""
    rows = await probe.query(node, _UNUSED_SLOTS_QUERY)
    return (str(rows[0][0]), int(rows[0][1])) if rows else ("", 0)


async def wal_kept(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that the WAL which the leader retains for an inactive replication slot is within `least` and `most` MB."""
    min_size = params.get("least", 0)
    max_size = params.get("most")
    leader = await ctx.probe.leader()
    _, size = await find_unused_slot(ctx.probe, leader)
    expected = f"at least {min_size} MB" if max_size is None else f"at most {max_size} MB"
    ok = min_size <= size and (max_size is None or size <= max_size)
    finding = f"an unused slot keeps {size} MB of WAL" if size else "no unused slot keeps WAL"
    if size and not ok:
        finding += f", but should keep {expected}"
    return [CheckResult("WAL that no client reads", ok, finding, expected, leader.name)]


CHECKS = {
    "setting": CheckType(setting, {"on": ON, "name": TEXT, "value": Param((str, int, float, bool), required=True)}),
    "hba": CheckType(hba, {"on": ON, "has": TEXTS, "without": TEXTS, "managed": FLAG, "only_from": Param((str,))}),
    "login": CheckType(
        login,
        {
            "from": ONE_NODE,
            "to": ONE_NODE,
            "user": Param((str,)),
            "database": Param((str,)),
            "accepted": FLAG,
            "message": Param((str,)),
            "password": Param((str,), choices=("right", "wrong")),
        },
        has_side_effects=True,
    ),
    "replication": CheckType(replication, {"streaming": COUNT}),
    "marker": CheckType(marker, has_side_effects=True),
    "database": CheckType(database, {"on": ON, "name": TEXT}),
    "role": CheckType(role, {"on": ON, "name": TEXT, **dict.fromkeys(_ATTRIBUTES, FLAG)}),
    "relation": CheckType(relation, {"on": ON, "database": TEXT, "name": TEXT, "rows": COUNT}),
    "writes": CheckType(writes, {"on": Param((str, list), required=True, nodes=True)}),
    "wal_kept": CheckType(wal_kept, {"least": COUNT, "most": COUNT}),
}
