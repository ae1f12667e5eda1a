"""Run the user's program for one trial: start it, probe it, restart it if asked to, and record its work."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from dataclasses import dataclass

from pghalab.drill.cluster import POLL_EVERY, DrillCluster
from pghalab.drill.commits import Commit, CommitLog
from pghalab.drill.database import fetch_table_names
from pghalab.drill.models import SLOW_AFTER_SECONDS, ConnectionTarget, Plan, Probe, Program
from pghalab.drill.workload import Activity, Operation
from pghalab.lab.background import run_in_background

RESTART_AFTER_SECONDS = 1.0
"""Seconds between the end of a program and its restart."""
MAX_OPEN_REQUESTS = 3
"""The most concurrent requests of the probe. With more, a slow program that answers serially would never catch up."""


@dataclass(frozen=True, slots=True)
class DrillContext:
    """What all trials of a drill share."""

    plan: Plan
    cluster: DrillCluster
    log: CommitLog
    target: ConnectionTarget
    clients: tuple[str, ...]
    """The addresses from which the program's connections reach the servers."""


@dataclass(frozen=True, slots=True)
class Request:
    """A request of the probe."""

    began: float
    ended: float
    error: str
    """Why the request failed; empty if it succeeded."""


class ProgramSupervisor:
    """One run of the program. Times are those of the nodes. Methods raise LabError."""

    def __init__(self, context: DrillContext, program: Program) -> None:
        self.context = context
        self.program = program
        self.started = context.log.now()
        self.requests: list[Request] = []
        """The probe's finished requests, in the order in which they ended."""
        self.restarts = 0
        self._tables_by_file: dict[int, str] = {}
        """Table names by relfilenode. A name is empty for TOAST, and if the table was dropped before the lookup."""

    @property
    def answers(self) -> list[float]:
        """The times at which requests of the probe have succeeded."""
        return [request.ended for request in self.requests if not request.error]

    @property
    def work_times(self) -> list[float]:
        """The times of the probe's answers, or without a probe the times of the program's writes."""
        return self.answers if self.context.plan.probe else [commit.at for commit in self._list_writes()]

    @asynccontextmanager
    async def run(self, title: str) -> AsyncGenerator[None]:
        """Run the program during an `async with` block, and stop it if the block ends without an error.

        `title` is the heading of the program's output in the log file.
        """
        await self.program.start(self.context.target, title)
        plan = self.context.plan
        background = []
        if plan.probe:
            background.append(self._send_requests(plan.probe))
        if plan.restarts:
            background.append(self._supervise())
        async with run_in_background(*background):
            yield
        # A connection that one failure has left hanging would count against the next one.
        await self.program.stop()

    async def fetch_final_status(self) -> int | None:
        """Return the exit status of a program that has ended and is not restarted; otherwise None."""
        return None if self.context.plan.restarts else await self.program.fetch_exit_status()

    async def read_activity(self) -> Activity:
        """Return the program's work since its start. This queries the last known leader, which must be reachable."""
        log = self.context.log
        writes = self._list_writes()
        changed_files = {change.file for commit in writes for change in commit.changes}
        if unknown := changed_files - self._tables_by_file.keys():
            names = await fetch_table_names(self.context.cluster.node(log.leader))
            self._tables_by_file |= dict.fromkeys(unknown, "") | names
        tables = defaultdict(list)
        operations = defaultdict(list)
        for commit in writes:
            changes = [change for change in commit.changes if self._tables_by_file[change.file]]
            committed = {Operation(change.operation, self._tables_by_file[change.file]) for change in changes}
            for operation in committed:
                operations[operation].append(commit.at)
            for name in {operation.table for operation in committed}:
                tables[name].append(commit.at)
        requests = [request.ended for request in self.requests]
        return Activity([commit.at for commit in writes], tables, self.answers, requests, operations)

    def _list_writes(self) -> list[Commit]:
        # The last commits of the setup, or of an earlier run, can be reported after this run has begun.
        return [commit for commit in self.context.log.list_writes() if commit.at > self.started]

    async def _supervise(self) -> None:
        while True:
            await asyncio.sleep(POLL_EVERY)
            if await self.program.fetch_exit_status() is not None:
                await asyncio.sleep(RESTART_AFTER_SECONDS)
                await self.program.restart()
                self.restarts += 1

    async def _send_requests(self, probe: Probe) -> None:
        """Send the probe's requests in a loop. A slow request stays open, but does not delay the next one."""
        slots = asyncio.Semaphore(MAX_OPEN_REQUESTS)

        async def send() -> None:
            began = self.context.log.now()
            error = await self.program.probe(probe)
            self.requests.append(Request(began, self.context.log.now(), error))
            slots.release()

        try:
            async with asyncio.TaskGroup() as group:
                while await slots.acquire():
                    await asyncio.wait([group.create_task(send())], timeout=SLOW_AFTER_SECONDS)
                    await asyncio.sleep(POLL_EVERY / 2)
        except ExceptionGroup as errors:
            raise errors.exceptions[0] from None
