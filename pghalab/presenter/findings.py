"""Diagnose a step that has failed or keeps waiting, for the presenter's notes. The diagnosis is that of the doctor."""

from __future__ import annotations

from dataclasses import dataclass

from pghalab.course.diagnostics import Diagnosis
from pghalab.course.diagnostics.persistence import SERVICE_FROZEN
from pghalab.course.models import Step
from pghalab.course.running.intended_faults import find_intended_faults
from pghalab.course.running.runner import Runner
from pghalab.course.running.service_start import describe_services, find_unintended_stops
from pghalab.course.running.wait_watcher import DIAGNOSE_AFTER_SECONDS
from pghalab.session.state import SessionState
from pghalab.text import join_words

_UNINTENDED_STOP = "unintended-stop"
_REPAIRABLE_DIAGNOSES = ("paused", "etcd-ended", "patroni-ended", "node-stopped", SERVICE_FROZEN, _UNINTENDED_STOP)
"""The names of the diagnoses that the presenter's repair key can fix."""


@dataclass(frozen=True, slots=True)
class FindingStatus:
    """A mistake in the lab that the lesson has not caused."""

    problem: str
    fix: str
    is_repairable: bool = False
    """The presenter's repair key applies the fix. Other fixes are only shown."""


def list_findings(state: SessionState) -> tuple[FindingStatus, ...]:
    """Return the causes of the open step's wait."""
    causes = () if state.wait is None else state.wait.causes
    return tuple(FindingStatus(cause.problem, cause.advice, cause.name in _REPAIRABLE_DIAGNOSES) for cause in causes)


async def find_mistakes(
    runner: Runner, step: Step, quiet_seconds: float, *, is_waiting: bool, has_run: bool
) -> list[Diagnosis] | None:
    """Return the mistakes that hold up a step; None while it `is_waiting` for a cluster that is still changing."""
    if is_waiting and quiet_seconds < DIAGNOSE_AFTER_SECONDS:
        return None
    faults = await find_intended_faults(runner.evaluator, step, has_run=has_run)

    def is_cause(diagnosis: Diagnosis) -> bool:
        return not faults.keeps_pause if diagnosis.name == "paused" else diagnosis.severity != "notice"

    causes = list(filter(is_cause, await runner.diagnose(step.id)))
    # During a failure, the doctor assumes that the lesson has stopped every stopped service on purpose.
    if faults.failures and (stopped := await find_unintended_stops(runner.evaluator, faults)):
        problem = f"Stopped, but not by this lesson: {join_words(describe_services(stopped))}."
        causes.append(Diagnosis(_UNINTENDED_STOP, problem, ""))
    return causes
