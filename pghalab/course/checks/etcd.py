"""Checks of etcd: its members, its quorum, and Patroni's keys."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, Literal
from urllib.parse import urlsplit

from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR
from pghalab.cluster.etcd_ids import TOKEN, compute_member_id
from pghalab.cluster.models import EtcdEndpoint, find_largest_cluster
from pghalab.course.checks.base import (
    COUNT,
    FLAG,
    ON,
    TEXT,
    CheckContext,
    CheckType,
    Param,
    contrast,
    describe_error,
    or_error,
)
from pghalab.course.checks.probe import is_conclusive
from pghalab.course.events import CheckResult
from pghalab.image.node_programs.discovery import LOCAL_HOST_FUNCTION, USE_LOCAL_ETCD
from pghalab.lab.types import LabError, Node
from pghalab.text import format_count, format_size, remove_sequences, truncate

ONE_LEADER = "etcd has one leader"


async def etcd(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that etcd has one leader and one term, and the given numbers of started and healthy members.

    With `quorum: false`, check that fewer members run than a majority.
    """
    nodes = list(ctx.probe.lab.nodes.values())
    answers = await asyncio.gather(*(or_error(ctx.probe.endpoint(node)) for node in nodes))
    answering, members = _select_members(answers)
    missing = []
    for node, answer in zip(nodes, answers, strict=True):
        if isinstance(answer, LabError):
            missing.append(describe_error(answer, node.name))
    waiting = [answer for answer in answers if isinstance(answer, EtcdEndpoint) and answer.waits]
    missing += [f"etcd on {endpoint.node} {endpoint.errors}" for endpoint in waiting]
    missing += [
        f"etcd on {endpoint.node} belongs to another cluster" for endpoint in answering if endpoint not in members
    ]
    if params.get("quorum") is False:
        unanswered = sum(not is_conclusive(answer) for answer in answers)
        return [await _check_quorum_lost(ctx, members, unanswered, missing)]
    results: list[CheckResult] = []
    unreported = missing
    if "members" in params:
        membership = await _check_members(ctx, int(params["members"]), members, missing)
        results.append(membership)
        if not membership.ok:
            unreported = []
    results.append(_check_leader(members, missing))
    if members and ("healthy" in params or "members" in params):
        expected = int(params.get("healthy", params.get("members", 0)))
        results.append(await _check_health(ctx, expected, members, unreported))
    if is_conclusive(*answers):
        return results
    return [replace(result, known=result.ok or _is_contradicted(result, members)) for result in results]


def _select_members(answers: Iterable[EtcdEndpoint | LabError]) -> tuple[list[EtcdEndpoint], list[EtcdEndpoint]]:
    """Return the etcd members that respond, and those among them that belong to the largest cluster."""
    answering = [answer for answer in answers if isinstance(answer, EtcdEndpoint) and answer.member_id]
    largest_cluster = find_largest_cluster(answering)
    return answering, [endpoint for endpoint in answering if largest_cluster in (None, endpoint.cluster_id)]


def _is_contradicted(result: CheckResult, members: Sequence[EtcdEndpoint]) -> bool:
    """Return whether two leaders or terms prove the failure, even if some members could not be checked."""
    several = sum(bool(endpoint.is_leader) for endpoint in members) > 1 or len(_get_terms(members)) > 1
    return result.check == ONE_LEADER and several


def _get_terms(members: Sequence[EtcdEndpoint]) -> list[int]:
    return sorted({endpoint.raft_term for endpoint in members if endpoint.raft_term is not None})


async def _describe_fault(ctx: CheckContext, endpoint: EtcdEndpoint) -> str:
    node = ctx.probe.lab.nodes[endpoint.node]
    try:
        reason = f": {endpoint.errors}" if endpoint.errors else ""
        return "" if await ctx.probe.is_healthy(node) else f"etcd on {node.name} cannot commit{reason}"
    except LabError as error:
        return describe_error(error, node.name)


async def _check_health(
    ctx: CheckContext, expected: int, members: Sequence[EtcdEndpoint], missing: list[str]
) -> CheckResult:
    faults = await asyncio.gather(*(_describe_fault(ctx, endpoint) for endpoint in members))
    unhealthy = [reason for reason in faults if reason]
    healthy = len(members) - len(unhealthy)
    count = f"etcd has {format_count(healthy, 'healthy member')}"
    if healthy < expected:
        count += f", not {expected}"
    finding = "; ".join([count, *unhealthy, *missing])
    return CheckResult("etcd is healthy", healthy >= expected, finding, format_count(expected, "healthy member"))


async def _check_members(
    ctx: CheckContext, expected: int, members: Sequence[EtcdEndpoint], missing: list[str]
) -> CheckResult:
    """Check the number of started members in the member list."""
    check = "etcd has its members"
    expected_text = format_count(expected, "started member")
    if not members:
        return CheckResult(check, False, _explain_no_answer(missing), expected_text)
    listed = await ctx.probe.etcd_members(ctx.probe.lab.nodes[members[0].node])
    started = [member for member in listed if member.started]
    finding = f"etcd has {format_count(len(started), 'started member')}"
    if len(started) != expected:
        finding = "; ".join([f"{finding}, not {expected}", *missing])
    return CheckResult(check, len(started) == expected, finding, expected_text)


