"""Checks of running processes, and that a service does not exit soon after its start.

A service is etcd, Patroni or PostgreSQL on a node.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import PurePosixPath
from typing import Any
from urllib.parse import urlsplit

from pghalab.cluster.models import EtcdEndpoint, find_largest_cluster
from pghalab.cluster.patroni import get_role
from pghalab.cluster.tables import format_age
from pghalab.course.checks.base import FLAG, ON, TEXT, CheckContext, CheckType, Param
from pghalab.course.checks.probe import LABELS, ClusterProbe, Process
from pghalab.course.checks.program_logs import LOGS, fetch_logs, find_last_error, format_log_excerpt, read_exit
from pghalab.course.events import CheckResult
from pghalab.lab.types import LabError, Node

STABLE_AFTER = {"etcd": 3, "patroni": 12, "postgres": 3}
"""Seconds after which a process counts as running although it is not answering yet.

With wrong files, etcd exits within a second and Patroni in its first loop, about three seconds after the start, or
later on a busy machine.
"""
_PATRONI_STABLE_AFTER_SECONDS = 60
"""Seconds after which Patroni counts as running if it has never answered, which is normal without etcd."""
_STARTING = STABLE_AFTER | {"patroni": _PATRONI_STABLE_AFTER_SECONDS}
"""Seconds after the start within which a service may still become ready by itself."""
_FIRST_LOOP_SECONDS = 3
"""Seconds until Patroni's first loop, in which it compares the system identifiers and may exit."""
_UNFINISHED = (
    "initializing new cluster",
    "running custom bootstrap script",
    "starting after custom bootstrap",
    "initdb failed",
)
"""States in which Patroni is still creating its cluster and exits if that fails (patroni/ha.py: bootstrap)."""
_MEMORY = (
    "cd /sys/fs/cgroup && cat memory.events memory.max memory/memory.oom_control memory/memory.limit_in_bytes "
    "2> /dev/null; true"
)
"""Prints the container's counter of killed processes and its limit, with cgroup v2 or v1."""


