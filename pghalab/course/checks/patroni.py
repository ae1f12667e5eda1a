"""Checks of Patroni: members, replication and dynamic configuration."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Mapping, Sequence
from typing import Any
from urllib.parse import urlsplit

from pghalab.cluster.patroni import PREFIX, compute_replay_lag, get_role, get_state, parse_dcs
from pghalab.course.checks.base import (
    COUNT,
    ON,
    VALUES,
    CheckContext,
    CheckType,
    Param,
    describe_error,
    or_error,
)
from pghalab.course.checks.nodes import describe_value_differences, format_value
from pghalab.course.checks.patroni_start_order import read_start_context
from pghalab.course.checks.probe import is_conclusive
from pghalab.course.events import CheckResult
from pghalab.lab.types import LabError, Node
from pghalab.text import format_count, join_words

_ROLE_PHRASES = {"leader": "is the leader", "replica": "is a replica", "uninitialized": "has no data"}


async def patroni(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check the role and state that each node's REST API reports; a streaming replica counts as running too.

    A lesson can expect the role `member`, which accepts either a leader or a streaming replica. It does not accept a
    member that publishes another node's address in etcd.
    """
    expected_role = params.get("role")
    expected_state = params.get("state")

    async def check_node(node: Node) -> tuple[bool, str]:
        status = await ctx.probe.patroni(node)
        states = {str(status.get("state")), get_state(status)}
        if expected_role == "member":
            healthy_state = "running" if get_role(status) == "leader" else "streaming"
            has_role = get_state(status) == healthy_state
            if has_role and (problem := await _describe_copied_address(ctx, [node])):
                return False, problem
        else:
            has_role = expected_role is None or get_role(status) == expected_role
        return has_role and (expected_state is None or expected_state in states), _describe_member(node.name, status)

    role_text = "leader or streaming replica" if expected_role == "member" else expected_role
    expected = ", ".join(word for word in (role_text, expected_state) if word) or "answers"
    check = f"Patroni reports {expected}" if role_text or expected_state else "Patroni answers"
    return await ctx.per_node(params.get("on", "data"), check, expected, check_node)


def _describe_member(name: str, status: Mapping[str, Any]) -> str:
    role = get_role(status)
    return f"{name} {_ROLE_PHRASES.get(role, f'has the role {role}')} ({get_state(status)})"


async def _describe_copied_address(ctx: CheckContext, nodes: Sequence[Node]) -> str:
    """Return which member publishes another node's address in etcd; empty if none does, or etcd does not answer.

    Such a member streams like any other, but the replicas cannot follow it once it is the leader.
    """
    keys = await or_error(ctx.probe.dcs())
    if isinstance(keys, LabError):
        return ""
    for node in nodes:
        hosts = _list_published_hosts(keys.get(f"members/{node.name}", "{}"))
        for other in ctx.probe.data_nodes():
            if other.name != node.name and hosts & {other.name, other.address}:
                return f"Patroni on {node.name} announces an address of {other.name}, until it reloads a corrected file"
    return ""


def _list_published_hosts(member_key: str) -> set[str | None]:
    try:
        member = json.loads(member_key)
        return {urlsplit(member.get(name, "")).hostname for name in ("api_url", "conn_url")}
    except (ValueError, AttributeError):
        return set()


