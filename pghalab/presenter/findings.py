"""Diagnose a step that has failed or keeps waiting, and collect the findings for the presenter's notes.

The diagnosis is that of `pghalab doctor`.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from dataclasses import dataclass

from pghalab.course.diagnostics import Diagnosis
from pghalab.course.models import Step
from pghalab.course.running.in_place_repair import asks_for_pause, find_unintended_stops
from pghalab.course.running.runner import Runner
from pghalab.course.running.service_start import describe_services
from pghalab.course.running.stall_diagnosis import STALL_SECONDS
from pghalab.course.running.waiting import is_transient
from pghalab.lab.types import LabError
from pghalab.session.session import Session
from pghalab.session.task_runner import BackgroundTasks
from pghalab.text import join_words

_REPAIRABLE_DIAGNOSES = ("paused", "etcd-ended", "patroni-ended", "node-stopped")
"""The names of the diagnoses that the presenter's repair key can fix."""
_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class FindingStatus:
    """A mistake in the lab that the lesson has not caused."""

    problem: str
    fix: str
    is_repairable: bool = False
    """The presenter's repair key applies the fix. Other fixes are only shown."""


class DiagnosisWatcher:
    """Runs the doctor at intervals, for one step at a time."""

    def __init__(self, session: Session, on_change: Callable[[], object]) -> None:
        self._state = session.state
        self._on_change = on_change
        self._background = BackgroundTasks(session.bus)
        self.current: tuple[FindingStatus, ...] = ()

    def follow(self, step: Step, *, is_waiting: bool, has_run: bool) -> None:
        """Start diagnosing a step in the background, in place of the previous step.

        `is_waiting` means that the step is still running and has not failed. `has_run` means that its command was
        entered.
        """
        self.stop()
        backend = self._state.backend
        if backend is not None and not self._state.recorded:
            self._background.spawn(self._watch(backend.runner, step, is_waiting, has_run), "running the doctor")

    def stop(self) -> None:
        """Stop diagnosing, and discard the findings."""
        self._background.cancel()
        self.current = ()

    async def _watch(self, runner: Runner, step: Step, is_waiting: bool, has_run: bool) -> None:
        earlier: list[FindingStatus] = []
        if is_waiting:
            await asyncio.sleep(STALL_SECONDS)
        while True:
            try:
                findings = await _diagnose(runner, step, is_waiting, has_run)
            except LabError as error:
                # The notes already show a lab that does not answer.
                _log.info("cannot diagnose the step %s: %s", step.id, error)
                findings = []
            # A cluster that is changing passes through states that look like mistakes, so a finding must occur twice.
            self.current = tuple(finding for finding in findings if finding in earlier or not is_waiting)
            earlier = findings
            self._on_change()
            await asyncio.sleep(STALL_SECONDS)


async def _diagnose(runner: Runner, step: Step, is_waiting: bool, has_run: bool) -> list[FindingStatus]:
    def is_cause(diagnosis: Diagnosis) -> bool:
        if diagnosis.name == "paused":
            return not asks_for_pause(runner.course, step)
        return diagnosis.severity != "notice" and not (is_waiting and is_transient(diagnosis))

    causes = filter(is_cause, await runner.diagnose(step.id))
    findings = [FindingStatus(cause.problem, cause.advice, cause.name in _REPAIRABLE_DIAGNOSES) for cause in causes]
    # The doctor assumes that the lesson has stopped every stopped service on purpose.
    if stopped := await find_unintended_stops(runner, step, has_run=has_run):
        problem = f"Stopped, but not by this lesson: {join_words(describe_services(stopped))}."
        findings.append(FindingStatus(problem, "", is_repairable=True))
    return findings
