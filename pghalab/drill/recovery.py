"""After a failure in a drill: wait until the user's program recovers, and collect evidence if it does not.

The program has recovered when its work is comparable to that before the failure.
"""

from __future__ import annotations

import asyncio
import statistics
from collections.abc import Sequence
from dataclasses import dataclass, replace

from pghalab.drill.causes import find_cause
from pghalab.drill.cluster import POLL_EVERY
from pghalab.drill.models import DelayCause, RecoveryEvidence, WorkloadComparison
from pghalab.drill.startup import wait_for_workload
from pghalab.drill.supervisor import ProgramSupervisor
from pghalab.drill.workload import MIN_SUSTAINED_SECONDS, Workload, compare_work
from pghalab.failures import FAILURES, Failure

MAX_RECOVERY_SECONDS = 60.0
"""The timeout for the program's recovery after the cluster is back, unless the user sets an outage limit."""
LATE_AFTER_SECONDS = 15.0
"""If the program is not back this many seconds after the cluster, its connections are examined for the cause."""


@dataclass(frozen=True, slots=True)
class Baseline:
    """The program's behaviour before the failure."""

    workload: Workload
    connections: int
    was_refused: bool
    """A replica refused the program's writes even before the failure."""
    failed_requests: int


@dataclass(frozen=True, slots=True)
class Recovery:
    """The program's state at the end of a trial."""

    ended: float
    work: WorkloadComparison | None
    """None if the program has ended, or does nothing."""
    cause: DelayCause | None


async def measure_baseline(supervisor: ProgramSupervisor) -> Baseline:
    """Wait until the program works regularly, and return its baseline; raises LabError."""
    context = supervisor.context
    workload = await wait_for_workload(supervisor)
    begin = context.log.now() - workload.window
    return Baseline(
        workload,
        connections=await _count_connections(supervisor),
        was_refused=bool(await context.cluster.list_refusing(context.clients, begin, context.log.leader)),
        failed_requests=_count_failed_requests(supervisor, begin),
    )


async def wait_for_recovery(
    supervisor: ProgramSupervisor, baseline: Baseline, failure: Failure, began: float, cluster_back: float
) -> Recovery:
    """Wait until the program works as before, exits or times out; raises LabError.

    `began` is the start of the outage, and `cluster_back` is when the cluster accepted writes again.
    """
    log = supervisor.context.log
    limit = supervisor.context.plan.limits.outage
    workload = baseline.workload
    allowed = cluster_back + MAX_RECOVERY_SECONDS + workload.pause if limit is None else began + limit
    deadline = max(cluster_back + LATE_AFTER_SECONDS, allowed)
    cause_of_delay = None
    # A program with timeouts also retries the silent server, but with a new connection each time.
    waiting_ports = await _list_waiting_ports(supervisor) if FAILURES[failure].is_silent else set()
    while True:
        now = log.now()
        last_work = max(supervisor.work_times, default=0.0)
        has_resumed = last_work > cluster_back
        is_over = now > deadline + (workload.comparison_timeout if has_resumed else 0)
        has_stopped = not has_resumed or now > last_work + workload.window
        if await supervisor.fetch_final_status() is not None or (is_over and has_stopped):
            return Recovery(now, None, await _find_cause(supervisor, failure, began, None))
        if has_resumed and (
            work := await _compare(supervisor, baseline, cluster_back, waiting_ports, is_final=is_over)
        ):
            cause = await _find_cause(supervisor, failure, began, work)
            if work.is_back and cause_of_delay is not None:
                cause = cause_of_delay
            return Recovery(now, work, cause)
        # Once the program is back, its sockets no longer show why it was late.
        if cause_of_delay is None and not has_resumed and now > cluster_back + LATE_AFTER_SECONDS + workload.pause:
            cause_of_delay = await _find_cause(supervisor, failure, began, None)
        await asyncio.sleep(POLL_EVERY)


async def _compare(
    supervisor: ProgramSupervisor, baseline: Baseline, since: float, waiting_ports: set[int], *, is_final: bool
) -> WorkloadComparison | None:
    """Compare the program's work after `since` with the baseline.

    Return None if the program has not recovered yet. With `is_final`, the comparison is returned in any case.

    `waiting_ports` are the local ports of the program's connections to the old leader, which no longer responds. While
    one of them is still open, work whose rate has fallen does not count as recovered.
    """
    context = supervisor.context
    workload = baseline.workload
    activity = await supervisor.read_activity()
    now = context.log.now()
    lately = max(since, now - MIN_SUSTAINED_SECONDS)
    failed_requests = _count_failed_requests(supervisor, lately)
    durations = [request.ended - request.began for request in supervisor.requests if request.began > lately]
    rates = compare_work(workload, activity, since, now)
    may_hang = bool(waiting_ports) and any(rate.is_back and rate.has_fallen for rate in rates)
    if may_hang and waiting_ports & await _list_waiting_ports(supervisor):
        rates = tuple(replace(rate, is_back=False) if rate.has_fallen else rate for rate in rates)
    work = WorkloadComparison(
        rates=rates,
        failed_requests=failed_requests if failed_requests > baseline.failed_requests else 0,
        answer_time=statistics.median(durations) if durations else None,
        irregular_tables=workload.irregular,
        irregular_operations=workload.irregular_operations,
    )
    # The servers' logs are read only when they can decide the result.
    if not (work.is_back or is_final):
        return None
    refusing: Sequence[str] = ()
    if not baseline.was_refused:
        # A program that writes rarely is still refused if no write has succeeded since.
        begin = min(lately, max([since, *activity.writes[-1:]]))
        refusing = await context.cluster.list_refusing(context.clients, begin, context.log.leader)
    connections = await _count_connections(supervisor)
    work = replace(work, refused_by=tuple(refusing), connections=(baseline.connections, connections))
    return work if work.is_back or is_final else None


async def _list_waiting_ports(supervisor: ProgramSupervisor) -> set[int]:
    """Return the local ports of the program's connections to the former leader."""
    context = supervisor.context
    failed = context.cluster.first
    if context.plan.via != "direct" or context.log.leader == failed.name:
        return set()
    return {socket.local_port for socket in await supervisor.program.list_sockets() if socket.address == failed.address}


async def _count_connections(supervisor: ProgramSupervisor) -> int:
    return sum(not socket.connecting for socket in await supervisor.program.list_sockets())


def _count_failed_requests(supervisor: ProgramSupervisor, since: float) -> int:
    return sum(bool(request.error) for request in supervisor.requests if request.began > since)


async def _find_cause(
    supervisor: ProgramSupervisor, failure: Failure, since: float, work: WorkloadComparison | None
) -> DelayCause | None:
    context = supervisor.context
    program = supervisor.program
    errors = [request.error for request in supervisor.requests if request.error and request.ended > since]
    evidence = RecoveryEvidence(
        failure,
        context.plan.via,
        work,
        failed=context.cluster.first.address,
        leader=context.cluster.node(context.log.leader).address,
        names={node.address: node.name for node in context.cluster.nodes},
        sockets=await program.list_sockets(),
        exit_status=await supervisor.fetch_final_status(),
        output=await program.read_output(),
        server_errors=await context.cluster.read_errors(context.clients, since),
        probe_error=errors[-1] if errors and (work is None or work.failed_requests) else "",
        description=await program.describe(),
    )
    return find_cause(evidence)