async def _check_quorum_lost(
    ctx: CheckContext, members: Sequence[EtcdEndpoint], unanswered: int, missing: list[str]
) -> CheckResult:
    check = "etcd has lost its quorum"
    expected = "fewer running members than a majority"
    if not members:
        return CheckResult(check, False, _explain_no_answer(missing), expected, known=False)
    total = len(await ctx.probe.etcd_members(ctx.probe.lab.nodes[members[0].node]))
    lost = len(members) + unanswered <= total // 2
    finding = f"{len(members)} of {total} members are running"
    if unanswered:
        finding += f", {unanswered} did not answer"
    return CheckResult(check, lost, finding, expected, known=lost or len(members) > total // 2)


MemberState = Literal["stopped", "empty", "expected", "replaced", "outside", "encrypted"]
_WAL_DIR = f"{ETCD_MEMBER_DIR}/wal"
"""Exists once a member has joined. A refused member leaves only other files beside it."""


async def etcd_member(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check the state of a node's member in the member list of the others.

    - `stopped`: it has run before and is stopped.
    - `empty`: it is stopped and its data is deleted.
    - `expected`: it was added but never started.
    - `replaced`: it was added to an existing cluster and has started.
    - `outside`: etcd runs on the node, but has not joined the cluster.
    - `encrypted`: members and clients reach it with TLS.
    """
    state: MemberState = params["state"]
    answers = await asyncio.gather(*(or_error(ctx.probe.endpoint(node)) for node in ctx.probe.lab.nodes.values()))
    _, members = _select_members(answers)
    if not members:
        raise LabError("no etcd member answers", kind="no-answer")
    listed = await ctx.probe.etcd_members(ctx.probe.lab.nodes[members[0].node])

    async def check_node(node: Node) -> tuple[bool, str]:
        if state == "outside":
            await ctx.probe.endpoint(node)
            joined = any(endpoint.node == node.name for endpoint in members)
            return not joined, f"etcd on {node.name} has {'' if joined else 'not '}joined the cluster"
        names = (node.name, node.address)
        member = next(
            (member for member in listed if any(urlsplit(url).hostname in names for url in member.peer_urls)), None
        )
        if member is None:
            return False, f"etcd has no member for {node.name}"
        if not member.started:
            return state == "expected", f"the member on {node.name} was added but never started"
        if state == "encrypted":
            urls = sorted((*member.peer_urls, *member.client_urls))
            return all(url.startswith("https://") for url in urls), f"the member's URLs are {', '.join(urls)}"
        is_running = any(process.name == "etcd" for process in await ctx.probe.processes(node))
        if state in ("stopped", "empty") and member.client_urls and not is_running:
            has_data = bool(await ctx.probe.find_existing(node, [_WAL_DIR]))
            description = "is stopped" if has_data else "is stopped and has no data"
            return state == "stopped" or not has_data, f"the member on {node.name} {description}"
        founder = member.member_id == compute_member_id(f"http://{node.address}:2380", TOKEN)
        description = "is a founding member" if founder else "was added later"
        if is_running:
            description += " and is running"
        return state == "replaced" and not founder, f"{node.name} {description}"

    expected = f"the etcd member {_STATES[state]}"
    return await ctx.per_node(params.get("on"), expected, expected, check_node)


_STATES: Mapping[MemberState, str] = {
    "stopped": "is stopped",
    "empty": "is stopped, without data",
    "expected": "was added but not started",
    "replaced": "was added to the existing cluster and started",
    "outside": "has not joined",
    "encrypted": "has only https URLs",
}


def _explain_no_answer(missing: list[str]) -> str:
    return "; ".join(missing[:3]) or "no etcd member answers"


def _check_leader(members: Sequence[EtcdEndpoint], missing: list[str]) -> CheckResult:
    check = ONE_LEADER
    expected = "one leader, one term"
    if not members:
        return CheckResult(check, False, _explain_no_answer(missing), expected)
    leaders = [endpoint.node for endpoint in members if endpoint.is_leader]
    terms = _get_terms(members)
    if not leaders:
        finding = "etcd has no leader"
    elif len(leaders) == 1:
        finding = f"{leaders[0]} is the leader"
    else:
        finding = f"{' and '.join(leaders)} are leaders"
    if terms:
        noun = "term" if len(terms) == 1 else "terms"
        finding += f" in {noun} {', '.join(map(str, terms))}"
    return CheckResult(check, len(leaders) == 1 and len(terms) == 1, finding, expected)


async def dcs_key(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that a key of Patroni exists or not, equals a value, or contains a text."""
    key = str(params["key"])
    present = params.get("present", True)
    part = str(params.get("contains", ""))
    if part:
        expected = f"contains {part}"
    elif "equals" in params:
        expected = f"= {params['equals']}"
    elif present:
        expected = "present"
    else:
        expected = "absent"
    value = (await ctx.probe.dcs()).get(key)
    exists = value is not None
    is_equal = "equals" not in params or value == str(params["equals"])
    ok = exists == present and is_equal and part in (value or "")
    finding = f"etcd has no key `{key}`" if value is None else f"the key `{key}` is {truncate(value, 60) or 'empty'}"
    if exists and not is_equal:
        finding += f", not {params['equals']}"
    elif value is not None and part not in value:
        finding = f"the key `{key}` does not contain {part}"
    check = f"Patroni's key `{key}` in etcd" if present else f"Patroni's key `{key}` is gone from etcd"
    return [CheckResult(check, ok, finding, expected)]


async def etcd_key(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that every running etcd member has this value for a key, with or without a quorum."""
    key = str(params["key"])
    expected = str(params["equals"])
    # The probe fetches each prefix only once.
    folder = key[: key.rfind("/") + 1] or key

    silent: list[str] = []

    async def fetch_value(node: Node) -> str | None:
        try:
            if (await ctx.probe.endpoint(node)).waits:
                return None
            # A value that was piped into etcdctl ends with a newline.
            return (await ctx.probe.local_keys(node, folder)).get(key, "").rstrip("\n")
        except LabError as error:
            if not is_conclusive(error):
                silent.append(describe_error(error, node.name))
            return None

    answers = await asyncio.gather(*map(fetch_value, ctx.probe.lab.nodes.values()))
    values = sorted({value or "missing" for value in answers if value is not None})
    if not values:
        finding = "no etcd member answers"
    elif values == ["missing"]:
        finding = f"etcd has no key {key}"
    elif len(values) == 1:
        finding = f"the key {key} is {contrast(values[0], expected)}"
    else:
        finding = f"the members disagree on the key {key}: {' and '.join(values)}"
    ok = values == [expected] and not silent
    conclusive = not silent or bool(set(values) - {expected})
    return [CheckResult(f"the etcd key {key}", ok, "; ".join([finding, *sorted(silent)]), expected, known=conclusive)]


_SIZES = (
    f"{LOCAL_HOST_FUNCTION}\ncurl -sf -m 2 http://$(local_host 2379):2379/metrics | "
    "awk '/^(etcd_mvcc_db_total_size_in_bytes|etcd_server_quota_backend_bytes) / { printf \"%s %.0f\\n\", $1, $2 }'"
)


async def etcd_space(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that etcd has no NOSPACE alarm, and that each member uses at most half of its backend quota.

    With `full`, check that it has the alarm instead.
    """
    view = await ctx.probe.etcd_view()
    full = "NOSPACE" in view.alarms
    if full:
        finding = "etcd has the alarm NOSPACE"
    elif view.alive:
        finding = "etcd has no alarm"
    else:
        finding = "no etcd member answers"
    if params.get("full"):
        return [CheckResult("etcd's database is full", full, finding, "full")]

    async def check_node(node: Node) -> tuple[bool, str]:
        _, out = await ctx.probe.command(node, _SIZES)
        sizes = [int(line.split()[1]) for line in out.splitlines()]
        if len(sizes) != 2:
            raise LabError(f"etcd on {node.name} reports no size", kind="no-answer")
        used, limit = sizes
        finding = f"etcd uses {format_size(used)} of {format_size(limit)}"
        if used > limit / 2:
            return False, f"{finding}, which is more than half"
        return True, finding

    expected = "at most half of the limit"
    return [
        CheckResult("etcd accepts writes", bool(view.alive) and not full, finding, "no alarm"),
        *await ctx.per_node("all", "etcd's database has room", expected, check_node),
    ]


_READ_VALUES = f"{USE_LOCAL_ETCD}\netcdctl get '' --prefix --print-value-only --consistency=s --command-timeout=3s"


async def etcd_read(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that the user has read a key: a line of the step's output equals any value that is stored in etcd."""
    printed = {line.strip() for line in remove_sequences(ctx.output or "").splitlines()}

    async def check_node(node: Node) -> tuple[bool, str]:
        status, values = await ctx.probe.command(node, _READ_VALUES, user="postgres")
        if status:
            return False, f"etcd on {node.name} does not answer"
        if any(value.strip() in printed for value in values.splitlines() if value.strip()):
            return True, "the value was read"
        return False, "no command has printed the value of a key yet"

    return await ctx.per_node(params.get("on"), "a key is read from etcd", "a value that etcd stores", check_node)


CHECKS = {
    "etcd_read": CheckType(etcd_read, {"on": ON}),
    "etcd_space": CheckType(etcd_space, {"full": FLAG}),
    "etcd": CheckType(etcd, {"members": COUNT, "healthy": COUNT, "quorum": FLAG}, needs_program="etcd"),
    "etcd_member": CheckType(
        etcd_member, {"on": ON, "state": Param((str,), required=True, choices=tuple(_STATES))}, needs_program="etcd"
    ),
    "dcs_key": CheckType(
        dcs_key, {"key": TEXT, "equals": Param((str, int)), "contains": Param((str,)), "present": FLAG}
    ),
    "etcd_key": CheckType(etcd_key, {"key": TEXT, "equals": TEXT}),
}
