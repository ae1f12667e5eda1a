"""Wait until a starting cluster meets a precondition, stalls, or has a fault that is known to be permanent."""

from __future__ import annotations

import asyncio
import time
from dataclasses import dataclass, replace
from typing import Final

from pghalab.course.diagnostics.base import Diagnosis
from pghalab.course.diagnostics.lab_diagnosis import LabDiagnosis
from pghalab.course.diagnostics.persistence import (
    CHECK_FAILS,
    FIXED_BY_REBUILD,
    describe_causes,
    select_obstacle,
    select_permanent,
)
from pghalab.course.events import cut_expectation, explain
from pghalab.course.models import ClusterPrecondition
from pghalab.course.running.preconditions import PRECONDITIONS, WITH_PATRONI
from pghalab.course.running.rejoin import rejoin_servers
from pghalab.course.running.runner import Runner
from pghalab.course.running.slow_machine import SLOW_ADVICE, describe_timeout
from pghalab.course.running.unstarted_services import describe_unstarted
from pghalab.course.running.wait_notice import report_wait
from pghalab.course.running.wait_watcher import POLL_SECONDS, ShowWait, StalledError, WaitWatcher
from pghalab.lab.speed import Deadline
from pghalab.lab.types import LabError, ReportText

RETRY_EVERY: Final = 1.0
CHECKING_CLUSTER: Final = "Checking the cluster"
_NOT_READY: Final = "The cluster is not ready"
_UNSTARTED: Final = "unstarted"
_CHANGING_CHECKS: Final = ("containers", "etcd", "patroni", "cluster", "process")
"""The checks of preconditions that can pass by waiting. A file or a setting does not appear by itself."""
_WAITING_FOR_DATA: Final = "waiting for leader to bootstrap"
"""Patroni repeats this line if it has neither data nor a way to restore it."""


@dataclass(frozen=True, slots=True)
class UnmetPrecondition:
    """Why a cluster does not meet a precondition."""

    error: LabError
    needs_user: bool = False
    """Running the building steps again cannot help."""


async def wait_for_precondition(
    runner: Runner, condition: ClusterPrecondition, patience: float, report: ReportText, show_wait: ShowWait | None
) -> UnmetPrecondition | None:
    """Poll a precondition for up to `patience` seconds. Return None once it is met, else why it is not.

    The timeout is longer on a slow machine. The wait ends early at a stall, and even sooner at a permanent fault. A
    server that lacks the pg_hba rule for its rewind is given a temporary one; raises LabError if it does not rejoin.
    """
    wait = _PreconditionWait(runner, condition, report, show_wait)
    try:
        async with wait.watcher.watch():
            return await wait.poll(patience)
    except StalledError as error:
        missing = await runner.find_missing(condition)
        stalled = StalledError(error.stall, f"{_NOT_READY}: {cut_expectation(missing)}")
        return UnmetPrecondition(stalled, needs_user=True) if missing else None


