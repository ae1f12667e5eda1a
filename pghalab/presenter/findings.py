"""Diagnose a step that has failed or keeps waiting, for the presenter's notes. The diagnosis is that of the doctor."""

from __future__ import annotations

import re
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
_OTHER_REPAIR = re.compile(r"pghalab (?:--lab \S+ )?(?:start|goto)\b")
"""A command for something that the presenter's repair key also does."""
_SENTENCE = re.compile(r"\S.*?(?:\. |$)", re.MULTILINE)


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
    return tuple(map(_to_finding, causes))


def _to_finding(cause: Diagnosis) -> FindingStatus:
    if cause.name not in _REPAIRABLE_DIAGNOSES:
        return FindingStatus(cause.problem, cause.advice)
    return FindingStatus(cause.problem, remove_other_repairs(cause.advice), is_repairable=True)


def remove_other_repairs(text: str) -> str:
    """Return a message without its offers of `pghalab start` and `pghalab goto`, so that the notes offer one repair."""
    return _SENTENCE.sub(lambda sentence: "" if _OTHER_REPAIR.search(sentence[0]) else sentence[0], text).rstrip()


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