async def cluster(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that the cluster has one leader, one timeline and this number of streaming replicas."""
    nodes = ctx.probe.data_nodes()
    streaming = int(params.get("streaming", len(nodes) - 1))
    statuses = await asyncio.gather(*(or_error(ctx.probe.patroni(node)) for node in nodes))
    answers = dict(zip((node.name for node in nodes), statuses, strict=True))
    answering = {name: answer for name, answer in answers.items() if isinstance(answer, Mapping)}
    finding = "; ".join(
        describe_error(answer, name) if isinstance(answer, LabError) else _describe_member(name, answer)
        for name, answer in answers.items()
    )
    leaders = [name for name, status in answering.items() if get_role(status) == "leader"]
    replicas = [name for name, status in answering.items() if status.get("replication_state") == "streaming"]
    timelines_by_node = await _read_timelines(ctx, {name: answering[name] for name in (*leaders, *replicas)})
    timelines = set(timelines_by_node.values())
    all_checked = is_conclusive(*answers.values())
    idle = [name for name in answers if name not in (*leaders, *replicas)]
    fault = _summarize_problem(len(answering), len(leaders), len(replicas), streaming, idle)
    if all_checked and fault:
        finding = f"{fault}; {finding}"
    if len(timelines) > 1:
        finding += f"; {_describe_timelines(timelines_by_node)}"
    ok = len(leaders) == 1 and len(replicas) == streaming and len(timelines) == 1
    if ok and (problem := await _describe_copied_address(ctx, nodes)):
        ok = False
        finding = problem
    expected = f"one leader, {format_count(streaming, 'streaming replica')}, one timeline"
    conclusive = all_checked or len(leaders) > 1 or len(timelines) > 1
    results = [CheckResult("the cluster is replicating", ok, finding, expected, known=conclusive)]
    if "max_lag" in params:
        replica_statuses = {name: answering[name] for name in replicas}
        leader_statuses = [answering[name] for name in leaders]
        results.append(_check_lag(replica_statuses, leader_statuses, params["max_lag"]))
    return results


async def _read_timelines(ctx: CheckContext, statuses: Mapping[str, Mapping[str, Any]]) -> dict[str, int | None]:
    """Return the timeline of the leader, and of each streaming replica whose timeline is known.

    The REST API of a replica reports one only if pg_hba.conf allows a local replication login, which a cluster does not
    need. The member's key in etcd has the timeline that PostgreSQL is receiving.
    """
    timelines = {name: status.get("timeline") for name, status in statuses.items()}
    missing = [name for name, status in statuses.items() if timelines[name] is None and get_role(status) != "leader"]
    if not missing:
        return timelines
    keys = await or_error(ctx.probe.dcs())
    dcs = parse_dcs({} if isinstance(keys, LabError) else {PREFIX + key: value for key, value in keys.items()})
    timelines |= {member.name: member.timeline for member in dcs.members if member.name in missing}
    return {name: timeline for name, timeline in timelines.items() if timeline is not None or name not in missing}


def _describe_timelines(timelines: Mapping[str, int | None]) -> str:
    names: dict[str, list[str]] = {}
    for name, timeline in timelines.items():
        names.setdefault("no timeline" if timeline is None else f"timeline {timeline}", []).append(name)
    return ", ".join(f"{timeline} on {join_words(members)}" for timeline, members in names.items())


def _summarize_problem(members: int, leaders: int, streaming: int, expected: int, idle: Sequence[str]) -> str:
    """Summarise what is wrong with these counts of members; empty if nothing is.

    The summary starts the check's message, because a shortened message shows only its first part. `expected` is the
    expected number of streaming replicas, and `idle` are the servers that are neither the leader nor streaming.
    """
    if leaders != 1:
        return f"{leaders} members are leaders" if leaders else "the cluster has no leader"
    if streaming == expected:
        return ""
    if members == 1:
        return "the replicas are missing"
    if streaming == 0:
        return "no replica is streaming"
    if streaming < expected and len(idle) == 1:
        return f"{idle[0]} is not streaming"
    if streaming == 1:
        return "1 replica is streaming"
    return f"{streaming} replicas are streaming"


def _check_lag(
    replicas: Mapping[str, Mapping[str, Any]], leaders: Sequence[Mapping[str, Any]], max_lag: int
) -> CheckResult:
    """Check the lag of the replicas; an unknown lag fails the check."""
    lags = {
        name: compute_replay_lag(leaders[0], status) if len(leaders) == 1 else None for name, status in replicas.items()
    }
    lag_texts = [
        f"the lag of {name} is unknown" if lag is None else f"{name} is {lag} bytes behind"
        for name, lag in lags.items()
    ]
    keep_up = bool(lags) and all(lag is not None and lag <= max_lag for lag in lags.values())
    return CheckResult(
        "the replicas are keeping up",
        keep_up,
        ", ".join(lag_texts) or "no replica is streaming",
        f"at most {max_lag} bytes behind",
    )


async def config(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check values of the dynamic configuration; null means "not set", and lists may have more entries."""
    values: Mapping[str, Any] = params["values"]
    wrong = describe_value_differences(await ctx.probe.config(), values, more=True)
    expected = ", ".join(f"{key}: {format_value(value)}" for key, value in values.items())
    return [CheckResult("the dynamic configuration", not wrong, wrong or "correct", expected)]


async def failover(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that the former leader is down and another member is the leader."""
    situation = await read_start_context(ctx.probe)
    down = [
        member.name
        for member in situation.members
        if member.data == "primary" and not member.patroni_runs and member.name != situation.leader
    ]
    finding = f"{situation.leader} is the leader" if situation.leader else "the cluster has no leader"
    if down:
        finding += f"; former leader down: {', '.join(down)}"
    else:
        finding += "; no former leader is down"
    errors = [member.reason for member in situation.members if member.data == "unknown"]
    ok = bool(down and situation.leader)
    conclusive = bool(down) or not errors
    expected = "a failover"
    return [CheckResult("another server has taken over", ok, "; ".join([finding, *errors]), expected, known=conclusive)]


CHECKS = {
    "patroni": CheckType(
        patroni,
        {
            "on": ON,
            "role": Param((str,), choices=("leader", "standby_leader", "replica", "member")),
            "state": Param((str,)),
        },
        needs_program="patroni",
    ),
    "cluster": CheckType(cluster, {"streaming": COUNT, "max_lag": COUNT}, needs_program="patroni"),
    "config": CheckType(config, {"values": VALUES}),
    "failover": CheckType(failover),
}
