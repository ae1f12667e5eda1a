"""Make the nodes answer, and start or wake the etcd members and Patroni instances that already have data.

Starting also removes added firewall rules, but deletes no data and gives no server another role. The last leader starts
first, so that no row is lost.
"""

from __future__ import annotations

import asyncio
import math
import shlex
import time
from collections.abc import Collection, Mapping, Sequence
from contextlib import aclosing
from functools import partial
from typing import Any, Final

from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR, PATRONI_MARKER_PATH
from pghalab.cluster.patroni import SCOPE
from pghalab.cluster.services import find_services, get_last_services
from pghalab.course.checks.base import or_error
from pghalab.course.checks.patroni_start_order import read_start_context
from pghalab.course.checks.stuck_programs import quote_stuck_programs
from pghalab.course.diagnostics.base import UNKNOWN, query_nodes, result_or_unknown
from pghalab.course.models import Step
from pghalab.course.running.evaluator import CONNECT_TIMEOUT_SECONDS, StepEvaluator
from pghalab.course.running.intended_faults import IntendedFaults, Service
from pghalab.course.running.start_order_guard import (
    ANSWER_TIMEOUT_SECONDS,
    LEADER_TIMEOUT_SECONDS,
    RETRY_EVERY,
    decide_nodes,
)
from pghalab.course.running.wait_notice import report_wait
from pghalab.course.running.wait_watcher import ShowWait, StalledError, WaitWatcher
from pghalab.image.node_programs.discovery import USE_LOCAL_ETCD
from pghalab.image.node_programs.paths import PATRONI_YAML, PGDATA
from pghalab.lab.polling import poll
from pghalab.lab.speed import Deadline
from pghalab.lab.types import Container, LabError, Node, ReportLine, ReportText, User, report_nothing
from pghalab.text import join_words

_COMMAND_SECONDS: Final = 20.0
_SETTLE_SECONDS: Final = 3.0
"""Seconds after which a service that was started is listed among the processes."""
_REACHABLE: Final = ("up", "connecting")
# The end of a step kills the processes that have its PGHALAB_RUN variable, but services must keep running.
_DETACHED: Final = "env -u PGHALAB_RUN setsid nohup"
_START_ETCD: Final = f"""if [ -d {ETCD_MEMBER_DIR} ] && ! pgrep -x etcd > /dev/null; then
  {_DETACHED} etcd --config-file /pgha/config/etcd.yaml > /var/log/etcd/etcd-standalone.log 2>&1 < /dev/null &
  echo "started etcd"
fi"""
_START_PATRONI: Final = f"""{_DETACHED} patroni {PATRONI_YAML} > /var/log/patroni/patroni.out 2>&1 < /dev/null &
echo started Patroni"""

# An old leader that woke up would accept writes beside the new one. Patroni starts a killed server in the right role.
_WAKE: Final = """postmaster=$(pgrep -ox postgres)
if pgrep -x patroni > /dev/null && pgrep -r T -x postgres | grep -qx "$postmaster"; then
  pkill -KILL -x postgres && echo "killed PostgreSQL, which was frozen, so that Patroni restarts it"
fi
for name in etcd patroni postgres; do
  pids=$(pgrep -r T -x $name) && kill -CONT $pids && echo "woke $name, which was frozen"
done"""

_REMOVED: Final = "removed an incomplete database"
# While Patroni creates a cluster, its key `initialize` in etcd is empty. Later, it has the id of the data. The
# arguments are Patroni's logs.
_REMOVE_INCOMPLETE: Final = f"""{USE_LOCAL_ETCD}
key=/pgha/{SCOPE}/initialize
if [ ! -e {PATRONI_MARKER_PATH} ] && ! pgrep -x 'patroni|postgres|initdb' > /dev/null &&
  grep -qs 'trying to bootstrap a new cluster' "$@" < /dev/null &&
  [ "$(etcdctl --command-timeout=5s get "$key" 2> /dev/null)" = "$key" ]; then
  rm -rf {PGDATA} && etcdctl --command-timeout=5s del "$key" > /dev/null && echo "{_REMOVED}"
fi"""
# Patroni refuses to start while the address in its member key answers, which may be that of another server.
_STOP_REPLICA: Final = f"""{USE_LOCAL_ETCD}
leader=$(etcdctl --command-timeout=5s get --print-value-only /pgha/{SCOPE}/leader)
if [ -n "$leader" ] && [ "$leader" != "$HOSTNAME" ] &&
  ! curl -sf -m 2 $(local_host 8008):8008/primary > /dev/null; then
  killall -qw patroni && echo "stopped Patroni, which may have read an unfinished patroni.yaml"
  etcdctl --command-timeout=5s del /pgha/{SCOPE}/members/$HOSTNAME > /dev/null
fi"""
_SERVER_QUERY: Final = "select system_identifier::text, pg_is_in_recovery() from pg_control_system()"


