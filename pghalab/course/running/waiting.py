"""Wait until a starting cluster meets a lesson's precondition, stalls, or has a fault that is known to be permanent.

A cause is a diagnosed mistake, and its effects are the other mistakes and alerts that follow from it.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from pghalab.cluster.alert_kind import AlertKind
from pghalab.course.diagnostics.base import Diagnosis
from pghalab.course.diagnostics.lab_diagnosis import LabDiagnosis
from pghalab.course.events import cut_expectation
from pghalab.course.models import ClusterPrecondition
from pghalab.course.running.rejoin import rejoin_servers
from pghalab.course.running.runner import Runner
from pghalab.course.running.slow_machine import SLOW_ADVICE, describe_timeout
from pghalab.course.running.stall import Stall, StalledError, end_at_stall
from pghalab.course.running.unstarted_services import describe_unstarted
from pghalab.course.running.wait_notice import report_wait
from pghalab.lab.speed import Deadline
from pghalab.lab.types import ReportText

RETRY_EVERY: Final = 1.0
DIAGNOSE_EVERY: Final = 3.0
"""Seconds between two diagnoses. A cluster that is ready sooner needs none."""
CHECKING_CLUSTER: Final = "Checking the cluster"
_STOPPED: Final = ("etcd-ended", "patroni-ended")
_PERMANENT_IN_ETCD: Final = ("etcd-ended", "etcd-stranger", "etcd-no-space", "disk-full", "node-empty")
_PERMANENT_IN_PATRONI: Final = ("patroni-ended", "patroni-yaml-cluster", "watchdog-missing")
"""These mistakes, and those in `_PERMANENT_IN_ETCD`, persist until the user acts. Others can be transient."""
_WAITING_FOR_DATA: Final = "waiting for leader to bootstrap"
"""Patroni repeats this line if it has neither data nor a way to restore it."""
_WITH_PATRONI: Final = ("leader", "replicas", "cluster", "free")
_STOPPED_AGAIN: Final = "Starting it has not helped. The end of its log in /var/log/{} shows why."
FIXED_BY_REBUILD: Final = (
    "folders-missing",
    "etcd-plain-only",
    "etcd-yaml-missing",
    "patroni-yaml-missing",
    "patroni-given-up",
    "data-unprepared",
)
"""The causes that the building steps remove when they run again."""
_TRANSIENT: Final = (
    *FIXED_BY_REBUILD,
    "node-stopped",
    "folders-owner",
    "etcd-yaml-owner",
    "patroni-yaml-owner",
    "etcd-ended",
    "etcd-waits",
    "patroni-ended",
    "patroni-no-majority",
    "nobody-writes",
    "rewind-refused",
    "server-error",
    "etcd-error",
    "patroni-error",
)
"""The mistakes that are transient during a normal start or build, or that preparing the lab fixes automatically."""
STOPS_LEADER: Final = frozenset(
    {
        AlertKind.NO_LEADER,
        AlertKind.LEADER_READ_ONLY,
        AlertKind.LEADER_SILENT,
        "patroni-ended",
        AlertKind.NO_QUORUM,
        AlertKind.ETCD_ALARM,
    }
)
STOPS_CLUSTER: Final = STOPS_LEADER | {
    AlertKind.MEMBER_DOWN,
    AlertKind.REPLICA_NOT_STREAMING,
    AlertKind.ETCD_MEMBER_DOWN,
}
"""The names of the alerts and mistakes that keep a cluster from being ready."""


@dataclass(frozen=True, slots=True)
class UnmetPrecondition:
    """Why a cluster does not meet a precondition; `text` is the message of the failing check."""

    text: str
    causes: tuple[Diagnosis, ...] = ()
    """The diagnosed mistakes that waiting cannot resolve."""
    slow_limit: str = ""
    """The clause that reports the timeout, if the machine was slow."""
    stall: Stall | None = None

    def describe(self) -> str:
        """Return the error message for the user, with the causes or the lines that the programs keep logging."""
        if self.causes:
            return f"The cluster is not ready. {describe_causes(self.causes)}"
        if self.stall is not None:
            return self.stall.describe(f"The cluster is not ready: {cut_expectation(self.text)}")
        if self.slow_limit:
            return f"The cluster is not ready: {self.slow_limit}; {self.text}. {SLOW_ADVICE}"
        return f"The cluster is not ready: {self.text}."


def describe_causes(causes: Sequence[Diagnosis]) -> str:
    """Return the problem and the fix of each cause, for a lab whose services were just started."""
    causes = list(map(without_restart_advice, causes))
    if any("\n" in cause.advice for cause in causes):
        return "\n".join(cause.to_text() for cause in causes)
    return " ".join(f"{cause.problem.removesuffix('.')}. {cause.fix}" for cause in causes)


def without_restart_advice(diagnosis: Diagnosis) -> Diagnosis:
    """Return a diagnosis that does not advise starting the services, because that has just been tried."""
    if diagnosis.name not in _STOPPED or diagnosis.has_drift:
        return diagnosis
    return replace(diagnosis, fix=_STOPPED_AGAIN.format(diagnosis.name.removesuffix("-ended")))


def explains_stop(diagnosis: Diagnosis) -> bool:
    """Return whether a diagnosis names the reason why etcd or Patroni is not running."""
    return diagnosis.name not in _STOPPED and not set(_STOPPED).isdisjoint(diagnosis.explains)


def is_permanent(diagnosis: Diagnosis) -> bool:
    """Return whether a mistake is permanent, so that a longer timeout or a faster machine would not have helped."""
    return diagnosis.name in (*_PERMANENT_IN_ETCD, *_PERMANENT_IN_PATRONI, "node-stopped") or explains_stop(diagnosis)


def is_transient(diagnosis: Diagnosis) -> bool:
    """Return whether a mistake can be a transient state of a normal start or build."""
    return diagnosis.name in _TRANSIENT and not diagnosis.has_drift


def select_obstacle(lab: LabDiagnosis, effects: frozenset[str] = STOPS_CLUSTER) -> Diagnosis | None:
    """Return the most severe mistake that explains one of `effects` and is not transient; else None."""
    problems = [cause for cause in lab.diagnoses if cause.severity != "notice"]
    causes = [cause for cause in problems if not is_transient(cause)]
    return next((cause for cause in causes if effects & {*cause.explains}), None)


def select_permanent(
    lab: LabDiagnosis, condition: ClusterPrecondition, servers: Sequence[str]
) -> tuple[Diagnosis, ...]:
    """Return the causes that permanently block a precondition; `servers` are the nodes with PostgreSQL."""

    def lasts(mistake: Diagnosis) -> bool:
        on_server = condition in _WITH_PATRONI and not set(servers).isdisjoint(mistake.nodes)
        return mistake.name in _PERMANENT_IN_ETCD or (mistake.name in _PERMANENT_IN_PATRONI and on_server)

    def explains(cause: Diagnosis, mistake: Diagnosis) -> bool:
        is_here = not cause.nodes or not mistake.nodes or not set(cause.nodes).isdisjoint(mistake.nodes)
        return is_here and mistake.name in (cause.name, *cause.explains)

    lasting = list(filter(lasts, lab.all_diagnoses))
    return tuple(cause for cause in lab.diagnoses if any(explains(cause, mistake) for mistake in lasting))


async def _confirm_lost_data(runner: Runner, lab: LabDiagnosis) -> Diagnosis | None:
    """Return the diagnosis that the cluster's data is lost, if Patroni's log shows that it is not being restored."""
    cause = next((cause for cause in lab.diagnoses if cause.name == "cluster-data-lost"), None)
    if cause is None:
        return None
    quotes = [quote for quote in await runner.quote_stuck_programs() if _WAITING_FOR_DATA in quote]
    return replace(cause, evidence=(*cause.evidence, *quotes)) if quotes else None


async def wait_for_precondition(
    runner: Runner, condition: ClusterPrecondition, patience: float, report: ReportText
) -> UnmetPrecondition | None:
    """Poll a precondition for up to `patience` seconds. Return None once it is met, else why it is not.

    The timeout is longer on a slow machine. The wait ends early if the cluster stalls. It ends even sooner if a
    permanent fault is diagnosed, or if a needed service was never started. A server that lacks the pg_hba rule for its
    rewind is given a temporary one; raises LabError if it does not rejoin.
    """
    try:
        async with end_at_stall(runner.evaluator):
            return await _poll_precondition(runner, condition, patience, report)
    except StalledError as error:
        missing = await runner.find_missing(condition)
        return UnmetPrecondition(missing, stall=error.stall) if missing else None


async def _poll_precondition(
    runner: Runner, condition: ClusterPrecondition, patience: float, report: ReportText
) -> UnmetPrecondition | None:
    deadline = Deadline(patience, runner.lab.speed)
    stages: set[str] = set()
    diagnosed = time.monotonic()
    servers = list(runner.lab.nodes)[: runner.course.definition.data_nodes]
    earlier: tuple[Diagnosis, ...] = ()
    earlier_unstarted = ""
    reported = ""
    with report_wait(report, CHECKING_CLUSTER):
        missing = await runner.find_missing(condition)
    while missing:
        summary = cut_expectation(missing).split("; ")[0]
        if summary not in stages:
            stages.add(summary)
            deadline.note_progress()
        if await deadline.is_over():
            return UnmetPrecondition(missing, slow_limit=describe_timeout(deadline) if deadline.is_slow else "")
        is_due = time.monotonic() - diagnosed >= DIAGNOSE_EVERY
        if not reported or (is_due and summary != reported):
            report(f"Waiting for the cluster: {summary}")
            reported = summary
        if is_due and condition in _WITH_PATRONI and await rejoin_servers(runner.evaluator, report):
            deadline = Deadline(patience, runner.lab.speed)
            diagnosed = time.monotonic()
        elif is_due:
            lab = await runner.diagnose_lab()
            if condition in _WITH_PATRONI and (lost_data := await _confirm_lost_data(runner, lab)):
                return UnmetPrecondition(missing, (lost_data,))
            causes = select_permanent(lab, condition, servers)
            # A process that was just started may not be listed yet, so only a second sight counts.
            seen = {(cause.name, cause.nodes) for cause in earlier}
            if confirmed := tuple(cause for cause in causes if (cause.name, cause.nodes) in seen):
                return UnmetPrecondition(missing, confirmed)
            unstarted = await describe_unstarted(runner.evaluator, condition)
            if unstarted and unstarted == earlier_unstarted:
                return UnmetPrecondition(unstarted, causes)
            earlier = causes
            earlier_unstarted = unstarted
            diagnosed = time.monotonic()
        await asyncio.sleep(RETRY_EVERY)
        missing = await runner.find_missing(condition)
    return None