async def service(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that a service runs and stays running; if it has stopped, the result quotes its logs."""
    name = str(params["name"])
    user = params.get("user")
    label = LABELS[name]
    logs = list(LOGS[name])
    if "log" in params:
        logs.insert(0, str(params["log"]))
    starting: set[str] = set()

    async def check_node(node: Node) -> tuple[bool, str]:
        processes = [process for process in await ctx.probe.processes(node) if process.name == name]
        if not processes:
            return False, await _describe_stop(ctx.probe, node, name, logs)
        oldest = max(processes, key=lambda process: process.age)
        if user and user not in {process.user for process in processes}:
            return False, f"{label} is running as {oldest.user} on {node.name}, not as {user}"
        if await _is_ssh_command(ctx.probe, node, oldest):
            return False, (
                f"{label} on {node.name} is attached to your `ssh`, so it would stop with it. "
                f"Stop it with `ssh {node.name} pkill -x {name}`, and start it again with `>` and `&` inside the quotes"
            )
        if oldest.age < _STARTING[name]:
            starting.add(node.name)
        if name == "etcd":
            return await _check_etcd(ctx.probe, node, oldest)
        if name == "patroni":
            return await _check_patroni(ctx.probe, node, oldest)
        return await _check_postgres(ctx.probe, node, oldest)

    expected = f"running as {user} for several seconds" if user else "running for several seconds"
    results = await ctx.per_node(params.get("on"), f"{label} is running", expected, check_node)
    return [replace(result, begins=not result.ok and result.node in starting) for result in results]


async def _is_ssh_command(probe: ClusterProbe, node: Node, process: Process) -> bool:
    """Return whether a process is the command of an SSH session, instead of running in the background."""
    parent = await probe.read(node, f"cat /proc/$(ps -o ppid= -p {process.pid} | tr -d ' ')/comm 2> /dev/null || true")
    return parent.startswith("sshd")


def _check_age(name: str, node: Node, process: Process, detail: str, seconds: int = 0) -> tuple[bool, str]:
    """Return whether a service that is not ready yet passes the check anyway, and the message for the result.

    It passes once its process has run for `seconds`, by default for the service's time in `STABLE_AFTER`.
    """
    if process.age >= (seconds or STABLE_AFTER[name]):
        return True, f"{LABELS[name]} is running on {node.name}; {detail}"
    return False, f"{LABELS[name]} was started {process.age} s ago on {node.name}; {detail}"


async def _check_etcd(probe: ClusterProbe, node: Node, process: Process) -> tuple[bool, str]:
    try:
        endpoint = await probe.endpoint(node)
    except LabError:
        return _check_age("etcd", node, process, "it is not answering yet")
    if endpoint.waits:
        # It has read its files and serves the other members. Errors in either would have stopped it.
        problem = await _describe_separate_cluster(probe, node, endpoint)
        return not problem, problem or f"etcd is running on {node.name} and {endpoint.errors}"
    if endpoint.errors or not endpoint.member_id:
        return _check_age("etcd", node, process, endpoint.errors or "it is not answering yet")
    problem = await _describe_unexpected_cluster(probe, node, endpoint)
    return not problem, problem or f"etcd is running on {node.name} and answering"


async def _describe_unexpected_cluster(probe: ClusterProbe, node: Node, endpoint: EtcdEndpoint) -> str:
    """Return why a running member does not belong to this lab's cluster, or an empty string.

    Its member list must contain most of the lab's nodes, and it must have the cluster ID of the other members.
    """
    nodes = probe.lab.nodes.values()
    hosts = {host for lab_node in nodes for host in probe.list_hosts(lab_node)}
    listed = await probe.etcd_members(node)
    ours = [member for member in listed if any(urlsplit(url).hostname in hosts for url in member.peer_urls)]
    if len(ours) <= len(nodes) // 2:
        return (
            f"etcd on {node.name} did not read the course's configuration: its cluster includes only "
            f"{len(ours)} of this lab's {len(nodes)} nodes"
        )
    return await _describe_separate_cluster(probe, node, endpoint)


async def _describe_separate_cluster(probe: ClusterProbe, node: Node, endpoint: EtcdEndpoint) -> str:
    """Return an error if most other members belong to another cluster, else an empty string."""
    nodes = probe.lab.nodes.values()
    answers = await asyncio.gather(*(probe.endpoint(lab_node) for lab_node in nodes), return_exceptions=True)
    largest_cluster = find_largest_cluster(answer for answer in answers if isinstance(answer, EtcdEndpoint))
    if largest_cluster and endpoint.cluster_id != largest_cluster:
        return f"etcd on {node.name} belongs to cluster {endpoint.cluster_id}, the other members to {largest_cluster}"
    return ""


async def _check_patroni(probe: ClusterProbe, node: Node, process: Process) -> tuple[bool, str]:
    try:
        status = await probe.patroni(node)
    except LabError:
        return _check_age("patroni", node, process, "it is not answering yet", _PATRONI_STABLE_AFTER_SECONDS)
    state = str(status.get("state") or "in an unknown state")
    unlocked = get_role(status) == "leader" and bool(status.get("cluster_unlocked"))
    if state in _UNFINISHED:
        return False, f"Patroni on {node.name} is not ready: {state}"
    if unlocked and process.age < _PATRONI_STABLE_AFTER_SECONDS:
        return False, f"Patroni on {node.name} is not ready: the cluster has no leader yet, and PostgreSQL is {state}"
    if state == "running" and process.age >= _FIRST_LOOP_SECONDS:
        return True, f"Patroni is running on {node.name} and answering"
    return _check_age("patroni", node, process, f"its PostgreSQL is {state}")


async def _check_postgres(probe: ClusterProbe, node: Node, process: Process) -> tuple[bool, str]:
    try:
        await probe.query(node, "select 1")
    except LabError as error:
        # A refusal by pg_hba proves that the server runs. One that is starting or stopping is not ready.
        if "FATAL" not in error.what or "the database system is" in error.what:
            return False, f"PostgreSQL on {node.name} does not accept connections: {error.what}"
    return True, f"PostgreSQL is running on {node.name} and accepting connections"


async def describe_oom_kills(probe: ClusterProbe, node: Node) -> str:
    """Return how many processes the kernel has killed on a node for lack of memory; empty if it has counted none."""
    _, out = await probe.command(node, _MEMORY)
    kills = re.search(r"^oom_kill ([1-9]\d*)$", out, re.MULTILINE)
    if kills is None:
        return ""
    # Without a limit, cgroup v2 has `max`, and v1 a number of 19 digits.
    limit = re.search(r"^\d{1,15}$", out, re.MULTILINE)
    processes = "1 process" if kills[1] == "1" else f"{kills[1]} processes"
    text = f"the kernel has killed {processes} since the node started"
    return f"{text} (limit: {int(limit[0]) // 2**20} MB)" if limit else text


async def _describe_stop(probe: ClusterProbe, node: Node, name: str, paths: Sequence[str]) -> str:
    """Return the error with which a service has exited, or else what the kernel and its newest log show."""
    if (ended := await read_exit(probe, node, name)) is not None:
        return f"{LABELS[name]} on {node.name} {ended.describe()}"
    kills, logs = await asyncio.gather(describe_oom_kills(probe, node), fetch_logs(probe, node, paths))
    findings = [f"{LABELS[name]} is not running on {node.name}"]
    if kills:
        findings.append(f"the node ran out of memory: {kills}")
    for log in logs:
        if line := find_last_error(log.text):
            findings.append(
                f"{PurePosixPath(log.path).name}, {format_age(log.age)} ago: “{format_log_excerpt(probe, line)}”"
            )
            break
    return "; ".join(findings)


async def job(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that a process of postgres whose command line starts with `command` runs, or does not."""
    command = str(params["command"])
    running = bool(params.get("running", True))
    # Without the path and the interpreter: `writer run`.
    name = _name_job(command.rpartition("/")[2])

    async def check_node(node: Node) -> tuple[bool, str]:
        processes = await ctx.probe.processes(node)
        is_running = any(process.user == "postgres" and process.line.startswith(command) for process in processes)
        return is_running == running, f"{name} {'is running' if is_running else 'is not running'} on {node.name}"

    expected = "running" if running else "not running"
    check = f"{name} {'is running' if running else 'is not running'}"
    return await ctx.per_node(params.get("on"), check, expected, check_node)


def _name_job(command: str) -> str:
    """Return the name of a background job for messages, which is usually its command.

    The test client `writer` is called “the writer” instead, because the learner never types its command line.
    """
    if command in ("writer run", "writer run --name writer"):
        return "the writer"
    name = command.removeprefix("writer run --name ")
    return f"`{command}`" if name == command else f"the writer `{name}`"


CHECKS = {
    "service": CheckType(
        service,
        {
            "on": ON,
            "name": Param((str,), required=True, choices=tuple(LABELS)),
            "user": Param((str,)),
            "log": Param((str,)),
        },
    ),
    "job": CheckType(job, {"on": ON, "command": TEXT, "running": FLAG}, describes_script=True),
}