class ServiceError(LabError):
    """Patroni cannot start on a node, because etcd or the server that must start first is unavailable."""

    def __init__(self, what: str, *, is_stall: bool = False) -> None:
        super().__init__(what)
        self.is_stall = is_stall


async def revive_nodes(evaluator: StepEvaluator, report: ReportText, without: Collection[str] = ()) -> list[str]:
    """Create the missing nodes of a lab that has data, start the stopped ones, and restart those that do not answer.

    Return their names; raises LabError. The nodes in `without` may stay unreachable.
    """
    lab = evaluator.lab
    containers = await lab.containers()
    states = {container.state for container in containers}
    if states == {"absent"} and not await lab.data_created():
        return []

    def report_text(line: ReportLine) -> None:
        # A message without text only moves a progress bar.
        if str(line).strip():
            report(str(line).rstrip("\n"))

    stopped = [container.name for container in containers if _needs_start(container)]
    # Only `up` connects a container to the network again.
    unplugged = [container.name for container in containers if not container.address and container.name not in without]
    if "absent" in states or set(unplugged) - set(stopped):
        await lab.up(report_text)
    elif stopped:
        await lab.start(report_text)
    nodes = [node for node in lab.nodes.values() if node.name not in without]
    if mute := await _list_mute_nodes(evaluator, nodes, report):
        report(f"{join_words(mute)} cannot be reached, and will be restarted")
        await lab.restart(report_text, nodes=mute)
    return [name for name in lab.nodes if name in (*stopped, *unplugged, *mute)]


def _needs_start(container: Container) -> bool:
    """Return whether a node is not running, is of another release, or lacks its published SSH port."""
    if container.state != "running" or container.outdated:
        return True
    return bool(container.address) and container.ssh_port is None


async def _list_mute_nodes(evaluator: StepEvaluator, nodes: Sequence[Node], report: ReportText) -> list[str]:
    """Return the nodes that answer no command for `CONNECT_TIMEOUT_SECONDS`, which is longer on a slow machine."""

    async def list_mute() -> list[str]:
        async with aclosing(evaluator.new_probe()) as probe:
            answers = await query_nodes(nodes, probe.processes)
        return [node.name for node, answer in answers.items() if answer is UNKNOWN]

    if not await list_mute():
        return []
    # A firewall rule can block SSH, and removing it costs no failover. No lesson needs such a rule.
    await evaluator.lab.remove_firewall_rules(lambda line: report(str(line)))
    deadline = Deadline(CONNECT_TIMEOUT_SECONDS, evaluator.lab.speed)
    return await poll(list_mute, deadline, RETRY_EVERY, until=lambda names: not names)