class _PreconditionWait:
    def __init__(
        self, runner: Runner, condition: ClusterPrecondition, report: ReportText, show_wait: ShowWait | None
    ) -> None:
        self._runner = runner
        self._condition = condition
        self._report = report
        self._blockers: list[Diagnosis] = []
        """The causes of the last diagnosis that waiting cannot resolve."""
        self.watcher = WaitWatcher(runner.evaluator, show_wait, self._find_causes)

    async def poll(self, patience: float) -> UnmetPrecondition | None:
        runner = self._runner
        deadline = Deadline(patience, runner.lab.speed)
        stages: set[str] = set()
        rejoin_checked = time.monotonic()
        with report_wait(self._report, CHECKING_CLUSTER):
            missing = await runner.find_missing(self._condition)
        while missing:
            summary = cut_expectation(missing).split("; ")[0]
            if await deadline.is_over():
                return _describe_timeout(missing, deadline)
            if summary not in stages:
                stages.add(summary)
                deadline.note_progress()
                self.watcher.note_progress(f"Waiting for the cluster: {summary}")
            causes = self.watcher.status.causes
            if confirmed := [cause for cause in causes if cause in self._blockers]:
                return _describe_blockers(confirmed, [cause for cause in causes if cause not in confirmed])
            if self._condition in WITH_PATRONI and time.monotonic() - rejoin_checked >= POLL_SECONDS:
                if await rejoin_servers(runner.evaluator, self._report):
                    deadline = Deadline(patience, runner.lab.speed)
                rejoin_checked = time.monotonic()
            await asyncio.sleep(RETRY_EVERY)
            missing = await runner.find_missing(self._condition)
        return None

    async def _find_causes(self, quiet_seconds: float) -> list[Diagnosis] | None:
        # A diagnosis would slow down a cluster that is still starting.
        if quiet_seconds < POLL_SECONDS:
            return None
        runner = self._runner
        lab = await runner.diagnose_lab()
        has_patroni = self._condition in WITH_PATRONI
        servers = list(runner.lab.nodes)[: runner.course.definition.data_nodes] if has_patroni else []
        blockers = list(select_permanent(lab, servers))
        if has_patroni and (lost_data := await self._confirm_lost_data(lab)):
            blockers = [lost_data]
        elif unstarted := await describe_unstarted(runner.evaluator, self._condition):
            blockers.append(Diagnosis(_UNSTARTED, unstarted, ""))
        elif unchanging := await self._describe_unchanging_check():
            blockers.append(Diagnosis(CHECK_FAILS, unchanging, ""))
        self._blockers = blockers
        obstacle = select_obstacle(lab)
        if obstacle is None or any(obstacle.name == blocker.name for blocker in blockers):
            return blockers
        return [obstacle, *blockers]

    async def _confirm_lost_data(self, lab: LabDiagnosis) -> Diagnosis | None:
        """Return the diagnosis that the cluster's data is lost, if Patroni's log shows that it is not restored."""
        cause = next((cause for cause in lab.diagnoses if cause.name == "cluster-data-lost"), None)
        if cause is None:
            return None
        quotes = [quote for quote in await self._runner.quote_stuck_programs() if _WAITING_FOR_DATA in quote]
        return replace(cause, evidence=(*cause.evidence, *quotes)) if quotes else None

    async def _describe_unchanging_check(self) -> str:
        """Return the message of the precondition's first failing check, unless that can pass by waiting."""
        specs = PRECONDITIONS[self._condition]
        for spec, group in zip(specs, await self._runner.evaluator.run_checks(specs), strict=True):
            if failed := [result for result in group if not result.ok]:
                is_unchanging = failed[0].known and spec.name not in _CHANGING_CHECKS
                return cut_expectation(explain(failed[0])) if is_unchanging else ""
        return ""


def _describe_timeout(missing: str, deadline: Deadline) -> UnmetPrecondition:
    if not deadline.is_slow:
        return UnmetPrecondition(LabError(f"{_NOT_READY}: {missing}."))
    problem = f"{_NOT_READY}: {describe_timeout(deadline)}; {missing}."
    return UnmetPrecondition(LabError(problem, fix=SLOW_ADVICE, kind="timeout"))


def _describe_blockers(blockers: list[Diagnosis], other_causes: list[Diagnosis]) -> UnmetPrecondition:
    mistakes = [blocker for blocker in blockers if blocker.name not in (_UNSTARTED, CHECK_FAILS)]
    if not mistakes:
        problem = f"{_NOT_READY}: {blockers[0].problem}.\n{describe_causes(other_causes)}"
        return UnmetPrecondition(LabError(problem.rstrip()))
    needs_user = any(mistake.name not in FIXED_BY_REBUILD for mistake in mistakes)
    return UnmetPrecondition(LabError(f"{_NOT_READY}. {describe_causes(mistakes)}"), needs_user)
