"""One trial of a drill: start the user's program, cause a failure, and measure the recovery."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import replace

from pghalab.drill.cluster import POLL_EVERY
from pghalab.drill.commits import Commit, find_longest_gap, measure_outage
from pghalab.drill.database import run_check
from pghalab.drill.failures import TRIGGERS
from pghalab.drill.models import Check, Outcome, Program, Replication
from pghalab.drill.recovery import MAX_RECOVERY_SECONDS, measure_baseline, wait_for_recovery
from pghalab.drill.supervisor import DrillContext, ProgramSupervisor
from pghalab.failures import Failure
from pghalab.lab.types import LabError

STEADY_SECONDS = 3.0
"""Seconds for which the cluster has to accept writes, before and after a failure."""
MAX_QUOTED_ROWS = 5


class Trial:
    """A failure and its measurement. Times are those of the nodes. Methods raise LabError."""

    def __init__(self, context: DrillContext, program: Program | None, failure: Failure) -> None:
        self.context = context
        self.failure = failure
        self.started = context.log.now()
        self.supervisor = None if program is None else ProgramSupervisor(context, program)
        self.failed_at: float | None = None
        """When the failure was caused."""
        self.usual_pause = 0.0
        """The longest time between two writes of the program before the failure."""

    @property
    def cluster_writes(self) -> list[float]:
        """The times at which a server has confirmed a heartbeat commit of the drill."""
        return [beat.at for beat in self.context.log.heartbeats]

    async def run(self) -> Outcome:
        """Start the program, cause the failure, and return the measurements."""
        self.context.log.forget()
        if self.supervisor is None:
            return await self._try_cluster()
        async with self.supervisor.run(self.failure):
            return await self._try_program(self.supervisor)

    async def _try_cluster(self) -> Outcome:
        if await self._wait_for_cluster(self.started) is None:
            raise LabError("The cluster accepts no writes.", fix="Try again: pghalab drill")
        replication = await self.context.cluster.read_replication()
        failed_at = await self._cause_failure()
        cluster_back = await self._wait_for_cluster(self.context.log.now())
        return self._measure_cluster(failed_at, cluster_back, replication)

    async def _try_program(self, supervisor: ProgramSupervisor) -> Outcome:
        context = self.context
        log = self.context.log
        baseline = await measure_baseline(supervisor)
        self.usual_pause = baseline.workload.pause
        restarts = supervisor.restarts
        rows_before = await self._run_check()
        replication = await context.cluster.read_replication()
        failed_at = await self._cause_failure()
        cluster_back = await self._wait_for_cluster(log.now())
        outcome = self._measure_cluster(failed_at, cluster_back, replication)
        if cluster_back is None:
            return outcome
        began = self._find_begin(failed_at)
        recovery = await wait_for_recovery(supervisor, baseline, self.failure, began, cluster_back)
        missing = log.list_missing(log.commits)
        unconfirmed = await self._count_in_flight(missing, failed_at)
        rows = await self._run_check()
        return replace(
            outcome,
            program_outage=measure_outage(supervisor.work_times, failed_at) if recovery.work else None,
            waited=recovery.ended - began,
            lost=len(missing) - unconfirmed,
            unconfirmed=unconfirmed,
            cause=recovery.cause,
            work=recovery.work,
            restarts=supervisor.restarts - restarts,
            check=Check(len(rows), len(rows_before), tuple(rows[:MAX_QUOTED_ROWS])) if context.plan.check else None,
        )

    async def _cause_failure(self) -> float:
        self.failed_at = failed_at = self.context.log.now()
        await TRIGGERS[self.failure](self.context.cluster)
        return failed_at

    async def _wait_for_cluster(self, since: float) -> float | None:
        """Return when a server has accepted writes again; None if none has in the time that Patroni can need."""
        while True:
            times = [at for at in self.cluster_writes if at > since]
            if times and max(times) >= min(times) + STEADY_SECONDS:
                return min(times)
            if self.context.log.now() > since + self.context.cluster.cycle + MAX_RECOVERY_SECONDS:
                return None
            await asyncio.sleep(POLL_EVERY)

    def _measure_cluster(self, failed_at: float, cluster_back: float | None, replication: Replication) -> Outcome:
        log = self.context.log
        if cluster_back is None:
            waited = log.now() - failed_at
            return Outcome(self.failure, None, None, waited, lost=None, leader="", replication=replication)
        outage = measure_outage(self.cluster_writes, failed_at)
        waited = log.now() - self._find_begin(failed_at)
        missing = len(log.list_missing(log.heartbeats))
        # The heartbeats have one connection. It is local, so it outlasts the network in a simulated power cut.
        unconfirmed = min(missing, 1)
        lost = missing - unconfirmed
        return Outcome(self.failure, outage, None, waited, lost, log.leader, replication, unconfirmed, lost)

    async def _count_in_flight(self, missing: Sequence[Commit], failed_at: float) -> int:
        """Return how many of the program's missing commits may have had no answer: one for each connection."""
        if not missing:
            return 0
        last = max(missing, key=lambda commit: commit.at)
        return min(len(missing), await self.context.cluster.count_sessions(last.node, last.at, failed_at))

    def _find_begin(self, failed_at: float) -> float:
        """Return when the failure took effect: when the cluster stopped accepting writes, but not before `failed_at`.

        After the loss of etcd, the leader keeps accepting writes for at least Patroni's `retry_timeout`.
        """
        return max(failed_at, find_longest_gap(self.cluster_writes)[0])

    async def _run_check(self) -> list[str]:
        context = self.context
        if not context.plan.check:
            return []
        return await run_check(context.cluster.node(context.log.leader), context.plan.check)