async def start_services(
    evaluator: StepEvaluator,
    report: ReportText,
    without: Collection[str],
    faults: IntendedFaults,
) -> bool:
    """Wake and start the services of the running nodes, and return whether there were any; raises LabError.

    Patroni starts although the nodes in `without` are unreachable. Rows that exist only there may be lost.
    """
    has_changed = False

    def report_change(line: ReportLine) -> None:
        nonlocal has_changed
        has_changed = True
        report(str(line))

    if not any(container.state == "running" for container in await evaluator.lab.containers()):
        return False
    if not faults.keeps_firewall_rules:
        with report_wait(report, "Checking the firewall rules of the nodes"):
            await evaluator.lab.remove_firewall_rules(report_change)
    nodes = [node for node in evaluator.lab.nodes.values() if node.link in _REACHABLE]
    with report_wait(report, "Checking whether a service is frozen, or etcd has stopped"):
        if not faults.keeps_frozen:
            has_changed |= bool(await _run_on_all(nodes, _WAKE, report, user="root"))
        members = [node for node in nodes if not faults.keeps_stopped(Service("etcd", node.name))]
        has_changed |= bool(await _run_on_all(members, _START_ETCD, report))
    with report_wait(report, "Checking whether Patroni has stopped on a node"):
        stopped = await evaluator.wait_for_answer(partial(_find_stopped_servers, evaluator))
        servers = [node for node in stopped if not faults.keeps_stopped(Service("Patroni", node.name))]
        if not servers:
            return has_changed
        await evaluator.wait_for_answer(partial(_refuse_second_leader, evaluator))
    watcher = WaitWatcher(evaluator)
    try:
        async with watcher.watch():
            await _start_servers(evaluator, servers, report, without, watcher)
    except StalledError as error:
        raise ServiceError(error.what, is_stall=True) from error
    return True


async def wait_until_started(
    evaluator: StepEvaluator, faults: IntendedFaults, since: float, show: ShowWait, without: Collection[str]
) -> None:
    """Wait until the servers are leading or following, after a repair that began at `since` (`time.monotonic`).

    The nodes in `without` do not count, and during a lesson's failure, only the services that were started do. Raises
    LabError if a service stops again, or if a started one stalls although no failure explains that.
    """
    nodes = [node for node in evaluator.lab.nodes.values() if node.name not in without]
    watcher = WaitWatcher(evaluator, show)
    stopped_before: set[Service] = set()
    try:
        async with watcher.watch():
            while True:
                stopped = await find_unintended_stops(evaluator, faults)
                # A process that was just started may not be listed yet, so only a second sight counts.
                if again := [service for service in stopped if service in stopped_before]:
                    raise await _describe_stopped_again(evaluator, again)
                stopped_before = set(stopped)
                max_age = time.monotonic() - since if faults.failures else math.inf
                late = await _list_late_services(evaluator, nodes, max_age)
                if not stopped and not late:
                    return
                if late:
                    watcher.note_progress(f"Waiting for {join_words(describe_services(late))}")
                await asyncio.sleep(_SETTLE_SECONDS if stopped else RETRY_EVERY)
    except StalledError:
        if not faults.failures and await _list_late_services(evaluator, nodes, time.monotonic() - since):
            raise


async def _describe_stopped_again(evaluator: StepEvaluator, services: Sequence[Service]) -> LabError:
    async with aclosing(evaluator.new_probe()) as probe:
        quotes = await quote_stuck_programs(probe)
    return LabError("\n".join([f"{join_words(describe_services(services))} stopped again.", *quotes]))


async def _list_late_services(evaluator: StepEvaluator, nodes: Sequence[Node], max_age: float) -> list[Service]:
    """Return the services of at most this age that may still exit, or are neither the leader nor streaming."""

    async def list_late(node: Node) -> list[Service]:
        processes = await probe.processes(node)
        late = []
        if any(process.name == "etcd" and process.age < _SETTLE_SECONDS for process in processes):
            late.append(Service("etcd", node.name))
        ages = [process.age for process in processes if process.name == "patroni"]
        if ages and max(ages) <= max_age + 1:
            status = await result_or_unknown(probe.patroni(node))
            if status is UNKNOWN or not _is_member(status):
                late.append(Service("Patroni", node.name))
        return late

    async with aclosing(evaluator.new_probe()) as probe:
        answers = await query_nodes(nodes, list_late)
    return [service for services in answers.values() if services is not UNKNOWN for service in services]


def _is_member(status: Mapping[str, Any]) -> bool:
    is_following = status.get("replication_state") == "streaming"
    return status.get("state") == "running" and (status.get("role") != "replica" or is_following)


async def is_any_running(evaluator: StepEvaluator) -> bool:
    """Return whether etcd or Patroni is running on any node, or may be."""
    async with aclosing(evaluator.new_probe()) as probe:
        answers = await query_nodes(list(evaluator.lab.nodes.values()), probe.processes)
    return any(
        processes is UNKNOWN or any(process.name in ("etcd", "patroni") for process in processes)
        for processes in answers.values()
    )


async def _start_servers(
    evaluator: StepEvaluator,
    waiting: list[Node],
    report: ReportText,
    without: Collection[str],
    watcher: WaitWatcher,
) -> None:
    """Start Patroni on some nodes, the last leader first; raises ServiceError."""
    speed = evaluator.lab.speed
    began = time.monotonic()
    leader_deadline = Deadline(LEADER_TIMEOUT_SECONDS, speed)
    answer_deadline = Deadline(ANSWER_TIMEOUT_SECONDS, speed)
    reported = False
    while waiting:
        names = [node.name for node in waiting]
        with report_wait(report_nothing if reported else report, "Checking which server must start first"):
            decisions = await decide_nodes(evaluator, names, without)
        startable = [node for node in waiting if decisions[node.name].verdict == "start"]
        waiting = [node for node in waiting if node not in startable]
        if startable:
            with report_wait(report, f"Starting Patroni on {join_words([node.name for node in startable])}"):
                await _run_on_all(startable, _START_PATRONI, report)
            reported = False
            began = time.monotonic()
            leader_deadline = Deadline(LEADER_TIMEOUT_SECONDS, speed)
            answer_deadline = Deadline(ANSWER_TIMEOUT_SECONDS, speed)
        else:
            decision = decisions[waiting[0].name]
            # Nodes that have just started are busy, and may answer late.
            can_answer = any(evaluator.links().get(name) in _REACHABLE for name in decision.unreachable)
            if decision.verdict != "refuse":
                answer_deadline = Deadline(ANSWER_TIMEOUT_SECONDS, speed)
                is_over = await leader_deadline.is_over()
            else:
                is_over = not can_answer or await answer_deadline.is_over()
            if is_over:
                raise ServiceError(decision.reason)
            if not reported:
                awaited = join_words(decision.unreachable) if decision.verdict == "refuse" else "the leader"
                report(f"Waiting for {awaited} before Patroni starts on {join_words(names)}")
                reported = True
            watcher.note_progress(decision.reason)
            if time.monotonic() - began >= _SETTLE_SECONDS:
                await _require_etcd(evaluator)
            await asyncio.sleep(RETRY_EVERY)


async def find_unintended_stops(evaluator: StepEvaluator, faults: IntendedFaults) -> list[Service]:
    """Return the services that have data but no process, although no lesson needs that; raises LabError."""
    members = [Service("etcd", name) for name, runs in (await _check_etcd(evaluator)).items() if runs is False]
    stopped = await evaluator.wait_for_answer(partial(_find_stopped_servers, evaluator))
    servers = [Service("Patroni", node.name) for node in stopped]
    return [service for service in (*members, *servers) if not faults.keeps_stopped(service)]


def describe_services(services: Sequence[Service]) -> list[str]:
    """Return a text for each kind of service, such as `Patroni on pgha1 and pgha2`."""
    nodes_by_name: dict[str, list[str]] = {}
    for service in services:
        nodes_by_name.setdefault(service.name, []).append(service.node)
    return [f"{name} on {join_words(nodes)}" for name, nodes in nodes_by_name.items()]


async def remove_incomplete_cluster(evaluator: StepEvaluator, report: ReportText) -> bool:
    """Remove the data and the `initialize` key of an interrupted bootstrap, and return whether there were any.

    While that key exists in etcd, all Patroni members wait for the bootstrap to finish, which it never does.
    """

    async def remove(node: Node) -> bool:
        services = await find_services(node, 0.0, _COMMAND_SECONDS) or get_last_services(node)
        command = f"set -- {shlex.join(services.patroni.logs)}\n{_REMOVE_INCOMPLETE}"
        return _REMOVED in await _run_on_all([node], command, report)

    async with aclosing(evaluator.new_probe()) as probe:
        nodes = [node for node in probe.data_nodes() if node.link in _REACHABLE]
    with report_wait(report, "Checking the servers for an incomplete database"):
        return any(await asyncio.gather(*map(remove, nodes)))


async def undo_start(evaluator: StepEvaluator, step: Step, report: ReportText) -> None:
    """Stop Patroni on the replicas on which a lesson's step is about to start it.

    The user may have started it there already, with an unfinished patroni.yaml. The step then starts it with the final
    file. The leader is never stopped.
    """
    names = [evaluator.names.adapt_text(name) for name in step.kind.starts_patroni_on]
    nodes = [node for node in evaluator.lab.nodes.values() if node.name in names]
    with report_wait(report, f"Making sure that Patroni is not running on {join_words(names)}"):
        await _run_on_all(nodes, _STOP_REPLICA, report)


async def _run_on_all(nodes: list[Node], command: str, report: ReportText, *, user: User = "postgres") -> list[str]:
    """Run a command on some nodes at once, and report and return the lines that they print.

    A busy node may answer late. One that does not answer is reported, but is not an error: pghalab checks afterwards
    whether the cluster is in the state that the lesson needs.
    """

    async def run(node: Node) -> list[str]:
        result = await poll(
            lambda: or_error(node.run(command, user=user, timeout=_COMMAND_SECONDS)),
            Deadline(CONNECT_TIMEOUT_SECONDS, node.speed),
            RETRY_EVERY,
            until=lambda result: not isinstance(result, LabError),
        )
        if isinstance(result, LabError):
            report(f"{node.name}: {result.what}")
            return []
        lines = result.stdout.splitlines()
        for line in lines:
            report(f"{node.name}: {line}")
        return lines

    return [line for lines in await asyncio.gather(*map(run, nodes)) for line in lines]


async def _require_etcd(evaluator: StepEvaluator) -> None:
    """Raise ServiceError if etcd lacks a quorum because members have exited after they were started."""
    states = await _check_etcd(evaluator)
    stopped = [name for name, state in states.items() if state is False]
    if stopped and len(stopped) >= sum(state is True for state in states.values()):
        raise ServiceError(f"etcd has no quorum, because it stopped again on {join_words(stopped)}.")


async def _check_etcd(evaluator: StepEvaluator) -> dict[str, bool | None]:
    """Return whether etcd runs on each node: None for a node that is no member, True for one that cannot be asked."""

    async def runs(node: Node) -> bool | None:
        try:
            if any(process.name == "etcd" for process in await probe.processes(node)):
                return True
            return False if await probe.find_existing(node, [ETCD_MEMBER_DIR]) else None
        except LabError:
            return True

    nodes = evaluator.lab.nodes
    async with aclosing(evaluator.new_probe()) as probe:
        return dict(zip(nodes, await asyncio.gather(*map(runs, nodes.values())), strict=True))


async def _find_stopped_servers(evaluator: StepEvaluator) -> list[Node]:
    """Return the nodes with data that Patroni manages, but without Patroni."""

    async def has_stopped(node: Node) -> bool:
        if any(process.name == "patroni" for process in await probe.processes(node)):
            return False
        return bool(await probe.find_existing(node, [PATRONI_MARKER_PATH]))

    async with aclosing(evaluator.new_probe()) as probe:
        nodes = [node for node in probe.data_nodes() if node.link in _REACHABLE]
        stopped = await asyncio.gather(*map(has_stopped, nodes))
    return [node for node, needs_start in zip(nodes, stopped, strict=True) if needs_start]


async def _refuse_second_leader(evaluator: StepEvaluator) -> None:
    """Raise LabError if a server with the same data accepts writes under the Patroni of another cluster.

    This prevents a split brain: after a standby cluster was promoted, the old cluster must not return as a primary.
    """
    async with aclosing(evaluator.new_probe()) as probe:
        data_nodes = probe.data_nodes()
        system_ids = {member.system_id for member in (await read_start_context(probe)).members}
        for node in evaluator.lab.nodes.values():
            if node in data_nodes:
                continue
            if not {"patroni", "postgres"} <= {process.name for process in await probe.processes(node)}:
                continue
            ((system_id, follows),) = await probe.query(node, _SERVER_QUERY)
            if not follows and system_id in system_ids:
                raise LabError(
                    f"{node.name} accepts writes with the data of this cluster. If Patroni started here, two leaders "
                    "would accept writes.",
                    fix="Give this cluster the role of a standby cluster first, or stop the other one.",
                )
